//! Keeps the blanks of a delivery out of the database.
//!
//! A delivery blanks the secrets in rows that are not the tenant's alone, and names the columns, but not the rows. So each
//! value counts as a blank that has the form of one, in a row that can have been such a row.

use std::collections::{BTreeSet, HashMap};

use connectors::database::{ColumnType, Record, ValueKind, fields};
use data_encoding::HEXLOWER_PERMISSIVE as HEX;
use snapshot::blanks;

use super::{
    Plan,
    diff::identities,
    layout::{Layout, Rows, with_field},
    refuse_any,
    wanted::{Origin, Wanted, fitted},
};
use crate::{
    PrivacyError,
    json::Json,
    map::Map,
    model::Model,
    schema::{Array, ConstraintKind, Domain, Schema, Table},
    tenant::secrets::{linked_columns, without_secret_members},
};

/// Number of hexadecimal digits in a random blank.
const RANDOM_LEN: usize = 32;

/// Column of a group that a delivery can have blanked.
#[derive(Clone, Debug)]
pub(super) struct Secret {
    column: usize,
    /// Length of a random blank, or `None` if the type or a constraint decides on its form.
    random_len: Option<usize>,
    /// True if the map lists it in `secret`. Deliveries of earlier versions blank only these.
    is_listed: bool,
    /// True if the delivery says that it has blanks in it.
    is_recorded: bool,
    /// True if the map lists it in `not-secret`, which the map of the export may not have done.
    is_denied: bool,
}

/// Returns the secrets of each group. Only a delivery has any.
pub(super) fn secrets(layout: &Layout, wanted: &Wanted) -> Result<Vec<Vec<Secret>>, PrivacyError> {
    let mut secrets = vec![Vec::new(); layout.groups.len()];
    if wanted.origin != Origin::Delivery {
        return Ok(secrets);
    }
    let schema = &wanted.schema;
    let map = fitted(&wanted.request.map, schema);
    let with_map = Model::new(schema, &map)?;
    let without_map = Model::new(schema, &Map::default())?;
    let denied = denied_columns(schema, &map);
    let keys = linked_columns(wanted.subset.references());
    let listed = map
        .secret
        .iter()
        .flat_map(|name| schema.columns_named(name));
    let listed = BTreeSet::from_iter(listed.map(|(table, column)| (table.index, column)));
    for table in schema.user_tables() {
        let Some((_, at)) = layout.place_of(table) else {
            continue;
        };
        for (index, own) in table.columns.iter().enumerate() {
            let is_recorded = wanted
                .warnings
                .contains(&blanks::in_column(&table.label(index)));
            let is_secret = [&with_map, &without_map]
                .iter()
                .any(|model| model.secret(table, index).is_some());
            let is_denied = if is_recorded {
                denied.contains(&table.label(index))
            } else {
                with_map.secret(table, index).is_none()
            };
            if (is_recorded || is_secret)
                && !keys.contains(&(table.index, index))
                && let Some(column) = layout.groups[at].position(&own.name)
            {
                secrets[at].push(Secret {
                    column,
                    random_len: random_len(schema, table, index),
                    is_listed: listed.contains(&(table.index, index)),
                    is_recorded,
                    is_denied,
                });
            }
        }
    }
    Ok(secrets)
}

fn denied_columns(schema: &Schema, map: &Map) -> BTreeSet<String> {
    let columns = map
        .not_secret
        .iter()
        .flat_map(|name| schema.columns_named(name));
    columns.map(|(table, column)| table.label(column)).collect()
}

impl Plan<'_> {
    /// Expects the present value in place of each possible blank. Returns the names of the columns in which they differ.
    pub(super) fn keep_secrets(&mut self, loose: &Rows) -> BTreeSet<String> {
        let mut kept = BTreeSet::new();
        let layout = &self.reader.layout;
        for (at, may_be_joint) in self.reader.may_be_joint().into_iter().enumerate() {
            let group = &layout.groups[at];
            let loose = identities(group, &loose[at]);
            let present = self.present.own[at].iter();
            let present = present.map(|row| (group.identity(&row.record), &row.record));
            let present: HashMap<_, _> = present
                .filter(|(key, _)| may_be_joint || loose.contains(key))
                .collect();
            for row in &mut self.expected[at] {
                let Some(now) = present
                    .get(&group.identity(&row.record))
                    .filter(|now| ***now != row.record)
                else {
                    continue;
                };
                let then = row.record.clone();
                for (column, (old, new)) in fields(&then).zip(fields(now)).enumerate() {
                    if old != new && layout.may_be_blank(at, column, &then, now) {
                        row.record = with_field(&row.record, column, new);
                        kept.insert(format!("{}.{}", group.name, group.columns[column]));
                    }
                }
            }
        }
        kept
    }

    /// Fails if a deleted row would return with a possible blank.
    pub(super) fn refuse_blanks(&self, wanted: &Wanted) -> Result<(), PrivacyError> {
        let layout = &self.reader.layout;
        let denied = denied_columns(&layout.schema, &wanted.request.map);
        let mut cases = Vec::new();
        for (at, row) in self.returning_joint_rows() {
            let mut columns = layout.blanked_columns(at, row);
            let json = layout.stripped_columns(at, row, &denied).into_iter();
            columns.extend(json.filter(|name| wanted.warnings.contains(&blanks::in_json(name))));
            if !columns.is_empty() {
                let name = layout.name_without_secrets(at, row);
                cases.push(format!("{name}: {}", Vec::from_iter(columns).join(", ")));
            }
        }
        refuse_any(
            "rows would return with secrets that the export of the tenant can have blanked",
            &cases,
            "choose a snapshot of the whole database; if no other tenant had these rows, list the columns in `not-secret` of a \
             copy of the map, and pass it only to this command",
        )
    }

    /// Names the possible blanks in the rows that `--new-ids` adds. The target has no values to keep.
    pub(super) fn warn_of_blanks(&mut self) {
        let added = self.added.iter().enumerate();
        let added = added.flat_map(|(at, rows)| rows.iter().map(move |row| (at, &row.record)));
        let rows = self.returning_joint_rows().into_iter().chain(added);
        let columns =
            BTreeSet::from_iter(rows.flat_map(|(at, row)| self.layout().blanked_columns(at, row)));
        if !columns.is_empty() {
            self.warnings.push(format!(
                "the export of the tenant can have blanked these secrets of the added rows, so set them anew: {}",
                Vec::from_iter(columns).join(", ")
            ));
        }
    }

    /// Returns the rows to insert that can have belonged to several tenants, each with its group.
    fn returning_joint_rows(&self) -> Vec<(usize, &Record)> {
        let may_be_joint = self.reader.may_be_joint();
        let groups = (0..self.diffs.len()).filter(|&at| may_be_joint[at]);
        let rows = groups.flat_map(|at| self.diffs[at].inserted.iter().map(move |&row| (at, row)));
        rows.map(|(at, row)| (at, &self.expected[at][row].record))
            .collect()
    }
}

impl Layout {
    /// Returns true if a delivery with the row `then` can have withheld what the row has `now` in a column.
    pub(super) fn may_be_blank(&self, at: usize, column: usize, then: &[u8], now: &[u8]) -> bool {
        if let Some(secret) = self.secrets[at].iter().find(|one| one.column == column) {
            return self.looks_blank(secret, then);
        }
        let has_secret = |row: &[u8]| {
            self.value(row, column)
                .is_some_and(|value| has_secret_member(&value.text))
        };
        has_secret(now) && !has_secret(then)
    }

    /// Returns true if a delivery can have made `then` of the row `now`, apart from its `counter`. Without the secrets, the rows
    /// must still have a text or a time in common: numbers and flags are equal by chance.
    pub(super) fn is_blanked_copy(
        &self,
        at: usize,
        counter: Option<usize>,
        then: &[u8],
        now: &[u8],
    ) -> bool {
        let group = &self.groups[at];
        let mut is_recognised = false;
        for column in (0..group.known).filter(|&column| Some(column) != counter) {
            let (old, new) = (self.value(then, column), self.value(now, column));
            if old == new {
                let domain = &group.domains[column];
                is_recognised |= !domain.is_number()
                    && !matches!(domain.kind, ColumnType::Boolean | ColumnType::Enum { .. })
                    && old.is_some_and(|old| {
                        old.kind != ValueKind::Number && old.text.contains(char::is_alphanumeric)
                    });
                continue;
            }
            let is_blank = match self.secrets[at].iter().find(|one| one.column == column) {
                Some(secret) => self.looks_blank(secret, then),
                None => new
                    .and_then(|new| without_secret_members(&new.text))
                    .is_some_and(|rest| old.is_none_or(|old| old.text == rest)),
            };
            if !is_blank {
                return false;
            }
        }
        is_recognised
    }

    /// Names the columns whose JSON has the form in which an export writes it without its secrets, unless a real secret shows
    /// that the export has not blanked the row. It leaves the `denied` columns as they are.
    fn stripped_columns(&self, at: usize, row: &[u8], denied: &BTreeSet<String>) -> Vec<String> {
        let group = &self.groups[at];
        let mut stripped = Vec::new();
        if self.secrets[at]
            .iter()
            .any(|one| !one.is_denied && !self.looks_blank(one, row))
        {
            return stripped;
        }
        for column in 0..group.known {
            let name = format!("{}.{}", group.name, group.columns[column]);
            match self.value(row, column).filter(|_| !denied.contains(&name)) {
                Some(value) if has_secret_member(&value.text) => return Vec::new(),
                Some(value) if may_be_stripped(&group.domains[column], &value.text) => {
                    stripped.push(name)
                }
                _ => {}
            }
        }
        stripped
    }

    /// Names the secrets of a row, unless a real value among them shows that the export has not blanked the row.
    fn blanked_columns(&self, at: usize, row: &[u8]) -> BTreeSet<String> {
        let are_blank =
            |secrets: &Vec<&Secret>| secrets.iter().all(|one| self.looks_blank(one, row));
        let all = Vec::from_iter(self.secrets[at].iter().filter(|one| !one.is_denied));
        let listed = Vec::from_iter(all.iter().copied().filter(|one| one.is_listed));
        let group = &self.groups[at];
        let blanked = [all, listed].into_iter().filter(are_blank).flatten();
        blanked
            .filter(|one| one.is_recorded || one.is_listed)
            .map(|one| format!("{}.{}", group.name, group.columns[one.column]))
            .collect()
    }

    fn looks_blank(&self, secret: &Secret, row: &[u8]) -> bool {
        let Some((value, len)) = self.value(row, secret.column).zip(secret.random_len) else {
            return true;
        };
        let text = value.text.trim_end();
        value.kind == ValueKind::Binary
            || ["", "0", "{}", "[]"].contains(&text)
            || (text.len() == len && text.bytes().all(|byte| byte.is_ascii_hexdigit()))
    }

    /// The key of a row can be a token, which no message may show.
    fn name_without_secrets(&self, at: usize, row: &[u8]) -> String {
        let group = &self.groups[at];
        if self.secrets[at]
            .iter()
            .any(|one| group.key.contains(&one.column))
        {
            return format!("a row of {}", group.name);
        }
        self.name_of(group, row)
    }
}

fn has_secret_member(text: &str) -> bool {
    without_secret_members(text).is_some()
}

/// Returns true if a value has the form of a result of [`without_secret_members`], which writes JSON without spaces.
fn may_be_stripped(domain: &Domain, text: &str) -> bool {
    if domain.is_hstore() {
        return true;
    }
    if domain.kind == ColumnType::Array {
        let inner = domain.element.as_deref();
        return Array::parse(text)
            .zip(inner)
            .is_some_and(|(array, inner)| array.elements().any(|one| may_be_stripped(inner, one)));
    }
    let bytes = text
        .strip_prefix("\\x")
        .and_then(|digits| HEX.decode(digits.as_bytes()).ok());
    let text = bytes
        .as_deref()
        .map_or(text.into(), String::from_utf8_lossy);
    (text.contains('{') || text.contains("\",null]"))
        && Json::parse(&text).is_some_and(|json| json.to_text() == text)
}

fn random_len(schema: &Schema, table: &Table, column: usize) -> Option<usize> {
    let domain = &table.columns[column].domain;
    let is_checked = schema.constraints(table).any(|one| {
        matches!(
            one.kind,
            ConstraintKind::Check | ConstraintKind::Partitioning
        ) && schema.mentioned(table, &one.expression).contains(&column)
    });
    let has_checked_type =
        (domain.named.iter()).any(|name| schema.declarations.constraints.contains_key(name));
    (domain.is_text() && !is_checked && !has_checked_type)
        .then(|| domain.len_max.map_or(RANDOM_LEN, |max| max.min(RANDOM_LEN)))
}
