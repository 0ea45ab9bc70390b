//! Patterns of the target's map, and the places that they give to the rows of a joining tenant.

use std::collections::BTreeSet;

use tables::schema::Schema;

use super::inserted;
use crate::{
    PrivacyError,
    input::Input,
    path_field::is_url,
    tenant::{
        files::{places::Place, row_pattern::RowPattern},
        put_back::{layout::Layout, new_values::Moving, paths, refuse_any},
    },
};

/// Pattern with the old id of the tenant, and with the new one.
pub(super) struct Pattern<'a> {
    pub(super) folder: usize,
    pub(super) text: &'a str,
    pub(super) old: RowPattern,
    pub(super) new: RowPattern,
    /// `None` if the pattern has no columns.
    pub(super) group: Option<usize>,
    pub(super) columns: Vec<usize>,
    /// End of the first name for the tenant in `text`.
    pub(super) id_end: Option<usize>,
}

impl Pattern<'_> {
    /// Returns the values of the columns, unless one is NULL.
    fn values(&self, layout: &Layout, record: &[u8]) -> Option<Vec<String>> {
        let group = &layout.groups[self.group?];
        self.columns
            .iter()
            .map(|&at| {
                Some(
                    group.domains[at]
                        .without_padding(&layout.value(record, at)?.text)
                        .to_owned(),
                )
            })
            .collect()
    }

    /// Returns each old place with its new one.
    pub(super) fn moves(&self, layout: &Layout, rows: &[Vec<Moving>]) -> BTreeSet<(Place, Place)> {
        let pairs = |old: &[String], new: &[String]| {
            self.old.places(old).into_iter().zip(self.new.places(new))
        };
        let Some(group) = self.group else {
            return pairs(&[], &[]).collect();
        };
        let of_row = |row: &Moving| {
            Some(pairs(
                &self.values(layout, &row.old)?,
                &self.values(layout, &row.new.record)?,
            ))
        };
        inserted(&rows[group])
            .filter_map(of_row)
            .flatten()
            .collect()
    }

    /// Returns the new places. Fails if a value leads out of the folder.
    pub(super) fn claims(
        &self,
        layout: &Layout,
        rows: &[Vec<Moving>],
    ) -> Result<Vec<Place>, PrivacyError> {
        let Some(group) = self.group else {
            return Ok(self.new.places(&[]));
        };
        let mut claims = Vec::new();
        let mut cases = Vec::new();
        for row in inserted(&rows[group]) {
            let Some(values) = self.values(layout, &row.new.record) else {
                continue;
            };
            let paths = Vec::from_iter(
                self.new
                    .fields
                    .iter()
                    .zip(&values)
                    .flat_map(|(field, value)| field.paths(value)),
            );
            let is_absolute = |path: &String| {
                path.starts_with(['/', '\\']) || (path.contains("://") && !is_url(path))
            };
            let places = self.new.places(&values);
            if paths.iter().any(is_absolute) || !places.iter().all(Place::is_inside) {
                cases.push(format!(
                    "{} in {:?}",
                    layout.name_of(&layout.groups[group], &row.old),
                    self.text
                ));
            }
            claims.extend(places.into_iter().filter(|place| {
                !place
                    .text()
                    .split('/')
                    .any(|name| ["http:", "https:"].contains(&name))
            }));
        }
        refuse_any(
            "paths in rows of the tenant are absolute, or lead out of their folder",
            &cases,
            "if the application stores absolute paths, write their start in the pattern, as in {docs.file|after=/srv/media/}",
        )?;
        Ok(claims)
    }
}

/// Returns the names in braces that stand for the tenant.
pub(super) fn names(column: &str) -> [String; 2] {
    [format!("{{{column}}}"), "{id}".to_owned()]
}

pub(super) fn parse(text: &str, column: &str, id: &str) -> Result<RowPattern, PrivacyError> {
    RowPattern::parse_any(text, &names(column).map(|name| (name, id.to_owned())))
        .map_err(|what| paths::invalid(text, &what))
}

/// Passes on the places that all rows of a database name, if it has the columns of the pattern.
pub(super) fn visit_places(
    input: &mut Input<'_>,
    schema: &Schema,
    pattern: &RowPattern,
    visit: &mut dyn FnMut(Place),
) -> Result<(), PrivacyError> {
    for table in pattern.tables(schema, None).unwrap_or_default() {
        let Ok(columns) = pattern.columns(table) else {
            continue;
        };
        input.rows(
            table,
            &Vec::from_iter(BTreeSet::from_iter(columns.clone())),
            |row| {
                if let Some(values) = RowPattern::values_of(row, &columns)? {
                    pattern.places(&values).into_iter().for_each(&mut *visit);
                }
                Ok(())
            },
        )?;
    }
    Ok(())
}
