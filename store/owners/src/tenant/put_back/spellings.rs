//! Keys that the database calls equal although their bytes differ, as `b` and `B` under some collations, or 1.0 and 1.00.
//!
//! Only the database knows its rules, so it decides. A sketch of each key spares it most questions.

use std::collections::HashSet;

use tables::{
    database::{Record, Writer},
    rows::ValueKind,
    values::TypeKind,
};

use super::{
    Plan,
    checks::find,
    layout::{Group, Layout, project},
};
use crate::PrivacyError;

/// Maximum number of keys that wait for the database.
const BATCH_LEN_MAX: usize = 10_000;

/// One key of a group, in two spellings.
pub(super) struct Spelling {
    pub(super) group: usize,
    pub(super) now: Record,
    pub(super) then: Record,
}

/// Searches for other spellings of some `present` values of a unique key.
pub(super) struct Search<'a> {
    layout: &'a Layout,
    group: usize,
    key: &'a [usize],
    present: &'a HashSet<Record>,
    /// `None` if any key can be equal to a present one.
    sketches: Option<HashSet<Vec<u8>>>,
    pending: Vec<Record>,
    found: Vec<Spelling>,
}

impl Plan<'_> {
    /// Lets present rows go by their keys in the snapshot. Returns true if one of them did not do so yet.
    pub(super) fn respell(&mut self, spellings: Vec<Spelling>) -> bool {
        let mut has_new = false;
        let mut expected = vec![None; self.expected.len()];
        for Spelling { group, now, then } in spellings {
            let Group { key, spellings, .. } = &mut self.reader.layout.groups[group];
            let rows = self.expected[group].iter();
            let expected: &HashSet<Record> = expected[group]
                .get_or_insert_with(|| rows.map(|row| project(&row.record, key)).collect());
            // An index can be stricter than its column, so that the snapshot has both spellings.
            if !expected.contains(&now) && !spellings.contains_key(&now) {
                spellings.insert(now, then);
                has_new = true;
            }
        }
        has_new
    }
}

impl<'a> Search<'a> {
    /// Returns `None` if the columns are no unique key, or if their values have only one spelling.
    pub(super) fn new(
        layout: &'a Layout,
        group: usize,
        key: &'a [usize],
        present: &'a HashSet<Record>,
    ) -> Option<Self> {
        let Group {
            domains, unique, ..
        } = &layout.groups[group];
        let is_exact = |&at: &usize| match domains[at].kind {
            TypeKind::Integer { .. } => true,
            TypeKind::Uuid | TypeKind::Binary => domains[at].is_strict,
            _ => false,
        };
        if key.iter().all(is_exact) || !unique.iter().any(|own| own == key) {
            return None;
        }
        let mut search = Self {
            layout,
            group,
            key,
            present,
            sketches: None,
            pending: Vec::new(),
            found: Vec::new(),
        };
        search.sketches = present.iter().map(|one| search.sketch(one)).collect();
        Some(search)
    }

    /// Takes a key of the snapshot.
    pub(super) fn offer(
        &mut self,
        database: &mut dyn Writer,
        key: Record,
    ) -> Result<(), PrivacyError> {
        if (self.sketches.as_ref())
            .is_none_or(|all| self.sketch(&key).is_none_or(|own| all.contains(&own)))
        {
            self.pending.push(key);
        }
        if self.pending.len() == BATCH_LEN_MAX {
            self.ask(database)?;
        }
        Ok(())
    }

    pub(super) fn finish(
        mut self,
        database: &mut dyn Writer,
    ) -> Result<Vec<Spelling>, PrivacyError> {
        self.ask(database)?;
        Ok(self.found)
    }

    fn ask(&mut self, database: &mut dyn Writer) -> Result<(), PrivacyError> {
        let keys = std::mem::take(&mut self.pending);
        for (position, row) in find(
            database,
            (&self.layout.groups[self.group], self.key),
            &keys,
            false,
        )? {
            let now = project(&row, self.key);
            if self.present.contains(&now) {
                self.found.push(Spelling {
                    group: self.group,
                    now,
                    then: keys[position].clone(),
                });
            }
        }
        Ok(())
    }

    /// Returns the same bytes for equal keys: their letters and digits, without case and zeros. Returns `None` for other
    /// characters than ASCII, which a collation can take for any text.
    fn sketch(&self, key: &[u8]) -> Option<Vec<u8>> {
        let mut sketch = Vec::new();
        for (part, &column) in self.key.iter().enumerate() {
            let domain = &self.layout.groups[self.group].domains[column];
            // Such a type has its own rules: `1 day` equals `24:00:00`.
            let is_opaque = domain.is_opaque() || domain.is_array();
            let Some(value) = self.layout.value(key, part).filter(|_| !is_opaque) else {
                continue;
            };
            let text = match value.text.parse::<f64>() {
                Ok(number) if value.kind == ValueKind::Number => number.to_string().into(),
                _ => value.text,
            };
            if !text.is_ascii() {
                return None;
            }
            let bytes = text
                .bytes()
                .filter(|byte| byte.is_ascii_alphanumeric() && *byte != b'0');
            sketch.extend(bytes.map(|byte| byte.to_ascii_lowercase()));
        }
        Some(sketch)
    }
}
