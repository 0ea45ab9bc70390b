//! Keeps a tenant from moving while a column may hold keys that would not follow their rows.

use std::collections::{BTreeSet, HashSet};

use super::{Plan, refuse_any, wanted::Wanted};
use crate::{
    PrivacyError,
    map::NO_TABLE,
    model::{Model, purposes},
};

impl Plan<'_> {
    /// Fails if an inserted row has a value in a column that looks like a key, and on which the map is silent.
    ///
    /// A map without `[owners]` could not call a column harmless. It fails only for a key that changes, in a column whose name
    /// suggests a table.
    pub(super) fn refuse_undecided_keys(&mut self, wanted: &Wanted) -> Result<(), PrivacyError> {
        let layout = self.layout();
        let map = &wanted.request.map;
        let model = Model::new(&layout.schema, map)?;
        let lines = map.link_lines(&layout.schema);
        let changed: HashSet<&str> = self.new_keys.iter().map(|key| key.old.as_str()).collect();
        let open = model.open.iter().map(|open| (open.table, open.column));
        let suggested: BTreeSet<_> = model
            .guesses
            .iter()
            .map(|guess| guess.child)
            .chain(open)
            .collect();
        let mut refused = Vec::new();
        let mut doubted = Vec::new();
        for (at, group) in layout.groups.iter().enumerate() {
            let table = model.first(&layout.schema.tables[group.tables[0]]);
            let links = Vec::from_iter(layout.links.iter().filter(|link| link.child.group == at));
            for (own, column) in table
                .columns
                .iter()
                .enumerate()
                .filter_map(|(own, column)| Some((own, group.position(&column.name)?)))
            {
                let line = lines.get(&(table.index, own));
                let is_parent = || {
                    layout.links.iter().any(|link| {
                        link.parent.group == at && link.parent.columns.contains(&column)
                    })
                };
                let is_list = purposes::ends_with(&table.columns[own].name, &["ids", "uuids"]);
                if !(is_list || purposes::looks_like_key(table, own))
                    || group.tenant_column == Some(column)
                    || model.is_external(table, own)
                    || line.is_some_and(|line| line.to == [NO_TABLE])
                    || is_parent()
                {
                    continue;
                }
                let is_decided = |record: &[u8]| {
                    let target = line.and_then(|line| {
                        line.types.get(
                            &*layout
                                .value(record, group.position(line.type_column.as_ref()?)?)?
                                .text,
                        )
                    });
                    target.is_some_and(|to| to == NO_TABLE)
                        || links.iter().any(|link| {
                            link.child.columns.contains(&column) && layout.has_link(link, record)
                        })
                };
                let rows = self.expected[at]
                    .iter()
                    .chain(&self.added[at])
                    .filter(|row| !is_decided(&row.record));
                let values = Vec::from_iter(
                    rows.filter_map(|row| layout.value(&row.record, column))
                        .filter(|value| !value.text.is_empty()),
                );
                let has_changed = values.iter().any(|value| {
                    if is_list {
                        value
                            .text
                            .split(['[', ']', '{', '}', ',', '"', ' '])
                            .any(|key| changed.contains(key))
                    } else {
                        changed.contains(&*value.text)
                    }
                });
                let may_be_forged = wanted.folders.is_some()
                    && values
                        .iter()
                        .any(|value| value.text.contains(char::is_alphanumeric));
                if may_be_forged
                    || (map.has_owners() && !values.is_empty() && (has_changed || !is_list))
                    || (has_changed && suggested.contains(&(table.index, own)))
                {
                    refused.push(table.label(own));
                } else if has_changed {
                    doubted.push(table.label(own));
                }
            }
        }
        let hint = "give each a line under [links] in the map: its key, such as \"users.id\", or \"none\"; a list in JSON needs a [[reference]] with `path`; `souverain export --draft --map FILE` proposes them";
        refuse_any(
            "these columns look like keys, which could lead to rows of others, but the map does not say what they refer to",
            &refused,
            hint,
        )?;
        if !doubted.is_empty() {
            self.warnings.push(format!(
                "these columns look like keys, and keep their values: {}; {hint}",
                doubted.join(", ")
            ));
        }
        Ok(())
    }
}
