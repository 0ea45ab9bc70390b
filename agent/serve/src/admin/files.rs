//! Reads and replaces the files of a home that its operator may edit. No editor can open a home in a shared state.

use std::{
    fs,
    path::{Path, PathBuf},
};

use operations::{
    Error, Session, home_settings,
    plan::{self, Intake},
    shared_state::{self, FILES},
    text::Printable,
};
use snapshot::keys::RecipientSet;
use store::Disk;
use zeroize::Zeroizing;

use super::hosted;
use crate::{
    config::{Config, parse_toml, read_text},
    plans,
    tenants::TenantSettings,
};

const RECIPIENTS: &str = "recipients.txt";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Right {
    Read,
    Replace,
    Remove,
}

/// Returns the sorted names of the files that [`read`] accepts.
pub fn list(session: &Session) -> Result<Vec<String>, Error> {
    let home = session.open_home()?;
    let mut names = Vec::new();
    let mut directories = vec![PathBuf::new()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(home.path().join(&directory))? {
            let entry = entry?;
            let name = directory.join(entry.file_name());
            if entry.file_type()?.is_dir() {
                directories.push(name);
            } else {
                names.extend(
                    name.to_str()
                        .filter(|name| right_to(name).is_some())
                        .map(str::to_owned),
                );
            }
        }
    }
    names.sort();
    Ok(names)
}

pub fn read(session: &Session, name: &str) -> Result<Zeroizing<Vec<u8>>, Error> {
    shared_state::read_file(&find(session, name, Right::Read)?)
}

/// Creates or replaces a file. Refuses settings that a server could not read.
pub fn replace(session: &Session, name: &str, from: &Path, dry_run: bool) -> Result<(), Error> {
    let path = find(session, name, Right::Replace)?;
    let home = session.home()?;
    let mut content = shared_state::read_file(from)?;
    // The output of a failed command is the usual cause.
    if content.is_empty() {
        return Err(Error::failed(format!("{} is empty", from.display()))
            .with_hint("`--remove` deletes a file"));
    }
    let _lock = session.take_lock(&home.join("plans.lock"), "another change of the settings")?;
    let mut intake = Intake::default();
    if path == home.join(plans::FILE) {
        let mut text = decode(from, &content)?;
        let before = read_text(&path)?;
        plan::parse(&text)?
            .iter()
            .try_for_each(|plan| plan.check_change(&before))?;
        hosted::admit(&home, &text)?;
        intake = Intake::prepare(&home, &mut text, None, &before)?;
        *content = text.into_bytes();
    } else if path == home.join("serve.toml") {
        parse_toml::<Config>(from, &decode(from, &content)?)?;
    } else if path == home.join("tenant.toml") {
        parse_toml::<TenantSettings>(from, &decode(from, &content)?)?.check()?;
    } else if path == home.join(RECIPIENTS) {
        RecipientSet::parse_file(from)?;
    } else if name.ends_with(".toml") {
        parse_toml::<serde::de::IgnoredAny>(from, &decode(from, &content)?)?;
    }
    home_settings::check(&home, &path, from, || decode(from, &content))?;
    if dry_run {
        return Ok(());
    }
    intake.apply()?;
    shared_state::write_file(&path, &content)
}

/// Deletes a file, if `is_confirmed` agrees.
pub fn remove(
    session: &Session,
    name: &str,
    is_confirmed: impl FnOnce() -> Result<bool, Error>,
) -> Result<(), Error> {
    let path = find(session, name, Right::Remove)?;
    path.metadata()
        .map_err(|cause| Error::cannot_read(&path, &cause))?;
    if is_confirmed()? {
        fs::remove_file(&path)?;
        Disk::default().sync_dir(&path.with_file_name(""))?;
    }
    Ok(())
}

/// Returns the path of a file. Its name can begin with the home, as in messages.
fn find(session: &Session, name: &str, needed: Right) -> Result<PathBuf, Error> {
    let home = session.open_home()?;
    let given = store::backing::local_path(Path::new(name));
    let relative = given.strip_prefix(home.path()).unwrap_or(&given);
    let right = relative.to_str().and_then(right_to);
    if right >= Some(needed) {
        return Ok(home.path().join(relative));
    }
    let verb = match needed {
        Right::Read => "print",
        Right::Replace => "replace",
        Right::Remove => "remove",
    };
    let hint = match right {
        Some(Right::Replace) => "the home needs this file; `--from FILE` replaces it",
        Some(Right::Read) => "this file is evidence, so you can only print it",
        _ => "`souverain home file` lists the files; your own belong below files/",
    };
    Err(Error::usage(format!("this command cannot {verb} {}", Printable(name))).with_hint(hint))
}

fn right_to(name: &str) -> Option<Right> {
    let parts = Vec::from_iter(name.split('/'));
    // Servers do not share locks and temporary files.
    let is_special = |part: &&str| {
        part.is_empty()
            || part.starts_with('.')
            || matches!(part.rsplit('.').next(), Some("lock" | "new"))
    };
    match parts[..] {
        [".pgpass" | ".my.cnf"] => Some(Right::Remove),
        _ if parts.iter().any(is_special) => None,
        [plans::FILE | "tenant.toml" | RECIPIENTS] => Some(Right::Replace),
        ["identity.txt"] | [FILES, _, ..] => Some(Right::Remove),
        [file] if file.starts_with("log-recovery-") => Some(Right::Remove),
        [file] | ["subjects", file] if file.ends_with(".toml") => Some(Right::Remove),
        ["audits" | "drills", _, ..] | [.., "log", _, "forks", _] => Some(Right::Read),
        _ => None,
    }
}

fn decode(path: &Path, content: &[u8]) -> Result<String, Error> {
    let text = protocol::text::read(content, crate::config::FILE_SIZE_MAX);
    Ok(text
        .map_err(|cause| Error::cannot_read(path, &cause))?
        .to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reaches_neither_logs_nor_signing_keys_nor_other_homes() {
        for name in [
            "",
            "node.key",
            "log-1.key",
            "log/own/entries",
            "files/../node.key",
            "/serve.toml",
            "files/a.lock",
            "files/",
        ] {
            assert!(right_to(name).is_none(), "{name}");
        }
    }
}
