//! Decides to which home a path belongs, and which files stay on this machine.

use store::backing::{SERVER, TENANTS};

/// A hosted home exists once it has this file.
pub(super) const NODE_KEY: &str = "node.key";
/// Files that the program never deletes from a home.
pub(super) const PERMANENT: [&str; 2] = [NODE_KEY, "log/own/entries"];
const REMOVED: &str = ".removed";

/// Splits a path in the cache into its home and the rest.
pub(crate) fn split(path: &str) -> Option<(&str, &str)> {
    let parts: Vec<&str> = path.splitn(4, '/').collect();
    let depth = match parts[..] {
        [SERVER, ..] => 1,
        [TENANTS, REMOVED, name, ..] if !name.starts_with('.') => 3,
        [TENANTS, name, ..] if !name.starts_with('.') => 2,
        _ => return None,
    };
    let (home, rest) = path.split_at(parts[..depth].join("/").len());
    Some((home, rest.trim_start_matches('/')))
}

/// Returns true for a relative path that cannot lead out of its directory.
pub(super) fn is_plain(path: &str) -> bool {
    path.split('/').all(|part| !matches!(part, "" | "." | ".."))
}

/// Returns true for a file or directory of a home that is not shared. All others are, so a new kind of file is never lost.
pub(super) fn is_local(name: &str, is_directory: bool) -> bool {
    let (parent, last) = name.rsplit_once('/').unwrap_or(("", name));
    // Users name directories, such as that of a holder.
    let is_lock_or_draft =
        !is_directory && (last == "lock" || last.ends_with(".lock") || last.ends_with(".new"));
    if is_lock_or_draft
        || last.starts_with(".tmp")
        || last.starts_with(".new-")
        || last.starts_with(".removed-")
    {
        return true;
    }
    match parent {
        "" => {
            last.starts_with("index")
                || matches!(last, "head" | "packs" | "in-use" | "running" | "cache")
        }
        "serve" => matches!(last, "jobs" | "reserve"),
        "delivery" => last.starts_with("roster."),
        _ => false,
    }
}

/// Returns true for the files of a log that only grow. Readers keep them open, and a chunk of them determines all earlier ones.
pub(super) fn is_appended(name: &str) -> bool {
    file_of_log(name).is_some_and(|file| {
        matches!(file, "entries" | "bundles" | "marks") || file.starts_with("tree")
    })
}

pub(crate) fn is_checkpoint(name: &str) -> bool {
    file_of_log(name) == Some("checkpoint")
}

fn file_of_log(name: &str) -> Option<&str> {
    let mut parts = name.rsplit('/');
    parts.next().filter(|_| parts.nth(1) == Some("log"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_home_of_a_path() {
        assert_eq!(split("server"), Some(("server", "")));
        assert_eq!(
            split("tenants/a/log/own/lock"),
            Some(("tenants/a", "log/own/lock"))
        );
        assert_eq!(
            split("tenants/.removed/a/version"),
            Some(("tenants/.removed/a", "version"))
        );
        for path in [
            "",
            "tenants",
            "tenants/.lock",
            "tenants/.removed",
            "tenants/.new-a/version",
            "servers",
        ] {
            assert_eq!(split(path), None, "{path}");
        }
    }

    #[test]
    fn shares_what_users_have_named_like_local_files() {
        assert!(is_local("log/own/lock", false) && is_local("packs", true));
        assert!(!is_local("holders/lock", true) && !is_local("holders/a/packs", false));
    }
}
