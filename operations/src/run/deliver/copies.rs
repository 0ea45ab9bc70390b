//! Holders of a tenant's home: those that all tenants share, and its own.

use std::path::Path;

use cid::Cid;
use delivery::bucket;
use holders::copies::{CopyError, Options, Settings};
use protocol::log::entry::Action;
use snapshot::{home::Home, name::Name};

use crate::{Error, Session, copy};

/// Gives the home of a tenant the holders of a plan that the server's home has, each with a folder for this tenant.
pub(super) fn share_holders(
    session: &Session,
    home: &Home,
    server: &Path,
    names: &[Name],
) -> Result<(), Error> {
    for name in names {
        // The stage that copies reports a holder that neither home has.
        let Some(mut shared) = find(server, name)? else {
            continue;
        };
        let own = find(home.path(), name)?;
        shared.options = Options {
            gets_every_export: false,
            folder: own.as_ref().and_then(|own| own.options.folder.clone()),
            ..shared.options
        };
        match own {
            None => add(session, home, shared)?,
            // The operator may have changed the credentials or a limit.
            Some(own) if own.address == shared.address && !own.options.gets_every_export => {
                let json = |settings: &Settings| serde_json::json!(settings.options);
                if json(&own) != json(&shared) {
                    shared.save(home.path())?;
                }
            }
            Some(_) => {}
        }
    }
    Ok(())
}

/// Copies a delivery to the holders that get every export of the tenant, and the log to its bucket.
///
/// The tenant can break these at any time, so a failure is only a caution. The plan's own holders, `named`, have the delivery.
pub(super) fn send_to_own(
    session: &Session,
    home: &Home,
    root: &Cid,
    named: &[Name],
) -> Result<(), Error> {
    let tolerate = |done: Result<(), Error>| {
        done.or_else(|error| {
            session.stop_if_interrupted()?;
            session.log_entry.record_failure(&error)?;
            session.caution("tenant-holder", error)
        })
    };
    let mut holders = Vec::new();
    tolerate(copy::automatic_holders(home).map(|found| holders = found))?;
    holders.retain(|holder| !named.contains(&holder.name));
    for holder in holders.chunks(1) {
        // No agent may take over: the log must follow the copy.
        let copied = copy::run_in_plan(session, home, root, holder, true, &mut |_| Ok(()));
        tolerate(copied.map(drop))?;
    }
    let sent = bucket::send_log(session.caller(home));
    tolerate(sent.map_err(|error| Error::from(error).within("cannot copy the log to the bucket")))
}

fn find(home: &Path, name: &Name) -> Result<Option<Settings>, Error> {
    match Settings::find(home, name) {
        Err(CopyError::Unknown(_)) => Ok(None),
        found => Ok(Some(found?)),
    }
}

fn add(session: &Session, home: &Home, mut settings: Settings) -> Result<(), Error> {
    session.log_entry.begin(home, Action::HOLDER_ADD)?;
    session.log_entry.add_holder(&settings.address.in_log());
    // The operator got the warnings about this holder when the server's home added it.
    settings.add(session.caller(home))?;
    session.log_entry.record_success()
}
