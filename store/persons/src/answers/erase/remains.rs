//! Looks for data of a person in the records that refer to the person, and that an erasure keeps.

use std::collections::BTreeSet;

use super::transaction::Survey;
use crate::finding::{
    found::neighbours,
    person::{self, Person},
    search::{Search, all_columns},
};
use owners::{
    PrivacyError, Problem,
    detect::column::Category,
    model::names::{category, describes_person},
    subset::RowSet,
};

/// Minimum length of a name to search for. Shorter ones occur in ordinary words.
const NAME_LEN_MIN: usize = 4;

/// Columns of the remaining records, as `TABLE.COLUMN`.
#[derive(Default)]
pub(super) struct Remains {
    /// Columns with an identifier of the person.
    certain: BTreeSet<String>,
    /// Columns with a name of the person, free text, or values such as addresses.
    possible: BTreeSet<String>,
}

impl Remains {
    pub(super) fn find(search: &mut Search<'_>, survey: &mut Survey) -> Result<Self, PrivacyError> {
        let found = &mut survey.found;
        let mut records = RowSet::default();
        for row in found.own.iter() {
            for child in neighbours(&mut found.graph.to_children, row)? {
                let table = found.graph.locate(child.row).0;
                let is_partly_overwritten = search.map.rules[table]
                    .as_ref()
                    .is_some_and(|rule| !rule.overwrite.is_empty());
                let stays = if found.own.contains(child.row) {
                    is_partly_overwritten
                } else {
                    search.map.is_about(child.reference) || search.is_tenant_table[table]
                };
                records.extend((stays && !found.foreign.contains(child.row)).then_some(child.row));
            }
        }
        let mut remains = Self::default();
        remains.find_addresses(search, survey)?;
        if records.first_from(0).is_none() {
            return Ok(remains);
        }
        let names = names(search, survey)?;
        let found = &survey.found;
        for table in &search.schema.tables {
            let edits = survey
                .plan
                .edits
                .iter()
                .find(|(index, _)| *index == table.index);
            let has_records = search.map.has_records(table.index);
            Search::read(
                &mut search.input,
                &found.graph,
                table,
                &records,
                |_, row| {
                    let edit = edits.and_then(|(_, rows)| rows.get(&row.number));
                    for column in 0..table.columns.len() {
                        let is_changed = edit.is_some_and(|edit| {
                            edit.as_ref().is_none_or(|new| new.contains_key(&column))
                        });
                        let Some(value) = row
                            .value(column)?
                            .filter(|value| !is_changed && !value.text.is_empty())
                        else {
                            continue;
                        };
                        let text = value.text.to_lowercase();
                        let is_named = has_address(&text, &found.person);
                        let is_telling = || {
                            describes_person(table, column)
                                || category(table, column) == Category::FreeText
                        };
                        if is_named && has_records {
                            remains.certain.insert(table.label(column));
                        } else if is_named
                            || names.iter().any(|name| text.contains(name))
                            || (has_records && is_telling())
                        {
                            remains.possible.insert(table.label(column));
                        }
                    }
                    Ok(())
                },
            )?;
        }
        Ok(remains)
    }

    /// Searches the tables that only the owners in the map have classified. Their rows can quote her without a reference.
    fn find_addresses(
        &mut self,
        search: &mut Search<'_>,
        survey: &Survey,
    ) -> Result<(), PrivacyError> {
        let found = &survey.found;
        for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
            let Some(rule) = rule.as_ref().filter(|rule| !rule.personal_via.is_empty()) else {
                continue;
            };
            let mut columns = all_columns(table);
            columns.retain(|column| {
                !table.columns[*column].domain.is_number() && !rule.identifiers.contains(column)
            });

            let first = found.graph.rows[table.index].start;
            search.input.rows(table, &columns, |row| {
                for &column in &columns {
                    let text = row.value(column)?.map(|value| value.text);
                    if text.is_some_and(|text| has_address(&text, &found.person))
                        && !found.own.contains(first + row.number)
                        && !found.foreign.contains(first + row.number)
                        && !search.tenants.is_foreign((table.index, row.number))?
                    {
                        self.certain.insert(table.label(column));
                    }
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Returns the reason for which the request stays open.
    pub(super) fn gap(&self) -> Option<Problem> {
        (!self.certain.is_empty()).then(|| {
            Problem::new(
                format!(
                    "records that stay have the person's address in {}",
                    list(&self.certain)
                ),
                "remove it in the application, and run `souverain subject requests close ID`",
            )
        })
    }

    pub(super) fn warning(&self) -> Option<String> {
        let columns = &self.possible - &self.certain;
        (!columns.is_empty()).then(|| {
            format!("records that stay can have data of the person in {}; check these values in the application", list(&columns))
        })
    }
}

/// Returns the names and other telling values in the person's main rows, in lower case.
fn names(search: &mut Search<'_>, survey: &Survey) -> Result<BTreeSet<String>, PrivacyError> {
    let found = &survey.found;
    let mut names = BTreeSet::new();
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        if !rule
            .as_ref()
            .is_some_and(|rule| rule.declared.has_persons())
        {
            continue;
        }
        Search::read(
            &mut search.input,
            &found.graph,
            table,
            &found.own,
            |_, row| {
                for column in 0..table.columns.len() {
                    if describes_person(table, column) || category(table, column) == Category::Name
                    {
                        names.extend(row.value(column)?.map(|value| value.text.to_lowercase()));
                    }
                }
                Ok(())
            },
        )?;
    }
    names.retain(|name| name.len() >= NAME_LEN_MIN && !name.starts_with("erased"));
    Ok(names)
}

/// Returns true if a text has an e-mail address of the person.
fn has_address(text: &str, person: &Person) -> bool {
    text.contains('@')
        && text
            .split(|c: char| !c.is_alphanumeric() && !"@.+-_'".contains(c))
            .filter(|part| part.contains('@'))
            .flat_map(|part| person::equivalent_identifiers(part.trim_matches(['.', '\''])))
            .any(|digest| person.identifiers.contains(&digest))
}

fn list(columns: &BTreeSet<String>) -> String {
    Vec::from_iter(columns.iter().map(String::as_str)).join(", ")
}
