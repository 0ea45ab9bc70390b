//! Lets the kernel keep a job away from the files of other tenants.
//!
//! The job itself checks the files that it opens (`connectors::roots`), but SQLite and the programs in rules open files themselves.
//! Landlock covers them too. It exists since Linux 5.13.

use std::{io, path::PathBuf, thread};

use connectors::CONNECTORS;
use system::confinement::{self, AllowedPaths};

use crate::error::Result;

/// Calls `start` in a thread that can use only `paths` and the files of the system. Its children inherit the limit.
pub(crate) fn within(paths: &[PathBuf], start: impl FnOnce() -> Result<()> + Send) -> Result<()> {
    let confined = || {
        restrict(paths)?;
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
        .is_ok_and(|status| status.unwrap_or(false))
}

fn restrict(paths: &[PathBuf]) -> io::Result<bool> {
    let of_engines = CONNECTORS
        .iter()
        .flat_map(|connector| connector.about().system_paths);
    // Even a reader of SQLite creates files beside the database.
    confinement::restrict_files(&AllowedPaths {
        readable: of_engines.map(PathBuf::from).collect(),
        writable: paths.to_vec(),
    })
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
