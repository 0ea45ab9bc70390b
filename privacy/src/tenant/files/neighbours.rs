//! Recognises the files of other tenants by their names, among those of a pattern that names no tenant.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use protocol::paths::PathKind;

use super::{Tree, claims::Rivals, covers, mentions::Mentions};
use crate::PrivacyError;

/// Characters between the words of a name.
const SEPARATORS: [char; 5] = ['.', '-', '_', ' ', '='];

impl Rivals<'_> {
    /// Removes the paths of others from those that a `pattern` has `found`, and returns the removed files. Each directory above
    /// one is replaced by its other entries. `named` has the paths in the tenant's rows.
    pub(super) fn withhold(
        &mut self,
        tree: &Tree<'_>,
        pattern: &str,
        found: &mut BTreeSet<PathBuf>,
        named: &Mentions,
    ) -> Result<Vec<PathBuf>, PrivacyError> {
        let mut entries = BTreeMap::new();
        tree.visit(found, true, |path, kind| {
            entries.insert(path.to_owned(), kind);
        })?;
        let numbered = (entries.keys().flat_map(|path| path.ancestors()))
            .filter(|path| self.is_other_id(first_word(&name_of(path))).is_some());
        let numbered = BTreeSet::from_iter(numbered.filter_map(numbering));
        let root = tree.name();
        let mut removed = BTreeSet::<&Path>::new();
        let mut files = Vec::new();
        for (path, &kind) in &entries {
            let is_folder = kind == PathKind::Directory;
            if self.is_foreign(&root, pattern, path, &numbered)
                || self.of(path, kind).is_some()
                || (self.claims.mentions(&root, path, is_folder) > 0
                    && named.count(path, is_folder) == 0)
            {
                removed.extend(path.ancestors());
                files.extend((kind != PathKind::Directory).then(|| path.clone()));
            }
        }
        found.retain(|path| !removed.contains(path.as_path()));
        for path in entries.keys() {
            if !removed.contains(path.as_path()) && !covers(found, path) {
                found.insert(path.clone());
            }
        }
        Ok(files)
    }

    /// Returns true if the first id in a path, or its first label, is that of another tenant. The `numbered` directories have
    /// entries with ids, so any other number in them can be that of a deleted tenant.
    fn is_foreign(
        &self,
        root: &str,
        pattern: &str,
        path: &Path,
        numbered: &BTreeSet<(&Path, bool)>,
    ) -> bool {
        let is_for_all = self.claims.is_for_all;
        let mut steps = Vec::from_iter(path.ancestors().map(|step| (step, name_of(step))));
        steps.reverse();
        // The operator has given these very names to the one tenant.
        steps.retain(|(_, name)| is_for_all || !pattern.split('/').any(|own| own == name));
        let by_id = steps.iter().find_map(|(step, name)| {
            let is_among_ids = numbering(step).is_some_and(|form| numbered.contains(&form));
            self.has_other_id(name).or(is_among_ids.then_some(true))
        });
        let by_root = || {
            self.is_other_id(&name_of(Path::new(root)))
                .filter(|_| is_for_all)
        };
        let by_label = steps.iter().find_map(|(_, name)| {
            let labels = &self.claims.labels;
            let name = name.to_lowercase();
            let ids = labels.get(&name).or_else(|| labels.get(stem(&name)))?;
            Some(ids.iter().any(|id| self.is_other_id(id) == Some(true)))
        });
        by_id.or_else(by_root) == Some(true) || by_label == Some(true)
    }

    /// Returns `None` if a name has no id. A number counts only at the start or after a word for tenants: not in `page-2`.
    fn has_other_id(&self, name: &str) -> Option<bool> {
        let mut ends = Vec::from_iter(name.match_indices(SEPARATORS).map(|(at, _)| at));
        let mut starts = BTreeSet::from_iter(ends.iter().map(|end| end + 1));
        starts.insert(0);
        starts.extend(name.find(|one: char| one.is_ascii_digit()));
        ends.push(name.len());
        starts.into_iter().find_map(|start| {
            let before = name[..start].trim_end_matches(SEPARATORS).to_lowercase();
            let word = before.trim_end_matches("_id").rsplit(SEPARATORS).next();
            let word = word.unwrap_or_default();
            let takes_number = matches!(word, "" | "t") || self.means_tenant(word);
            let texts = ends.iter().rev().filter_map(|&end| name.get(start..end));
            texts
                .filter(|text| takes_number || !is_number(text))
                .find_map(|text| self.is_other_id(text))
        })
    }

    /// Returns `None` if a text is the id of no tenant.
    fn is_other_id(&self, text: &str) -> Option<bool> {
        let lower = text.to_ascii_lowercase();
        let forms = [text, lower.as_str(), text.trim_start_matches('0')];
        forms.into_iter().find_map(|form| {
            let is_own = self.own.contains(&form);
            (is_own || self.claims.ids.contains(form)).then_some(!is_own)
        })
    }
}

fn name_of(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

/// Returns the directory of a name that begins with a number, and true if words follow: `2.pdf` says nothing about `2024-terms.pdf`.
fn numbering(path: &Path) -> Option<(&Path, bool)> {
    let name = name_of(path);
    let directory = path.parent()?;
    is_number(first_word(&name)).then(|| (directory, !is_number(stem(&name))))
}

fn first_word(name: &str) -> &str {
    name.split(SEPARATORS).next().unwrap_or_default()
}

fn stem(name: &str) -> &str {
    name.split('.').next().unwrap_or_default()
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}
