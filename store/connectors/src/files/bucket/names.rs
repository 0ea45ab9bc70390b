//! Gives each key a path that a file system can have. Different keys get different paths.

use std::borrow::Cow;

use crate::files::archive::NAME_SIZE_MAX;

/// Text in each name that differs from its part of the key. A part that contains it is renamed too, so that none collides.
const MARK: &str = "%~";
/// Number of bytes of a part that its new name keeps.
const KEPT_SIZE_MAX: usize = 200;
const HASH_DIGITS: usize = 24;

/// Returns the path of a key. It borrows the key if the two are equal.
#[must_use]
pub fn path_of(key: &str) -> Cow<'_, str> {
    if key.split('/').all(is_name) {
        return key.into();
    }
    let name = |part: &str| match part {
        "" => MARK.to_owned(),
        _ if is_name(part) => part.to_owned(),
        _ => renamed(part, "part"),
    };
    Vec::from_iter(key.split('/').map(name)).join("/").into()
}

/// Returns the path of a file that has to give its `path` to a directory, as `a` does beside `a/b`.
#[must_use]
pub fn beside_directory(path: &str) -> String {
    let (parent, name) = path.split_at(path.rfind('/').map_or(0, |slash| slash + 1));
    [parent, &renamed(name, "file")].concat()
}

/// Returns true if an export can have given this path to a file with this key.
#[must_use]
pub fn is_path_of(path: &str, key: &str) -> bool {
    let own = path_of(key);
    own == path || beside_directory(&own) == path
}

fn is_name(part: &str) -> bool {
    !matches!(part, "" | "." | "..")
        && part.len() <= NAME_SIZE_MAX
        && !part.contains('\0')
        && !part.contains(MARK)
}

fn renamed(name: &str, reason: &str) -> String {
    let hash = blake3::hash(format!("{reason}/{name}").as_bytes()).to_hex();
    let mut ends = (0..=KEPT_SIZE_MAX).rev();
    let kept = ends.find_map(|end| name.get(..end)).unwrap_or_default();
    [&kept.replace('\0', "_"), MARK, &hash[..HASH_DIGITS]].concat()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn odd_keys_get_distinct_valid_paths() {
        let long = "é".repeat(200);
        let longer = format!("{long}x");
        let lookalike = path_of("..").into_owned();
        let keys = [
            "", "a", "a/", "/a", "a//b", "a/b", "..", "../x", "./x", "a\0", "a_", "%~", "a/%~/b",
            &long, &longer, &lookalike,
        ];
        let mut paths = BTreeSet::new();
        for key in keys {
            for path in [path_of(key).into(), beside_directory(&path_of(key))] {
                let is_valid = |name: &str| is_name(&name.replace(MARK, "__"));
                assert!(path.split('/').all(is_valid), "{path}");
                assert!(is_path_of(&path, key) && paths.insert(path), "{key}");
            }
        }
        assert_eq!(path_of("a b/\n%2F"), "a b/\n%2F");
        assert_eq!(path_of("/a//b"), "%~/a/%~/b");
        assert!(!is_path_of("a", "b"));
    }
}
