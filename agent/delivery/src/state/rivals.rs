//! Stops a server of which a holder has a later state: it comes from a backup, or a recovered server has replaced it.

use std::{
    cmp::Reverse,
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
    time::Duration,
};

use holders::copies::{
    Caller, Settings,
    state::{self, Sizes, StateHolder},
};
use snapshot::{home::Home, progress::Progress};

use super::{
    format::{Content, Part, PartName},
    keys,
    ledger::{self, Position},
    succession,
    survey::{self, Survey},
};
use crate::{
    DeliveryError, files, homes,
    pause::Rival,
    rollback,
    roster::pauses::roster_of,
    rounds::{RoundLog, hold::SPARES},
};

const TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of later files that are read in search of an authentic one.
const READS_MAX: usize = 64;

/// Servers whose holders this process has asked.
static ASKED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// Directories of tenants whose server this process has looked for.
static DIRECTORIES: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// Pauses a hosted home if a holder is ahead of it, or of its server. Call this before signing, without the lock of the account.
pub fn ask_for_hosted(home: &Path, session: [u8; 16]) {
    // Without the home, the caller cannot sign either.
    let Ok(_visit) = files::visit(home) else {
        return;
    };
    if !tlog::hosted::is_hosted(home) {
        return;
    }
    let mut directories = DIRECTORIES.lock().unwrap_or_else(PoisonError::into_inner);
    // A confined job finds no roster. Its server has asked for it.
    if let Some(directory) = home.parent().filter(|one| !directories.contains(*one))
        && let Some((roster, _)) = roster_of(home)
        && let Ok(server) = Home::open(roster.home())
    {
        ask_once(&server, session);
        directories.insert(directory.to_owned());
    }
    drop(directories);
    rollback::ask_once(home, session);
}

/// Pauses all logs of a server if a holder has a later state. A holder that cannot be read proves nothing.
pub fn ask_once(home: &Home, session: [u8; 16]) {
    let caller = Caller {
        home,
        session,
        actor: None,
        environment: &rollback::environment(),
        progress: &Progress::default(),
    };
    let server = homes::resolve(caller.home.path());
    let mut asked = ASKED.lock().unwrap_or_else(PoisonError::into_inner);
    if !asked.insert(server.clone()) {
        return;
    }
    let holders = survey::holders(&server);
    if holders.iter().any(succession::is_peer)
        && let Err(error) = tlog::confirm_log(home)
    {
        tracing::info!(%error, "cannot compare the log of the server with its members");
    }
    for settings in holders {
        if let Err(error) = ask(caller, &settings) {
            tracing::info!(%error, holder = %settings.name, "cannot compare the server with its state");
        }
    }
}

fn ask(caller: Caller<'_>, settings: &Settings) -> Result<(), DeliveryError> {
    let server = caller.home.path();
    if succession::is_peer(settings) {
        if succession::declared(caller.home) <= Position::read(server).serial {
            return Ok(());
        }
        let _lock = ledger::lock(server)?;
        return compare_with_log(caller, settings, &mut Position::read(server));
    }
    let mut holder = state::connect(caller, settings, TIMEOUT)?;
    // The listing comes first: a concurrent update reserves its serial before it writes.
    let listed = holder.list()?.unwrap_or_default();
    let position = Position::read(server);
    if position.recovered.is_some()
        || newest_after(caller, &*holder, &listed, position.serial, |_| true)?.is_some()
    {
        let _lock = ledger::lock(server)?;
        compare(
            caller,
            settings,
            &*holder,
            &listed,
            &mut Position::read(server),
        )?;
    }
    Ok(())
}

/// Pauses the logs if a holder is ahead of the server. The caller has the lock of the ledger.
pub(super) fn compare(
    caller: Caller<'_>,
    settings: &Settings,
    holder: &dyn StateHolder,
    listed: &Sizes,
    position: &mut Position,
) -> Result<(), DeliveryError> {
    if succession::is_peer(settings) {
        compare_with_log(caller, settings, position)?;
    }
    if let Some(later) = newest_after(caller, holder, listed, position.serial, |_| true)? {
        // A claim is the first part of its chain.
        let mut firsts = listed.clone();
        firsts.retain(|name, _| PartName::parse(name).is_some_and(|name| name.index == 0));
        let claim = newest_after(caller, holder, &firsts, position.serial, |part| {
            part.body.is_empty()
        })?;
        give_way(
            caller,
            settings,
            later.name.serial,
            claim.is_some(),
            position,
        )?;
    }
    if let Some(recovered) = position.recovered
        && newest_after(caller, holder, listed, recovered, |part| part.ends_update)?.is_some()
    {
        for home in position
            .paused
            .iter()
            .filter(|home| tlog::hosted::is_hosted(home))
        {
            rollback::mark_outdated(home, caller.session)?;
        }
    }
    Ok(())
}

fn compare_with_log(
    caller: Caller<'_>,
    peer: &Settings,
    position: &mut Position,
) -> Result<(), DeliveryError> {
    let serial = succession::declared(caller.home);
    if serial > position.serial {
        give_way(caller, peer, serial, false, position)?;
    }
    Ok(())
}

/// Returns the newest wanted part after a serial that a copy of this server has signed.
pub(super) fn newest_after(
    caller: Caller<'_>,
    holder: &dyn StateHolder,
    listed: &Sizes,
    serial: u64,
    is_wanted: fn(&Content) -> bool,
) -> Result<Option<Content>, DeliveryError> {
    let names = listed
        .iter()
        .filter_map(|(name, size)| Some((PartName::parse(name)?, *size)));
    let mut later: Vec<_> = names.filter(|(name, _)| name.serial > serial).collect();
    later.sort_by_key(|(name, _)| Reverse((name.serial, name.index)));
    for (name, size) in later.into_iter().take(READS_MAX) {
        let part = holder
            .get(&name.to_string(), size)?
            .and_then(|bytes| Part::parse(&bytes));
        if let Some(part) = part
            && part.content.name == name
            && is_wanted(&part.content)
            && keys::is_of(caller.home, &part)
        {
            return Ok(Some(part.content));
        }
    }
    Ok(None)
}

/// Pauses the logs once for a later serial. `is_claimed` says that a server has been recovered since.
fn give_way(
    caller: Caller<'_>,
    settings: &Settings,
    serial: u64,
    is_claimed: bool,
    position: &mut Position,
) -> Result<(), DeliveryError> {
    let is_recovering = position.recovered.is_some() && position.is_successor;
    // A claim leaves the holder with the old chain, but the leap of the serials stays.
    let has_leapt = position.serial > 0 && serial - position.serial >= ledger::TERM / 2;
    let server = caller.home.path();
    if let Some(log) = RoundLog::open(server)? {
        tlog::hosted::pause(log.path())?;
    }
    position.paused.clear();
    for home in Survey::of(server)?.tenants() {
        // Perhaps only the home of the server has gone back.
        if home.parent().and_then(spare_serial) >= Some(serial) {
            continue;
        }
        position.paused.push(home.clone());
        // A backup also sees the leap of an earlier restore.
        let is_backup =
            tlog::hosted::is_copied(home).unwrap_or(true) || tlog::hosted::is_overwritten(home);
        let is_replaced = !is_recovering && (is_claimed || (has_leapt && !is_backup));
        let rival = is_replaced.then_some(Rival::Successor);
        if let Err(error) =
            rollback::pause_for_holder(home, settings.name.as_str(), rival, caller.session)
        {
            tracing::warn!(%error, home = %home.display(), "cannot pause an outdated home");
        }
    }
    position.copies.clear();
    position.serial = serial;
    position.is_successor = true;
    position.write(server)
}

/// Notes in each directory of tenants that its homes are as new as a serial.
pub(super) fn mark_current(directories: &[PathBuf], serial: u64) {
    for directory in directories.iter().filter(|one| !homes::is_bare(one)) {
        if let Err(error) = files::write(&spare_file(directory), serial.to_string().as_bytes()) {
            tracing::info!(%error, "cannot note the serial of the state");
        }
    }
}

fn spare_serial(directory: &Path) -> Option<u64> {
    String::from_utf8(files::read(&spare_file(directory)).ok()??)
        .ok()?
        .parse()
        .ok()
}

fn spare_file(directory: &Path) -> PathBuf {
    directory.join(SPARES).join("state-serial")
}
