//! The tenant's own bucket: a holder of its hosted home that gets each delivery, and the log.

use std::{path::Path, time::Duration};

use cid::Cid;
use holders::copies::{
    Address, Caller, Cloud, CopyError, CopyState, Environment, Options, Records, Settings,
};
use persons::ErasureList;
use protocol::log::{bundle::BUNDLE_ENTRIES_MAX, entry::Action};
use secrecy::{ExposeSecret, SecretString};
use snapshot::name::Name;
use store::log::LogReader;
use tlog::{Event, Inclusions, LogError, clear_details::HOLDER};
use zeroize::Zeroizing;

use crate::{
    Account, DeliveryError, TenantLog, account::State, error::random, files, lost_erasures,
};

/// Names of the files beside the copies, in the folder of the tenant's home.
pub const LOG_FILE: &str = "log.car";
/// Bundle of the entries that [`LOG_FILE`] does not have yet.
pub const LOG_END_FILE: &str = "log-end.car";
pub const ERASURES_FILE: &str = "erasures.txt";
pub const DEPARTURE_FILE: &str = "departure.txt";
/// Number of bytes at the start of the bundle that contain its checkpoint.
pub(crate) const LOG_START_LEN: u64 = 64 << 10;
/// Number of entries up to which a log is always sent as a whole.
const SHORT_LOG_MAX: u64 = 128;
/// Maximum number of entries in [`LOG_END_FILE`].
const LOG_END_MAX: u64 = 1024;
const TIMEOUT: Duration = Duration::from_secs(20);
const HOLDER_NAME: &str = Settings::TENANT_BUCKET;
const VALUE_LEN_MAX: usize = 256;

/// Bucket of S3 as a tenant names it. The caller has checked that the operator allows the endpoint.
#[derive(Debug)]
pub struct Bucket {
    /// Such as `s3://bucket/prefix`.
    pub address: String,
    pub endpoint: String,
    pub region: Option<String>,
    pub key_id: String,
    pub secret: SecretString,
}

/// Tests a bucket, and makes it the tenant's in place of an earlier one. Ignores the environment of the caller. Returns warnings.
pub fn set(caller: Caller<'_>, bucket: &Bucket) -> Result<Vec<String>, DeliveryError> {
    let (home, address) = (caller.home.path(), bucket.check()?);
    let _lock = files::lock(&files::path(home, "bucket.lock"))?;
    // A file of its own, so that the earlier bucket keeps working if the test fails.
    let name = format!("bucket-{:x}.env", u64::from_le_bytes(random()?));
    let path = files::path(home, &name);
    let path = std::path::absolute(&path).map_err(DeliveryError::io("write", &path))?;
    let (id, secret) = (&bucket.key_id, bucket.secret.expose_secret());
    let text = format!("AWS_ACCESS_KEY_ID={id}\nAWS_SECRET_ACCESS_KEY={secret}\n");
    files::write(&path, Zeroizing::new(text).as_bytes())?;
    let options = Options {
        gets_every_export: true,
        credentials: Some(path.clone()),
        endpoint: Some(bucket.endpoint.clone()),
        region: Some(bucket.region.as_deref().unwrap_or("us-east-1").to_owned()),
        ..Options::default()
    };
    let settings = Settings {
        name: holder_name(),
        address,
        options,
    };
    let environment = &Environment::new([]);
    let caller = Caller {
        environment,
        ..caller
    };
    let replaced = replace(caller, settings);
    if find(home)?.is_none_or(|kept| kept.options.credentials.as_ref() != Some(&path)) {
        files::remove(&path)?;
    }
    replaced
}

fn replace(caller: Caller<'_>, mut settings: Settings) -> Result<Vec<String>, DeliveryError> {
    holders::copies::connect(caller, &settings)?.test()?;
    forget(caller)?;
    caller.record(event(Action::HOLDER_ADD, &settings))?;
    Ok(settings.add(caller)?)
}

/// Forgets the tenant's bucket and its secret. Deletes nothing in the bucket. Returns false if there is none.
pub fn remove(caller: Caller<'_>) -> Result<bool, DeliveryError> {
    let _lock = files::lock(&files::path(caller.home.path(), "bucket.lock"))?;
    forget(caller)
}

fn forget(caller: Caller<'_>) -> Result<bool, DeliveryError> {
    let Some(old) = find(caller.home.path())? else {
        return Ok(false);
    };
    caller.record(event(Action::HOLDER_REMOVE, &old))?;
    Settings::remove(caller.home.path(), &old.name)?;
    let own = old.options.credentials.as_deref().and_then(Path::file_name);
    let own = own.map(|name| files::path(caller.home.path(), "").join(name));
    own.iter().try_for_each(|path| files::remove(path))?;
    Ok(true)
}

pub fn find(home: &Path) -> Result<Option<Settings>, DeliveryError> {
    match Settings::find(home, &holder_name()) {
        Err(CopyError::Unknown(_)) => Ok(None),
        found => Ok(Some(found?)),
    }
}

/// Writes the log as a bundle, the list of the newest delivery's tables, and the erasures to the tenant's bucket, if it has one.
pub fn send_log(caller: Caller<'_>) -> Result<(), DeliveryError> {
    let home = caller.home.path();
    let Some(settings) = find(home)? else {
        return Ok(());
    };
    // Neither a stale cache nor a restored home may overwrite a longer log.
    files::refresh(home)?;
    crate::roster::pauses::check(home)?;
    let log = tlog::open_own(home)?.ok_or(LogError::Empty)?;
    let (size, mut bundle) = (log.head().size, Vec::new());
    let environment = &Environment::new([]);
    let caller = Caller {
        environment,
        ..caller
    };
    let end = recent_end(caller, &settings, &log);
    let range = end.unwrap_or(size.saturating_sub(BUNDLE_ENTRIES_MAX))..=size - 1;
    let cosignatures = Inclusions {
        home: Some(home),
        ..Inclusions::default()
    };
    tlog::write_bundle(&log, range, &cosignatures, &mut bundle)?;
    let mut sent = Vec::new();
    // The bucket can have the lost list.
    if !lost_erasures::is_incomplete(home)? {
        let erasures = ErasureList::of_home(caller.home)?;
        sent.extend(erasures.map(|list| (ERASURES_FILE.to_owned(), list.encode().into_bytes())));
    }
    let state = State::read(home)?;
    for plan in state.promises.keys().filter(|_| end.is_none()) {
        if let Some(newest) = Account::new(caller.home, caller.session).newest(plan)? {
            let name = contents_file(&newest.root);
            sent.extend(files::kept(home, &newest.contents)?.map(|bytes| (name, bytes)));
        }
    }
    let statement = state.left().map(|left| left.statement.clone().into_bytes());
    sent.extend(statement.map(|bytes| (DEPARTURE_FILE.to_owned(), bytes)));
    // Last, so that a reader finds the files that the log names.
    sent.push((end.map_or(LOG_FILE, |_| LOG_END_FILE).to_owned(), bundle));
    Ok(settings.put_files(caller, sent)?)
}

/// Returns the last index in the bucket's [`LOG_FILE`], if that large file can stay: it lacks only some frequent deliveries of its day.
fn recent_end(caller: Caller<'_>, settings: &Settings, log: &LogReader) -> Option<u64> {
    let size = Some(log.head().size).filter(|size| *size > SHORT_LOG_MAX)?;
    let history = TenantLog::abridged(caller.home.path(), log)
        .ok()
        .filter(TenantLog::has_frequent)?;
    let start = settings
        .read_file_start(caller, LOG_FILE, LOG_START_LEN, TIMEOUT)
        .ok()?;
    let sent = tlog::claimed_log_size(&start)?;
    let (old, new) = history
        .deliveries
        .split_at(history.deliveries.partition_point(|one| one.seq < sent));
    let day = old.last()?.day();
    let others = [history.erasures, history.left]
        .into_iter()
        .flatten()
        .map(|(seq, _)| seq);
    let can_stay = size.checked_sub(sent)? < LOG_END_MAX
        && !new.is_empty()
        && new.iter().all(|one| one.is_frequent && one.day() == day)
        && others.chain(history.resumed).all(|seq| seq < sent);
    can_stay.then(|| sent - 1)
}

pub(crate) fn contents_file(root: &Cid) -> String {
    format!("contents/{root}.json")
}

/// Returns the complete copies in the tenant's bucket, each with the time at which it was first wanted.
pub fn copies(home: &Path) -> Result<Vec<(Cid, jiff::Timestamp)>, DeliveryError> {
    let _visit = files::visit(home)?;
    if find(home)?.is_none() {
        return Ok(Vec::new());
    }
    let records = Records::read(home, &holder_name())?;
    let complete = records
        .copies()
        .filter(|(_, copy)| records.state(copy) == CopyState::Copied);
    Ok(complete.map(|(root, copy)| (root, copy.wanted)).collect())
}

/// Returns the time of the newest delivery that has reached the tenant's bucket, or else of the first one that should have.
pub(crate) fn served_ms(home: &Path) -> Option<u64> {
    let _visit = files::visit(home).ok()?;
    let records = Records::read(home, &holder_name()).ok()?;
    let times = |has_arrived| {
        let copies = records.copies().map(|(_, copy)| copy);
        copies
            .filter(move |copy| copy.since.is_some() == has_arrived)
            .map(|copy| copy.wanted)
    };
    let time = times(true).max().or_else(|| times(false).min())?;
    time.as_millisecond().try_into().ok()
}

pub(crate) fn has_copy(home: &Path, root: &Cid) -> Result<bool, DeliveryError> {
    if find(home)?.is_none() {
        return Ok(false);
    }
    let records = Records::read(home, &holder_name())?;
    Ok((records.get(root)).is_some_and(|copy| records.state(copy) == CopyState::Copied))
}

impl Bucket {
    /// Refuses values that could mean anything else in the file of the credentials.
    fn check(&self) -> Result<Address, DeliveryError> {
        let is_plain = |text: &str, others: &str| {
            (1..=VALUE_LEN_MAX).contains(&text.len())
                && (text.chars()).all(|one| one.is_ascii_alphanumeric() || others.contains(one))
        };
        let keys = [&*self.key_id, self.secret.expose_secret()];
        if !keys.iter().all(|key| is_plain(key, "+/=-_.:"))
            || !self.region.iter().all(|region| is_plain(region, "-"))
        {
            return Err(DeliveryError::not_allowed(
                "the key id, the secret or the region is empty, too long, or has other characters than a-z, A-Z, 0-9 and +/=-_.:",
                "copy them again from the provider of the bucket",
            ));
        }
        match self.address.parse() {
            Ok(Address::Bucket(bucket)) if bucket.cloud == Cloud::S3 => Ok(Address::Bucket(bucket)),
            _ => Err(DeliveryError::not_allowed(
                "the address is not that of a bucket",
                "write s3://BUCKET or s3://BUCKET/PREFIX",
            )),
        }
    }
}

fn event(action: Action, settings: &Settings) -> Event {
    Event {
        details: vec![(HOLDER, settings.address.in_log())],
        ..Event::success(action)
    }
}

fn holder_name() -> Name {
    HOLDER_NAME.parse().expect("it is a name")
}
