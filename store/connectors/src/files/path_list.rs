//! Lists of the paths to export, as `find` or a person writes them.

use std::{collections::BTreeSet, fs, io, path::Path};

use protocol::text;
use snapshot::source::SourceError;
use system::names;

use super::selection::is_windows_path;

pub(super) const MISSING: &str = "is in the list of files, but does not exist";
const MISSING_WINDOWS_PATH: &str = "is in the list of files, but does not exist: it looks like a Windows path; write it with `/`, \
                                    relative to the source";

/// List of paths relative to a source.
#[derive(Clone, Debug, Default)]
pub struct PathList {
    paths: BTreeSet<Vec<u8>>,
    /// True if the paths were lines, to which an editor can have added something.
    has_lines: bool,
    pub(super) digest: String,
}

impl PathList {
    /// Reads a list of paths that are separated by newlines or, as from `find -print0`, by zero bytes.
    pub fn parse(list: &[u8]) -> Self {
        // The names `a` and `b`, each with its zero, are also `ab` in UTF-16. A line end, `/` or `.` is no such name.
        let is_utf16 = list.contains(&0) && text::evident_encoding(list).is_some();
        let decoded = is_utf16.then(|| text::decode(list).ok()).flatten();
        let is_marked = list.starts_with(b"\xff\xfe") || list.starts_with(b"\xfe\xff");
        let decoded = decoded.filter(|text| is_marked || text.contains(['\n', '/', '.']));
        let bytes = decoded.as_ref().map_or(list, |text| text.as_bytes());
        let has_lines = !bytes.contains(&0);
        let separator = if has_lines { b'\n' } else { 0 };
        let paths = bytes.split(|&byte| byte == separator);
        let paths = paths.map(normal).filter(|path| !path.is_empty());
        Self {
            paths: paths.collect(),
            has_lines,
            digest: blake3::hash(list).to_hex()[..16].to_owned(),
        }
    }

    /// Reads each line as text, unless its exact bytes name a file below `root`: a name can contain anything.
    pub(super) fn resolve(&mut self, root: &Path) {
        if !self.has_lines {
            return;
        }
        let exists = |path: &[u8]| obstacle(root, path).is_none();
        let mut resolved = BTreeSet::new();
        for line in std::mem::take(&mut self.paths) {
            let without_cr = line.strip_suffix(b"\r").unwrap_or(&line);
            if let Some(exact) = [&line, without_cr].into_iter().find(|path| exists(path)) {
                resolved.insert(normal(exact));
                continue;
            }
            let Ok(decoded) = text::decode(&line) else {
                resolved.insert(normal(without_cr));
                continue;
            };
            for line in decoded.lines() {
                let path = match exists(&normal(line.as_bytes())) {
                    true => line,
                    false => unquoted(text::trim(line)),
                };
                resolved.insert(normal(path.as_bytes()));
            }
        }
        resolved.remove(&Vec::new());
        self.paths = resolved;
    }

    /// Removes the CR of Windows from the end of each line, for a source in which no file can be looked up.
    pub(super) fn trim_lines(&mut self) {
        if self.has_lines {
            let trimmed = |line: &Vec<u8>| normal(line.strip_suffix(b"\r").unwrap_or(line));
            self.paths = self.paths.iter().map(trimmed).collect();
            self.paths.remove(&Vec::new());
        }
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = &[u8]> {
        self.paths.iter().map(Vec::as_slice)
    }

    /// Returns true if the path or a directory above it is in the list.
    pub(super) fn contains(&self, path: &[u8]) -> bool {
        let ends = (path.iter().enumerate()).filter(|(_, byte)| **byte == b'/');
        let mut above = ends.map(|(end, _)| &path[..end]);
        self.paths.contains(path) || above.any(|directory| self.paths.contains(directory))
    }

    /// Returns true if a path below the directory is in the list.
    pub(super) fn has_below(&self, directory: &[u8]) -> bool {
        let start = [directory, b"/"].concat();
        let next = self.paths.range(start.clone()..).next();
        next.is_some_and(|path| path.starts_with(&start))
    }

    /// Returns the sorted names in a directory that lead to a path of the list. They need not exist.
    pub(super) fn names_in(&self, directory: &[u8]) -> Vec<Box<[u8]>> {
        let mut start = directory.to_vec();
        start.extend((!directory.is_empty()).then_some(b'/'));
        let below = self
            .paths
            .range(start.clone()..)
            .map_while(|path| path.strip_prefix(&start[..]));
        let names = below.filter_map(|path| path.split(|&byte| byte == b'/').next());
        let names = names.filter(|name| !matches!(*name, b"" | b"..") && !name.contains(&0));
        BTreeSet::from_iter(names)
            .into_iter()
            .map(Box::from)
            .collect()
    }

    /// Checks that at least one path exists below `root`.
    pub(super) fn check(&self, root: &Path) -> Result<(), SourceError> {
        let Some(first) = self.paths.first() else {
            let what = "the list of files is empty".to_owned();
            return Err(SourceError::NoListedPath { what });
        };
        if self.missing(root).count() < self.paths.len() {
            return Ok(());
        }
        let (first, root) = (String::from_utf8_lossy(first), root.display());
        let cause = match is_windows_path(&first) {
            true => ", and looks like a Windows path",
            false => "",
        };
        let what =
            format!("no path in the list of files exists: {first:?} is not in {root}{cause}");
        Err(SourceError::NoListedPath { what })
    }

    /// Returns the paths that a walk of `root` does not find, each with a warning.
    pub(super) fn missing(&self, root: &Path) -> impl Iterator<Item = (&[u8], &'static str)> {
        let paths = self.paths.iter().map(Vec::as_slice);
        paths.filter_map(move |path| Some((path, obstacle(root, path)?)))
    }
}

/// Returns the reason why a walk of `root`, which follows no links, does not find a path.
fn obstacle(root: &Path, path: &[u8]) -> Option<&'static str> {
    let (mut current, mut is_link) = (root.to_owned(), false);
    for name in path.split(|&byte| byte == b'/') {
        if name == b".." {
            return Some("is in the list of files, but is left out because it contains `..`");
        }
        if is_link {
            return Some(
                "is in the list of files, but is left out because it is below a symbolic link",
            );
        }
        current.push(names::os_str(name));
        is_link = match fs::symlink_metadata(&current) {
            Ok(found) => found.is_symlink(),
            // The walk reports this.
            Err(cause) if cause.kind() == io::ErrorKind::PermissionDenied => return None,
            Err(_) if is_windows_path(&String::from_utf8_lossy(path)) => {
                return Some(MISSING_WINDOWS_PATH);
            }
            Err(_) => return Some(MISSING),
        };
    }
    None
}

/// Removes `.` and superfluous slashes from a path.
fn normal(path: &[u8]) -> Vec<u8> {
    let parts = path.split(|&byte| byte == b'/');
    let parts: Vec<&[u8]> = parts.filter(|part| !matches!(part, [] | [b'.'])).collect();
    parts.join(&b'/')
}

/// Removes the quotes that "Copy as path" adds in Windows.
fn unquoted(path: &str) -> &str {
    let inside = path
        .strip_prefix('"')
        .and_then(|path| path.strip_suffix('"'));
    inside.unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use std::{ffi::OsStr, os::unix::ffi::OsStrExt};

    use super::*;

    #[test]
    fn lists_contain_what_is_below_their_paths() {
        let list = PathList::parse(b"./a/b\n\nc//d/\n./e\n");
        for inside in [&b"a/b"[..], b"a/b/c", b"c/d", b"e", b"e/f/g"] {
            assert!(list.contains(inside));
        }
        for outside in [&b"a"[..], b"a/bc", b"c", b"c/e", b"ee"] {
            assert!(!list.contains(outside));
        }
        assert!(list.has_below(b"a") && list.has_below(b"c") && !list.has_below(b"e"));
        let named = PathList::parse(b"a\nb\0c\0");
        assert!(named.contains(b"a\nb") && named.contains(b"c"));
    }

    #[test]
    fn exact_names_win_over_what_an_editor_may_have_added() {
        let root = tempfile::tempdir().expect("a directory");
        let names: [&[u8]; 7] = [
            b"a",
            b"b ",
            b"c\r",
            b"\"d\"",
            b"caf\xe9",
            "été".as_bytes(),
            b"e",
        ];
        for name in names {
            fs::write(root.path().join(OsStr::from_bytes(name)), "").expect("writes");
        }
        let resolved = |list: &[u8]| {
            let mut list = PathList::parse(list);
            list.resolve(root.path());
            list.paths
        };
        let set = |names: &[&[u8]]| BTreeSet::from_iter(names.iter().map(|name| name.to_vec()));
        let windows = b"\"a\" \r\nb \r\n\r\nc\r\r\n\"d\"\r\ncaf\xe9\r\n\xe9t\xe9\r\n./e\t";
        assert_eq!(resolved(windows), set(&names));
        assert_eq!(resolved(&names.join(&b'\n')), set(&names));
        assert_eq!(resolved(&names.join(&0)), set(&names));
        for list in [
            &b"a\0e\0"[..],
            b"a\re\r",
            b"a\0\n\0e\0",
            b"\xef\xbb\xbf./a\ne",
        ] {
            assert_eq!(resolved(list), set(&[b"a", b"e"]), "{list:?}");
        }
    }
}
