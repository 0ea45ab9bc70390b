//! The recovery key of the log is not in the home.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use protocol::log::keys::recovery_commitment;
use snapshot::keys::log::LogKey;
use zeroize::Zeroizing;

use super::{Check, ForTenants, identities::home_files};
use crate::{
    Finding, Status,
    evidence::{Evidence, quote},
    text::{Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "keys-recovery",
    criteria: &["gdpr-32", "c3a-sov-3"],
    tenants: ForTenants::Merged,
    run,
};

/// Recognises the key under any name. Earlier recovery keys are used up, and do no harm.
fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let home = evidence.inputs.home.path();
    let is_key = |path: &PathBuf| {
        let is_seed = path
            .metadata()
            .is_ok_and(|file| file.is_file() && file.len() == 32);
        let seed = is_seed
            .then(|| fs::read(path).ok().map(Zeroizing::new))
            .flatten();
        let seed = seed.and_then(|seed| seed.as_slice().try_into().ok().map(Zeroizing::new));
        seed.is_some_and(|seed| {
            recovery_commitment(LogKey::new(&seed).public().as_bytes())
                == evidence.log.recovery_commitment
        })
    };
    let found: BTreeSet<PathBuf> = home_files(home).filter(is_key).collect();
    let finding = match found.is_empty() {
        true => Finding::new(Status::Pass, message!("recovery.pass"))
            .because([message!("recovery.absent", home = Value::path(home))]),
        false => Finding::new(Status::Fail, message!("recovery.fail"))
            .examples(
                found
                    .iter()
                    .map(|path| message!("recovery.found", file = Value::path(path))),
            )
            .fixed_by(found.iter().map(|path| removal(evidence, path))),
    };
    vec![finding]
}

/// Returns a command that moves a key offline. For a hosted home on a disk, it moves this file of every tenant, and prefixes the tenant's name.
fn removal(evidence: &Evidence<'_>, key: &Path) -> String {
    let home = evidence.inputs.home.path();
    match (&evidence.hosting, home.parent(), key.strip_prefix(home)) {
        (Some(_), Some(all), Ok(file)) if evidence.file_command(key).is_none() => format!(
            r#"for home in {}/*; do key="$home"/{}; [ ! -e "$key" ] || mv -n "$key" OFFLINE_DIRECTORY/"${{home##*/}}-${{key##*/}}"; done"#,
            quote(all.display()),
            quote(file.display()),
        ),
        _ => evidence.move_command(key),
    }
}
