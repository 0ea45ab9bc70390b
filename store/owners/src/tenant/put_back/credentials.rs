//! Keeps a put-back from reviving a credential that was revoked or replaced after the snapshot.

use std::collections::{BTreeSet, HashMap, HashSet};

use protocol::manifest::OmissionKind;
use tables::{
    database::{Record, fields},
    rows::Value,
    schema::{Schema, Table},
};

use super::{
    Plan,
    layout::{Converter, Layout, with_field},
    omissions, refusal,
    wanted::{Class, Origin, Wanted},
};
use crate::{
    PrivacyError,
    input::Row,
    map::Map,
    model::{Model, names::is_named},
    subset::placeholders::{Changes, Placeholders},
    tenant::secrets::{Finding, Settings, without_secret_members},
};

/// Last words in the names of tables whose rows can be credentials as a whole.
const TABLES: &str =
    "token key session credential passkey factor authenticator secret password invitation invite";
/// Columns that open an account without being secret.
const PUBLIC_KEYS: [&str; 2] = ["public_key", "fingerprint"];
/// Columns that end a credential without changing it.
const REVOCATIONS: [&str; 3] = ["revoked", "revoked_at", "is_revoked"];

/// Treatment of the credentials that were deleted or changed after the snapshot. An undo always restores them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Credentials {
    Leave,
    Restore,
}

/// Fields that replace those of the snapshot, by their columns in the group. `None` if the row does not return.
type Replacement = Option<Vec<(usize, Record)>>;

/// Table of the snapshot, with the places of its credentials.
struct StoredTable<'a> {
    wanted: &'a Wanted,
    layout: &'a Layout,
    table: &'a Table,
    group: usize,
    /// Columns that have a credential in each row.
    secrets: Vec<usize>,
    settings: Settings,
    /// True if each row is a credential, so that any of its columns can revoke it.
    has_whole_rows: bool,
}

impl Plan<'_> {
    /// Expects the present credentials in place of those of the snapshot. Returns a warning that names the differing ones.
    pub(super) fn leave_credentials(
        &mut self,
        wanted: &Wanted,
    ) -> Result<Option<String>, PrivacyError> {
        if self.credentials == Credentials::Restore || wanted.origin == Origin::Undo {
            return Ok(None);
        }
        let layout = &self.reader.layout;
        let model = Model::new(&wanted.schema, &wanted.map())?;
        let mut names = BTreeSet::new();

        for table in wanted.schema.user_tables() {
            let Some((_, at)) = layout.place_of(table) else {
                continue;
            };
            let present = self.present.own[at].iter().map(|row| &row.record);
            let replacements = StoredTable::new(wanted, layout, &model, table, at)
                .replacements(present, &mut names)?;

            self.expected[at].retain_mut(|row| {
                let replacement = replacements.get(&layout.groups[at].identity(&row.record));
                for (column, field) in replacement.into_iter().flatten().flatten() {
                    row.record = with_field(&row.record, *column, field);
                }
                replacement.is_none_or(Option::is_some)
            });
        }

        let names: Vec<String> = names.into_iter().collect();
        Ok((!names.is_empty()).then(|| {
            format!(
                "credentials that were deleted or changed do not return without `--with-credentials`: {}",
                names.join(", ")
            )
        }))
    }
}

/// Removes the credentials from the columns that a map withholds, and that a put-back therefore leaves as they are.
pub(super) fn release(map: &mut Map, schema: &Schema) -> Result<(), PrivacyError> {
    let model = Model::new(schema, map)?;
    map.withhold.retain(|name| {
        let mut columns = schema.columns_named(name).into_iter();
        columns.any(|(table, column)| model.secret(table, column).is_none())
    });
    Ok(())
}

impl<'a> StoredTable<'a> {
    fn new(
        wanted: &'a Wanted,
        layout: &'a Layout,
        model: &Model<'_>,
        table: &'a Table,
        group: usize,
    ) -> Self {
        let secrets: Vec<usize> = (0..table.columns.len())
            .filter(|&column| model.secret(table, column).is_some())
            .collect();

        let has_any = |names: &[&str]| names.iter().any(|name| table.has_column(name));
        let has_whole_rows = if secrets.is_empty() {
            is_named(table, TABLES) && has_any(&PUBLIC_KEYS)
        } else {
            is_named(table, TABLES)
                || has_any(&REVOCATIONS)
                || secrets.iter().any(|column| table.primary == [*column])
        };

        Self {
            wanted,
            layout,
            table,
            group,
            secrets,
            settings: Settings::of(table),
            has_whole_rows,
        }
    }

    /// Returns the replacements by the identities of the rows, and adds the tables and columns concerned to `names`.
    fn replacements<'r>(
        &self,
        present: impl Iterator<Item = &'r Record>,
        names: &mut BTreeSet<String>,
    ) -> Result<HashMap<Record, Replacement>, PrivacyError> {
        let group = &self.layout.groups[self.group];
        let rows: HashSet<&[u8]> = present.map(|record| group.known_part(record)).collect();
        let by_identity: HashMap<_, _> =
            rows.iter().map(|&row| (self.identity(row), row)).collect();
        let has_children = (self.layout.links.iter()).any(|link| link.parent.group == self.group);
        let absent = omissions::columns(&self.wanted.omissions, OmissionKind::Columns, group);

        let mut converter = Converter::new(self.table, &group.columns[..group.known])?;
        let mut ranges = Vec::new();
        let mut replacements = HashMap::new();
        for (number, (class, line)) in (0..).zip(&self.wanted.lines[self.table.index]) {
            let then = converter.record(line)?;
            if *class != Class::Own || rows.contains(&then[..]) {
                continue;
            }

            let row = Row::split(self.table, number, line, &mut ranges)?;
            let mut new_fields = match by_identity.get(&self.identity(&then)) {
                Some(now) => self.present_fields(row, now)?,
                None if self.has_whole_rows && !has_children => {
                    names.insert(format!("rows of {}", group.name));
                    replacements.insert(group.identity(&then), None);
                    continue;
                }
                None => self.made_up_fields(row)?,
            };
            // A delivery has only a placeholder for a withheld credential.
            new_fields.retain(|(column, new)| {
                !absent.contains(column) && fields(&then).nth(*column) != Some(new)
            });

            for (column, _) in &new_fields {
                names.insert(format!("{}.{}", group.name, group.columns[*column]));
            }
            replacements.insert(group.identity(&then), Some(new_fields));
        }
        Ok(replacements)
    }

    /// Returns the fields of the row `now` that stay.
    fn present_fields(
        &self,
        row: Row<'_>,
        now: &[u8],
    ) -> Result<Vec<(usize, Record)>, PrivacyError> {
        let mut kept = Vec::new();
        for column in 0..self.table.columns.len() {
            let stays = self.has_whole_rows
                || self.secrets.contains(&column)
                || self.finding(row, column)?.is_some();
            if let Some(position) = self.position(column).filter(|_| stays) {
                let field = fields(now).nth(position).unwrap_or_default();
                kept.push((position, field.to_vec()));
            }
        }
        Ok(kept)
    }

    /// Returns placeholders for the credentials of a row that returns, because the tenant needs its other values.
    fn made_up_fields(&self, row: Row<'_>) -> Result<Vec<(usize, Record)>, PrivacyError> {
        let mut changes = Changes::new();
        let mut hidden = Vec::new();
        for column in 0..self.table.columns.len() {
            let Some(value) = row.value(column)?.filter(|value| !value.text.is_empty()) else {
                continue;
            };
            match self.finding(row, column)? {
                Some(Finding::Members) => {
                    let rest = without_secret_members(&value.text).unwrap_or_default();
                    changes.insert(column, Some(Value::new(value.kind, rest)));
                }
                Some(_) if !self.is_linked(column) => hidden.push((column, true)),
                _ => {}
            }
        }

        let is_replaced = if hidden.is_empty() {
            !self.has_whole_rows
        } else {
            Placeholders::new(&self.wanted.schema, self.table, &hidden, None)
                .and_then(|placeholders| placeholders.replace(row, |_| true, &mut changes))
                .is_ok()
        };
        if !is_replaced {
            return Err(refusal(
                format!(
                    "a deleted row of {} has a credential that no placeholder can replace",
                    self.table.name()
                ),
                "the database is unchanged; if nobody has revoked it on purpose, pass `--with-credentials`",
            ));
        }

        let encoded = changes.iter().filter_map(|(&column, value)| {
            let mut field = Vec::new();
            self.layout.schema.syntax.encode(value.as_ref(), &mut field);
            Some((self.position(column)?, field))
        });
        Ok(encoded.collect())
    }

    fn finding(&self, row: Row<'_>, column: usize) -> Result<Option<Finding>, PrivacyError> {
        if self.secrets.contains(&column) {
            return Ok(Some(Finding::Column));
        }
        match row.value(column)? {
            Some(value) => self.settings.judge(row, column, &value.text),
            None => Ok(None),
        }
    }

    /// Identifies a row. Without a key, its other columns do, so that a new password makes no other row.
    fn identity(&self, record: &[u8]) -> Record {
        let group = &self.layout.groups[self.group];
        let mut identity = group.identity(record);
        if group.key.is_empty() && !self.has_whole_rows {
            for position in self.secrets.iter().filter_map(|&at| self.position(at)) {
                identity = with_field(&identity, position, b"");
            }
        }
        identity
    }

    /// Returns true if a reference needs the value of a column.
    fn is_linked(&self, column: usize) -> bool {
        let links = self.layout.links.iter();
        let mut ends = links.flat_map(|link| [&link.child, &link.parent]);
        self.position(column).is_some_and(|position| {
            ends.any(|end| end.group == self.group && end.columns.contains(&position))
        })
    }

    /// Returns the position that a column of the snapshot has in the group.
    fn position(&self, column: usize) -> Option<usize> {
        self.layout.groups[self.group].position(&self.table.columns[column].name)
    }
}
