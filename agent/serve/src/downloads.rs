//! Files of a tenant that leave the server: snapshots, its log, and its erasures. Callers check the rights.

use std::{
    io::{self, BufWriter, Read, Seek, Write},
    ops::Range,
    process::{Child, Stdio},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use axum::{
    body::Body,
    http::{HeaderMap, Method, header},
    response::{IntoResponse, Response},
};
use cid::Cid;
use delivery::rules::Delivery;
use operations::car_part;
use protocol::log::{bundle::BUNDLE_ENTRIES_MAX, entry::Action};
use snapshot::home::Home;
use store::backing::Visit;
use tlog::{Event, Inclusions, LogError, OwnPolicy};
use tokio::sync::mpsc;

use crate::{
    ServeError, Service,
    error::{Refusal, Result},
    http::{
        limits::Slots,
        range::{Part, attachment},
    },
    snapshots, stores,
    tenants::Tenant,
};

/// Number of log entries that a page gets of a tenant with frequent deliveries. It checks the signature of each.
pub(crate) const FREQUENT_ENTRIES_MAX: u64 = 1024;
const BINARY: &str = "application/octet-stream";
/// Number of bytes of a download to read at once.
const CHUNK_SIZE: u64 = 64 << 10;
/// Maximum number of downloads at once, for a tenant without a limit of bandwidth, and for the server.
const DOWNLOADS_PER_TENANT_MAX: usize = 2;
const DOWNLOADS_MAX: usize = 32;
/// Part of the `ETag` of a CAR file. It must change if a release writes the blocks in another order.
const CAR_LAYOUT: u32 = 1;

/// Answers a GET or HEAD for the CAR file of a snapshot. Each answer with bytes of the file is an entry of `actor` in the log.
pub(crate) fn snapshot(
    service: &Service,
    slots: &Slots,
    actor: &str,
    tenant: &Tenant,
    cid: &str,
    method: &Method,
    headers: &HeaderMap,
) -> Result<Response> {
    let root = undamaged(service, tenant, cid)?;
    let slots = reserve(slots, tenant)?;
    let size = car_size(service, tenant, root)?;
    let part = Part::wanted(headers, size, &format!("{cid}.car.{CAR_LAYOUT}"));
    let respond = |body| part.respond(BINARY, &format!("{cid}.car"), body);
    let Some(bytes) = part.bytes().filter(|_| method != Method::HEAD) else {
        return Ok(respond(Body::empty()));
    };
    let output = CarPart::start(service, actor, tenant, root, &bytes)?;
    let name = tenant.name.clone();
    let end = move |is_complete: bool| {
        if !is_complete {
            tracing::warn!(tenant = name, %root, "a download ended early");
        }
        drop(slots);
    };
    let (len, rate) = (bytes.end - bytes.start, tenant.settings.quota.bandwidth);
    Ok(respond(stream(output, len, rate, end)))
}

/// Returns the root of a snapshot that the tenant has without known damage.
pub(crate) fn undamaged(service: &Service, tenant: &Tenant, cid: &str) -> Result<Cid> {
    let (root, snapshot) = snapshots::find(service, tenant, cid)?;
    if snapshot.damaged {
        return Err(damaged());
    }
    Ok(root)
}

/// Returns the size of a CAR file in bytes. A recovered server fetches the snapshot first.
pub(crate) fn car_size(service: &Service, tenant: &Tenant, root: Cid) -> Result<u64> {
    if !delivery::state::refill::fetch_in(&tenant.home, service.session(), &root)
        .map_err(|error| unavailable(operations::Error::from(error)))?
    {
        return Err(damaged());
    }
    stores::read(tenant, move |store| {
        car_part::size(store, &root).map_err(|error| match operations::Error::from(error) {
            error if error.is_unverified() => damaged(),
            error => unavailable(error),
        })
    })
}

/// Process that writes a part of a CAR file. Its output ends early at a damaged block.
pub(crate) struct CarPart {
    child: Child,
    _visit: Visit,
}

impl CarPart {
    /// Adds an entry of `actor` to the log, and starts the process.
    pub(crate) fn start(
        service: &Service,
        actor: &str,
        tenant: &Tenant,
        root: Cid,
        bytes: &Range<u64>,
    ) -> Result<Self> {
        let entry = Event {
            peer: Some(actor.to_owned()),
            subject: vec![root],
            ..Event::success(Action::SERVE)
        };
        service.record(&tenant.home, &[entry])?;
        let visit = tenant.visit()?;
        let child = service
            .command(tenant)?
            .args([
                "car",
                "export",
                &root.to_string(),
                "-",
                "--logged",
                "--part",
            ])
            .args([bytes.start.to_string(), bytes.end.to_string()])
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        Ok(Self {
            child,
            _visit: visit,
        })
    }
}

impl Read for CarPart {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.child
            .stdout
            .as_mut()
            .expect("it is piped")
            .read(buffer)
    }
}

impl Drop for CarPart {
    fn drop(&mut self) {
        // The command may still be reading directories, and has nothing to finish.
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

/// Writes the newest entries of the log as `log bundle` does, without any details, or those around a frequent or very old delivery.
/// Returns the key of the log.
pub(crate) fn write_log(
    tenant: &Tenant,
    delivery: Option<&Delivery>,
    out: &mut impl Write,
) -> Result<String> {
    let log = tlog::open_own(&tenant.home)?.ok_or(LogError::Missing)?;
    let (key, size) = (tlog::key_history(&log)?.key().to_string(), log.head().size);
    let policy = OwnPolicy::read_home(&tenant.home).map_err(unavailable)?;
    let inclusions = Inclusions {
        home: Some(&tenant.home),
        policy: policy.map(|policy| policy.text().to_owned()),
        ..Inclusions::default()
    };
    let is_frequent = delivery.is_some_and(|one| one.is_frequent);
    let count = if is_frequent {
        FREQUENT_ENTRIES_MAX
    } else {
        BUNDLE_ENTRIES_MAX
    };
    let end = delivery.map_or(size, |one| size.min(one.seq + count));
    let entries = end.saturating_sub(count)..=end.saturating_sub(1);
    tlog::write_bundle(&log, entries, &inclusions, &mut *out).map_err(unavailable)?;
    out.flush()?;
    Ok(key)
}

pub(crate) fn log_bundle(tenant: &Tenant) -> Result<Response> {
    // A long log would take much memory for as long as a slow client reads.
    let mut file = tempfile::tempfile()?;
    let key = write_log(tenant, None, &mut BufWriter::new(&file))?;
    let len = file.stream_position()?;
    file.rewind()?;
    let headers = [
        (header::CONTENT_LENGTH.as_str(), len.to_string()),
        ("souverain-log-key", key),
    ];
    let body = stream(file, len, tenant.settings.quota.bandwidth, drop);
    Ok((attachment(BINARY, "log.car"), headers, body).into_response())
}

/// Returns the public key that verifies the log.
pub(crate) fn log_key(tenant: &Tenant) -> Result<String> {
    let log = tlog::open_own(&tenant.home)?.ok_or(LogError::Missing)?;
    Ok(tlog::key_history(&log)?.key().to_string())
}

/// Returns the list of erasures in the home of the tenant. That of a hosted tenant has only erasures of its own rows.
pub(crate) fn erasures(tenant: &Tenant) -> Result<Response> {
    let list = erasure_list(tenant)?.ok_or_else(|| {
        Refusal::NotFound.with(
            "the tenant has no erasures",
            "its snapshots can be read as they are",
        )
    })?;
    let file = attachment("text/plain; charset=utf-8", "erasures.txt");
    Ok((file, list).into_response())
}

/// Returns the text of that list. Fails while a restore has lost erasures.
pub(crate) fn erasure_list(tenant: &Tenant) -> Result<Option<String>> {
    operations::subject::erasures::text(&Home::open(&tenant.home)?).map_err(unavailable)
}

fn unavailable(error: impl Into<operations::Error>) -> ServeError {
    ServeError::Refused(Refusal::Unavailable, error.into().into())
}

fn damaged() -> ServeError {
    Refusal::Conflict.with(
        "the snapshot is damaged",
        "download another one, or export again",
    )
}

pub(crate) fn reserve(slots: &Slots, tenant: &Tenant) -> Result<(Arc<()>, Arc<()>)> {
    let limit = (tenant.settings.quota.bandwidth).map_or(DOWNLOADS_PER_TENANT_MAX, |_| 1);
    let own = slots.take(format!("downloads of {}", tenant.name), limit);
    own.zip(slots.take("downloads".to_owned(), DOWNLOADS_MAX))
        .ok_or_else(|| Refusal::TooMany.with("too many downloads", "wait until another one ends"))
}

/// Returns a body with `len` bytes of `input`, at no more than `rate` bytes per second. It fails if `input` is shorter.
///
/// `end` learns whether all bytes were read. It runs before the last chunk leaves, so that a client with the whole file can
/// begin its next download at once.
pub(crate) fn stream(
    mut input: impl Read + Send + 'static,
    len: u64,
    rate: Option<u64>,
    end: impl FnOnce(bool) + Send + 'static,
) -> Body {
    let (sender, mut chunks) = mpsc::channel(2);
    thread::spawn(move || {
        let mut left = len;
        let last = loop {
            let (began, mut chunk) = (Instant::now(), vec![0; left.min(CHUNK_SIZE) as usize]);
            if input.read_exact(&mut chunk).is_err() {
                break None;
            }
            left -= chunk.len() as u64;
            if let Some(rate) = rate {
                let time = Duration::from_secs_f64(chunk.len() as f64 / rate as f64);
                thread::sleep(time.saturating_sub(began.elapsed()));
            }
            if left == 0 {
                break Some(chunk);
            }
            if sender.blocking_send(Ok(chunk)).is_err() {
                break None;
            }
        };
        drop(input);
        end(last.is_some());
        let _ = sender.blocking_send(last.ok_or_else(|| io::Error::other("cannot read the file")));
    });
    Body::from_stream(futures_util::stream::poll_fn(move |context| {
        chunks.poll_recv(context)
    }))
}
