//! Differences that change no value, but the results of an application's queries. A conversion avoids them, or names them.

use serde::Serialize;
use tables::{
    convert::{Blueprint, Cast, Column, Habits, Notation, ValueWriter, Written},
    database::Description,
    expression::{Clock, Expression},
    values::TypeKind,
};

use super::{casts, row_numbers};

/// Tables of Django and of Rails. Where times are texts, both write them in UTC, without an offset.
const PLAIN_TIME_MARKS: [&str; 2] = ["django_migrations", "ar_internal_metadata"];
/// Tables of Django and of SQLAlchemy. Where UUIDs are texts, both write them without hyphens.
const PLAIN_UUID_MARKS: [&str; 2] = ["django_migrations", "alembic_version"];
/// Number of columns or tables that a warning lists.
const NAMES_MAX: usize = 8;

/// Difference of one kind, with all places that have it.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Change {
    pub kind: ChangeKind,
    /// Columns, tables or indexes. A change of all texts has none.
    pub names: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ChangeKind {
    LikeHeedsCase,
    LikeIgnoresCase,
    ByteOrder,
    LocaleOrder,
    ComparedAsText,
    TimeSpelling,
    NoTimeZone,
    UuidSpelling,
    LocalDefault,
    AddedRowid,
    MissingRowid,
    AddedIndex,
}

/// Changes a schema so that the queries of its application keep their results.
pub(super) fn keep(description: &Description, writer: &dyn ValueWriter, schema: &mut Blueprint) {
    let drops_offsets = !writer.habits().has_types
        && description.syntax.features().is_strict
        && has_table(description, &PLAIN_TIME_MARKS);
    for table in &mut schema.tables {
        row_numbers::keep(description, table);
        for column in &mut table.columns {
            if drops_offsets && column.kind == TypeKind::TimestampTz && column.cast.is_none() {
                let cast = Cast {
                    kind: TypeKind::Timestamp,
                    notation: Notation::Standard,
                };
                column.cast = Some(casts::bind(description, column, cast));
                column.kind = TypeKind::Timestamp;
            }
        }
    }
}

/// Returns the differences that remain between a source with these habits and the written schema.
pub(super) fn changes(
    description: &Description,
    source: Habits,
    writer: &dyn ValueWriter,
    schema: &Blueprint,
    written: &Written,
) -> Vec<Change> {
    let target = writer.habits();
    let has_plain_times = has_table(description, &PLAIN_TIME_MARKS);
    let has_plain_uuids = has_table(description, &PLAIN_UUID_MARKS);
    let has_zones =
        writer.native_type(&TypeKind::Timestamp) != writer.native_type(&TypeKind::TimestampTz);
    let of_type = |column: &Column| match column.kind {
        TypeKind::Other => Some(ChangeKind::ComparedAsText),
        TypeKind::Enum { .. } | TypeKind::Decimal { is_long: true, .. } if !target.has_types => {
            Some(ChangeKind::ComparedAsText)
        }
        TypeKind::Time | TypeKind::Timestamp | TypeKind::TimestampTz
            if !target.has_types && !has_plain_times =>
        {
            Some(ChangeKind::TimeSpelling)
        }
        TypeKind::TimestampTz if !has_zones => Some(ChangeKind::NoTimeZone),
        TypeKind::Timestamp if *source_kind(column) == TypeKind::TimestampTz => {
            Some(ChangeKind::NoTimeZone)
        }
        TypeKind::Uuid if has_plain_uuids && !target.has_uuids => Some(ChangeKind::UuidSpelling),
        _ => row_numbers::is_added(column).then_some(ChangeKind::AddedRowid),
    };

    let mut all = Vec::from_iter(of_texts(source, target, schema).map(|kind| Change {
        kind,
        names: Vec::new(),
    }));
    let mut add = |kind, name: String| match all.iter_mut().find(|change| change.kind == kind) {
        Some(change) => change.names.push(name),
        None => all.push(Change {
            kind,
            names: vec![name],
        }),
    };
    for table in &schema.tables {
        for column in &table.columns {
            let of_default = (source.has_local_clock && reads_local_clock(column))
                .then_some(ChangeKind::LocalDefault);
            for kind in of_type(column).into_iter().chain(of_default) {
                add(kind, format!("{}.{}", table.source_name, column.name));
            }
        }
        if row_numbers::is_missed(description, table) {
            add(ChangeKind::MissingRowid, table.source_name.clone());
        }
    }
    for index in &written.added_indexes {
        add(ChangeKind::AddedIndex, index.clone());
    }
    all
}

impl Change {
    /// Describes the change with all its places.
    #[must_use]
    pub fn in_full(&self) -> String {
        self.describe(usize::MAX)
    }

    /// Describes the change with its first places. Indexes are all listed, because their names are new.
    #[must_use]
    pub fn in_brief(&self) -> String {
        if self.kind == ChangeKind::AddedIndex {
            self.in_full()
        } else {
            self.describe(NAMES_MAX)
        }
    }

    fn describe(&self, names_max: usize) -> String {
        let effect = self.kind.effect();
        match self.names.split_at(self.names.len().min(names_max)) {
            ([], _) => effect.to_owned(),
            (names, []) => format!("{effect}: {}", names.join(", ")),
            (names, others) => format!("{effect}: {} and {} more", names.join(", "), others.len()),
        }
    }
}

impl ChangeKind {
    fn effect(self) -> &'static str {
        match self {
            Self::LikeHeedsCase => "`LIKE` ignores case in the source, but not in the target",
            Self::LikeIgnoresCase => {
                "`LIKE` ignores the case of ASCII letters in the target, also where the source does not"
            }
            Self::ByteOrder => {
                "texts get a binary collation, which sorts upper case before lower case"
            }
            Self::LocaleOrder => {
                "texts are sorted by the collation of the target, and no longer by their bytes"
            }
            Self::ComparedAsText => {
                "the target lacks the types of these columns, and compares and sorts them as text"
            }
            Self::TimeSpelling => {
                "the target compares times as text, so queries must write 2024-06-01 10:00:00, with six digits for a fraction \
                 other than 0, and +00:00 in TIMESTAMPTZ"
            }
            Self::NoTimeZone => "these instants are stored in UTC, in a type without a time zone",
            Self::UuidSpelling => {
                "these UUIDs become text with hyphens, where Django and SQLAlchemy search without them"
            }
            Self::LocalDefault => {
                "these defaults give UTC in the target, but the local time of the session in the source"
            }
            Self::AddedRowid => {
                "other rows seem to refer to a hidden rowid, so it arrives as a column"
            }
            Self::MissingRowid => "the hidden rowid of these tables does not arrive",
            Self::AddedIndex => {
                "these unique indexes are added for keys, and stay if a migration drops only the key"
            }
        }
    }
}

fn of_texts(
    source: Habits,
    target: Habits,
    schema: &Blueprint,
) -> impl Iterator<Item = ChangeKind> {
    let columns = schema.tables.iter().flat_map(|table| &table.columns);
    let texts = columns.filter(|column| matches!(column.kind, TypeKind::Text { .. }));
    let like = texts.clone().any(|column| {
        (source.like_ignores_case || column.ignores_case) != target.like_ignores_case
    });
    let order = source.sorts_bytes != target.sorts_bytes && texts.count() > 0;
    let changes = [
        (
            like && target.like_ignores_case,
            ChangeKind::LikeIgnoresCase,
        ),
        (like && !target.like_ignores_case, ChangeKind::LikeHeedsCase),
        (order && target.sorts_bytes, ChangeKind::ByteOrder),
        // Collations of single columns are listed as not converted.
        (
            order && !target.sorts_bytes && !schema.has_default_collations,
            ChangeKind::LocaleOrder,
        ),
    ];
    changes
        .into_iter()
        .filter_map(|(applies, kind)| applies.then_some(kind))
}

fn has_table(description: &Description, names: &[&str]) -> bool {
    let mut tables = description
        .tables
        .iter()
        .filter_map(|table| table.name.rsplit('.').next());
    tables.any(|name| names.contains(&name))
}

fn source_kind(column: &Column) -> &TypeKind {
    column
        .cast
        .as_ref()
        .map_or(&column.kind, |cast| &cast.stored)
}

/// Returns true if a default stores the present moment without its zone, and does not ask for UTC.
fn reads_local_clock(column: &Column) -> bool {
    column.default.as_ref().is_some_and(|default| {
        let sql = default.sql.rsplit(" DEFAULT ").next().unwrap_or_default();
        matches!(
            default.expression,
            Expression::Now(Clock::Date | Clock::Time | Clock::Timestamp)
                | Expression::Moment { .. }
        ) && !matches!(
            source_kind(column),
            TypeKind::TimestampTz
                | TypeKind::Integer { .. }
                | TypeKind::Decimal { .. }
                | TypeKind::Float { .. }
        ) && !sql.to_ascii_lowercase().contains("utc")
    })
}
