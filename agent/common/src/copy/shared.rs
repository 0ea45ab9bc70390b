//! Holders of a server that its tenants share. Each hosted home has a copy of the settings, with a folder of its own.

use std::path::Path;

use delivery::{rollback, roster::Roster};
use holders::copies::{Address, CopyError, Options, Settings};
use protocol::log::entry::Action;
use snapshot::{disk::durable_file, home::Home, name::Name};
use tlog::clear_details::{ClearDetails, HOLDER};

use crate::{Error, Session, Silent, session::TenantSessions};

/// Empty file in the directory of a holder that a hosted home has got from the server.
const MARK: &str = "of-server";

/// Passes a change of a holder on to the tenants of a server. The next delivery catches up with a home that fails now.
pub(super) fn pass_on(session: &Session, server: &Home, name: &Name) -> Result<(), Error> {
    let Some(roster) = Roster::current(server.path())? else {
        return Ok(());
    };
    let sessions = TenantSessions::of(session);
    for tenant in roster.tenants()? {
        session.stop_if_interrupted()?;
        if tenant.defect.is_some() || Settings::find(&tenant.path, name).is_err() {
            continue;
        }
        let change = || {
            rollback::check(&tenant.path)?;
            let session = sessions.open(&tenant.path, Silent);
            follow(&session, &session.open_home()?, server.path())
        };
        if let Err(error) = change() {
            session.note(format!(
                "the tenant {} gets this change with its next delivery: {error}",
                tenant.name
            ));
        }
    }
    Ok(())
}

/// Applies the server's changes to the holders that a tenant has got from it, and removes those that have moved or are gone.
///
/// Connects to no holder. The copies at a former place stay there.
pub fn follow(session: &Session, home: &Home, server: &Path) -> Result<(), Error> {
    for name in Settings::names(home.path())? {
        // Damaged settings fail the copy, but not the delivery.
        let (Ok(Some(own)), Ok(shared)) = (find(home.path(), &name), find(server, &name)) else {
            continue;
        };
        if !is_from_server(home, &own)? {
            continue;
        }
        match shared.filter(|shared| is_same_place(shared, &own)) {
            Some(shared) => update(home, &own, &for_tenant(shared, Some(&own)))?,
            None => super::open(session, home, &own)?.remove()?,
        }
    }
    Ok(())
}

/// Returns the holder of this name in the home of a tenant. If the home has none, gives it that of the server.
pub fn provide(
    session: &Session,
    home: &Home,
    server: &Path,
    name: &Name,
) -> Result<Settings, Error> {
    let (shared, own) = match (find(server, name)?, find(home.path(), name)?) {
        (None, None) => return Err(CopyError::Unknown(name.clone()).into()),
        (Some(shared), None) => return add(session, home, for_tenant(shared, None)),
        (Some(shared), Some(own)) if is_same_place(&shared, &own) && can_follow(home, &own) => {
            (shared, own)
        }
        (_, Some(own)) => return Ok(own),
    };
    // Only `copy add` in the server's home tells a new disk from one that is not mounted.
    let is_new_disk = has_folder(&shared) && !has_folder(&own);
    let settings = for_tenant(shared, Some(&own));
    if is_new_disk {
        return add(session, home, settings);
    }
    update(home, &own, &settings)?;
    Ok(settings)
}

/// Returns true if a tenant has a holder of this name that is not the server's.
pub fn is_overridden(home: &Home, name: &Name) -> bool {
    Settings::find(home.path(), name).is_ok_and(|own| !is_marked(home, &own))
}

fn can_follow(home: &Home, own: &Settings) -> bool {
    !own.options.gets_every_export && !Settings::is_of_tenant(home.path(), &own.name)
}

fn is_marked(home: &Home, own: &Settings) -> bool {
    own.directory(home.path()).join(MARK).exists()
}

fn is_from_server(home: &Home, own: &Settings) -> Result<bool, Error> {
    Ok(can_follow(home, own) && (is_marked(home, own) || was_added_by_round(home, own)?))
}

/// Returns true if the command that added a holder also made a delivery. This recognises shared holders of
/// earlier versions, which wrote no [`MARK`].
fn was_added_by_round(home: &Home, own: &Settings) -> Result<bool, Error> {
    let details = ClearDetails::read(home.path())?;
    let address = own.address.in_log();
    let added = tlog::pick_newest(home, &Action::HOLDER_ADD, |entry| {
        (details.value(entry, HOLDER) == Some(&address)).then_some(entry.session.0)
    })?;
    let Some(session) = added else {
        return Ok(false);
    };
    Ok(tlog::has_entry_of_run(home, session, |entry| {
        entry.action == Action::DELIVER
    })?)
}

fn is_same_place(a: &Settings, b: &Settings) -> bool {
    a.address == b.address && a.options.endpoint == b.options.endpoint
}

fn has_folder(settings: &Settings) -> bool {
    match (&settings.address, &settings.options.folder) {
        (Address::Directory(path), Some(folder)) => path.join(folder).exists(),
        _ => false,
    }
}

fn for_tenant(shared: Settings, own: Option<&Settings>) -> Settings {
    let options = Options {
        gets_every_export: false,
        folder: own.and_then(|own| own.options.folder.clone()),
        ..shared.options
    };
    Settings { options, ..shared }
}

fn find(home: &Path, name: &Name) -> Result<Option<Settings>, Error> {
    match Settings::find(home, name) {
        Err(CopyError::Unknown(_)) => Ok(None),
        found => Ok(Some(found?)),
    }
}

fn add(session: &Session, home: &Home, mut settings: Settings) -> Result<Settings, Error> {
    session.log_entry.begin(home, Action::HOLDER_ADD)?;
    session.log_entry.add_holder(&settings.address.in_log());
    // The operator got the warnings about this holder when the server's home added it.
    settings.add(session.caller(home))?;
    mark(home, &settings)?;
    session.log_entry.record_success()?;
    Ok(settings)
}

fn update(home: &Home, old: &Settings, new: &Settings) -> Result<(), Error> {
    if serde_json::json!(old.options) != serde_json::json!(new.options) {
        new.save(home.path())?;
    }
    mark(home, new)
}

fn mark(home: &Home, own: &Settings) -> Result<(), Error> {
    if is_marked(home, own) {
        return Ok(());
    }
    let path = own.directory(home.path()).join(MARK);
    durable_file::replace(&path, b"").map_err(|cause| {
        Error::failed(format!("cannot write {}", path.display())).with_cause(&cause)
    })
}
