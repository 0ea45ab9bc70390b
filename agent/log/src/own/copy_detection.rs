//! Detects a home whose log was copied back from a backup, where nobody can be asked for a later state.
//!
//! `HOME/log/own/created` is the creation time of the file `entries`. The program never replaces that file, and no
//! program can set the time, so a restored copy has another one. The record is durable from the start of the log, and
//! needs no update, so neither a crash nor a restart of the system looks like a copy.
//!
//! In a shared state, the record is the generation of that state, which a restore of its database changes.

use std::{
    fs::{self, Metadata},
    io,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use snapshot::{disk::durable_file, federation::Federation};
use store::backing;
use system::Status;

use crate::{LogError, OwnPolicy, cache::visit, hosted, paths::own_dir};

/// Checks that the log is where it was begun, or that nobody else can know a later state of it.
///
/// # Errors
/// Returns [`LogError::Copied`] if a member or a witness has to confirm the state of the log first.
pub(crate) fn check(home: &Path) -> Result<(), LogError> {
    if !is_copied(home)? || !has_others(home)? {
        return Ok(());
    }
    Err(LogError::Copied)
}

/// Returns true if the log was copied since its state was last confirmed. Without a record, it counts as confirmed.
pub fn is_copied(home: &Path) -> Result<bool, LogError> {
    let _visit = visit(home)?;
    let recorded = match fs::read_to_string(record(home)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        recorded => recorded.map_err(|cause| LogError::io("read", &record(home), cause))?,
    };
    Ok(recorded != log_identity(home)?)
}

/// Returns true if a backup was written over the files of the log, with its times, as by `cp -a` or `rsync -a --inplace`.
///
/// Each checkpoint is a new file, so its content is never older than the file. New owners, modes and links change neither time.
#[must_use]
pub fn is_overwritten(home: &Path) -> bool {
    let check = || {
        let file = fs::metadata(own_dir(home).join("checkpoint")).ok()?;
        let written = file.modified().ok()?;
        let status = Status::from(&file);
        let changed = Duration::new(
            status.changed.seconds.try_into().ok()?,
            status.changed.nanos,
        );
        // If the clock jumps back during a write, the time of the last change does too.
        let created = file.created().ok()?.min(SystemTime::UNIX_EPOCH + changed);
        // Some file systems round only the time of the content.
        let precision = Duration::from_millis(if status.modified.nanos == 0 { 2000 } else { 20 });
        // In a moved or copied home, `entries` is younger than the content as well.
        Some(
            created.duration_since(written).ok()? > precision
                && fs::metadata(entries(home)).ok()?.created().ok()? < written,
        )
    };
    // A cache gets all its files in that way.
    backing::of(home).is_none() && check() == Some(true)
}

/// Returns a text that differs for each copy of the log.
pub fn log_identity(home: &Path) -> Result<String, LogError> {
    entries_id(home).map_err(|cause| LogError::io("read", &entries(home), cause))
}

/// Records that the present files have the latest state of the log. A copy of a [hosted] home needs its operator for that.
pub(crate) fn confirm(home: &Path) {
    if hosted::is_hosted(home) && record(home).exists() {
        return;
    }
    if let Err(error) = accept(home) {
        tracing::debug!(%error, "cannot record the creation time of the log");
    }
}

/// Makes the present files the original.
pub(crate) fn accept(home: &Path) -> io::Result<()> {
    let path = record(home);
    let created = entries_id(home)?;
    if fs::read_to_string(&path).is_ok_and(|recorded| recorded == created) {
        return Ok(());
    }
    durable_file::replace(&path, created.as_bytes())
}

/// Records that a home was moved to another disk, with the homes of tenants inside it, and is no copy. A log that was an
/// unconfirmed copy before stays one.
pub fn confirm_move(from: &Path, to: &Path) {
    let _visit = visit(to);
    if entries(to).exists()
        && matches!(is_copied(from), Ok(false))
        && let Err(error) = accept(to)
    {
        tracing::warn!(%error, home = %to.display(), "cannot record that a log was moved");
    }
    for entry in fs::read_dir(to).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            confirm_move(&from.join(entry.file_name()), &entry.path());
        }
    }
}

fn has_others(home: &Path) -> Result<bool, LogError> {
    let policy = OwnPolicy::read_home(home).map_err(LogError::Policy)?;
    let has_witness = policy
        .iter()
        .flat_map(OwnPolicy::reachable_witnesses)
        .next()
        .is_some();
    Ok(has_witness || Federation::load(home)?.members().next().is_some())
}

fn record(home: &Path) -> PathBuf {
    own_dir(home).join("created")
}

fn entries(home: &Path) -> PathBuf {
    own_dir(home).join("entries")
}

/// Returns the line that identifies the present `entries`.
fn entries_id(home: &Path) -> io::Result<String> {
    if let Some(backing) = backing::of(home) {
        return Ok(format!("generation {}\n", backing.generation()));
    }
    Ok(identity(&fs::metadata(entries(home))?))
}

/// Uses the inode on file systems that do not store creation times.
fn identity(file: &Metadata) -> String {
    let created = file.created().ok();
    match created.and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok()) {
        Some(time) => format!("time {}.{:09}\n", time.as_secs(), time.subsec_nanos()),
        None => format!("inode {}\n", Status::from(file).inode),
    }
}

#[cfg(test)]
mod tests {
    use protocol::log::entry::Action;
    use snapshot::{
        home::{Home, InitOptions},
        keys::log::WitnessKey,
    };
    use zeroize::Zeroizing;

    use super::*;
    use crate::{Event, OwnLog, paths::policy_file};

    const SESSION: [u8; 16] = *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f";

    #[test]
    fn hosted_home_is_paused_after_a_copy_but_not_after_a_move_of_its_server() {
        let directory = tempfile::tempdir().expect("a directory");
        let [old, new, copy] = ["old", "new", "copy"].map(|name| directory.path().join(name));
        let path = old.join("tenants/acme");
        fs::create_dir_all(old.join("tenants")).expect("creates");
        Home::init(&path, &InitOptions::default()).expect("a home");
        fs::create_dir(path.join("delivery")).expect("creates");
        fs::write(path.join(hosted::ACCOUNT_FILE), "").expect("writes");
        let record = |server: &Path| {
            let home = Home::open(&server.join("tenants/acme")).expect("a home");
            crate::confirm_log(&home)?;
            OwnLog::new(&home, SESSION).record(5, &[Event::success(Action::EXPORT)])
        };
        record(&old).expect("begins the log");
        // Creation times can be coarser than this test is long.
        for target in [&new, &copy] {
            copy_folder(&old, target);
            fs::write(super::record(&target.join("tenants/acme")), "time 1.0\n").expect("writes");
        }
        confirm_move(&copy, &new);
        assert!(matches!(record(&new), Err(LogError::Paused)));
        confirm_move(&old, &new);
        record(&new).expect("it was moved");
    }

    fn copy_folder(from: &Path, to: &Path) {
        fs::create_dir(to).expect("creates");
        fs::set_permissions(to, from.metadata().expect("exists").permissions()).expect("sets");
        for entry in fs::read_dir(from).expect("lists").flatten() {
            let target = to.join(entry.file_name());
            if entry.path().is_dir() {
                copy_folder(&entry.path(), &target);
            } else {
                fs::copy(entry.path(), target).expect("copies");
            }
        }
    }

    #[test]
    fn copied_log_waits_for_confirmation_of_witnesses() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("home");
        let home = Home::init(&path, &InitOptions::default()).expect("a home");
        let record = || OwnLog::new(&home, SESSION).record(5, &[Event::success(Action::EXPORT)]);
        let copy = || {
            let copied = own_dir(&path).join("copied");
            fs::copy(entries(&path), &copied).expect("copies");
            fs::rename(&copied, entries(&path)).expect("renames");
        };
        record().expect("begins the log");
        copy();
        record().expect("nobody else knows the log");

        let witness = WitnessKey::new("witness.example", &Zeroizing::new([2; 32])).expect("a key");
        let policy = format!(
            "witness w {} https://witness.example\nquorum w\n",
            witness.key()
        );
        fs::write(policy_file(&path), policy).expect("writes");
        record().expect("the log is where it was");
        copy();
        assert!(matches!(record(), Err(LogError::Copied)));
        confirm(&path);
        record().expect("a witness confirmed the log");
        copy();
        fs::remove_file(super::record(&path)).expect("removes");
        record().expect("the owner confirmed the log");
        copy();
        assert!(matches!(record(), Err(LogError::Copied)));
    }
}
