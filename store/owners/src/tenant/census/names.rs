//! Names of a tenant, such as its slug. They are weak evidence for the identity of its row, because a tenant can change them.

use std::collections::{BTreeMap, HashSet};

use serde::{Deserialize, Serialize};
use tables::{schema::Table, values::TypeKind};

use crate::{PrivacyError, detect::column_name::words, input::Row};

/// Ends of the last word of a column that names a tenant.
const ENDINGS: [&str; 7] = [
    "name", "slug", "domain", "handle", "title", "mail", "company",
];
/// Words before such a word which show that the name is the tenant's own.
const OWNERS: [&str; 13] = [
    "account",
    "company",
    "customer",
    "display",
    "family",
    "first",
    "full",
    "given",
    "last",
    "legal",
    "org",
    "organization",
    "tenant",
];
/// Words in the names of columns that change in daily use.
const CHANGING: [&str; 8] = [
    "at", "date", "modified", "plan", "state", "status", "time", "updated",
];
/// Values that stand for a missing name.
const PLACEHOLDERS: [&str; 8] = ["", "-", "?", "n/a", "none", "null", "private", "unknown"];

/// Hash of each name by its column, because a name can be personal data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Names(BTreeMap<String, String>);

/// Numbers of earlier names that a row still has, and that others have replaced in their columns.
pub(super) struct NameCounts {
    pub(super) kept: usize,
    pub(super) replaced: usize,
}

impl Names {
    /// Returns the positions of the names. If no column is certainly one, as with `nom`, each text counts that seldom changes.
    pub(super) fn columns(table: &Table, id: usize) -> Vec<usize> {
        let texts = (0..table.columns.len()).filter(|&at| {
            let column = &table.columns[at];
            at != id
                && !column.is_rowid
                && matches!(column.domain.kind, TypeKind::Text { .. } | TypeKind::Mixed)
        });
        let words = |at: &usize| words(&table.columns[*at].name);
        let is_name = |word: &String| ENDINGS.iter().any(|ending| word.ends_with(ending));
        let is_certain = |at: &usize| match &words(at)[..] {
            [only] => is_name(only),
            [first, last] if last == "address" => first.ends_with("mail"),
            [first, last] => OWNERS.contains(&first.as_str()) && is_name(last),
            _ => false,
        };
        let mut texts = Vec::from_iter(texts);
        if texts.iter().any(is_certain) {
            texts.retain(is_certain);
        }
        texts.retain(|at| {
            !words(at)
                .iter()
                .any(|word| CHANGING.contains(&word.as_str()))
        });
        texts
    }

    pub(super) fn read(row: Row<'_>, columns: &[usize]) -> Result<Self, PrivacyError> {
        let mut names = BTreeMap::new();
        for &position in columns {
            let text = row.value(position)?.map(|value| value.text);
            let text = text.unwrap_or_default().trim().to_lowercase();
            if !PLACEHOLDERS.contains(&text.as_str()) {
                let hash = blake3::hash(text.as_bytes()).to_hex()[..16].to_owned();
                names.insert(row.table.columns[position].name.to_lowercase(), hash);
            }
        }
        Ok(Self(names))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns true if an earlier name is gone. A migration can have moved it to another column, or dropped its column.
    pub(super) fn differ_from(&self, earlier: &Self) -> bool {
        let is_kept = |name: &String| self.0.values().any(|now| now == name);
        let is_changed = |(column, name)| self.0.contains_key(column) && !is_kept(name);
        let are_comparable = !self.is_empty() && !earlier.is_empty();
        are_comparable && (earlier.0.iter().any(is_changed) || !earlier.0.values().any(is_kept))
    }

    /// Counts the names that others have replaced, unless as many are kept. Two customers can share a first name or a placeholder.
    pub(super) fn count_replaced(&self, earlier: &Self) -> usize {
        let NameCounts { kept, replaced } = self.compare(earlier, &HashSet::new());
        if replaced > kept { replaced } else { 0 }
    }

    /// Counts the earlier names. A name whose hash is in `common` does not count as kept.
    pub(super) fn compare(&self, earlier: &Self, common: &HashSet<String>) -> NameCounts {
        let is_kept = |name: &String| self.0.values().any(|now| now == name);
        let plain = |column: &String| column.replace('_', "");
        let has_column = |column| self.0.keys().any(|now| plain(now) == plain(column));
        let kept = earlier
            .0
            .values()
            .filter(|name| is_kept(name) && !common.contains(*name))
            .count();
        let replaced = earlier
            .0
            .iter()
            .filter(|(column, name)| has_column(*column) && !is_kept(name))
            .count();
        NameCounts { kept, replaced }
    }

    /// Returns true if one row has all names of the other, in any columns.
    pub(super) fn agree_with(&self, other: &Self) -> bool {
        let own = self.hashes();
        let others = other.hashes();
        own.is_subset(&others) || others.is_subset(&own)
    }

    pub(super) fn hashes(&self) -> HashSet<String> {
        self.0.values().cloned().collect()
    }

    pub(super) fn keep_common(&mut self, other: &Self) {
        self.0
            .retain(|column, name| other.0.get(column) == Some(&*name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(text: &str) -> Names {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        Names(pairs.map(|(a, b)| (a.to_owned(), b.to_owned())).collect())
    }

    #[test]
    fn most_names_decide() {
        for (earlier, now, count) in [
            ("name=a", "name=b", 1),
            ("lastname=a", "last_name=b", 1),
            ("name=a", "title=b", 0),
            ("name=a mail=b", "name=a mail=c", 0),
            ("name=a mail=b company=-", "name=c mail=d company=-", 2),
        ] {
            let found = names(now).count_replaced(&names(earlier));
            assert_eq!(found, count, "{earlier} -> {now}");
        }
    }

    #[test]
    fn tells_new_names_from_migrations() {
        for (earlier, now, differ) in [
            ("name=a", "name=b", true),
            ("name=a plan_name=free", "name=b plan_name=free", true),
            ("name=a", "title=b", true),
            ("name=a", "title=a", false),
            ("name=a", "name=a slug=b", false),
            ("name=a slug=b", "name=a", false),
            ("", "name=a", false),
        ] {
            let found = names(now).differ_from(&names(earlier));
            assert_eq!(found, differ, "{earlier} -> {now}");
        }
    }
}
