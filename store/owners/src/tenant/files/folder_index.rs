//! The files of a folder by their names, and the patterns that would lead from a value in a row to one of them.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    fs,
    ops::Range,
    path::Path,
};

use snapshot::source::SourceError;

use super::SPECIAL;
use crate::path_field::{decode_url, is_url, partitioned};

/// Maximum number of files that a draft lists in a folder.
const FILES_MAX: usize = 1_000_000;
/// Maximum number of files with the same name that are compared with a value, and of patterns for each.
const NAMESAKES_MAX: usize = 16;
/// Two texts of this length are not equal by chance.
const DISTINCT_LEN_MIN: usize = 16;

#[derive(Default)]
pub(super) struct FolderIndex {
    /// Absolute path.
    pub(super) root: String,
    /// Sorted paths, without the hidden ones.
    pub(super) files: Vec<String>,
    /// Positions of the files by their names, also without the extension, and with their directory.
    by_name: HashMap<String, Vec<usize>>,
    /// Directories by their names, also without a word and a hyphen at the start.
    pub(super) directories: HashMap<String, Vec<String>>,
    /// Number of the directories in each directory.
    pub(super) widths: HashMap<String, usize>,
}

/// Text in a row that may name a file.
pub(super) struct Clue<'a> {
    pub(super) text: &'a str,
    /// Column with its options, as a pattern has it between braces.
    pub(super) field: &'a str,
    /// Other columns of the row that can name a directory, each with its value.
    pub(super) keys: &'a [(String, String)],
    /// Ids and slugs of the tenants, in lower case.
    pub(super) tenants: &'a HashSet<String>,
}

pub(super) struct Guess {
    /// Relative to the folder.
    pub(super) pattern: String,
    /// Start of the values to which the pattern applies.
    pub(super) prefix: String,
    pub(super) file: usize,
    /// True if the value and the path have more in common than a short name.
    pub(super) is_distinct: bool,
}

impl FolderIndex {
    pub(super) fn read(folder: &Path) -> Result<Self, SourceError> {
        let root = std::path::absolute(folder).map_err(SourceError::unreadable(folder))?;
        fs::read_dir(&root).map_err(SourceError::unreadable(folder))?;
        let mut index = Self {
            root: root.to_string_lossy().trim_end_matches('/').to_owned(),
            ..Self::default()
        };
        let mut pending = vec![String::new()];
        while let Some(above) = pending.pop().filter(|_| index.files.len() < FILES_MAX) {
            for entry in fs::read_dir(root.join(&above))
                .into_iter()
                .flatten()
                .flatten()
            {
                let name = entry.file_name().to_string_lossy().into_owned();
                let path = format!("{above}{name}");
                match entry.file_type() {
                    _ if name.starts_with('.') => {}
                    Ok(kind) if kind.is_dir() => {
                        pending.push(format!("{path}/"));
                        *index.widths.entry(above.clone()).or_default() += 1;
                        let short = name.split_once(['-', '_']).map(|(_, rest)| rest);
                        for key in short.into_iter().chain([name.as_str()]) {
                            index
                                .directories
                                .entry(key.to_owned())
                                .or_default()
                                .push(path.clone());
                        }
                    }
                    _ => index.files.push(path),
                }
            }
        }
        index.files.sort();
        for (at, path) in index.files.iter().enumerate() {
            let name = tail(path, 1);
            let stem = name.split('.').next().filter(|stem| is_distinct(stem));
            for key in BTreeSet::from([name, tail(path, 2), stem.unwrap_or(name)]) {
                index.by_name.entry(key.to_owned()).or_default().push(at);
            }
        }
        Ok(index)
    }

    /// Returns the positions of the files below a directory.
    pub(super) fn below(&self, directory: &str) -> Range<usize> {
        let start = format!("{directory}/");
        let first = self.files.partition_point(|path| *path < start);
        first..first + self.files[first..].partition_point(|path| path.starts_with(&start))
    }

    pub(super) fn guesses(&self, clue: &Clue<'_>) -> Vec<Guess> {
        let is_address =
            is_url(clue.text) || (clue.text.starts_with('/') && !clue.text.starts_with(&self.root));
        let value = if is_address {
            decode_url(clue.text)
        } else {
            clue.text.to_owned()
        };
        let name = tail(&value, 1);
        let Some(namesakes) = self.by_name.get(name) else {
            return Vec::new();
        };
        let mut files = BTreeSet::from_iter(self.files.binary_search(&value).ok());
        let keys = clue.keys.iter().map(|(_, key)| format!("{key}/{name}"));
        for key in keys.chain([tail(&value, 2), name].map(str::to_owned)) {
            files.extend(
                self.by_name
                    .get(&key)
                    .into_iter()
                    .flatten()
                    .take(NAMESAKES_MAX),
            );
        }
        let mut guesses = Vec::new();
        for file in files {
            let whole = self.files[file].as_str();
            let (path, extension) = whole.split_at(whole.len() - tail(whole, 1).len() + name.len());
            let pairs = path.rsplit('/').zip(value.rsplit('/'));
            let common = tail(path, pairs.take_while(|(own, other)| own == other).count());
            let above = &path[..path.len() - common.len()];
            let prefix = &value[..value.len() - common.len()];
            let ending = if extension.is_empty() { "" } else { ".*" };
            let mut add = |above: &str, prefix: &str| {
                let option = match prefix {
                    "" => "",
                    _ if is_address => "|url=",
                    _ => "|after=",
                };
                guesses.push(Guess {
                    pattern: format!("{above}{{{}{option}{prefix}}}{ending}", clue.field),
                    prefix: prefix.to_owned(),
                    file,
                    is_distinct: common.contains('/') || is_distinct(common) || above.contains('{'),
                });
            };
            if prefix.is_empty() {
                for above in generalise(above, clue, namesakes.len() == 1) {
                    add(&above, "");
                }
                // In a table of settings, only the first directory tells a path from other values.
                let first = common.split_inclusive('/').next().unwrap_or_default();
                if above.is_empty() && first != common && is_fixed(first, clue.tenants) {
                    add(first, first);
                }
            } else if prefix == format!("{}/", self.root) && above.is_empty()
                || (above.is_empty() || is_address)
                    && is_fixed(above, clue.tenants)
                    && is_fixed(prefix, clue.tenants)
            {
                add(above, prefix);
            }
        }
        guesses
    }
}

pub(super) fn is_distinct(text: &str) -> bool {
    text.len() >= DISTINCT_LEN_MIN && !text.contains(' ')
}

/// Returns true if a path can stand in a pattern for all rows: it has no id, date, hash or name of a tenant.
pub(super) fn is_fixed(path: &str, tenants: &HashSet<String>) -> bool {
    let varies = |name: &str| {
        let is_hex = name
            .chars()
            .all(|one| one.is_ascii_hexdigit() || one == '-');
        let last = name.rsplit(['-', '_']).next().unwrap_or_default();
        tenants.contains(&name.to_lowercase())
            || last.parse::<u64>().is_ok()
            || (is_hex && (name.len() <= 2 || is_distinct(name)))
            || name == ".."
    };
    !path.contains(SPECIAL)
        && !path.contains(['}', '|'])
        && !path.split('/').any(|name| !name.is_empty() && varies(name))
}

/// Returns patterns for the directories above a file. Only a file whose name `is_unique` can be found with wildcards.
fn generalise(above: &str, clue: &Clue<'_>, is_unique: bool) -> Vec<String> {
    let mut patterns = vec![String::new()];
    let mut rest = above;
    while let Some((name, mut after)) = rest.split_once('/') {
        let mut options = Vec::new();
        for (column, value) in clue.keys {
            if value == name {
                options.push(format!("{{{column}}}"));
            } else if let Some(below) = rest.strip_prefix(&format!("{}/", partitioned(value))) {
                options.push(format!("{{{column}|partition}}"));
                after = below;
            }
        }
        let is_shard = name.len() <= 2 && clue.text.contains(name);
        if !is_shard && is_fixed(name, clue.tenants) {
            options.push(name.to_owned());
        }
        if is_unique && rest.len() == name.len() + 1 + after.len() {
            options.push("*".to_owned());
        }
        let longer = patterns.iter().flat_map(|start| {
            options
                .iter()
                .map(move |option| format!("{start}{option}/"))
        });
        patterns = longer.take(NAMESAKES_MAX).collect();
        rest = after;
    }
    patterns
}

/// Returns the last names of a path. `count` is at least 1.
fn tail(path: &str, count: usize) -> &str {
    path.rmatch_indices('/')
        .nth(count - 1)
        .map_or(path, |(at, _)| &path[at + 1..])
}
