//! Lets the kernel keep a job away from the files of other tenants.
//!
//! The job itself checks the files that it opens (`connectors::roots`), but SQLite and the programs in rules open files themselves.
//! Landlock covers them too. It exists since Linux 5.13.

use std::{io, path::PathBuf, thread};

use connectors::CONNECTORS;
use landlock::{
    ABI, Access, AccessFs, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetError, RulesetStatus,
    path_beneath_rules,
};

use crate::error::Result;

/// First version that can allow moves between directories.
const VERSION: ABI = ABI::V2;
/// Programs, libraries, certificates, and the files for looking up names.
const SYSTEM: [&str; 19] = [
    "/usr",
    "/bin",
    "/lib",
    "/lib64",
    "/nix/store",
    "/proc",
    "/sys",
    "/dev/urandom",
    "/etc/group",
    "/etc/hosts",
    "/etc/ld.so.cache",
    "/etc/localtime",
    "/etc/machine-id",
    "/etc/nsswitch.conf",
    "/etc/passwd",
    "/etc/pki/ca-trust",
    "/etc/resolv.conf",
    "/etc/ssl/certs",
    "/etc/perl",
];

/// Calls `start` in a thread that can use only `paths` and the files of the system. Its children inherit the limit.
pub(crate) fn within(paths: &[PathBuf], start: impl FnOnce() -> Result<()> + Send) -> Result<()> {
    let confined = || {
        restrict(paths).map_err(io::Error::other)?;
        start()
    };
    thread::scope(|scope| {
        scope
            .spawn(confined)
            .join()
            .expect("no panic while starting a job")
    })
}

pub(crate) fn is_supported() -> bool {
    thread::spawn(|| restrict(&[]))
        .join()
        .is_ok_and(|status| status.is_ok_and(|status| status != RulesetStatus::NotEnforced))
}

fn restrict(paths: &[PathBuf]) -> Result<RulesetStatus, RulesetError> {
    let of_engines = CONNECTORS
        .iter()
        .flat_map(|connector| connector.about().system_paths);
    // Even a reader of SQLite creates files beside the database.
    let rules = Ruleset::default()
        .handle_access(AccessFs::from_all(VERSION))?
        .create()?
        .add_rules(path_beneath_rules(
            SYSTEM.iter().chain(of_engines),
            AccessFs::from_read(VERSION),
        ))?
        .add_rules(path_beneath_rules(
            paths.iter().chain([&"/dev/null".into()]),
            AccessFs::from_all(VERSION),
        ))?;
    Ok(rules.restrict_self()?.ruleset)
}

#[cfg(test)]
mod tests {
    use std::{fs, process::Command};

    #[test]
    fn children_cannot_follow_a_link_out_of_their_paths() {
        let [own, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        fs::write(own.path().join("file"), "own").unwrap();
        fs::write(other.path().join("file"), "other").unwrap();
        std::os::unix::fs::symlink(other.path(), own.path().join("link")).unwrap();
        let mut read = Vec::new();
        super::within(&[own.path().to_owned()], || {
            read = Command::new("cat")
                .args(["file", "link/file"])
                .current_dir(&own)
                .output()?
                .stdout;
            Ok(())
        })
        .unwrap();
        assert_eq!(
            String::from_utf8(read).unwrap(),
            if super::is_supported() {
                "own"
            } else {
                "ownother"
            }
        );
    }
}
