//! Refuses a move that would lose something, before anything is copied.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use delivery::{
    homes,
    roster::{Cause, Roster},
    rounds::{RoundLog, hold::SPARES},
    subscription,
};
use holders::copies::{Address, Settings};
use operations::{
    Error, ErrorCode, Session, plan,
    shared_state::{needs_local_home, refuse_blocks},
};
use snapshot::home::{self, Home};
use store::{backing, log::LogReader};
use system::access;

use super::{
    files::Contents,
    side::{self, Phase, Record, Side, names_in},
};
use crate::{
    database::{self, Database},
    service::LastStart,
    tenants::OWN_TENANT,
};

/// Finds the directory of the tenants of a server on a disk.
pub(super) fn local_server(home: PathBuf) -> Result<Side, Error> {
    if let Some(Record {
        phase: Phase::Leaving | Phase::Left,
        tenants,
        ..
    }) = Record::read(&home)?
    {
        return Ok(Side { home, tenants });
    }
    Home::open(&home)?;
    if tlog::hosted::is_hosted(&home) {
        return Err(Error::usage("this is the home of a tenant")
            .with_hint("pass the home of its server with `--home`"));
    }
    let mut directories = BTreeSet::from_iter(
        homes::directory(&home, None)?
            .as_deref()
            .map(homes::resolve),
    );
    if let Some(roster) = Roster::current(&home)? {
        directories.extend(roster.directories()?);
    }
    // The move points every plan to one directory. A plan for another one would then deliver to strangers with the same ids.
    let of_plans = plan::read(&home)?
        .into_iter()
        .filter_map(|plan| plan.export.tenant.tenants);
    let named = of_plans.chain(LastStart::read(&home)?.tenants);
    directories.extend(named.map(|path| homes::resolve(&path)));
    match Vec::from_iter(directories).as_slice() {
        [tenants] => Ok(Side {
            home,
            tenants: tenants.clone(),
        }),
        [] => Err(
            Error::failed(format!("{} has no directory of tenants", home.display()))
                .with_hint("name it in SOUVERAIN_TENANTS"),
        ),
        [one, other, ..] => Err(Error::failed(format!(
            "the server has tenants in {} and in {}",
            one.display(),
            other.display()
        ))
        .with_hint("a state has one directory of tenants: move all homes into one first")),
    }
}

pub(super) fn local_target(directory: &Path) -> Result<Side, Error> {
    let target = Side::below(directory);
    let is_foreign = |name: &PathBuf| {
        ![backing::SERVER, backing::TENANTS, "lost+found"]
            .map(Path::new)
            .contains(&name.as_path())
    };
    // A missing parent can mean that the disk is not mounted.
    let reason = if !directory.parent().is_some_and(Path::is_dir) {
        "its parent directory does not exist"
    } else if !is_writable(directory) {
        "this user cannot write there"
    } else if directory.ancestors().any(home::is_home) {
        "it is inside a home"
    } else if target.record()?.is_none() && names_in(directory)?.iter().any(is_foreign) {
        "it is not empty"
    } else {
        return Ok(target);
    };
    Err(Error::failed(format!(
        "cannot move the server to {}: {reason}",
        directory.display()
    ))
    .with_hint("choose a new or empty directory"))
}

/// Returns true if this process can write to a directory, or create it.
fn is_writable(directory: &Path) -> bool {
    let existing = directory.ancestors().find(|path| path.exists());
    existing.is_some_and(|path| access::allows_writing(path).is_ok())
}

/// Fails unless a target is empty, or has only an incomplete copy of this server.
pub(super) fn target(target: &Side, server: &str) -> Result<(), Error> {
    let is_free = match target.record()? {
        Some(record) => {
            let is_open = !target.is_shared() && target.home.join(side::VERSION).exists();
            record.server == server
                && matches!(record.phase, Phase::Arriving | Phase::Copied)
                && !is_open
        }
        None if target.is_shared() => !home::is_home(&target.home) && target.hosted()?.is_empty(),
        // A kill can leave the temporary file of the record.
        None => {
            names_in(&target.home)?
                .iter()
                .all(|name| name.to_string_lossy().starts_with(".tmp"))
                && names_in(&target.tenants)?.is_empty()
        }
    };
    if is_free {
        return Ok(());
    }
    let error = if target.is_shared() {
        Error::failed("this state has or had a server").with_hint(
            "use an empty database and a new prefix, and start no server before the move",
        )
    } else {
        Error::failed(format!(
            "{} is not empty",
            target.home.with_file_name("").display()
        ))
        .with_hint("choose a new or empty directory")
    };
    Err(error.with_code(ErrorCode::HomeExists))
}

pub(super) fn source(session: &Session, source: &Side) -> Result<(), Error> {
    Home::open(&source.home)?;
    let tenants = Roster::current(&source.home)?
        .map(|roster| roster.tenants())
        .transpose()?;
    if source.is_shared() {
        return Ok(());
    }
    if let Some(gone) = tenants
        .iter()
        .flatten()
        .find(|one| one.defect == Some(Cause::HomeGone) && !one.has_left)
    {
        return Err(home_is_gone(&gone.name)
            .with_hint("mount its disk; `souverain status` says how to give it up"));
    }
    require_served_tenants(source)?;
    require_settled_service(source)?;
    require_newest_rounds(source)?;
    shareable(session, &source.home, source)?;
    for name in source.hosted()? {
        let home = source.tenants.join(&name);
        let _lock = side::lock(&home)?;
        Home::open(&home)?;
        if !name.starts_with(homes::REMOVED) {
            shareable(session, &home, source).map_err(|error| {
                error.within(format!("cannot move the tenant {}", name.display()))
            })?;
        }
    }
    Ok(())
}

fn home_is_gone(tenant: &str) -> Error {
    Error::failed(format!("the home of the tenant {tenant} is gone"))
}

/// Fails for an empty directory to which a plan has delivered. A rebuilt roster does not know its tenants.
fn require_served_tenants(source: &Side) -> Result<(), Error> {
    let results = names_in(&source.home.join("plans"))?;
    let has_delivered = |name: &PathBuf| {
        name.extension() == Some("tenants".as_ref())
            && results.contains(&name.with_extension("tables"))
    };
    if homes::is_bare(&source.tenants) && results.iter().any(has_delivered) {
        let text = format!(
            "{} has no tenants, although a plan has delivered there",
            source.tenants.display()
        );
        return Err(Error::failed(text).with_hint("mount its disk"));
    }
    Ok(())
}

/// Fails for a missing tenant without deliveries, and for a job whose result is only in files that do not move.
fn require_settled_service(source: &Side) -> Result<(), Error> {
    let file = source.home.join("serve").join(database::FILE);
    if !file.exists() {
        return Ok(());
    }
    let database = Database::open(&file)?;
    let select = |query| database.read().column::<String>(query, &[]);
    for tenant in select("SELECT tenant FROM tasks UNION SELECT tenant FROM stores")? {
        if tenant != OWN_TENANT && !home::is_home(&source.tenants.join(&tenant)) {
            return Err(home_is_gone(&tenant).with_hint(format!("mount its disk; to give it up, run `souverain tenant add {tenant} --to RECIPIENT` and `souverain tenant remove {tenant}`")));
        }
    }
    if let Some(job) = select("SELECT id FROM jobs WHERE state = 'running'")?.first() {
        return Err(Error::failed(format!(
            "the server has not recorded the end of the job {job}"
        ))
        .with_hint("start it once more, and stop it when no job runs"));
    }
    Ok(())
}

fn shareable(session: &Session, home: &Path, source: &Side) -> Result<(), Error> {
    store::require_shareable(home)?;
    plan::read(home)?
        .iter()
        .try_for_each(plan::Plan::check_shareable)?;
    let holders = Settings::list(home)?;
    for holder in &holders {
        refuse_blocks(&holder.address)
            .map_err(|error| error.within(format!("cannot keep the holder {}", holder.name)))?;
    }
    if let Some(holder) = holders
        .iter()
        .find(|one| matches!(one.address, Address::Directory(_)))
    {
        let name = &holder.name;
        return Err(
            needs_local_home(format!("the directory of the holder {name}")).with_hint(format!(
                "copy to a bucket instead, and run `souverain copy remove {name}`"
            )),
        );
    }
    if subscription::has_any(home) {
        return Err(needs_local_home("a subscription"));
    }
    if !names_in(&home.join("held"))?.is_empty() {
        return Err(needs_local_home("holding the copies of peers"));
    }
    for name in Contents::of(home, source)?.left {
        session.warn(
            "not-moved",
            format!(
                "{} stays on this disk: it is no part of a home, and is large or has a reserved name",
                home.join(name).display()
            ),
        )?;
    }
    Ok(())
}

/// Fails if the spare log of rounds is ahead. It stays on the disk, and may be the only proof that the home went back in time.
fn require_newest_rounds(source: &Side) -> Result<(), Error> {
    let Some(log) = RoundLog::open(&source.home)? else {
        return Ok(());
    };
    let genesis = operations::log::parse_origin(log.origin())?;
    let spare = LogReader::open(&tlog::paths::followed_dir(
        &source.tenants.join(SPARES),
        &genesis,
    ));
    if spare.ok().flatten().map(|spare| spare.head().size) > Some(log.reader()?.head().size) {
        return Err(
            Error::failed("the home of the server is older than its directory of tenants")
                .with_hint("run a plan first, which brings the missing rounds back"),
        );
    }
    Ok(())
}
