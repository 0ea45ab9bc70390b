//! Takes rights from the calling thread, and from the threads and processes that it starts. Only Linux can.

pub use os::{leave_network, restrict_files};

/// Path that stands for the network namespace in errors.
pub const NETWORK_NAMESPACE: &str = "/proc/self/ns/net";

/// Paths that stay usable, with all that is below them.
#[derive(Debug, Default)]
pub struct AllowedPaths {
    /// Programs, libraries, certificates and the files for looking up names are always readable.
    pub readable: Vec<std::path::PathBuf>,
    pub writable: Vec<std::path::PathBuf>,
}

#[cfg(target_os = "linux")]
mod os {
    use std::{io, path::Path};

    use landlock::{
        ABI, Access, AccessFs, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetError,
        RulesetStatus, path_beneath_rules,
    };

    use super::AllowedPaths;

    /// First version that can allow moves between directories.
    const VERSION: ABI = ABI::V2;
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

    /// Forbids all other files. Returns false if the kernel has no Landlock, which exists since Linux 5.13.
    pub fn restrict_files(allowed: &AllowedPaths) -> io::Result<bool> {
        let status = restrict(allowed).map_err(io::Error::other)?;
        Ok(status != RulesetStatus::NotEnforced)
    }

    fn restrict(allowed: &AllowedPaths) -> Result<RulesetStatus, RulesetError> {
        let readable = allowed.readable.iter().map(|path| path.as_path());
        let writable = allowed.writable.iter().map(|path| path.as_path());
        let rules = Ruleset::default()
            .handle_access(AccessFs::from_all(VERSION))?
            .create()?
            .add_rules(path_beneath_rules(
                SYSTEM.into_iter().map(Path::new).chain(readable),
                AccessFs::from_read(VERSION),
            ))?
            .add_rules(path_beneath_rules(
                writable.chain([Path::new(crate::files::NOTHING)]),
                AccessFs::from_all(VERSION),
            ))?;
        Ok(rules.restrict_self()?.ruleset)
    }

    /// Moves to a new network namespace, in which no interface is up.
    pub fn leave_network() -> io::Result<()> {
        #[expect(deprecated, reason = "only the flag for files makes this call unsafe")]
        Ok(rustix::thread::unshare(
            rustix::thread::UnshareFlags::NEWNET,
        )?)
    }
}

#[cfg(not(target_os = "linux"))]
mod os {
    use std::io;

    pub fn restrict_files(_allowed: &super::AllowedPaths) -> io::Result<bool> {
        Ok(false)
    }

    pub fn leave_network() -> io::Result<()> {
        Err(crate::OsError::NOT_SUPPORTED.into())
    }
}
