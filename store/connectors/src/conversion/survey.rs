//! Reads the values that decide the types of the columns.

use std::{fmt, mem::discriminant};

use serde::Serialize;
use snapshot::source::SourceError;
use tables::{
    convert::{Blueprint, Table},
    values::{CastBuffer, LossKind, TypeKind},
};

use super::{
    column::{ColumnSurvey, Storage},
    meaning,
    measures::Digits,
    scan::{Findings, Scanner},
};

/// Maximum length of a chain of foreign keys along which a type is passed on.
const CHAIN_LEN_MAX: usize = 16;

/// Column that gets another type than it declares, because of its values.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Retyped {
    pub table: String,
    pub column: String,
    pub declared: String,
    pub kind: String,
    #[serde(skip)]
    pub(super) was_time: bool,
}

/// Survey of each column of a table, or `None` where the declaration is enough.
type Surveys = Vec<Option<ColumnSurvey>>;

/// Gives each column the type that its values need. `has_types` is false if they are all text.
pub(super) fn run(
    scanner: &mut Scanner<'_>,
    schema: &mut Blueprint,
    has_types: bool,
    findings: &mut Findings,
) -> Result<Vec<Retyped>, SourceError> {
    meaning::keep(scanner.description, scanner.writer, schema);
    let features = scanner.description.syntax.features();
    let storage = match () {
        () if features.is_strict => Storage::Strict,
        () if features.has_sql => Storage::Loose,
        () if has_types => Storage::Json,
        () => Storage::Text,
    };
    let (mut all, mut retyped) = (Vec::new(), Vec::new());
    for (index, table) in schema.tables.iter_mut().enumerate() {
        let surveys = read(scanner, table, storage)?;
        for (column, survey) in surveys.iter().enumerate() {
            if let Some(survey) = survey {
                retyped.extend(conclude(table, (index, column), survey, findings));
            }
        }
        all.push(surveys);
    }
    for _ in 0..CHAIN_LEN_MAX {
        if !align_references(schema, &all) {
            break;
        }
    }
    Ok(retyped)
}

fn read(
    scanner: &mut Scanner<'_>,
    table: &Table,
    storage: Storage,
) -> Result<Surveys, SourceError> {
    let measures_decimals = !scanner.writer.has_long_decimals();
    let (mut surveys, mut columns) = (Surveys::new(), Vec::new());
    for (index, column) in table.stored().iter().enumerate() {
        let kind = match (storage, &column.kind) {
            _ if column.fallback.is_some() => Some(TypeKind::Mixed),
            (Storage::Strict, kind)
                if column.needs_survey || scanner.writer.measures(kind, table.is_in_key(index)) =>
            {
                Some(kind.clone())
            }
            (Storage::Strict, TypeKind::Decimal { is_long: true, .. }) if measures_decimals => {
                Some(column.kind.clone())
            }
            (Storage::Strict, _) => None,
            _ => Some(TypeKind::Mixed),
        };
        let survey = || ColumnSurvey::new(column, storage, scanner.writer);
        surveys.push(kind.is_some().then(survey));
        columns.extend(kind.map(|kind| (index, kind)));
    }
    if columns.is_empty() {
        return Ok(surveys);
    }
    let (mut open, mut buffer) = (
        Vec::from_iter(surveys.iter_mut().flatten()),
        CastBuffer::default(),
    );
    scanner.scan(table, &columns, |reader, line, row| {
        reader.read(line, |index, value| {
            open[index].add(value, row, &mut buffer)
        })
    })?;
    Ok(surveys)
}

/// Applies the result of a survey to its column.
fn conclude(
    table: &mut Table,
    (index, position): (usize, usize),
    survey: &ColumnSurvey,
    findings: &mut Findings,
) -> Option<Retyped> {
    let (kind, odd) = survey.conclude();
    let is_mixed = findings.add(index, position, LossKind::MixedTypes, odd);
    let is_primary = (table.primary.iter()).any(|key| key.columns.contains(&position));
    if (is_primary || table.columns[position].required)
        && findings.add(index, position, LossKind::MissingValue, survey.nulls)
    {
        table.allow_null(position);
    }
    let column = &mut table.columns[position];
    if let Some((identity, largest)) = column.identity.as_mut().zip(survey.largest) {
        identity.skip_past(largest);
    }
    column.longest = survey.longest(&kind);
    column.whole_digits = survey.digits.as_ref().map_or(0, Digits::whole);
    column.has_unusual_json = survey.has_unusual_json == Some(true);
    column.may_have_codes = matches!(kind, TypeKind::Decimal { .. })
        && survey
            .fractions
            .as_ref()
            .is_some_and(|fractions| fractions.may_be_codes(&column.name));
    let declared = std::mem::replace(&mut column.kind, kind);
    let is_news = declared != TypeKind::Mixed && declared.to_string() != column.kind.to_string();
    let is_chosen = column.cast.is_some() && discriminant(&declared) == discriminant(&column.kind);
    (is_news && !is_mixed && !is_chosen).then(|| Retyped {
        table: table.source_name.clone(),
        column: column.name.clone(),
        declared: declared.to_string(),
        kind: column.kind.to_string(),
        was_time: matches!(
            declared,
            TypeKind::Date | TypeKind::Time | TypeKind::Timestamp | TypeKind::TimestampTz
        ),
    })
}

/// Gives both ends of each foreign key the same type, where that loses nothing. Returns true if a type has changed.
fn align_references(schema: &mut Blueprint, surveys: &[Surveys]) -> bool {
    let mut has_changed = false;
    for pair in schema.referring_columns() {
        let [child, parent] = pair.map(|(table, column)| {
            let survey = surveys[table].get(column)?.as_ref()?;
            Some((&schema.tables[table].columns[column].kind, survey))
        });
        let Some(common) = child
            .zip(parent)
            .and_then(|(child, parent)| common_type(child, parent))
        else {
            continue;
        };
        for (table, column) in pair {
            schema.tables[table].columns[column].kind = common.clone();
        }
        has_changed = true;
    }
    has_changed
}

/// Returns `None` if the types can stay, or if no type fits the values of both columns.
fn common_type(
    (child, references): (&TypeKind, &ColumnSurvey),
    (parent, keys): (&TypeKind, &ColumnSurvey),
) -> Option<TypeKind> {
    let is_long = |kind: &TypeKind| matches!(kind, TypeKind::Decimal { is_long: true, .. });
    let decimal = TypeKind::Decimal {
        size: None,
        is_long: is_long(child) || is_long(parent),
    };
    match (child, parent) {
        (
            TypeKind::Decimal { .. } | TypeKind::Float { .. } | TypeKind::Text { .. },
            TypeKind::Integer { .. },
        ) if references.is_integral => Some(TypeKind::BIGINT),
        _ if is_long(child) != is_long(parent) && child.is_number() && parent.is_number() => {
            Some(decimal)
        }
        _ if discriminant(child) == discriminant(parent) => None,
        _ if references.is_empty() => Some(parent.clone()),
        _ if keys.is_empty() => Some(child.clone()),
        _ if child.is_number() && parent.is_number() => Some(decimal),
        (TypeKind::Integer { .. }, TypeKind::Text { .. }) => Some(TypeKind::TEXT),
        _ => None,
    }
}

impl fmt::Display for Retyped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            table,
            column,
            declared,
            kind,
            ..
        } = self;
        write!(
            f,
            "{table}.{column} becomes {kind}, because not all its values fit {declared}"
        )
    }
}
