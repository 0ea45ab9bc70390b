//! Keeps the blanks of a delivery out of the database.
//!
//! A delivery blanks the secrets in rows that are not the tenant's alone, and names the columns, but not the rows. So each
//! value counts as a blank that has the form of one, in a row that can have been such a row.

use std::collections::{BTreeSet, HashMap};

use data_encoding::HEXLOWER_PERMISSIVE as HEX;
use protocol::manifest::OmissionKind;
use tables::{
    database::{Record, fields},
    rows::ValueKind,
    schema::{ConstraintKind, Schema, Table},
    values::{Type, TypeKind},
};

use super::{
    Plan,
    diff::identities,
    layout::{Layout, Rows, with_field},
    refuse_any,
    wanted::{Mode, Origin, Wanted, fitted},
};
use crate::{
    PrivacyError,
    json::Json,
    jsonb,
    map::Map,
    model::Model,
    schema::Array,
    subset::withheld::Detail,
    tenant::secrets::{Finding, Settings, linked_columns, may_name_secret, without_secret_members},
};

/// Number of hexadecimal digits in a random blank.
const RANDOM_LEN: usize = 32;

/// Column of a group that a delivery can have blanked.
#[derive(Clone, Debug)]
pub(super) struct Secret {
    column: usize,
    finding: Finding,
    /// Columns with the names of settings.
    names: Vec<usize>,
    /// Length of a random blank, or `None` if the type or a constraint decides on its form.
    random_len: Option<usize>,
    /// True if a constraint can have refused JSON without its secret members.
    is_checked: bool,
    /// True if the delivery says that it has blanks in it, whatever the map says now. Deliveries of earlier versions say
    /// nothing, and blank the columns that the map lists in `secret`.
    has_blanks: bool,
    /// True if the delivery itself says so.
    is_recorded: bool,
    /// Values that erasures have written over possible blanks.
    overwritten: BTreeSet<String>,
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
    let has_records = wanted
        .omissions
        .iter()
        .any(|one| one.kind.general() == OmissionKind::Secrets);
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
        let group = &layout.groups[at];
        let position = |index: usize| group.position(&table.columns[index].name);
        let names = Vec::from_iter(Settings::of(table).names.into_iter().filter_map(position));
        for (index, own) in table.columns.iter().enumerate() {
            let id = (table.index, index);
            let Some(column) = group.position(&own.name) else {
                continue;
            };
            let is_secret = !keys.contains(&id)
                && [&with_map, &without_map]
                    .iter()
                    .any(|model| model.secret(table, index).is_some());
            let is_listed =
                !has_records && listed.contains(&id) && with_map.secret(table, index).is_some();
            for finding in Finding::ALL {
                let is_recorded = wanted
                    .omissions
                    .contains(&finding.omission(table.label(index)));
                if is_recorded || (is_secret && finding == Finding::Column) {
                    let is_checked = has_check(schema, table, index);
                    secrets[at].push(Secret {
                        column,
                        finding,
                        names: names.clone(),
                        random_len: random_len(&own.domain, is_checked),
                        is_checked,
                        has_blanks: is_recorded || is_listed,
                        is_recorded,
                        overwritten: wanted.overwritten.get(&id).cloned().unwrap_or_default(),
                    });
                }
            }
        }
    }
    Ok(secrets)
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
                    .filter(|now| ***now != row.record && !layout.is_intact(at, &row.record))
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

    /// Fails if a row would be inserted with a possible blank.
    pub(super) fn refuse_blanks(&self, wanted: &Wanted) -> Result<(), PrivacyError> {
        let layout = &self.reader.layout;
        let added = self.added.iter().enumerate();
        let added = added.flat_map(|(at, rows)| rows.iter().map(move |row| (at, &row.record)));
        let mut cases = Vec::new();
        for (at, row) in self.returning_joint_rows().into_iter().chain(added) {
            let group = &layout.groups[at];
            let table = &layout.schema.tables[group.tables[0]];
            let has_placeholder = |column: usize| {
                wanted.folders.is_some()
                    && table.column(&group.columns[column]).is_ok_and(|own| {
                        self.reader
                            .settled
                            .scope
                            .hides(table.index, own, Detail::All)
                    })
            };
            let columns = layout
                .blanked_columns(at, row)
                .into_iter()
                .filter(|&column| !has_placeholder(column));
            let columns = BTreeSet::from_iter(
                columns.map(|column| format!("{}.{}", group.name, group.columns[column])),
            );
            if columns.is_empty() {
                continue;
            }
            let name = match wanted.mode {
                Mode::PutBack => layout.name_without_secrets(at, row),
                // The new key of the row exists nowhere.
                Mode::NewIds => format!("rows of {}", group.name),
            };
            cases.push(format!("{name}: {}", Vec::from_iter(columns).join(", ")));
        }
        cases.dedup();
        let hint = match wanted.mode {
            _ if wanted.folders.is_some() => {
                "list these columns under `withhold` in the map, so that they get placeholders"
            }
            Mode::PutBack => {
                "choose a snapshot of the whole database, or first add these rows to the tenant with their keys and new secrets"
            }
            Mode::NewIds => {
                "choose a snapshot of the whole database; without one, import this snapshot into an empty database, \
                 set new secrets there, and export all of it"
            }
        };
        refuse_any(
            "rows would be inserted with secrets that the export of the tenant can have blanked",
            &cases,
            hint,
        )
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
        if self.may_be_replaced(at, column, then)
            || self.blanked_columns(at, then).contains(&column)
        {
            return true;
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
                    && !matches!(domain.kind, TypeKind::Boolean | TypeKind::Enum { .. })
                    && old.is_some_and(|old| {
                        old.kind != ValueKind::Number && old.text.contains(char::is_alphanumeric)
                    });
                continue;
            }
            let is_blank = self.may_be_replaced(at, column, then)
                || new
                    .and_then(|new| without_secret_members(&new.text))
                    .is_some_and(|rest| old.is_none_or(|old| old.text == rest));
            if !is_blank {
                return false;
            }
        }
        is_recognised
    }

    /// Returns true if a delivery can have replaced the whole value of a column.
    fn may_be_replaced(&self, at: usize, column: usize, row: &[u8]) -> bool {
        self.secrets[at].iter().any(|one| {
            one.column == column
                && one.finding != Finding::Members
                && self.looks_blank(at, one, row)
        })
    }

    /// Returns the columns with possible blanks, unless a real secret shows that the export has not blanked the row. A secret in
    /// a column without blanks shows nothing, because the map of the export can have listed it in `not-secret`.
    fn blanked_columns(&self, at: usize, row: &[u8]) -> Vec<usize> {
        let mut columns = Vec::new();
        for secret in self.secrets[at].iter().filter(|one| one.has_blanks) {
            if self.looks_blank(at, secret, row) {
                columns.push(secret.column);
            } else if self.is_real(at, secret, row) {
                return Vec::new();
            }
        }
        columns
    }

    /// Returns true if the delivery has blanked nothing in a row, because the row has a secret that others have lost.
    fn is_intact(&self, at: usize, row: &[u8]) -> bool {
        self.secrets[at]
            .iter()
            .any(|one| one.is_recorded && self.is_real(at, one, row))
    }

    fn is_real(&self, at: usize, secret: &Secret, row: &[u8]) -> bool {
        let is_overwritten = self
            .value(row, secret.column)
            .is_some_and(|value| secret.overwritten.contains(value.text.trim_end()));
        !is_overwritten
            && !self.looks_blank(at, secret, row)
            && (secret.finding == Finding::Column
                || self
                    .value(row, secret.column)
                    .is_some_and(|value| has_secret_member(&value.text)))
    }

    fn looks_blank(&self, at: usize, secret: &Secret, row: &[u8]) -> bool {
        let names_secret = |&column: &usize| {
            self.value(row, column)
                .is_none_or(|name| may_name_secret(&name.text))
        };
        if secret.finding == Finding::SettingName && !secret.names.iter().any(names_secret) {
            return false;
        }
        let Some(value) = self.value(row, secret.column) else {
            return secret.finding != Finding::Members || secret.is_checked;
        };
        let text = value.text.trim_end();
        if secret.finding == Finding::Members {
            let is_replaced = secret.is_checked && (text == "[]" || Json::parse(text).is_none());
            return !has_secret_member(text)
                && (is_replaced || may_be_stripped(&self.groups[at].domains[secret.column], text));
        }
        value.kind == ValueKind::Binary
            || ["{}", "[]"].contains(&text)
            || (secret.finding == Finding::Column && ["", "0"].contains(&text))
            || secret.random_len.is_none_or(|len| {
                text.len() == len && text.bytes().all(|byte| byte.is_ascii_hexdigit())
            })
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
fn may_be_stripped(domain: &Type, text: &str) -> bool {
    if domain.is_map() {
        return true;
    }
    if domain.is_array() {
        let inner = domain.element.as_deref();
        return Array::parse(text)
            .zip(inner)
            .is_some_and(|(array, inner)| array.elements().any(|one| may_be_stripped(inner, one)));
    }
    let bytes = text
        .strip_prefix("\\x")
        .and_then(|digits| HEX.decode(digits.as_bytes()).ok());
    if bytes.as_deref().and_then(jsonb::decode).is_some() {
        return true;
    }
    let text = bytes
        .as_deref()
        .map_or(text.into(), String::from_utf8_lossy);
    (text.contains('{') || text.contains("\",null]"))
        && Json::parse(&text).is_some_and(|json| json.to_text() == text)
}

fn random_len(domain: &Type, is_checked: bool) -> Option<usize> {
    (domain.kind == TypeKind::Json || (domain.is_text() && !is_checked)).then(|| {
        domain
            .len_max()
            .map_or(RANDOM_LEN, |max| max.min(RANDOM_LEN))
    })
}

fn has_check(schema: &Schema, table: &Table, column: usize) -> bool {
    let domain = &table.columns[column].domain;
    let is_checked = schema.constraints(table).any(|one| {
        matches!(
            one.kind,
            ConstraintKind::Check | ConstraintKind::Partitioning
        ) && schema.mentioned(table, &one.expression).contains(&column)
    });
    let has_checked_type = (domain.named.iter()).any(|name| schema.constraints.contains_key(name));
    is_checked || has_checked_type
}
