//! No identity that decrypts the snapshots is on this machine without a passphrase.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use memchr::memmem;
use protocol::{capsule::Capsule, keys::ClassIdentity};
use snapshot::keys::{Identities, NoPrompt};
use tlog::clear_details::abbreviated;
use zeroize::Zeroizing;

use super::{Check, ForTenants};
use crate::{
    Finding, Inputs, Status,
    evidence::{Evidence, quote, snapshots::Snapshot},
    text::{Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "keys-identity",
    criteria: &["gdpr-32", "csf-sov-3", "c3a-sov-3"],
    tenants: ForTenants::Merged,
    run,
};

/// Larger files are not read.
const KEY_FILE_SIZE_MAX: u64 = 256 << 10;
/// Maximum number of files that the check looks at in one directory.
const FILES_MAX: usize = 1000;
const KEY_START: &str = "AGE-SECRET-KEY-";

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let (home, others) = (evidence.inputs.home, &evidence.inputs.key_directories);
    let capsules: BTreeSet<&[u8]> = evidence
        .snapshots
        .iter()
        .filter_map(|snapshot| snapshot.capsule.as_deref())
        .collect();
    let listed = evidence
        .snapshots
        .iter()
        .flat_map(Snapshot::recipients)
        .chain(&evidence.default_recipients);
    let unlisted = evidence
        .log
        .unlisted
        .iter()
        .flat_map(|(_, readers)| readers);
    let recipients: BTreeSet<&str> = listed
        .chain(unlisted)
        .map(|recipient| abbreviated(recipient))
        .collect();
    let own = home.identity_path();
    let of_server = evidence
        .hosting
        .iter()
        .flat_map(|hosting| hosting.key_files.clone());
    let files = searched_files(evidence.inputs).chain(of_server);
    let found: BTreeSet<PathBuf> = files
        .filter(|path| is_identity(path, Some(path) == own.as_ref(), &recipients, &capsules))
        .collect();
    if found.is_empty() {
        let searched = [home.path()]
            .into_iter()
            .chain(others.iter().map(PathBuf::as_path));
        let searched: Vec<_> = searched
            .map(|path| store::backing::portable_path(path).display().to_string())
            .collect();
        let searched = message!(
            "identity.searched",
            directories = Value::code(searched.join(", "))
        );
        return vec![
            Finding::new(Status::Pass, message!("identity.pass"))
                .because(evidence.hosting.is_none().then_some(searched)),
        ];
    }
    let commands = found.iter().map(|path| {
        if Some(path) != own.as_ref() {
            return evidence.move_command(path);
        }
        let removal = match evidence.file_command(path) {
            Some(print) => format!("{print} --remove"),
            None => format!("rm {}", quote(path.display())),
        };
        // Delete the identity only after its copy has passed the test.
        format!(
            "{}; {} && {removal}",
            evidence.copy_command(path),
            evidence.command("audit backup OFFLINE_COPY")
        )
    });
    let finding = Finding::new(Status::Fail, message!("identity.fail"))
        .examples(
            found
                .iter()
                .map(|path| message!("identity.found", file = Value::path(path))),
        )
        .fixed_by(commands)
        .note(message!("identity.note"));
    vec![finding]
}

/// Returns the files with secret keys, so that a server searches its directories once for all tenants.
pub(crate) fn key_files(inputs: &Inputs<'_>) -> Vec<PathBuf> {
    searched_files(inputs)
        .filter(|path| read_keys(path, false).is_some())
        .collect()
}

fn searched_files(inputs: &Inputs<'_>) -> impl Iterator<Item = PathBuf> {
    let others = inputs.key_directories.iter();
    home_files(inputs.home.path()).chain(others.flat_map(|directory| files_in(directory)))
}

/// Iterates over the files in a home, and in those of its directories that the program did not make.
pub(super) fn home_files(home: &Path) -> impl Iterator<Item = PathBuf> {
    let is_own = |path: &PathBuf| {
        ["packs", "index", "log", "audits", "drills"]
            .iter()
            .any(|name| path.ends_with(name))
    };
    let below = files_in(home)
        .filter(move |path| !is_own(path))
        .flat_map(|directory| files_in(&directory));
    files_in(home).chain(below)
}

fn files_in(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .take(FILES_MAX)
        .map(|file| file.path())
}

/// Returns true if a file has a secret key, without a passphrase, that decrypts snapshots of the home. `is_own` is true for
/// `identity.txt`, in which every key counts.
fn is_identity(
    path: &Path,
    is_own: bool,
    recipients: &BTreeSet<&str>,
    capsules: &BTreeSet<&[u8]>,
) -> bool {
    let Some(content) = read_keys(path, is_own) else {
        return false;
    };
    // A key can be anywhere in a file, such as a note or the history of a shell.
    let mut words = memmem::find_iter(&content, KEY_START).filter_map(|at| {
        let word = content[at..]
            .split(|byte| !byte.is_ascii_alphanumeric() && *byte != b'-')
            .next()?;
        std::str::from_utf8(word)
            .ok()?
            .parse::<ClassIdentity>()
            .ok()
    });
    if is_own || words.any(|key| recipients.contains(abbreviated(&key.to_public().to_string()))) {
        return true;
    }
    // Loading the identity of a plugin would start a program.
    let identities = memmem::find(&content, b"AGE-PLUGIN-")
        .is_none()
        .then(|| Identities::load(&[path], None, Arc::new(NoPrompt)).ok())
        .flatten();
    identities.is_some_and(|identities| {
        capsules
            .iter()
            .any(|capsule| Capsule::open(identities.iter(), capsule).is_ok())
    })
}

/// Returns the content of a file if it seems to have a secret key.
fn read_keys(path: &Path, is_own: bool) -> Option<Zeroizing<Vec<u8>>> {
    if !path
        .metadata()
        .is_ok_and(|file| file.is_file() && (is_own || file.len() <= KEY_FILE_SIZE_MAX))
    {
        return None;
    }
    let bytes = Zeroizing::new(fs::read(path).unwrap_or_default());
    // Without its zeros, a key in UTF-16 is ASCII. PowerShell also appends UTF-16 to files in other encodings.
    let mut content = Zeroizing::new(Vec::with_capacity(2 * bytes.len() + 1));
    content.extend(bytes.iter().chain(b"\n"));
    content.extend(bytes.iter().filter(|byte| **byte != 0));
    let has = |text: &str| memmem::find(&content, text.as_bytes()).is_some();
    if !has(KEY_START) && !has("PRIVATE KEY-----") {
        return None;
    }
    Some(content)
}
