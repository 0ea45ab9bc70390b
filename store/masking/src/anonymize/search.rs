//! Decides what the leak check searches for, and where.

use std::{collections::BTreeSet, io::Read};

use tables::{
    database::Scan,
    rows::RowSyntax,
    schema::{Schema, Statement, Table},
    values::{Type, TypeKind},
};

use super::{
    batch::{self, Batch},
    columns::ColumnRules,
};
use crate::{
    leak::{Collector, Filter, Ignored, LeakCheck, Place, Searcher},
    transform::{JsonRules, Keys, Rule, Transformer},
};
use owners::{
    PrivacyError, detect,
    files::StoredFiles,
    input::{Input, Row},
    json::{Json, Step},
    schema::{Array, hstore},
};

/// Number of bytes of a file that are searched at once.
const WINDOW_LEN: u64 = 256 << 10;
/// Number of bytes at the end of a window that are searched again, because an identifier can continue in the next one.
const OVERLAP_LEN: usize = 1 << 10;

/// Returns false for types whose values are too short, or are labels in the schema.
pub(super) fn can_hold_identifiers(domain: &Type) -> bool {
    !domain.is_strict
        || !matches!(
            domain.kind,
            TypeKind::Boolean
                | TypeKind::Date
                | TypeKind::Timestamp
                | TypeKind::TimestampTz
                | TypeKind::Enum { .. }
        )
}

/// Passes the identifiers in the original value of a column to `visit`.
fn hidden_in_column(rule: &Rule, domain: &Type, text: &str, visit: &mut dyn FnMut(&str)) {
    // The elements of an array that is removed as a whole are identifiers only on request, like the values in JSON.
    if rule.identifier != Some(true) || domain.element.is_none() {
        hidden_parts(rule, text, true, visit);
    } else if let Some(array) = Array::parse(text) {
        (array.elements()).for_each(|element| hidden_parts(rule, element, true, visit));
    } else if let Some(json) = hstore::to_json(text).as_deref().and_then(Json::parse) {
        json.scalars(&mut Vec::new(), &mut |_, value| {
            hidden_parts(rule, &value.text, true, visit)
        });
    }
}

/// Passes the identifiers in an original value to `visit`. `is_named` is false if the rule is a default for many places in JSON.
fn hidden_parts(rule: &Rule, text: &str, is_named: bool, visit: &mut dyn FnMut(&str)) {
    let transformer = &rule.transformer;
    match transformer {
        _ if !rule.hides_identifiers() => {}
        Transformer::Replace { value } if value.to_string() == text => {}
        Transformer::Json(rules) => match Json::parse(text) {
            Some(json) => json.scalars(&mut Vec::new(), &mut |place, value| {
                if let Some(rule) = rules.rule_for(place) {
                    hidden_parts(rule, &value.text, rules.rule_at(place).is_some(), visit);
                    for step in place
                        .iter()
                        .filter(|step| rule.hides_identifiers() && step.may_hold_data())
                    {
                        if let Step::Member(name) = step {
                            detect::find(name)
                                .into_iter()
                                .for_each(|(span, _)| visit(&name[span]));
                        }
                    }
                }
            }),
            None => rules
                .invalid
                .iter()
                .for_each(|rule| hidden_parts(rule, text, false, visit)),
        },
        Transformer::Elements(elements) if !can_hold_identifiers(&elements.domain) => {}
        Transformer::Elements(elements) => elements.each(text, &mut |part| {
            hidden_parts(&elements.rule, part, true, visit)
        }),
        _ if transformer.is_keyed()
            || matches!(
                transformer,
                Transformer::Partial { .. } | Transformer::Command(_) | Transformer::Password(_)
            ) =>
        {
            visit(text)
        }
        _ => {
            let is_whole = rule.identifier == Some(true)
                || (is_named
                    && !matches!(transformer, Transformer::Redact { .. })
                    && !text.starts_with(['{', '[']));
            if is_whole {
                visit(text);
            }
            detect::find(text)
                .into_iter()
                .filter(|(span, _)| !is_whole || span.len() < text.len())
                .for_each(|(span, _)| visit(&text[span]));
        }
    }
}

/// Passes the parts of a new value to `visit` that are not pseudonyms as a whole, each with its [`Transformer::exposed_len`].
pub(super) fn exposed_parts(
    rule: &Rule,
    text: &str,
    keys: &Keys,
    visit: &mut dyn FnMut(&str, usize),
) {
    match &rule.transformer {
        transformer if rule.allows_identifiers || !transformer.can_leak() => {}
        Transformer::Json(rules) => match Json::parse(text) {
            Some(json) => exposed_in_json(rules, &json, &mut Vec::new(), keys, visit),
            None => visit(text, text.len()),
        },
        Transformer::Elements(elements) => elements.each(text, &mut |part| {
            exposed_parts(&elements.rule, part, keys, visit)
        }),
        transformer => visit(text, transformer.exposed_len(text, keys)),
    }
}

fn exposed_in_json<'j>(
    rules: &JsonRules,
    json: &'j Json<'j>,
    place: &mut Vec<Step<'j>>,
    keys: &Keys,
    visit: &mut dyn FnMut(&str, usize),
) {
    if let Json::Scalar(Some(value)) = json {
        match rules.rule_for(place) {
            Some(rule) => exposed_parts(rule, &value.text, keys, visit),
            None => visit(&value.text, value.text.len()),
        }
    }
    for (step, child) in json.children() {
        if let Step::Member(name) = step {
            visit(name, name.len());
        }
        place.push(step);
        exposed_in_json(rules, child, place, keys, visit);
        place.pop();
    }
}

/// Leak check of one copy.
pub(super) struct Search {
    pub(super) check: LeakCheck,
    pub(super) filter: Filter,
    ignored: Ignored,
    /// Place of each column of each table.
    pub(super) places: Vec<Vec<Place>>,
}

impl Search {
    pub(super) fn new(schema: &Schema, not_identifiers: &[String]) -> Result<Self, PrivacyError> {
        let mut check = LeakCheck::new()?;
        let places = schema
            .tables
            .iter()
            .map(|table| {
                (0..table.columns.len())
                    .map(|column| check.place(table.label(column)))
                    .collect()
            })
            .collect();
        Ok(Self {
            check,
            filter: Filter::new(),
            ignored: Ignored::new(not_identifiers),
            places,
        })
    }

    /// Reads the identifiers in all rows of a table. Those of other tenants must not be in the copy either.
    pub(super) fn collect(
        &mut self,
        input: &mut Input<'_>,
        table: &Table,
        rules: &[ColumnRules],
    ) -> Result<(), PrivacyError> {
        let hidden = rules.iter().enumerate().filter(|(column, rules)| {
            !rules.is_inherited
                && can_hold_identifiers(&table.columns[*column].domain)
                && rules.own_rules().any(Rule::hides_identifiers)
        });
        let hidden: Vec<(usize, &ColumnRules)> = hidden.collect();
        if hidden.is_empty() {
            return Ok(());
        }
        let needed = hidden
            .iter()
            .flat_map(|(column, rules)| rules.deciding_columns().chain([*column]));
        let columns = Vec::from_iter(needed.collect::<BTreeSet<usize>>());
        let collect = |batch: &Batch| {
            let (mut collector, mut fields) = (Collector::default(), Vec::new());
            for (number, line) in batch.lines() {
                let row = Row::split(table, number, line, &mut fields)?;
                for &(column, rules) in &hidden {
                    let (Some(value), Some(rule)) =
                        (row.value(column)?, rules.written_for_row(row)?)
                    else {
                        continue;
                    };
                    let place = self.places[table.index][column];
                    let domain = &table.columns[column].domain;
                    hidden_in_column(rule, domain, &value.text, &mut |text| {
                        collector.add(text, place, &self.ignored)
                    });
                }
            }
            Ok(collector)
        };
        let scan = Scan {
            columns: Some(&columns),
            ..Scan::all(table.index)
        };
        batch::process(
            table,
            |sink| input.lines(scan, sink),
            collect,
            |found| self.check.add_identifiers(&found, &mut self.filter),
        )
        .map(drop)
    }

    /// Searches the SQL of the copy, and the names in its manifest.
    pub(super) fn in_schema<'n>(
        &mut self,
        syntax: RowSyntax,
        [before, after]: &[String; 2],
        names: impl Iterator<Item = &'n str>,
    ) -> Result<(), PrivacyError> {
        let mut searcher = Searcher::new(&self.filter);
        let place = self
            .check
            .place("names of the source, its tables and its columns".to_owned());
        names.for_each(|name| searcher.search_name(name, place));
        for statement in Statement::read_all(syntax, before, 0..before.len())?
            .chain(Statement::read_all(syntax, after, 0..after.len())?)
            .filter(|statement| !statement.is_of_export(syntax))
        {
            let shown = |word| {
                if self.filter.spans(word).is_empty() {
                    word
                } else {
                    "…"
                }
            };
            let start: Vec<&str> = statement.heading().take(8).map(shown).collect();
            let place = self
                .check
                .place(format!("schema, {}", start.join(" ").replace(" . ", ".")));
            for content in statement.contents() {
                if content.is_free_text {
                    searcher.search(content.text, place, 0);
                } else {
                    searcher.search_name(content.text, place);
                }
            }
        }
        self.check.add_suspects(&mut searcher.suspects)
    }

    pub(super) fn in_large_objects(
        &mut self,
        input: &mut Input<'_>,
        keeps_comments: bool,
    ) -> Result<(), PrivacyError> {
        let (place, mut window) = (self.check.place("large objects".to_owned()), Vec::new());
        input.large_objects(keeps_comments, |_, line| {
            let digits = line
                .split(|byte| *byte == b'\'')
                .nth(1)
                .and_then(|literal| literal.strip_prefix(b"\\x"));
            let data = digits
                .filter(|_| line.starts_with(b"SELECT"))
                .and_then(|digits| data_encoding::HEXLOWER.decode(digits).ok());
            if data.is_none() {
                window.clear();
            }
            window.extend_from_slice(data.as_deref().unwrap_or(line));
            self.in_window(&mut window, place)
        })
    }

    pub(super) fn in_files(&mut self, tree: &dyn StoredFiles) -> Result<(), PrivacyError> {
        let [names, contents] = ["names", "contents"].map(|part| {
            self.check
                .place(format!("{part} of the files in {}", tree.name()))
        });
        Ok(tree.read_entries(&mut |headers, data| {
            // Zero bytes separate the fields of a header.
            let mut window: Vec<u8> = headers.iter().map(|&byte| byte.max(1)).collect();
            self.in_window(&mut window, names)
                .map_err(std::io::Error::other)?;
            window.clear();
            while data.take(WINDOW_LEN).read_to_end(&mut window)? > 0 {
                self.in_window(&mut window, contents)
                    .map_err(std::io::Error::other)?;
            }
            Ok(())
        })?)
    }

    /// Searches a part of a file, and removes all but its end.
    fn in_window(&mut self, window: &mut Vec<u8>, place: Place) -> Result<(), PrivacyError> {
        let mut searcher = Searcher::new(&self.filter);
        searcher.search_bytes(window, place);
        window.drain(..window.len().saturating_sub(OVERLAP_LEN));
        self.check.add_suspects(&mut searcher.suspects)
    }
}
