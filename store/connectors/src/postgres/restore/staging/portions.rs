//! Loads rows that can name other objects, such as values of the type `regclass`.
//!
//! The server looks these names up while it loads. So the rows go in portions, and the objects that a portion names are put in
//! place first. Otherwise a value could get the id of an old object.

use std::collections::BTreeSet;

use snapshot::target::StreamReport;

use super::{
    Staging,
    names::{self, Key},
};
use crate::postgres::{
    failure::Failure,
    restore::{
        encoding::Encodings,
        rows::{CopyTarget, LoadError, Rows},
        transactions::Transactions,
    },
};

/// Number of bytes, and of objects that are not in place yet, at which a portion ends.
const SIZE_MAX: usize = 1 << 20;
const NEW_NAMES_MAX: usize = 4;

struct Portions<'a> {
    staging: &'a mut Staging,
    transactions: &'a mut Transactions,
    target: CopyTarget<'a>,
    keeps_going: bool,
    /// Whole rows, and then the start of another one.
    bytes: Vec<u8>,
    whole_len: usize,
    keys: BTreeSet<Key>,
    new_names: usize,
    loaded: u64,
    /// Reason why the remaining rows are left out.
    refusal: Option<Failure>,
}

impl Staging {
    /// Loads the rows of a table for which [`Staging::looks_up_names`] is true.
    pub(in crate::postgres::restore) fn load_in_portions(
        &mut self,
        transactions: &mut Transactions,
        mut rows: Rows<'_>,
        encodings: &Encodings,
        keeps_going: bool,
    ) -> Result<StreamReport, LoadError> {
        let head = rows.head.clone();
        let mut portions = Portions {
            staging: self,
            transactions,
            target: CopyTarget {
                head: &head,
                encodings,
                freezes: false,
            },
            keeps_going,
            bytes: Vec::new(),
            whole_len: 0,
            keys: BTreeSet::new(),
            new_names: 0,
            loaded: 0,
            refusal: None,
        };
        rows.feed(&mut |bytes| portions.add(bytes))?;
        portions.whole_len = portions.bytes.len();
        portions.load()?;
        let Some(refusal) = portions.refusal else {
            return rows.report(portions.loaded).map_err(LoadError::Content);
        };
        let lost = rows
            .meta
            .rows
            .unwrap_or_default()
            .saturating_sub(portions.loaded);
        Ok(StreamReport {
            rows: portions.loaded,
            skipped: vec![format!(
                "{lost} rows of table {}: {refusal}",
                rows.meta.name
            )],
            ..StreamReport::default()
        })
    }

    /// Returns the schemas and the objects of fixed schemas whose names are in a row.
    fn named_in_row(&self, row: &str) -> Vec<Key> {
        let mut keys = Vec::new();
        for word in names::in_row(row) {
            let fixed = self
                .mark
                .fixed
                .values()
                .filter(|name| self.schemas[*name].has_object(&word));
            keys.extend(fixed.map(|name| (name.clone(), word.clone())));
            keys.extend(
                self.schemas
                    .contains_key(&word)
                    .then_some((word, String::new())),
            );
        }
        keys
    }
}

impl Portions<'_> {
    /// Returns false if no further rows are needed.
    fn add(&mut self, bytes: &[u8]) -> Result<bool, Failure> {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.bytes.extend_from_slice(part);
            if !part.ends_with(b"\n") {
                continue;
            }
            let charset = self.transactions.client.charset();
            let row = self
                .target
                .encodings
                .decode(&self.bytes[self.whole_len..], charset);
            for key in self.staging.named_in_row(&row) {
                let is_new = !self.staging.opened.contains(&key);
                self.new_names += usize::from(self.keys.insert(key) && is_new);
            }
            self.whole_len = self.bytes.len();
            if self.whole_len >= SIZE_MAX || self.new_names >= NEW_NAMES_MAX {
                self.load()?;
            }
        }
        Ok(self.refusal.is_none())
    }

    fn load(&mut self) -> Result<(), Failure> {
        let (bytes, keys) = (
            std::mem::take(&mut self.bytes),
            std::mem::take(&mut self.keys),
        );
        (self.whole_len, self.new_names) = (0, 0);
        if bytes.is_empty() || self.refusal.is_some() {
            return Ok(());
        }
        let keys = keys
            .into_iter()
            .chain(super::keys_of(&self.target.head.table));
        self.staging.open(self.transactions, keys.collect())?;
        let client = &mut self.transactions.client;
        client.execute("SAVEPOINT portion")?;
        match self.target.copy(client, |write| write(&bytes).map(drop)) {
            Ok(count) => self.loaded += count,
            Err(failure) if self.keeps_going && client.is_usable() => {
                client.execute("ROLLBACK TO portion")?;
                self.refusal = Some(failure);
            }
            Err(failure) => return Err(failure),
        }
        client.execute("RELEASE portion")
    }
}
