//! The first rows of a table, and what they show about its columns.

use std::collections::BTreeMap;

use connectors::database::Scan;

use crate::{
    PrivacyError,
    anonymize::batch::{Batch, check_memory},
    detect::{
        column::{Category, Finding, classify},
        column_name::ColumnName,
    },
    input::{Input, Row},
    json::{Json, JsonPath, Step},
    schema::{ColumnType, Domain, Table},
    spelling::Style,
};

const ROWS_MAX: u64 = 1000;
/// Size in bytes from which a sample takes no more rows.
const SIZE_MAX: usize = 4 << 20;
/// Maximum number of paths in the JSON of one column.
const PATHS_MAX: usize = 100;

/// Tables without personal data, which an application needs unchanged.
const FRAMEWORK_TABLES: &str = "schema_migrations ar_internal_metadata django_migrations django_content_type auth_permission alembic_version _prisma_migrations knex_migrations";

pub(crate) struct Sample<'a> {
    pub(super) table: &'a Table,
    pub(super) batch: Batch,
    /// Values of each column, without NULL.
    values: Vec<Vec<String>>,
}

impl<'a> Sample<'a> {
    pub(crate) fn read(input: &mut Input<'_>, table: &'a Table) -> Result<Self, PrivacyError> {
        let (mut batch, mut values, mut fields) = (
            Batch::default(),
            vec![Vec::new(); table.columns.len()],
            Vec::new(),
        );
        input.lines(
            Scan {
                limit: Some(ROWS_MAX),
                ..Scan::all(table.index)
            },
            |number, line| {
                if batch.size() < SIZE_MAX {
                    check_memory(table, number, line)?;
                    batch.push(number, line);
                    let row = Row::split(table, number, line, &mut fields)?;
                    for (column, values) in values.iter_mut().enumerate() {
                        values.extend(row.value(column)?.map(|value| value.text.into_owned()));
                    }
                }
                Ok(())
            },
        )?;
        Ok(Self {
            table,
            batch,
            values,
        })
    }

    pub(crate) fn classify(&self, column: usize) -> Finding {
        if FRAMEWORK_TABLES
            .split(' ')
            .any(|name| name == self.table.name())
        {
            return (
                Category::Harmless,
                "a framework keeps its own state in this table".to_owned(),
            );
        }
        let described = &self.table.columns[column];
        classify(&described.name, &described.domain, &self.values[column])
    }

    /// Returns the evidence about the dates and the numbers of a column.
    pub(super) fn style(&self, column: usize) -> Style {
        let mut style = Style::default();
        for (row, text) in (1..).zip(&self.values[column]) {
            style.dates.observe(text, row);
            style.numbers.observe(text);
        }
        style
    }

    pub(super) fn values(&self, column: usize) -> &[String] {
        &self.values[column]
    }

    /// Classifies each accepted path in a column. Returns `None` if the column does not hold JSON.
    pub(crate) fn in_json(
        &self,
        column: usize,
        accepts: impl Fn(&[Step<'_>]) -> bool,
    ) -> Option<Vec<(String, Finding)>> {
        let (domain, texts) = (&self.table.columns[column].domain, &self.values[column]);
        let (mut paths, mut documents) = (BTreeMap::<String, (String, Vec<String>)>::new(), 0);
        for json in texts
            .iter()
            .filter(|text| text.starts_with(['{', '[']))
            .filter_map(|text| Json::parse(text))
        {
            documents += 1;
            json.scalars(&mut Vec::new(), &mut |place, value| {
                let path = JsonPath::of(place).to_string();
                if accepts(place)
                    && place
                        .iter()
                        .all(|step| !step.may_hold_data() || is_label(step))
                    && (paths.len() < PATHS_MAX || paths.contains_key(&path))
                {
                    let name = place.iter().rev().find_map(|step| {
                        if let Step::Member(name) = step {
                            Some(*name)
                        } else {
                            None
                        }
                    });
                    let name = name.unwrap_or(&self.table.columns[column].name);
                    paths
                        .entry(path)
                        .or_insert_with(|| (name.to_owned(), Vec::new()))
                        .1
                        .push(value.text.to_string());
                }
            });
        }
        // A member that only one of many rows has may be named after its person.
        paths.retain(|_, (_, values)| documents < 3 || values.len() > 1);
        let is_json =
            domain.kind == ColumnType::Json || (domain.is_text() && documents * 2 > texts.len());
        is_json.then(|| {
            paths
                .into_iter()
                .map(|(path, (name, values))| (path, classify(&name, &Domain::default(), &values)))
                .collect()
        })
    }
}

/// Returns true for the name of a member such as `Date de naissance`. That of a person has a second capital.
fn is_label(step: &Step<'_>) -> bool {
    let is_usual = |c: char| c.is_lowercase() || " .'’()°-".contains(c);
    matches!(step, Step::Member(name)
        if name.len() <= 40 && name.chars().skip(1).all(is_usual) && ColumnName::new(name).category().is_some())
}
