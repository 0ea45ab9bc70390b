//! Pairs the sequences that do not advance with a column, by their names.

use std::collections::{HashMap, HashSet};

use super::{Load, Remark};
use crate::load::catalog::{Catalog, Sequence, TableName};

impl Load {
    /// Finds the next values for the sequences of the target, and names those that get none.
    pub(super) fn pair_sequences(&mut self, offered: Vec<Sequence>, catalog: &Catalog) {
        let mut wanted = HashMap::new();
        let mut loaded = HashSet::new();
        for sequence in &self.schema.sequences {
            let namespace = sequence
                .namespace
                .as_ref()
                .or(catalog.default_namespace.as_ref());
            wanted.insert(
                TableName {
                    namespace: namespace.cloned(),
                    name: sequence.name.clone(),
                },
                sequence,
            );
            loaded.extend(sequence.is_identity.then_some(&sequence.source_name));
        }
        let mut unknown = Vec::new();
        for Sequence { name, has_column } in offered {
            match wanted.get(&name) {
                Some(source) if !(source.is_identity && has_column) => {
                    loaded.insert(&source.source_name);
                    self.sequences.push((name, source.next));
                }
                None if !has_column => unknown.push(name.to_string()),
                _ => {}
            }
        }
        self.schema
            .left_out
            .retain(|object| object.kind != "sequence" || !loaded.contains(&object.name));
        if !unknown.is_empty() && self.description.syntax.features().has_sql {
            self.remarks.push(Remark::Assumption(format!(
                "neither a column nor the source has a value for these sequences, so advance them yourself: {}",
                unknown.join(", ")
            )));
        }
    }
}
