//! Adds a holder, or changes its options.

use std::path::Path;

use holders::copies::{Address, CopyError, Options as HolderOptions, Settings};
use protocol::{bitswap::Schedule, log::entry::Action};
use snapshot::{disk::deletion, home::Home, name::Name};
use store::backing;

use super::{Event, Holder, OnEvent, StorageOptions, storage::is_s3};
use crate::{Error, ErrorCode, Session, input::Age, shared_state};

/// Holder to add. Options that are `None` keep their values if the holder exists.
#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Name of the holder
    #[arg(value_name = "NAME")]
    pub name: Name,
    /// Address of the holder
    // Parsed later: clap prints values that it rejects, and this one can contain a password.
    #[arg(value_name = "ADDRESS")]
    pub address: String,
    /// Choose the snapshots that the holder gets [default: all for a peer, named for others]
    #[arg(long, value_enum, value_name = "WHICH")]
    pub exports: Option<Exports>,
    /// Keep each copy at least this long, such as 30d; on S3, with an object lock that nobody can shorten
    #[arg(long, value_name = "AGE")]
    pub keep_at_least: Option<Age>,
    /// Limit the bytes per second, such as 10MiB, or 08:00-18:00=1MiB,unlimited by the local time [default: unlimited]
    #[arg(long, value_name = "RATE", value_parser = rate)]
    pub limit: Option<String>,
    #[command(flatten)]
    pub storage: StorageOptions,
}

/// Snapshots that a holder gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
#[non_exhaustive]
pub enum Exports {
    /// Every export of this home, also the earlier ones
    All,
    /// Snapshots that a plan or `souverain copy` sends to it
    Named,
}

fn rate(text: &str) -> Result<String, String> {
    text.parse::<Schedule>()
        .map(|_| text.to_owned())
        .map_err(|error| error.to_string())
}

/// Tests the access to a holder, and adds it to the home.
pub fn run(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<(), Error> {
    session.logged(|| add(session, options, on_event))
}

fn add(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<(), Error> {
    let home = session.open_home()?;
    let address = options.address(session)?;
    shared_state::refuse_blocks(&address)?;
    if backing::of(home.path()).is_some() && matches!(address, Address::Directory(_)) {
        return Err(shared_state::needs_local_home("a directory as a holder")
            .with_hint("use a bucket, which all servers reach"));
    }
    let _lock = session.take_lock(
        &home.path().join("holders.lock"),
        "another `souverain copy add`",
    )?;
    let holder_options = options.of_holder(session, &address, options.earlier(&home, &address)?)?;
    let mut settings = Settings {
        name: options.name.clone(),
        address,
        options: holder_options,
    };
    session.log_entry.begin(&home, Action::HOLDER_ADD)?;
    session.log_entry.add_holder(&settings.address.in_log());
    let warnings = test_and_save(session, &home, &mut settings)?;
    session.log_entry.record_success()?;
    on_event(Event::Holder(&Holder::of(&home, &settings)?))?;
    for warning in warnings {
        session.warn("holder-setup", warning)?;
    }
    let limit = settings.options.limit.as_deref();
    let slowest = limit.and_then(|limit| limit.parse::<Schedule>().ok()?.slowest());
    if let Some(rate @ ..1000) = slowest {
        session.caution(
            "low-limit",
            format!("a limit of {rate} B/s stalls a copy: add a unit, as in `--limit {rate}MiB`"),
        )?;
    }
    super::shared::pass_on(session, &home, &settings.name)?;
    explain(session, &settings)
}

/// Returns the warnings about the holder. A shared state gets a copy of the credentials, so that every server has them.
fn test_and_save(
    session: &Session,
    home: &Home,
    settings: &mut Settings,
) -> Result<Vec<String>, Error> {
    let is_outside =
        |file: &&Path| backing::of(home.path()).is_some() && backing::of(file).is_none();
    let Some(file) = settings.options.credentials.as_deref().filter(is_outside) else {
        return Ok(settings.add(session.caller(home))?);
    };
    let content = shared_state::read_file(file)?;
    let kept = shared_state::credentials_file(home.path(), &settings.name);
    // Wrong credentials must not replace those that work.
    let trial = kept.with_extension(session.id.to_string());
    shared_state::write_file(&trial, &content)?;
    settings.options.credentials = Some(trial.clone());
    let tested = settings.add(session.caller(home));
    if tested.is_ok() {
        shared_state::write_file(&kept, &content)?;
        settings.options.credentials = Some(kept);
        settings.save(home.path())?;
    }
    std::fs::remove_file(trial)?;
    Ok(tested?)
}

impl Options {
    #[must_use]
    pub fn new(name: Name, address: String) -> Self {
        Self {
            name,
            address,
            exports: None,
            keep_at_least: None,
            limit: None,
            storage: StorageOptions::default(),
        }
    }

    fn address(&self, session: &Session) -> Result<Address, Error> {
        let text = &self.address;
        if let Some(peer) = text.strip_prefix("peer:") {
            let invite = session.find_peer(peer)?.ok_or_else(|| {
                Error::usage(format!("{text} is not a member of the federation"))
                    .with_code(ErrorCode::NoSuchPeer)
                    .with_hint("`souverain peer add INVITE --name NAME` adds a member")
            })?;
            return Ok(Address::Peer(invite.peer));
        }
        parse_address(text)
    }

    /// Returns the options that the holder has already.
    fn earlier(&self, home: &Home, address: &Address) -> Result<Option<HolderOptions>, Error> {
        let endpoint = &self.storage.endpoint;
        let mut options = None;
        for other in Settings::list(home.path())? {
            let is_same = other.address == *address
                && (endpoint.is_none() || *endpoint == other.options.endpoint);
            match (other.name == self.name, is_same) {
                (true, true) => options = Some(other.options),
                (true, false) => return Err(CopyError::Exists(other.name).into()),
                // Each of them would delete files of the other one.
                (false, true) => {
                    return Err(Error::usage(format!(
                        "the holder {} has the same address",
                        other.name
                    ))
                    .with_hint(format!(
                        "`souverain copy add {} …` changes its options",
                        other.name
                    )));
                }
                (false, false) => {}
            }
        }
        Ok(options)
    }

    fn of_holder(
        &self,
        session: &Session,
        address: &Address,
        earlier: Option<HolderOptions>,
    ) -> Result<HolderOptions, Error> {
        let is_bucket = matches!(address, Address::Bucket(_));
        let has_credentials =
            is_bucket || matches!(address, Address::Kubo(_) | Address::Cluster(_));
        if (!is_bucket && (self.storage.endpoint.is_some() || self.storage.region.is_some()))
            || (!has_credentials && self.storage.credentials.is_some())
        {
            return Err(Error::usage("an option does not apply to this kind of holder").with_hint("`--endpoint` and `--region` are for buckets, and `--credentials` also for Kubo and clusters"));
        }
        let earlier = earlier.unwrap_or_else(|| HolderOptions {
            gets_every_export: matches!(address, Address::Peer(_)),
            ..StorageOptions::defaults(session, address)
        });
        self.storage.apply_to(HolderOptions {
            gets_every_export: self
                .exports
                .map_or(earlier.gets_every_export, |exports| exports == Exports::All),
            keep_at_least: self
                .keep_at_least
                .map(|age| age.0)
                .or(earlier.keep_at_least),
            limit: self.limit.clone().or(earlier.limit),
            profile: StorageOptions::defaults(session, address)
                .profile
                .or(earlier.profile),
            ..earlier
        })
    }
}

/// Parses the address of a holder, in which a path can be relative.
pub fn parse_address(text: &str) -> Result<Address, Error> {
    let has_scheme = text
        .split('/')
        .next()
        .is_some_and(|first| first.contains(':'));
    if has_scheme || !(text.contains('/') || Path::new(text).is_dir()) {
        return Ok(text.parse()?);
    }
    let path = Path::new(text);
    deletion::refuse_home(path).map_err(|_| {
        Error::usage(format!("{} is in the home of a node", path.display()))
            .with_hint("choose a directory on another disk")
    })?;
    let resolved =
        std::path::absolute(path).and_then(|path| snapshot::disk::parents::resolve(&path));
    Ok(Address::Directory(resolved.map_err(|cause| {
        Error::cannot_read(path, &cause).with_hint("pass the path of a directory")
    })?))
}

/// Says what protects the copies, and how snapshots get to the holder.
fn explain(session: &Session, settings: &Settings) -> Result<(), Error> {
    let Settings {
        name,
        address,
        options,
    } = settings;
    match (is_s3(address), options.keep_at_least) {
        (true, None) => session.note(
            "whoever has these credentials can delete the copies; `--keep-at-least 30d` locks them",
        ),
        (false, Some(_)) if !matches!(address, Address::Peer(_)) => {
            session.warn("no-locks", "this holder has no locks: only this home respects `--keep-at-least`, an attacker does not")?;
        }
        _ => {}
    }
    session.note(match options.gets_every_export {
        true => format!("a running agent, or `souverain run`, copies every export to {name}"),
        false => format!("`souverain copy latest --to {name}` copies a snapshot, and `souverain plan add … --copy-to {name}` each new one"),
    });
    Ok(())
}
