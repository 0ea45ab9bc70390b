//! Takes back the entries that the mirrors of a restored home show to their readers.

use std::{
    borrow::Borrow,
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use holders::{
    attachments::{self, Directory},
    copies::{Address, Caller, CopyError, Settings, StorageError},
    in_place::{NamedSource, Reader, Source},
};
use protocol::log::checkpoint::UnverifiedCheckpoint;
use serde_bytes::ByteBuf;
use snapshot::home::Home;
use tlog::excerpt::{Excerpt, Relation};

use super::poll::{TIMEOUT, poll};
use crate::{
    DeliveryError, files,
    format::mirror::ENCRYPTED_FOLDER,
    lost_erasures,
    pause::own_log,
    roster::pauses::roster_of,
    rounds::RoundLog,
    server_holders,
    tail::{self, Tail},
};

/// Maximum time for one mirror. The request of a node can wait for it.
const READ_TIME_MAX: Duration = Duration::from_secs(15);
/// Time for which a silent holder is not asked for further homes.
const SILENCE: Duration = Duration::from_secs(60);
/// File in the directory of a holder that a hosted home has got from the server.
const SHARED_MARK: &str = "of-server";

/// Time of the last silence, by the address of the holder.
static SILENCES: Mutex<BTreeMap<String, Instant>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
pub(super) struct Answers {
    /// Copies that are longer than the log of the home, shortest first.
    pub(super) longer: Vec<Excerpt>,
    /// Names of the holders that can have further entries.
    pub(super) unread: BTreeSet<String>,
}

/// Holder that can have a mirror of a home.
struct Place {
    settings: Settings,
    /// False if the server no longer delivers to it.
    is_awaited: bool,
    /// True for a directory that has the folder of the server. A missing folder of the tenant then means that it has no mirror.
    is_mounted: bool,
    is_read: AtomicBool,
}

/// Asks all mirrors of a home. The log of rounds takes its entries at once.
pub(super) fn ask(home: &Path) -> Answers {
    let mut answers = Answers::default();
    for place in places(home) {
        match place.ask(home) {
            Ok(copy) => answers.longer.extend(copy),
            Err(error) => {
                let holder = place.settings.name.to_string();
                tracing::info!(%error, holder, "cannot read a mirror");
                answers.unread.extend(place.is_awaited.then_some(holder));
            }
        }
    }
    answers.longer.sort_by_key(Excerpt::size);
    answers
}

/// Like [`ask`], for many homes and in any order. Returns the [unread](Answers::unread) holders of each.
pub(super) fn each_longer_copy<'a>(
    homes: &[&'a Path],
    take: impl Fn(&Path, Excerpt) -> Result<(), DeliveryError> + Sync,
) -> BTreeMap<&'a Path, BTreeSet<String>> {
    let mut all = Vec::new();
    for &home in homes {
        all.extend(places(home).into_iter().map(|place| (home, place)));
    }
    poll(&all, |home, place| {
        let copy = place.ask(home)?;
        place.is_read.store(true, Ordering::Relaxed);
        copy.map_or(Ok(()), |copy| take(home, copy))
    });

    let mut unread = BTreeMap::from_iter(homes.iter().map(|&home| (home, BTreeSet::new())));
    for (home, place) in all {
        if place.is_awaited && !place.is_read.into_inner() {
            unread
                .entry(home)
                .or_default()
                .insert(place.settings.name.to_string());
        }
    }
    unread
}

impl Place {
    fn ask(&self, home: &Path) -> Result<Option<Excerpt>, DeliveryError> {
        match longer_copy(home, &self.settings) {
            Err(DeliveryError::Copy(CopyError::Storage(StorageError::Unmounted(_))))
                if self.is_mounted =>
            {
                Ok(None)
            }
            answer => answer,
        }
    }
}

impl Borrow<Settings> for Place {
    fn borrow(&self) -> &Settings {
        &self.settings
    }
}

fn longer_copy(home: &Path, holder: &Settings) -> Result<Option<Excerpt>, DeliveryError> {
    let opened = Home::open(home)?;
    let Some(Tail {
        log,
        rounds,
        erasures,
    }) = read(&opened, holder)?
    else {
        return Ok(None);
    };
    let copy = Excerpt {
        checkpoint: UnverifiedCheckpoint::parse(&log.checkpoint).map_err(tlog::LogError::from)?,
        first: log.first,
        entries: log.entries.into_iter().map(ByteBuf::into_vec).collect(),
    };
    files::refresh(home)?;
    let relation = copy.compare(&own_log(home)?)?;
    // A former holder can keep a history that the operator has given up.
    if matches!(relation, Relation::Contradicts | Relation::Unproven) {
        return Ok(None);
    }
    if let Some(list) = erasures {
        lost_erasures::take_back(&opened, list.as_bytes())?;
    }
    // Trouble with rounds keeps no tenant stopped.
    if let Some(part) = rounds
        && let Ok(Some(own)) = RoundLog::of_hosted(home)
        && own.origin() == part.origin
        && let Err(error) = own.take_back(&part)
    {
        tracing::warn!(%error, "cannot take rounds back from a mirror");
    }
    Ok((relation == Relation::Longer).then_some(copy))
}

fn places(home: &Path) -> Vec<Place> {
    let _visit = files::visit(home);
    let mut own = readable_holders(home);
    let mut places = Vec::new();
    // The server has the present credentials, and a backup can be older than the first copy of its tenant.
    if let Some((roster, _)) = roster_of(home) {
        let planned = server_holders::named(roster.home()).concat();
        for mut settings in readable_holders(roster.home()) {
            let is_mounted = matches!((&settings.address, &settings.options.folder), (Address::Directory(path), Some(folder)) if path.join(folder).exists());
            let same = own.iter().position(|one| {
                one.name == settings.name
                    && one.address == settings.address
                    && one.options.endpoint == settings.options.endpoint
            });
            settings.options.folder = same.and_then(|at| own.remove(at).options.folder);
            places.push(Place {
                is_awaited: same.is_some() || planned.contains(&settings.name),
                is_mounted,
                is_read: AtomicBool::default(),
                settings,
            });
        }
    }
    places.extend(own.into_iter().map(|settings| Place {
        is_awaited: !settings.directory(home).join(SHARED_MARK).exists(),
        is_mounted: false,
        is_read: AtomicBool::default(),
        settings,
    }));
    places
}

fn readable_holders(home: &Path) -> Vec<Settings> {
    let mut names = Settings::names(home).unwrap_or_default();
    names.retain(|name| name.as_str() != Settings::TENANT_BUCKET);
    names
        .iter()
        .filter_map(|name| Settings::find(home, name).ok())
        .collect()
}

/// Returns `None` if the holder answers, and has no tail.
fn read(home: &Home, holder: &Settings) -> Result<Option<Tail>, DeliveryError> {
    let silences = || SILENCES.lock().expect("no panic while it is held");
    let address = holder.address.in_log();
    if silences()
        .get(&address)
        .is_some_and(|time| time.elapsed() < SILENCE)
    {
        return Err(unreadable());
    }
    let began = Instant::now();
    let bytes = server_holders::within(READ_TIME_MAX, home, |caller| download(caller, holder));
    if bytes.is_err() && began.elapsed() >= TIMEOUT {
        silences().insert(address, Instant::now());
    }
    bytes?
        .map(|bytes| tail::open(home, &bytes).ok_or_else(unreadable))
        .transpose()
}

fn download(caller: Caller<'_>, holder: &Settings) -> Result<Option<Vec<u8>>, DeliveryError> {
    let Address::Kubo(endpoint) = &holder.address else {
        let name = format!("{ENCRYPTED_FOLDER}/{}", tail::FILE);
        let bytes = holder.read_file_start(caller, &name, tail::SIZE_MAX, TIMEOUT)?;
        // A bucket that refuses the credentials seems to lack each file.
        if bytes.is_empty()
            && holder.options.folder.is_some()
            && matches!(holder.address, Address::Bucket(_))
        {
            holder.list_snapshots(caller, TIMEOUT)?;
        }
        return Ok((!bytes.is_empty()).then_some(bytes));
    };
    let environment = holder.environment(caller.home, caller.environment);
    let (source, _) = Source::kubo(endpoint, &holder.options, environment, caller.progress)?;
    let reader = Reader::new(
        vec![NamedSource::new(holder.name.to_string(), source)],
        caller.progress,
    );
    let pins = attachments::pinned(&reader, Some(&caller.home.peer_id().to_string()))?;
    let mut tails = Vec::new();
    for (root, _) in pins {
        let directory = Directory::open(reader.blocks(&[]), root).ok().flatten();
        let bytes = directory.and_then(|one| one.read(tail::FILE, tail::SIZE_MAX).ok()?);
        tails.push(bytes.ok_or_else(unreadable)?);
    }
    // A killed run leaves the earlier pin too.
    Ok(tails.into_iter().max_by_key(|bytes| {
        tail::open(caller.home, bytes).map(|tail| (tail.log.first, tail.log.entries.len()))
    }))
}

fn unreadable() -> DeliveryError {
    DeliveryError::not_allowed(
        "the mirror is damaged, or does not answer",
        "check the holder",
    )
}
