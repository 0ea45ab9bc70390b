//! The download of a tenant: a ZIP file with a delivery, and all that opens and checks it except the key.

use std::{
    fs::File,
    io::{self, Read},
    ops::Range,
    sync::{Arc, Mutex},
};

use delivery::{
    bucket::{DEPARTURE_FILE, ERASURES_FILE, LOG_FILE},
    rules::Delivery,
};
use serde::{Deserialize, Serialize};
use system::files::FileExt;

use super::zip::Zip;
use crate::{
    Service, Time,
    database::lock,
    downloads::{self, CarPart},
    error::{Refusal, Result},
    pages,
    tenants::Tenant,
};

/// File whose bytes stay the same while the log grows, so that its transfer can resume.
pub(crate) struct Archive {
    pub(crate) layout: Layout,
    /// Temporary file with the bytes before the delivery.
    pub(super) head: File,
    pub(super) mark: Mutex<Mark>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Layout {
    pub(crate) name: String,
    pub(super) delivery: Delivery,
    pub(super) log_key: String,
    /// Hash of the list.
    erasures: Option<[u8; 32]>,
    zip: Zip,
}

/// Progress of a download.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Mark {
    /// Number of bytes that were read without a gap.
    len: u64,
    /// Checksum of those that belong to the delivery.
    crc: u32,
    /// Position up to which a server may have sent bytes without storing another mark.
    pub(super) reach: u64,
}

/// Reader for a range of an archive.
pub(super) struct ArchivePart {
    archive: Arc<Archive>,
    pub(super) position: u64,
    car: Option<CarPart>,
}

impl Layout {
    pub(super) fn head_size(&self) -> u64 {
        self.zip.last_data().start
    }
}

impl Mark {
    pub(super) fn merge(&mut self, other: Self) {
        self.reach = self.reach.max(other.reach);
        if other.len > self.len {
            self.len = other.len;
            self.crc = other.crc;
        }
    }
}

impl Archive {
    pub(super) fn new(layout: Layout, head: File) -> Self {
        Self {
            layout,
            head,
            mark: Mutex::default(),
        }
    }

    pub(crate) fn prepare(service: &Service, tenant: &Tenant, delivery: Delivery) -> Result<Self> {
        let cid = delivery.root.to_string();
        let size = downloads::car_size(
            service,
            tenant,
            downloads::undamaged(service, tenant, &cid)?,
        )?;
        // The log comes first, so that the list has each erasure that the log names.
        let mut log = Vec::new();
        let log_key = downloads::write_log(tenant, Some(&delivery), &mut log)?;
        let erasures = erasures(tenant)?;
        let time = Time::from_ms(delivery.time_ms);
        let date = time.timestamp().strftime("%F").to_string();
        let english = read_me(include_str!("README.txt"), &date);
        let french = read_me(include_str!("LISEZMOI.txt"), &date);
        let key_line = format!("{log_key}\n");

        let mut files = vec![
            ("README.txt", english.as_bytes()),
            ("LISEZMOI.txt", french.as_bytes()),
        ];
        files.extend(pages::reader().map(|page| ("reader.html", page.as_bytes())));
        files.extend([
            (LOG_FILE, log.as_slice()),
            ("log-key.txt", key_line.as_bytes()),
        ]);
        files.extend(
            erasures
                .as_ref()
                .map(|list| (ERASURES_FILE, list.as_bytes())),
        );
        files.extend(
            tenant
                .account
                .left()
                .map(|left| (DEPARTURE_FILE, left.statement.as_bytes())),
        );
        let mut head = tempfile::tempfile()?;
        let layout = Layout {
            name: format!(
                "{}-{date}-{:.8}.zip",
                tenant.name,
                cid.trim_start_matches("bafybei")
            ),
            zip: Zip::begin(&mut head, &files, "delivery.car", size, time)?,
            erasures: erasures.map(|list| *blake3::hash(list.as_bytes()).as_bytes()),
            delivery,
            log_key,
        };
        Ok(Self::new(layout, head))
    }

    pub(crate) fn size(&self) -> u64 {
        self.layout.zip.size()
    }

    /// Opens a range. It must leave no gap, so that the last byte is sent only after all others.
    pub(super) fn open(
        self: Arc<Self>,
        service: &Service,
        actor: &str,
        tenant: &Tenant,
        bytes: &Range<u64>,
    ) -> Result<ArchivePart> {
        let mark = *lock(&self.mark);
        if bytes.start > mark.len.max(mark.reach) {
            return Err(Refusal::OutOfRange
                .with("the range leaves a gap", "download the file from its start"));
        }
        if erasures(tenant)?.map(|list| *blake3::hash(list.as_bytes()).as_bytes())
            != self.layout.erasures
        {
            return Err(Refusal::Gone.with("the download lacks a new erasure", "start it again"));
        }
        // The checksum also needs the bytes that another server has sent after its last mark.
        let start = bytes.start.min(mark.len);
        let data = self.layout.zip.last_data();
        let inside = |position: u64| position.clamp(data.start, data.end) - data.start;
        let wanted = inside(start)..inside(bytes.end);
        let car = (!wanted.is_empty())
            .then(|| CarPart::start(service, actor, tenant, self.layout.delivery.root, &wanted))
            .transpose()?;
        let mut part = ArchivePart {
            archive: self,
            position: start,
            car,
        };
        io::copy(
            &mut part.by_ref().take(bytes.start - start),
            &mut io::sink(),
        )?;
        Ok(part)
    }
}

impl ArchivePart {
    pub(super) fn is_at_end_of_file(&self) -> bool {
        self.position == self.archive.size()
    }
}

impl Read for ArchivePart {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let archive = &self.archive;
        let data = archive.layout.zip.last_data();
        let len = if self.position < data.start {
            archive.head.read_at(buffer, self.position)?
        } else if self.position < data.end {
            self.car.as_mut().map_or(Ok(0), |car| car.read(buffer))?
        } else {
            let crc = lock(&archive.mark).crc;
            after(&archive.layout.zip.end(crc), self.position - data.end).read(buffer)?
        };
        let mut mark = lock(&archive.mark);
        let new = after(&buffer[..len], mark.len - self.position);
        if data.contains(&self.position) {
            let mut crc = crc32fast::Hasher::new_with_initial(mark.crc);
            crc.update(new);
            mark.crc = crc.finalize();
        }
        mark.len += new.len() as u64;
        self.position += len as u64;
        Ok(len)
    }
}

fn after(bytes: &[u8], skipped: u64) -> &[u8] {
    usize::try_from(skipped)
        .ok()
        .and_then(|start| bytes.get(start..))
        .unwrap_or_default()
}

/// Returns the list of erasures. Fails if any is lost: the copy would show erased persons for ever.
fn erasures(tenant: &Tenant) -> Result<Option<String>> {
    let list = downloads::erasure_list(tenant)?;
    if list.is_none() && tenant.account.erasures.is_some() {
        return Err(Refusal::Unavailable.with(
            "the server has lost erasures of the tenant",
            "the operator adds the tenant's list in its hosted home with `souverain subject erasures --add FILE`",
        ));
    }
    Ok(list)
}

/// Returns a text with a byte order mark and CRLF, which older editors on Windows need.
fn read_me(template: &str, date: &str) -> String {
    format!("\u{feff}{template}")
        .replace("{date}", date)
        .replace('\n', "\r\n")
}
