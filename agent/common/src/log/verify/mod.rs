//! Verifies a log, or a file made from one, without trusting its source.

mod file;
mod requirements;
mod verdict;
mod whole_log;

use std::path::PathBuf;

use delivery::rounds::{RoundLog, audit::Audit, reading};
use tlog::{LogFolder, LogSource};

use self::whole_log::verify_log;
use super::{
    held_copy::forked,
    known_logs::own_key,
    log_option::{LogOption, resolve_origin},
    rounds_file::{require_all_tenants, warn_of_rounds},
};
use crate::{Error, ErrorCode, Session, input::SnapshotRef};

pub(crate) use self::file::{verify_folder, verify_path};
pub(super) use self::verdict::warn_of_revoked_entries;
pub use self::{
    requirements::Requirements,
    verdict::{Archive, Bundled, Checkpoint, Disclosed, Proof, Verdict, VerifiedLog},
};

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Log to verify: the name or origin of a peer, a CID of `log publish`, a folder, or a URL; or a file made from a log
    /// [default: the home's own log]
    #[arg(value_name = "ORIGIN|CID|FILE|DIR|URL")]
    pub what: Option<String>,
    /// Verify the log of rounds, and on its server the leaves of all tenants
    #[arg(long, conflicts_with = "what")]
    pub all_tenants: bool,
    #[command(flatten)]
    pub requirements: Requirements,
}

/// Verifies a log, or a file made from one. The caller must read the [`Verdict`]: success alone does not confirm the key.
pub fn run(session: &Session, options: &Options) -> Result<Verdict, Error> {
    if options.all_tenants {
        return verify_rounds(session, &options.requirements);
    }
    let Some(what) = &options.what else {
        return verify_own(session, options);
    };
    let vkey = options.requirements.key(session)?;
    let vkey = vkey.as_ref();
    if what.starts_with("http://") || what.starts_with("https://") {
        return verify_log(session, &LogSource::web(what)?, vkey, &options.requirements);
    }
    let path = PathBuf::from(what);
    if path.exists() && !session.find_peer(what).is_ok_and(|peer| peer.is_some()) {
        return verify_path(session, &path, &options.requirements);
    }
    if let Some(verdict) = verify_published(session, options, what)? {
        return Ok(verdict);
    }
    resolve_origin(session, what).map_err(|_| {
        Error::failed(format!("cannot find a log named {what}"))
            .with_code(ErrorCode::NotFound)
            .with_hint(
                "pass an origin (souverain/CID) that this home follows, the CID of a \
             published log in this home, a file, a folder or a URL",
            )
    })?;
    let log = LogOption::followed(what);
    let source = LogSource::Files(Box::new(log.open(session)?));
    verify_log(session, &source, vkey, &options.requirements)
}

/// Verifies a log that `log publish` put into the store. Returns `None` if the store has no such log.
fn verify_published(
    session: &Session,
    options: &Options,
    what: &str,
) -> Result<Option<Verdict>, Error> {
    let (Ok(SnapshotRef::Cid(root)), Some(_)) = (what.parse(), session.open_home_if_any()?) else {
        return Ok(None);
    };
    let store = session.open_store_to_read("log verify")?;
    if !store.contains(&root)? {
        return Ok(None);
    }
    let Some(folder) = LogFolder::find(&store, root)? else {
        return Ok(None);
    };
    verify_folder(session, folder, &options.requirements).map(Some)
}

/// Verifies the home's own log with the key of the home.
fn verify_own(session: &Session, options: &Options) -> Result<Verdict, Error> {
    let reader = LogOption::default().open(session)?;
    let vkey = match options.requirements.key(session)? {
        Some(vkey) => vkey,
        None => own_key(&session.open_home()?)?,
    };
    let source = LogSource::Files(Box::new(reader));
    verify_log(session, &source, Some(&vkey), &options.requirements)
}

fn verify_rounds(session: &Session, requirements: &Requirements) -> Result<Verdict, Error> {
    let source = LogSource::Files(Box::new(LogOption::ROUNDS.open(session)?));
    let verdict = verify_log(
        session,
        &source,
        requirements.key(session)?.as_ref(),
        requirements,
    )?;
    if let Some(log) = RoundLog::open(&session.home()?)? {
        if log.replica().fork()?.is_some() {
            return Err(forked(log.origin()).with_hint("the next run begins a new log of rounds"));
        }
        if !requirements.tree && reading::newest_round(&log.reader()?)?.is_some() {
            let audit = Audit::of_server(&log, None)?;
            warn_of_rounds(session, audit.summary())?;
            require_all_tenants(&audit)?;
        }
    }
    Ok(verdict)
}
