//! Replaces the secrets in one row.

use data_encoding::HEXLOWER as HEX;
use tables::{
    rows::{Value, ValueKind},
    values::{Type, TypeKind},
};

use super::{Blank, Blanks, Changes, Finding, without_secret_members};
use crate::{PrivacyError, input::Row, json::Json, subset::seed::Noise};

/// Number of the values that can replace a secret number.
const NUMBERS: u32 = 1_000_000;

/// Value with a secret in it.
pub(in crate::tenant) struct Secret<'r> {
    pub(in crate::tenant) column: usize,
    /// JSON value without its secret members.
    pub(in crate::tenant) rest: Option<Value<'static>>,
    old: Value<'r>,
    blank: Blank,
}

impl Blanks {
    /// Writes a row without its secrets.
    pub(in crate::tenant) fn write(
        &self,
        row: Row<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), PrivacyError> {
        let table = row.table;
        let mut changed = Changes::new();
        for Secret {
            column,
            rest,
            old,
            blank,
        } in self.secrets_in(row)?
        {
            let mut noise = self.seed.noise(row, column);
            let new = match self.checks.get(&(table.index, column)) {
                Some(checks) => checks.replacement(row, &changed, &old, rest, &mut noise)?,
                None if rest.is_some() => rest,
                None => blank.value(&table.columns[column].domain, &old, &mut noise),
            };
            changed.insert(column, new);
        }
        table.codec.begin_row(out);
        for position in 0..table.columns.len() {
            match changed.get(&position) {
                Some(new) => table.codec.write_value(position, new.as_ref(), out),
                None => table.codec.write_field(position, row.field(position), out),
            }
        }
        table.codec.end_row(out);
        Ok(())
    }

    /// Returns the values that [`Blanks::write`] replaces.
    pub(in crate::tenant) fn secrets_in<'r>(
        &self,
        row: Row<'r>,
    ) -> Result<Vec<Secret<'r>>, PrivacyError> {
        let table = row.table;
        let mut secrets = Vec::new();
        for &(column, blank) in self.columns(table) {
            let Some(old) = row.value(column)?.filter(|old| !old.text.is_empty()) else {
                continue;
            };
            let mut rest = None;
            let id = (table.index, column);
            if !self.found[&id].findings.contains(&Finding::Column) {
                let Some(finding) = self.settings[&table.index].judge(row, column, &old.text)?
                else {
                    continue;
                };
                if finding == Finding::Members && self.in_json.contains(&id) {
                    rest = without_secret_members(&old.text).map(|text| Value::new(old.kind, text));
                }
            }
            secrets.push(Secret {
                column,
                rest,
                old,
                blank,
            });
        }
        Ok(secrets)
    }
}

impl Blank {
    pub(super) fn value(
        self,
        domain: &Type,
        old: &Value<'_>,
        noise: &mut Noise,
    ) -> Option<Value<'static>> {
        let is_json = |start| old.text.starts_with(start) && Json::parse(&old.text).is_some();
        Some(match (self, &domain.kind) {
            (Self::Null, _) => return None,
            _ if is_json("[") => Value::new(old.kind, "[]"),
            _ if is_json("{") => Value::new(old.kind, "{}"),
            // SQLite also stores JSON as a number or as bytes.
            (Self::Empty, TypeKind::Json) if old.kind != ValueKind::Json => Value::text("{}"),
            (Self::Empty, TypeKind::Json | TypeKind::Array(_)) => Value::new(old.kind, "{}"),
            (Self::Empty, _) => Value::text(""),
            (_, TypeKind::Integer { .. }) if old.kind != ValueKind::Binary => {
                let number = u32::from_le_bytes(noise.bytes()) % NUMBERS;
                Value::new(
                    old.kind,
                    (i64::from(number) % domain.integer_max()).to_string(),
                )
            }
            (_, kind) if *kind == TypeKind::Binary || old.kind == ValueKind::Binary => {
                Value::new(old.kind, domain.binary(&HEX.encode(&noise.bytes::<16>())))
            }
            _ => {
                let mut text = HEX.encode(&noise.bytes::<16>());
                text.truncate(domain.len_max().unwrap_or(usize::MAX));
                Value::text(text)
            }
        })
    }
}
