//! Names what a load assumes about the application, and what it leaves to the user.

use std::collections::BTreeMap;

use tables::{
    convert::LeftOut,
    values::{LossKind, TypeKind},
};

use super::{Load, pairing::TablePair};
use crate::{
    conversion::row_numbers,
    load::{
        catalog::{Accepts, Special},
        fit::{Framework, Origin},
    },
};

/// Message about a load that needs no permission.
#[derive(Clone, Debug)]
pub enum Remark {
    Note(String),
    /// The source and the target have run different migrations.
    Migrations(String),
    /// Values arrive in a form that the application may not expect.
    Assumption(String),
    /// The target will differ from the source in another way.
    Difference(String),
}

impl Load {
    pub(super) fn remark_on_schema(&mut self) {
        let mut remarks = Vec::new();
        let mut assumptions = BTreeMap::<&str, Vec<String>>::new();
        for pair in &self.pairs {
            let table = &self.schema.tables[pair.source];
            for column in &pair.columns {
                if let Some(text) = assumption(
                    &column.origin,
                    pair.accepts(column),
                    self.conventions.framework,
                ) {
                    let name = format!(
                        "{}.{}",
                        table.source_name, table.columns[column.source].name
                    );
                    assumptions.entry(text).or_default().push(name);
                }
            }
            if pair.target.has_row_numbers && row_numbers::is_missed(&self.description, table) {
                assumptions
                    .entry("rows get new hidden numbers")
                    .or_default()
                    .push(table.source_name.clone());
            }
            remarks.extend(self.uncomputed(pair).map(|name| {
                Remark::Difference(format!(
                    "{}.{name} gets its default: the source computes this column, so the snapshot has no values for it",
                    table.source_name
                ))
            }));
        }
        for (text, columns) in assumptions {
            remarks.push(Remark::Assumption(format!(
                "{text}: {}",
                columns.join(", ")
            )));
        }
        for LeftOut { kind, name, .. } in self.objects_with_state() {
            remarks.push(Remark::Assumption(format!(
                "the state of the {kind} {name} is not loaded; if the target has it, bring it up to date"
            )));
        }
        for table in &self.missing {
            let name = &self.schema.tables[*table].source_name;
            remarks.push(Remark::Note(format!(
                "the target lacks the table {name}, which is not created"
            )));
        }
        self.remarks.append(&mut remarks);
    }

    /// Names the casts whose results a column takes, if it refuses the values as they are.
    pub(super) fn propose_casts(&mut self) {
        for loss in self
            .losses
            .iter()
            .chain(&self.refusals)
            .filter(|loss| loss.kind == LossKind::WrongType)
        {
            let casts = match self.accepts_of(loss).map(|accepts| &accepts.kind) {
                Some(TypeKind::Timestamp | TypeKind::TimestampTz) => {
                    "unix-s, unix-ms, unix-us, unix-ns, timestamp-dmy or timestamp-mdy"
                }
                Some(TypeKind::Date) => "date-dmy or date-mdy",
                Some(kind) if kind.is_number() && !self.description.syntax.features().has_sql => {
                    "decimal-comma or decimal-point"
                }
                _ => continue,
            };
            self.remarks.push(Remark::Note(format!(
                "`--cast` can read {} as {casts}",
                loss.name()
            )));
        }
    }

    /// Iterates over the objects of the source that keep something outside of its tables.
    fn objects_with_state(&self) -> impl Iterator<Item = &LeftOut> {
        self.schema.left_out.iter().filter(|object| {
            matches!(
                &*object.kind,
                "sequence" | "virtual table" | "materialized view"
            )
        })
    }

    /// Iterates over the columns that the source computes, and the target stores.
    fn uncomputed<'a>(&'a self, pair: &'a TablePair) -> impl Iterator<Item = &'a str> {
        let table = &self.schema.tables[pair.source];
        let generated = table.columns[table.stored().len()..]
            .iter()
            .map(|column| &*column.name);
        generated.filter(|name| {
            pair.further_columns()
                .any(|column| column.name.eq_ignore_ascii_case(name))
        })
    }
}

/// Returns the choice that the types of a column leave open, unless the framework decides it.
fn assumption(origin: &Origin, accepts: &Accepts, framework: Framework) -> Option<&'static str> {
    const MICROSECONDS: &str = "integers are durations in microseconds, as in Django";
    const SINCE_EPOCH: &str = "timestamps are durations since 1970, as in SQLAlchemy";
    const RESPELLED: &str = "values arrive in the spelling of the server";
    let is_time = |kind: &TypeKind| {
        matches!(
            kind,
            TypeKind::Time | TypeKind::Timestamp | TypeKind::TimestampTz
        )
    };
    let is_text = |kind: &TypeKind| matches!(kind, TypeKind::Text { .. } | TypeKind::Binary);
    let is_unknown = framework == Framework::Unknown;
    let source = &origin.kind;
    let target = &accepts.kind;
    let is_interval = accepts.special == Some(Special::Interval);
    if origin.is_interval() || is_interval {
        return match if is_interval { source } else { target } {
            TypeKind::Integer { .. } | TypeKind::Mixed if framework != Framework::Django => {
                Some(MICROSECONDS)
            }
            kind if is_time(kind)
                && *kind != TypeKind::Time
                && framework != Framework::SqlAlchemy =>
            {
                Some(SINCE_EPOCH)
            }
            _ => None,
        };
    }
    Some(match (source, target) {
        _ if origin.is_verbatim => return None,
        _ if accepts.affinity.is_some() && (is_time(source) || is_time(target)) && is_unknown => {
            "times are texts such as `2024-02-29 23:59:59` in UTC, which a query finds only in the same spelling"
        }
        (TypeKind::Timestamp | TypeKind::Mixed, TypeKind::TimestampTz)
        | (TypeKind::TimestampTz, TypeKind::Timestamp)
            if is_unknown =>
        {
            "times without a zone are in UTC"
        }
        (TypeKind::Text { .. }, _) if target.is_number() => RESPELLED,
        _ if (is_text(source) || source.is_number())
            && (is_time(target) || *target == TypeKind::Date) =>
        {
            RESPELLED
        }
        _ if is_text(target) && (is_time(source) || *source == TypeKind::Boolean) => RESPELLED,
        _ => return None,
    })
}
