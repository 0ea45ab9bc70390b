//! Proposes patterns for the draft of a map, by comparing a sample of the rows with the files in some folders.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashSet},
    path::{Path, PathBuf},
};

use tables::schema::Schema;

use super::{
    SPECIAL,
    folder_index::{Clue, FolderIndex, is_distinct, is_fixed},
    sample::{Role, Sample},
};
use crate::{
    PrivacyError,
    input::Input,
    path_field::{is_url, texts},
};

/// In a larger schema, only the names of tables and columns lead to paths.
const SEARCHED_TABLES_MAX: usize = 200;
/// Maximum number of unverified proposals of each kind.
const DOUBTS_MAX: usize = 8;

#[derive(Clone, Debug)]
pub(in crate::tenant) struct Proposal {
    pub(in crate::tenant) pattern: String,
    pub(in crate::tenant) reason: String,
    /// True if the rows name files in one of the folders through this pattern.
    pub(in crate::tenant) is_verified: bool,
}

/// Pattern for one folder, with the positions of the files that it explains.
struct Finding {
    proposal: Proposal,
    rank: Rank,
    files: BTreeSet<usize>,
}

/// Order of the findings. After the first kind, one counts only if it explains more files.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    ColumnOfPaths,
    OtherColumn,
    RowFolder,
    TenantFolder,
}

/// Evidence for one pattern.
#[derive(Default)]
struct Votes {
    values: usize,
    files: BTreeSet<usize>,
    is_distinct: bool,
}

/// Compares the sample of one table with one folder.
struct Comparison<'a> {
    sample: &'a Sample,
    index: &'a FolderIndex,
    tenants: &'a HashSet<String>,
}

/// `tables` has the first partition of each table of tenants' rows, and `tenant_key` the table and the column with their ids.
pub(in crate::tenant) fn propose(
    input: &mut Input<'_>,
    schema: &Schema,
    tables: &[usize],
    tenant_key: Option<(usize, usize)>,
    folders: &[PathBuf],
) -> Result<Vec<Proposal>, PrivacyError> {
    let on_disks = folders
        .iter()
        .filter(|folder| !folder.to_string_lossy().contains("://"));
    let indexes = on_disks
        .map(|folder| FolderIndex::read(folder))
        .collect::<Result<Vec<_>, _>>()?;
    let searches_all = !indexes.is_empty() && tables.len() <= SEARCHED_TABLES_MAX;
    let first = tenant_key.map(|(table, _)| table);
    let mut tenants = HashSet::new();
    let mut findings = Vec::from_iter(indexes.iter().map(|_| Vec::new()));
    let mut doubts = Vec::new();
    for at in first
        .into_iter()
        .chain(tables.iter().copied().filter(|at| Some(*at) != first))
    {
        let table = &schema.tables[at];
        let key = tenant_key
            .filter(|(own, _)| *own == at)
            .map(|(_, column)| column);
        let has_folder = indexes
            .iter()
            .any(|index| key.is_some() || index.directories.contains_key(table.name()));
        let sample = Sample::read(input, schema, table, key, searches_all || has_folder)?;
        for (position, column) in sample.columns.iter().enumerate() {
            if key.is_some() && column.is_identifier {
                tenants.extend(sample.values(position).map(str::to_lowercase));
            }
            let mut is_found = false;
            for (index, findings) in indexes.iter().zip(&mut findings) {
                let comparison = Comparison {
                    sample: &sample,
                    index,
                    tenants: &tenants,
                };
                let mut found = comparison.files(position);
                is_found |= !found.is_empty();
                findings.append(&mut found);
                findings.append(&mut comparison.folders(position));
            }
            if !is_found {
                let root = indexes.first().map(|index| index.root.as_str());
                let found = doubt(
                    &sample,
                    position,
                    root.or(folders.first().and_then(|path| path.to_str())),
                );
                let is_text = |(table, column): &(&tables::schema::Table, usize)| {
                    table.columns[*column].domain.is_text()
                };
                let is_empty = sample.values(position).next().is_none();
                let is_plain = || {
                    schema
                        .columns_named(&sample.columns[position].label)
                        .iter()
                        .all(is_text)
                };
                doubts.extend(
                    found
                        .filter(|_| !is_empty || is_plain())
                        .map(|one| (one, is_empty)),
                );
            }
        }
    }
    // An application that keeps paths in some columns will do so in the columns of uploads that are still empty.
    let has_paths = matches!(&findings[..], [found] if found.iter().any(|one| one.rank == Rank::ColumnOfPaths && one.proposal.is_verified));
    let (unused, doubts): (Vec<_>, Vec<_>) = doubts
        .into_iter()
        .partition(|(_, is_unused)| has_paths && *is_unused);
    let mut proposals = Vec::new();
    for (index, findings) in indexes.iter().zip(findings) {
        proposals.append(&mut choose(index, findings));
    }
    proposals.extend(unused.into_iter().map(|(one, _)| Proposal {
        is_verified: true,
        ..one
    }));
    proposals.extend(doubts.into_iter().map(|(one, _)| one).take(DOUBTS_MAX));
    Ok(proposals)
}

impl Comparison<'_> {
    /// Returns the patterns through which a column names files.
    fn files(&self, position: usize) -> Vec<Finding> {
        let column = &self.sample.columns[position];
        let mut values = BTreeMap::<String, Vec<String>>::new();
        let mut votes = BTreeMap::<(String, String), BTreeMap<String, Votes>>::new();
        for row in self
            .sample
            .rows
            .iter()
            .filter(|row| column.role != Role::Number && !row[position].is_empty())
        {
            let keys = self.sample.keys(row, position);
            for (key, text) in texts(&row[position]) {
                let field = match key {
                    _ if text.is_empty() => continue,
                    Some(key) if key.is_empty() || key.contains(['{', '}', '|', '/']) => continue,
                    Some(key) => format!("{}|key={key}", column.label),
                    None => column.label.clone(),
                };
                let mut seen = HashSet::new();
                for guess in self.index.guesses(&Clue {
                    text: &text,
                    field: &field,
                    keys: &keys,
                    tenants: self.tenants,
                }) {
                    let rivals = votes.entry((field.clone(), guess.prefix)).or_default();
                    let own = rivals.entry(guess.pattern.clone()).or_default();
                    own.values += usize::from(seen.insert(guess.pattern));
                    own.files.insert(guess.file);
                    own.is_distinct |= guess.is_distinct;
                }
                values.entry(field).or_default().push(text);
            }
        }
        let mut findings = Vec::new();
        for ((field, prefix), rivals) in &votes {
            let all = Vec::from_iter(values[field].iter().filter(|text| text.starts_with(prefix)));
            let own_key = self
                .sample
                .key
                .as_deref()
                .filter(|key| *key != column.label);
            let strength = |pattern: &str, votes: &Votes| {
                (
                    votes.values,
                    Reverse(pattern.matches('*').count()),
                    Reverse(pattern.matches('{').count()),
                )
            };
            let has_key = |pattern: &str| {
                own_key.and_then(|key| {
                    pattern
                        .find(&format!("{{{key}}}"))
                        .or(pattern.find(&format!("{{{key}|")))
                })
            };
            let (pattern, best) = rivals
                .iter()
                .max_by_key(|(pattern, votes)| {
                    (strength(pattern, votes), has_key(pattern).is_some())
                })
                .expect("a vote has a pattern");
            let is_plain = column.role == Role::Path && prefix.is_empty();
            let addresses = all.iter().filter(|text| is_plain && is_url(text)).count();
            let is_verified = if is_plain || !prefix.is_empty() {
                2 * best.values >= all.len() - addresses
            } else {
                best.values == all.len() && column.role != Role::Setting
            };
            // A short name, such as `logo.png`, can be that of any file.
            let has_twin = self.has_twin(pattern, rivals);
            let is_evident = !has_twin
                && (best.is_distinct
                    || (column.role == Role::Path
                        && (best.files.len() > 1 || pattern.starts_with('{'))));
            if !is_verified && !is_plain {
                continue;
            }
            let mut text = pattern.clone();
            if let Some(end) = text.rfind('}').filter(|_| addresses > 0) {
                text.insert_str(end, "|optional");
            }
            let mut reason = format!(
                "values that name a file there: {} of {}",
                best.values,
                all.len()
            );
            if has_twin {
                reason += "; another folder has these names too, so check that this is not the folder of one tenant";
            }
            let rank = if is_plain && is_verified && is_evident {
                Rank::ColumnOfPaths
            } else {
                Rank::OtherColumn
            };
            findings.push(Finding {
                proposal: self.proposal(&text, reason, is_verified && is_evident),
                rank,
                files: best.files.clone(),
            });
            if let Some(start) = has_key(pattern).filter(|_| is_verified && !has_twin) {
                let is_sole = rivals
                    .iter()
                    .filter(|(other, votes)| strength(other, votes) == strength(pattern, best))
                    .count()
                    == 1;
                findings.extend(self.folder_around(pattern, start, &best.files, is_sole));
            }
        }
        findings
    }

    /// Returns true if the values also name files below another fixed folder, so that each of the two can be that of a tenant.
    ///
    /// A file with the same long name is a variant of the same upload, such as a thumbnail.
    fn has_twin(&self, pattern: &str, rivals: &BTreeMap<String, Votes>) -> bool {
        let (start, rest) = pattern.split_once('{').unwrap_or_default();
        let own = &rivals[pattern].files;
        let is_namesake = |file: &usize| {
            let name = self.index.files[*file].rsplit('/').next();
            !own.contains(file) && !name.is_some_and(is_distinct)
        };
        !start.is_empty()
            && rivals.iter().any(|(other, votes)| {
                other.split_once('{').is_some_and(|(_, end)| end == rest)
                    && votes.files.iter().any(is_namesake)
            })
    }

    /// Returns the pattern for the folders that have the key of a row, which is at `start` in the pattern for its `files`.
    fn folder_around(
        &self,
        pattern: &str,
        start: usize,
        files: &BTreeSet<usize>,
        is_verified: bool,
    ) -> Option<Finding> {
        let head = &pattern[..start + pattern[start..].find('}')?];
        let depth = head.split('/').count() + 2 * head.matches("|partition").count();
        let folders = files
            .iter()
            .map(|&file| Vec::from_iter(self.index.files[file].split('/').take(depth)).join("/"));
        let reason = "the folder of each row has more files, such as thumbnails".to_owned();
        (!head.contains('*')).then(|| Finding {
            proposal: self.proposal(&format!("{head}|optional}}/**"), reason, is_verified),
            rank: Rank::RowFolder,
            files: folders
                .flat_map(|folder| self.index.below(&folder))
                .collect(),
        })
    }

    /// Returns the patterns through which a column names folders.
    fn folders(&self, position: usize) -> Vec<Finding> {
        let sample = self.sample;
        let column = &sample.columns[position];
        let mut by_start = BTreeMap::<&str, BTreeSet<&str>>::new();
        for value in sample.values(position).filter(|_| column.is_identifier) {
            for path in self.index.directories.get(value).into_iter().flatten() {
                by_start
                    .entry(&path[..path.len() - value.len()])
                    .or_default()
                    .insert(value);
            }
        }
        let mut findings = Vec::new();
        for (start, values) in by_start {
            let above = &start[..start.rfind('/').map_or(0, |slash| slash + 1)];
            let word = start
                .trim_end_matches(['/', '-', '_'])
                .rsplit('/')
                .next()
                .filter(|word| !word.is_empty());
            let is_named = word
                .or(self.index.root.rsplit('/').next())
                .is_some_and(|word| sample.is_called(word));
            // Numbers fit the rows of any table.
            let is_evident = is_named
                || values.iter().all(|value| {
                    is_distinct(value) || (sample.is_of_tenants && value.parse::<u64>().is_err())
                });
            let is_common = values.len() > 1 || self.index.widths[above] <= 2;
            if !is_fixed(start, self.tenants) || !(is_evident || sample.is_of_tenants) {
                continue;
            }
            let mut reason = format!("folders with these names: {}", values.len());
            if !is_evident {
                reason += "; check that the numbers are those of tenants";
            }
            let (option, rank) = if sample.is_of_tenants {
                ("", Rank::TenantFolder)
            } else {
                ("|optional", Rank::RowFolder)
            };
            findings.push(Finding {
                proposal: self.proposal(
                    &format!("{start}{{{}{option}}}/**", column.label),
                    reason,
                    is_evident && is_common,
                ),
                rank,
                files: values
                    .iter()
                    .flat_map(|value| self.index.below(&format!("{start}{value}")))
                    .collect(),
            });
        }
        findings
    }

    fn proposal(&self, pattern: &str, reason: String, is_verified: bool) -> Proposal {
        let root = &self.index.root;
        Proposal {
            pattern: format!("{root}/{pattern}"),
            reason,
            is_verified: is_verified && !root.contains(SPECIAL),
        }
    }
}

/// Returns the proposals that add files, and one for each directory whose files none explains.
fn choose(index: &FolderIndex, mut findings: Vec<Finding>) -> Vec<Proposal> {
    findings.sort_by_key(|one| {
        (
            !one.proposal.is_verified,
            one.rank,
            Reverse(one.files.len()),
        )
    });
    let mut explained = BTreeSet::new();
    let mut proposals = Vec::new();
    for finding in findings {
        if finding.rank == Rank::ColumnOfPaths || !finding.files.is_subset(&explained) {
            explained.extend(finding.files);
            proposals.push(finding.proposal);
        }
    }
    let mut rest = BTreeMap::<String, (usize, &str)>::new();
    for (_, path) in index
        .files
        .iter()
        .enumerate()
        .filter(|(at, _)| !explained.contains(at))
    {
        let pattern = match path.split_once('/') {
            Some((first, _)) if index.widths[""] <= DOUBTS_MAX => format!("{first}/**"),
            _ => "**".to_owned(),
        };
        rest.entry(pattern).or_insert((0, path)).0 += 1;
    }
    proposals.extend(
        rest.into_iter()
            .map(|(pattern, (count, example))| Proposal {
                pattern: format!("{}/{pattern}", index.root),
                reason: format!(
                    "files that no sampled row of a tenant names: {count}, such as {example:?}"
                ),
                is_verified: false,
            }),
    );
    proposals
}

/// Returns a proposal for a column that seems to have paths, although no file shows it.
fn doubt(sample: &Sample, position: usize, root: Option<&str>) -> Option<Proposal> {
    let column = Some(&sample.columns[position]).filter(|column| column.role == Role::Path)?;
    let is_blob = column.label.ends_with("active_storage_blobs.key");
    let is_path = |text: &str| {
        text.contains('/')
            && !text.contains([':', '"'])
            && Path::new(text).extension().is_some()
            && !text.starts_with("application/")
    };
    let is_empty = sample.values(position).next().is_none();
    let reason = match root {
        Some(_) if is_empty && (is_blob || column.is_upload) => "this column has no values yet",
        _ if !is_blob && !sample.values(position).any(is_path) => return None,
        Some(_) => "this column seems to have paths, but no file confirms it",
        None => "to verify it, name the folder of the uploads after the database",
    };
    let shards = if is_blob && !root.is_some_and(|root| root.contains("://")) {
        "*/*/"
    } else {
        ""
    };
    Some(Proposal {
        pattern: format!("{}/{shards}{{{}}}", root.unwrap_or("FOLDER"), column.label),
        reason: reason.to_owned(),
        is_verified: false,
    })
}
