//! No identity that decrypts the snapshots is on this machine without a passphrase.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use memchr::memmem;
use protocol::capsule::Capsule;
use snapshot::keys::{Identities, NoPrompt};
use zeroize::Zeroizing;

use super::Check;
use crate::{
    Finding, Status,
    evidence::{Evidence, quote},
    text::{Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "keys-identity",
    criteria: &["gdpr-32", "csf-sov-3", "c3a-sov-3"],
    run,
};

/// Larger files are not read.
const KEY_FILE_SIZE_MAX: u64 = 64 << 10;
/// Maximum number of files that the check looks at in one directory.
const FILES_MAX: usize = 1000;

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let (home, others) = (evidence.inputs.home, &evidence.inputs.key_directories);
    let directories: Vec<&Path> = [home.path()]
        .into_iter()
        .chain(others.iter().map(PathBuf::as_path))
        .collect();
    let capsules: BTreeSet<&[u8]> = evidence
        .snapshots
        .iter()
        .filter_map(|snapshot| snapshot.capsule.as_deref())
        .collect();
    let own = home.identity_path();
    let files = directories.iter().flat_map(|directory| {
        fs::read_dir(directory)
            .into_iter()
            .flatten()
            .flatten()
            .take(FILES_MAX)
    });
    let found: BTreeSet<PathBuf> = files
        .map(|file| file.path())
        .filter(|path| {
            has_plain_key(path) && (Some(path) == own.as_ref() || opens_any(path, &capsules))
        })
        .collect();
    if found.is_empty() {
        let searched: Vec<_> = directories
            .iter()
            .map(|path| path.display().to_string())
            .collect();
        let searched = message!(
            "identity.searched",
            directories = Value::code(searched.join(", "))
        );
        return vec![Finding::new(Status::Pass, message!("identity.pass")).because([searched])];
    }
    let commands =
        found.iter().map(
            |path| match (quote(path.display()), Some(path) == own.as_ref()) {
                // Delete the identity only after its copy has passed the test.
                (path, true) => format!(
                    "cp -n {path} OFFLINE_COPY; {} && rm {path}",
                    evidence.command("audit backup OFFLINE_COPY")
                ),
                (path, false) => format!("mv -n {path} OFFLINE_DIRECTORY/"),
            },
        );
    let finding = Finding::new(Status::Fail, message!("identity.fail"))
        .examples(
            found
                .iter()
                .map(|path| message!("identity.found", file = Value::code(path.display()))),
        )
        .fixed_by(commands)
        .note(message!("identity.note"));
    vec![finding]
}

/// Ignores files with plugins: loading them would start a program, and a hardware key cannot be copied.
fn has_plain_key(path: &Path) -> bool {
    if !path
        .metadata()
        .is_ok_and(|file| file.is_file() && file.len() <= KEY_FILE_SIZE_MAX)
    {
        return false;
    }
    let content = Zeroizing::new(fs::read(path).unwrap_or_default());
    let has = |text: &str| memmem::find(&content, text.as_bytes()).is_some();
    (has("AGE-SECRET-KEY-") || has("PRIVATE KEY-----")) && !has("AGE-PLUGIN-")
}

fn opens_any(path: &Path, capsules: &BTreeSet<&[u8]>) -> bool {
    let identities = Identities::load(&[path], None, Arc::new(NoPrompt));
    identities.is_ok_and(|identities| {
        capsules
            .iter()
            .any(|capsule| Capsule::open(identities.iter(), capsule).is_ok())
    })
}
