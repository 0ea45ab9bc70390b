//! Rules that choose which files of a tree to export.

use std::{
    collections::BTreeSet,
    path::{self, Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use ignore::gitignore::{Gitignore, GitignoreBuilder};
use protocol::selection::Selection;
use snapshot::source::SourceError;
use system::{Directory, Status, files::FileExt, names};

pub use super::path_list::PathList;
use crate::sqlite::locks::GuardedFile;

/// Name of the file that marks a cache, and its first bytes: <https://bford.info/cachedir/>.
pub(super) const CACHE_TAG: &str = "CACHEDIR.TAG";
pub(super) const CACHE_SIGNATURE: &[u8] = b"Signature: 8a477f597d28d172789f06886806bc55";

/// Warning about a folder in [`FileRules::holders`], after its path.
pub(crate) const HOLDER_WARNING: &str = "holds the copies of this node, and is left out";

/// Error of an invalid pattern.
#[derive(Debug, thiserror::Error)]
#[error("invalid pattern {pattern:?}")]
pub struct PatternError {
    pub pattern: String,
    #[source]
    cause: ignore::Error,
}

/// Rules that choose which files of a tree to export. By default, all are.
#[derive(Clone, Debug, Default)]
pub struct FileRules {
    /// Patterns that leave out files, in the syntax of `.gitignore`, relative to the source.
    pub exclude: Patterns,
    /// Leaves out the content of directories with a valid `CACHEDIR.TAG`, except for this file.
    pub exclude_caches: bool,
    /// Leaves out files with more than this number of bytes.
    pub exclude_larger_than: Option<u64>,
    /// Leaves out the content of other file systems. Their mount points remain as empty directories.
    pub one_file_system: bool,
    /// Exports only these paths, with everything below them.
    pub only: Option<PathList>,
    /// Folders with the copies of this node. They are left out, because each copy would contain the earlier ones.
    pub holders: Vec<PathBuf>,
}

/// Patterns in the syntax of `.gitignore`.
#[derive(Clone, Debug, Default)]
pub struct Patterns {
    lines: Vec<String>,
    matcher: Option<Gitignore>,
    /// Patterns as given that have had no effect so far. All sources of an export share them.
    unused: Arc<Mutex<BTreeSet<String>>>,
}

impl Patterns {
    /// Compiles patterns. Later ones override earlier ones. Blank lines and comments are ignored.
    ///
    /// # Errors
    /// Returns the first invalid pattern.
    pub fn new(lines: impl IntoIterator<Item = String>) -> Result<Self, PatternError> {
        let is_pattern = |line: &String| !line.trim().is_empty() && !line.starts_with('#');
        let lines: Vec<String> = lines.into_iter().filter(is_pattern).collect();
        let unused = Arc::new(Mutex::new(lines.iter().cloned().collect()));
        Self::compile(&lines, lines.clone(), unused)
    }

    /// Compiles `lines`. `given` has the same patterns as the user wrote them.
    fn compile(
        given: &[String],
        lines: Vec<String>,
        unused: Arc<Mutex<BTreeSet<String>>>,
    ) -> Result<Self, PatternError> {
        let mut builder = GitignoreBuilder::new("");
        // Report a missing bracket instead of searching for it literally.
        builder.allow_unclosed_class(false);
        for (given, line) in given.iter().zip(&lines) {
            let invalid = |cause| PatternError {
                pattern: given.clone(),
                cause,
            };
            // A match returns the origin of its pattern, which is a file in other programs.
            let origin = Some(given.into());
            builder.add_line(origin, line).map_err(invalid)?;
        }
        let invalid = |cause| PatternError {
            pattern: given.join(" "),
            cause,
        };
        let matcher = (!lines.is_empty()).then(|| builder.build());
        let matcher = matcher.transpose().map_err(invalid)?;
        Ok(Self {
            lines,
            matcher,
            unused,
        })
    }

    /// Returns the patterns for a source. Those that begin with the path of the source become relative to it. `given` is this
    /// path as the user wrote it, and `root` the canonical one.
    pub(super) fn for_source(&self, given: &Path, root: &Path) -> Result<Self, PatternError> {
        let lines = self.lines.iter();
        let lines = lines.map(|line| relative(line, given, root).unwrap_or_else(|| line.clone()));
        Self::compile(&self.lines, lines.collect(), self.unused.clone())
    }

    /// Returns the patterns that have had no effect on any source.
    #[must_use]
    pub fn unused(&self) -> BTreeSet<String> {
        self.lock_unused().clone()
    }

    /// Counts all other patterns as used, because they have had an effect in another process.
    pub fn keep_unused(&self, unused: &BTreeSet<String>) {
        self.lock_unused().retain(|one| unused.contains(one));
    }

    fn lock_unused(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.unused.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn matches(&self, path: &[u8], is_directory: bool) -> bool {
        let path = names::path(path);
        let Some(matcher) = &self.matcher else {
            return false;
        };
        let matched = matcher.matched(path, is_directory);
        if let Some(given) = matched.inner().and_then(|glob| glob.from()?.to_str()) {
            self.lock_unused().remove(given);
        }
        matched.is_ignore()
    }

    /// Describes the patterns. Their order matters only if one of them includes files again.
    fn rules(&self) -> Vec<String> {
        match self.lines.iter().any(|line| line.starts_with('!')) {
            true => vec![format!("files {}", self.lines.join("\n"))],
            false => self
                .lines
                .iter()
                .map(|line| format!("files {line}"))
                .collect(),
        }
    }
}

/// Makes a pattern relative to the source `root` if it begins with the path of the source. Returns `None` for other patterns,
/// and for those that can match as they are.
fn relative(line: &str, given: &Path, root: &Path) -> Option<String> {
    let (negation, pattern) = match line.strip_prefix('!') {
        Some(pattern) => ("!", pattern),
        None => ("", line),
    };
    let (pattern, slash) = match pattern.strip_suffix('/') {
        Some(pattern) => (pattern, "/"),
        None => (pattern, ""),
    };
    if !pattern.contains('/') {
        return None;
    }
    let path = path::absolute(pattern).ok()?;
    let below = |source: &Path| path.strip_prefix(source).ok()?.to_str();
    let inside = below(&path::absolute(given).ok()?).or_else(|| below(root))?;
    let source = pattern.strip_suffix(inside)?.trim_start_matches('/');
    let can_match = !source.starts_with("./") && !source.starts_with("../");
    if inside.is_empty() || (can_match && root.join(source).exists()) {
        return None;
    }
    Some(format!("{negation}/{inside}{slash}"))
}

/// Returns true if a path or pattern begins with a drive letter, or has a backslash that escapes no space, `#` or `!`.
#[must_use]
pub fn is_windows_path(path: &str) -> bool {
    let start = path.trim_start_matches(['!', '"']).as_bytes();
    let mut after_backslashes = path.split('\\').skip(1);
    matches!(start, [drive, b':', b'/', ..] if drive.is_ascii_alphabetic())
        || after_backslashes.any(|rest| !rest.starts_with([' ', '#', '!']))
}

/// Returns the likely reason why a pattern matches nothing, apart from a Windows path.
#[must_use]
pub fn slip(pattern: &str) -> Option<&'static str> {
    let bare = pattern.trim_start_matches('!').trim_end_matches(' ');
    if bare.starts_with(['"', '“', '\'']) && bare.ends_with(['"', '”', '\'']) {
        Some("its quotes count as a part of the name; remove them")
    } else if bare.ends_with(char::is_whitespace) {
        Some("it ends with a tab or a no-break space; remove that")
    } else if bare.ends_with('\\') && pattern.ends_with(' ') {
        Some(
            "a backslash and a space at its end mean a space in the name; end a directory with `/`",
        )
    } else if bare.contains(|c: char| ('\u{300}'..='\u{36f}').contains(&c)) {
        Some("its accents are separate characters, as macOS writes them; type them again")
    } else {
        None
    }
}

impl FileRules {
    /// Adapts the rules to a source. `given` is its path as the user wrote it, and `root` the canonical one.
    ///
    /// # Errors
    /// The list of paths chooses nothing.
    pub(super) fn adapt(&mut self, given: &Path, root: &Path) -> Result<(), SourceError> {
        self.adapt_patterns(given, root)?;
        let Some(list) = &mut self.only else {
            return Ok(());
        };
        list.resolve(root);
        list.check(root)
    }

    /// Adapts the rules to a folder in a bucket.
    pub(super) fn adapt_to_address(&mut self, url: &str) -> Result<(), SourceError> {
        self.only.iter_mut().for_each(PathList::trim_lines);
        self.adapt_patterns(Path::new(url), Path::new(url))
    }

    fn adapt_patterns(&mut self, given: &Path, root: &Path) -> Result<(), SourceError> {
        let exclude = self.exclude.for_source(given, root);
        self.exclude = exclude.map_err(|error| SourceError::Unsupported {
            what: error.to_string(),
        })?;
        Ok(())
    }

    /// Describes the rules for the manifest.
    pub(super) fn selection(&self) -> Selection {
        let mut selection = Selection::default();
        selection.without.extend(self.exclude.rules());
        if self.exclude_caches {
            selection.without.insert("caches".to_owned());
        }
        if let Some(bytes) = self.exclude_larger_than {
            let rule = format!("files larger than {bytes} bytes");
            selection.without.insert(rule);
        }
        if self.one_file_system {
            selection.without.insert("other file systems".to_owned());
        }
        if let Some(list) = &self.only {
            // The list can differ each time, which must not make another source of it.
            selection.only.insert("listed paths".to_owned());
            let rule = format!("paths that are not in list {}", list.digest);
            selection.without.insert(rule);
        }
        selection
    }

    /// Returns true if a path is left out because of its name.
    pub(super) fn excludes_path(&self, path: &[u8], is_directory: bool) -> bool {
        let has = |list: &PathList| list.contains(path) || (is_directory && list.has_below(path));
        let is_unlisted = !self.only.as_ref().is_none_or(has);
        is_unlisted || self.exclude.matches(path, is_directory)
    }

    /// Returns true if a file is left out because of its size in bytes.
    pub(super) fn excludes_size(&self, size: u64) -> bool {
        self.exclude_larger_than.is_some_and(|max| size > max)
    }

    /// Returns true if the directory with this name, device and inode is the folder of a holder.
    pub(super) fn is_holder(&self, name: &[u8], id: (u64, u64)) -> bool {
        // Compare the names first: looking at a holder whose server is down could block the export.
        let mut holders = self.holders.iter();
        holders.any(|holder| {
            holder.file_name() == Some(names::os_str(name))
                && Status::of(holder).is_ok_and(|found| found.id() == id)
        })
    }

    /// Removes the names in a cache, except for its tag.
    pub(super) fn retain_names(&self, directory: &Directory, names: &mut Vec<Box<[u8]>>) {
        if self.exclude_caches && is_cache(directory) {
            names.retain(|name| **name == *CACHE_TAG.as_bytes());
        }
    }
}

fn is_cache(directory: &Directory) -> bool {
    let Ok(tag) = directory.open_file(CACHE_TAG.as_bytes()) else {
        return false;
    };
    let mut start = [0; CACHE_SIGNATURE.len()];
    GuardedFile::from(tag).read_exact_at(&mut start, 0).is_ok() && start == CACHE_SIGNATURE
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn patterns_below_the_path_of_the_source_become_relative() {
        let dir = tempfile::tempdir().expect("a directory");
        let root = dir.path().join("x");
        fs::create_dir_all(root.join("y")).expect("creates");
        let absolute = format!("{}/src/", root.display());
        for (line, given, expected) in [
            (&*absolute, "x", Some("/src/")),
            (&format!("!{absolute}*.c"), "x", Some("!/src/*.c")),
            ("x/src", "x", Some("/src")),
            ("./x/src", "./x/", Some("/src")),
            ("./src", ".", Some("/src")),
            ("../x/src", "../x", Some("/src")),
            // The source has a directory of this name.
            ("y/src", "y", None),
            ("src", "x", None),
            ("x/", "x", None),
            ("/src", "x", None),
            ("xy/src", "x", None),
        ] {
            let found = relative(line, Path::new(given), &root);
            assert_eq!(found.as_deref(), expected, "{line} {given}");
        }
    }

    #[test]
    fn names_slips_that_are_hard_to_see() {
        for (pattern, cause) in [
            ("\"my file.txt\"", "quotes"),
            ("'*.log'", "quotes"),
            ("a.txt\t", "tab"),
            ("a.txt\u{a0}", "no-break space"),
            ("sub\\ ", "backslash"),
            ("e\u{301}te\u{301}", "accents"),
        ] {
            assert!(slip(pattern).expect(pattern).contains(cause), "{pattern}");
        }
        assert_eq!(["*.log ", "été", "a\\ b"].map(slip), [None; 3]);
    }

    #[test]
    fn rules_of_patterns_keep_their_order_only_if_it_matters() {
        let patterns = |lines: &[&str]| {
            let lines = lines.iter().map(|&line| line.to_owned());
            Patterns::new(lines).expect("valid").rules()
        };
        assert_eq!(
            patterns(&["# note", "", "*.log", "/tmp"]),
            ["files *.log", "files /tmp"]
        );
        assert_eq!(patterns(&["*.log", "!a.log"]), ["files *.log\n!a.log"]);
        assert!(Patterns::new(["a[".to_owned()]).is_err());
    }
}
