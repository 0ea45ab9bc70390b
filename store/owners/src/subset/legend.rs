//! Chooses the labels and links of a map that a tenant gets.

use protocol::manifest::{ForeignKey, Legend, TableLegend};
use tables::schema::{Schema, Table};

use super::{Subset, withheld::Detail};
use crate::map::{Key, Labelled, Map, Reference, ReferenceKind};

impl Subset {
    /// Returns the legend of the tables and columns in the copy. It is empty unless the map has `[labels]`.
    pub(crate) fn legend(&self, schema: &Schema, map: &Map) -> Legend {
        let mut legend = Legend::default();
        if map.labels.is_none() {
            return legend;
        }
        for (table, part, label) in map.labelled(schema) {
            let is_withheld = |name: &str| {
                table
                    .column(name)
                    .is_ok_and(|at| self.scope.hides(table.index, at, Detail::All))
            };
            let place = match part {
                _ if !self.has_table(table) => continue,
                Labelled::Column(column) | Labelled::Value { column, .. }
                    if is_withheld(column) =>
                {
                    continue;
                }
                Labelled::Table => &mut entry(&mut legend, table).label,
                Labelled::Column(column) => {
                    &mut entry(&mut legend, table)
                        .columns
                        .entry(column.to_owned())
                        .or_default()
                        .label
                }
                Labelled::Value { column, value } => {
                    let column = entry(&mut legend, table)
                        .columns
                        .entry(column.to_owned())
                        .or_default();
                    column.values.entry(value.to_owned()).or_default()
                }
            };
            place.clone_from(label);
        }
        for (reference, is_reverse) in self.references().iter().zip(&self.is_reverse) {
            if !is_reverse && let Some(link) = self.link_in_legend(schema, reference) {
                entry(&mut legend, &schema.tables[reference.child.table])
                    .links
                    .push(link);
            }
        }
        legend
    }

    /// Returns a reference of the map as a foreign key, if it holds for each row, and the copy has both of its ends.
    fn link_in_legend(&self, schema: &Schema, reference: &Reference) -> Option<ForeignKey> {
        let is_delivered = |key: &Key| {
            self.has_table(&schema.tables[key.table])
                && !key
                    .columns
                    .iter()
                    .any(|&column| self.scope.hides(key.table, column, Detail::All))
        };
        let names = |key: &Key| {
            key.columns
                .iter()
                .map(|&column| schema.tables[key.table].columns[column].name.clone())
                .collect()
        };
        let is_plain = reference.path.is_none()
            && reference.when.is_empty()
            && !matches!(
                reference.kind,
                ReferenceKind::Alternative | ReferenceKind::Part
            );
        let parent = reference.parents.iter().find(|key| is_delivered(key))?;
        (is_plain && !reference.is_constraint && is_delivered(&reference.child)).then(|| {
            ForeignKey {
                columns: names(&reference.child),
                table: schema.tables[parent.table].description.name.clone(),
                references: names(parent),
            }
        })
    }
}

fn entry<'a>(legend: &'a mut Legend, table: &Table) -> &'a mut TableLegend {
    legend.entry(table.description.name.clone()).or_default()
}
