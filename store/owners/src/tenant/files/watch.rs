//! Notices that the files of a tenant have changed, without its rows and without their content.
//!
//! Each path gets a sum over the sizes and times of all that is at or below it. An export notes the paths that
//! its patterns and rows name, even absent ones. For a wildcard, it notes a word that each match must contain.

use std::{
    collections::{BTreeSet, HashMap},
    fs,
    path::{Path, PathBuf},
    slice,
};

use serde::{Deserialize, Serialize};
use snapshot::clock;
use system::Status;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{
    FileClaims, FilePattern, SelectedFiles, Tree, listing, normal,
    row_pattern::{RowPattern, Target},
};
use crate::{PrivacyError, tenant::TenantSource};

/// Time after a write within which another one can leave the same times.
const RACY_MS: u64 = 20;
/// Value of [`RACY_MS`] for a file system whose times have whole seconds.
const COARSE_RACY_MS: u64 = 2000;

/// State of the files of all tenants at one time.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct FileIndex {
    /// Keys of paths and words with their sums. Sorted. The sums of equal keys add up.
    sums: Vec<(u64, u64)>,
    /// Keys of the patterns that the index covers.
    patterns: BTreeSet<u64>,
    /// Keys of the trees whose words have sums.
    with_words: BTreeSet<u64>,
}

/// Keys of the paths and words on which the files of one tenant depend.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FileWatch(Vec<u64>);

/// Sums over the facts about all tenants that can make a file disputed.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct ClaimSums {
    /// Sum of the rows that name a path or anything below it, by its key. The inverted key has those that name it as a folder.
    rows: HashMap<u64, u64>,
    /// Sum of the ids of the tenants.
    names: u64,
    /// True if rows can name folders.
    pub(super) has_folders: bool,
}

impl ClaimSums {
    pub(super) fn add(&mut self, seed: u64, path: &Path, is_folder: bool, rows: u64) {
        let path = normal(path);
        let own = path_key(seed, &path);
        for key in path
            .ancestors()
            .map(|above| path_key(seed, above))
            .chain(is_folder.then_some(!own))
        {
            let sum = self.rows.entry(key).or_default();
            *sum = sum.wrapping_add(own.wrapping_mul(rows));
        }
    }

    pub(super) fn add_names<'a>(&mut self, names: impl IntoIterator<Item = &'a String>) {
        self.names = names
            .into_iter()
            .map(|name| xxh3_64(name.as_bytes()))
            .fold(self.names, u64::wrapping_add);
    }
}

impl FileClaims {
    /// Returns a value that changes when another tenant begins to claim a watched file. Without rivals, it is 0.
    #[must_use]
    pub fn sum(&self, watch: &FileWatch) -> u64 {
        let sums = watch.0.iter().filter_map(|key| self.sums.rows.get(key));
        sums.copied().fold(self.sums.names, u64::wrapping_add)
    }
}

impl FileIndex {
    /// Lists the folders in which the patterns begin. An export reports those that cannot be read.
    pub fn read(trees: &[Tree<'_>], claims: &FileClaims) -> Result<Self, PrivacyError> {
        let mut index = Self::default();
        for tree in trees {
            let seed = tree_key(tree);
            let patterns = patterns_of(tree, trees, claims);
            let has_wildcard = |text: &String| text.trim_end_matches("/**").contains(['*', '?']);
            if patterns.iter().any(has_wildcard) {
                index.with_words.insert(seed);
            }
            let starts = BTreeSet::from_iter(patterns.iter().map(|text| start_of(text)));
            let mut walk = Walk {
                index: &mut index,
                seed,
                open: Vec::new(),
            };
            match tree {
                Tree::Live(root, _) => walk.disk(root, &starts),
                Tree::Bucket(bucket) => {
                    walk.enter(Path::new(""), b"");
                    bucket.versions(&mut |path, version| walk.enter(path, version))?;
                }
                Tree::Stored(_) => continue,
            }
            while !walk.open.is_empty() {
                walk.leave();
            }
            // This key notices a disk that is gone, also for a tenant without files.
            let exists = !matches!(tree, Tree::Live(root, _) if !root.is_dir());
            index.sums.push((seed, u64::from(exists)));
            let keys = patterns.iter().map(|text| path_key(seed, Path::new(text)));
            index.patterns.extend(keys);
        }
        index.sums.sort_unstable();
        Ok(index)
    }

    /// Returns a value that changes with each watched file.
    #[must_use]
    pub fn sum(&self, watch: &FileWatch) -> u64 {
        let entries = watch.0.iter().flat_map(|key| self.entries(*key));
        entries.fold(0, |total, (_, sum)| total.wrapping_add(*sum))
    }

    /// Returns the sum of exactly the selected files, or `None` if one is newer than the index.
    #[must_use]
    pub fn sum_of_selected(&self, trees: &[Tree<'_>], selected: &SelectedFiles<'_>) -> Option<u64> {
        let mut keys = Vec::new();
        for (tree, paths) in trees.iter().zip(&selected.paths) {
            let seed = tree_key(tree);
            keys.extend(paths.iter().map(|path| path_key(seed, &normal(path))));
        }
        let is_known = keys.iter().all(|key| !self.entries(*key).is_empty());
        is_known.then(|| self.sum(&FileWatch(keys)))
    }

    fn entries(&self, key: u64) -> &[(u64, u64)] {
        let rest = &self.sums[self.sums.partition_point(|(own, _)| *own < key)..];
        &rest[..rest.partition_point(|(own, _)| *own == key)]
    }

    /// Returns the key of the rarest word of a target, among those that not all targets of the pattern `text` have.
    fn word_key(&self, seed: u64, text: &str, target: &Target) -> Option<u64> {
        self.with_words.get(&seed)?;
        let common = Vec::from_iter(listing::words(text));
        let words = listing::whole_words(&target.parts).into_iter();
        words
            .filter(|word| !common.contains(word))
            .map(|word| word ^ seed)
            .min_by_key(|key| self.entries(*key).len())
    }
}

impl SelectedFiles<'_> {
    /// Watches the directories between the roots and the files, without their content. A snapshot has their times too.
    #[must_use]
    pub fn watch_directories(&self, trees: &[Tree<'_>]) -> FileWatch {
        let mut keys = BTreeSet::new();
        for (tree, paths) in trees.iter().zip(&self.paths) {
            let seed = tree_key(tree);
            for path in paths.iter().map(|path| normal(path)) {
                let above = path
                    .ancestors()
                    .skip(1)
                    .filter(|one| one.parent().is_some());
                keys.extend(above.map(|one| directory_key(seed, one)));
            }
        }
        FileWatch(keys.into_iter().collect())
    }
}

impl TenantSource<'_> {
    /// Returns the places at which a change can change [`Self::select_files`], while the rows stay the same.
    ///
    /// Returns `None` if the index was made for other patterns.
    pub fn watch_files(
        &mut self,
        trees: &[Tree<'_>],
        claims: &FileClaims,
        index: &FileIndex,
        selected: &SelectedFiles<'_>,
    ) -> Result<Option<FileWatch>, PrivacyError> {
        let mut keys = BTreeSet::new();
        let has_rivals = claims.has_rivals(trees);
        for (tree, paths) in trees.iter().zip(&selected.paths) {
            let seed = tree_key(tree);
            let names = self.placeholders();
            keys.insert(seed);
            for path in paths.iter().filter(|_| has_rivals).map(|path| normal(path)) {
                keys.insert(path_key(seed, &path));
                if claims.sums.has_folders {
                    keys.extend(path.ancestors().skip(1).map(|above| !path_key(seed, above)));
                }
            }
            for text in patterns_of(tree, trees, claims) {
                if !index.patterns.contains(&path_key(seed, Path::new(&text))) {
                    return Ok(None);
                }
                let Ok(pattern) = RowPattern::parse_any(&text, &names) else {
                    keys.insert(path_key(seed, &start_of(&text)));
                    continue;
                };
                let targets = if pattern.fields.is_empty() {
                    pattern.targets(&[])
                } else {
                    self.targets(&pattern)?.into_keys().collect()
                };
                let common_start = start_of(&text);
                keys.extend(targets.iter().filter_map(|target| {
                    if !pattern.has_wildcards() {
                        return pattern.path(tree, target).map(|path| path_key(seed, &path));
                    }
                    let start = start_of(&target.text());
                    let word = index.word_key(seed, &text, target);
                    let word = word.filter(|_| start == common_start);
                    Some(word.unwrap_or_else(|| path_key(seed, &start)))
                }));
            }
        }
        Ok(Some(FileWatch(keys.into_iter().collect())))
    }
}

/// Adds up the entries of one tree. Each directory must come right before its content.
struct Walk<'a> {
    index: &'a mut FileIndex,
    seed: u64,
    /// The last entry and the directories above it, with their sums so far.
    open: Vec<(PathBuf, u64)>,
}

impl Walk<'_> {
    /// Follows no link, except on the way to one of the `starts`, as the search for a pattern does.
    fn disk(&mut self, root: &Path, starts: &BTreeSet<PathBuf>) {
        let mut pending = vec![PathBuf::new()];
        while let Some(path) = pending.pop() {
            let whole = root.join(&path);
            let found = if starts.iter().any(|start| start.starts_with(&path)) {
                whole.metadata()
            } else if super::covers(starts, &path) {
                whole.symlink_metadata()
            } else {
                continue;
            };
            let Ok(found) = found else {
                continue;
            };
            let version = version(&found).map(u64::to_le_bytes);
            self.enter(&path, version.as_flattened());
            if found.is_dir()
                && let Ok(entries) = fs::read_dir(whole)
            {
                self.index.sums.push((
                    directory_key(self.seed, &path),
                    xxh3_64(version.as_flattened()),
                ));
                pending.extend(entries.flatten().map(|entry| path.join(entry.file_name())));
            }
        }
    }

    fn enter(&mut self, path: &Path, version: &[u8]) {
        while (self.open.last()).is_some_and(|(above, _)| !path.starts_with(above)) {
            self.leave();
        }
        let sum = xxh3_64_with_seed(version, path_key(self.seed, path));
        self.open.push((path.to_owned(), sum));
    }

    fn leave(&mut self) {
        let Some((path, sum)) = self.open.pop() else {
            return;
        };
        if let Some((_, total)) = self.open.last_mut() {
            *total = total.wrapping_add(sum);
        }
        let seed = self.seed;
        self.index.sums.push((path_key(seed, &path), sum));
        if self.index.with_words.contains(&seed) {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let words = listing::words(&name).map(|word| (word ^ seed, sum));
            self.index.sums.extend(words);
        }
    }
}

/// Returns the facts that change with a file. A file that has only just changed gets values that never return.
fn version(found: &fs::Metadata) -> [u64; 6] {
    let found = Status::from(found);
    let changed = found.changed;
    let changed_ms = changed
        .seconds
        .saturating_mul(1000)
        .saturating_add((changed.nanos / 1_000_000).into());
    let racy_ms = if changed.nanos == 0 {
        COARSE_RACY_MS
    } else {
        RACY_MS
    };
    let now_ms = clock::now_ms();
    let is_racy = now_ms.abs_diff(changed_ms.cast_unsigned()) <= racy_ms;
    [
        found.inode,
        found.size,
        found.mode.into(),
        found.modified.packed(),
        changed.packed(),
        if is_racy { now_ms } else { 0 },
    ]
}

fn patterns_of<'a>(tree: &Tree<'a>, trees: &[Tree<'a>], claims: &FileClaims) -> Vec<String> {
    let all = claims.patterns.iter().chain(&claims.shared);
    all.flat_map(|pattern| tree.relative(slice::from_ref(pattern), trees))
        .collect()
}

fn start_of(pattern: &str) -> PathBuf {
    normal(&FilePattern(pattern.to_owned()).directory())
}

pub(super) fn tree_key(tree: &Tree<'_>) -> u64 {
    xxh3_64(tree.name().as_bytes())
}

fn path_key(seed: u64, path: &Path) -> u64 {
    xxh3_64_with_seed(path.as_os_str().as_encoded_bytes(), seed)
}

/// Returns the key of a directory without its content.
fn directory_key(seed: u64, path: &Path) -> u64 {
    path_key(!seed, path)
}
