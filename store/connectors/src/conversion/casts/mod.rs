//! Gives columns the types that the user has chosen, and proposes such casts.

mod check;
mod proposals;
mod rule;

use std::{
    collections::{BTreeMap, HashSet},
    fmt,
    mem::discriminant,
};

use serde::Serialize;
use snapshot::source::SourceError;
use tables::{
    convert::{Blueprint, Cast, CastMemory, Column, ColumnCast, LeftOut, Notation, Table},
    database::{Database, Description},
    expression::{Clock, Constant, Expression, Operator},
    values::TypeKind,
};

pub(super) use self::proposals::propose;
pub use self::{
    proposals::Proposal,
    rule::{CastRule, InvalidCastRule},
};
use super::Loss;
use crate::registry;

/// Cast that all values of a column fit.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct AppliedCast {
    /// Name of the table in the snapshot.
    pub table: String,
    pub column: String,
    /// Name of the type, with the notation that the values have.
    pub cast: String,
    /// Rows that lose their nanoseconds.
    #[serde(skip)]
    pub loss: Option<Loss>,
    #[serde(skip)]
    names: Vec<String>,
}

/// Casts by the indexes of their table and column.
type Chosen<'a> = BTreeMap<(usize, usize), &'a Cast>;

/// Casts the columns that the rules name, and those at the other ends of their foreign keys. Fails unless all values fit.
///
/// A rule can be meant for another source, so the caller refuses those that no [`AppliedCast::follows`].
pub fn apply_casts(
    database: &mut dyn Database,
    schema: &mut Blueprint,
    rules: &[CastRule],
) -> Result<Vec<AppliedCast>, SourceError> {
    let mut applied = Vec::new();
    if rules.is_empty() {
        return Ok(applied);
    }
    let description = database.description().clone();
    let mut chosen = choose(schema, rules)?;
    follow_references(schema, &mut chosen)?;
    for (index, table) in schema.tables.iter_mut().enumerate() {
        let own = chosen.range((index, 0)..(index + 1, 0));
        let own = Vec::from_iter(own.map(|(&(_, column), &cast)| (column, cast)));
        for (&(column, _), (cast, loss)) in
            own.iter()
                .zip(check::run(database, &description, table, &own)?)
        {
            applied.push(AppliedCast {
                table: table.source_name.clone(),
                column: table.columns[column].name.clone(),
                cast: cast.cast.to_string(),
                loss,
                names: names(table, column),
            });
            forget_expressions(table, column, &cast.cast.kind);
            let left_out = retype(&mut table.columns[column], cast);
            schema
                .left_out
                .extend(left_out.map(|object| object.of(&table.source_name)));
        }
    }
    Ok(applied)
}

impl AppliedCast {
    /// Returns true if a rule names this column.
    #[must_use]
    pub fn follows(&self, rule: &CastRule) -> bool {
        self.names.iter().any(|name| is_alike(name, &rule.column))
    }
}

impl fmt::Display for AppliedCast {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{} is read as {}", self.table, self.column, self.cast)
    }
}

/// Returns a cast for a column that has none yet.
pub(super) fn bind(description: &Description, column: &Column, cast: Cast) -> ColumnCast {
    ColumnCast {
        cast,
        stored: stored_kind(description, column),
        is_untyped: is_untyped(description),
    }
}

fn stored_kind(description: &Description, column: &Column) -> TypeKind {
    if description.syntax.features().is_strict {
        column.fallback.as_ref().unwrap_or(&column.kind).clone()
    } else {
        TypeKind::Mixed
    }
}

fn is_untyped(description: &Description) -> bool {
    registry::of(&description.source.engine).is_ok_and(|source| !source.about().has_types)
}

/// Returns the names by which a rule can mean a column.
fn names(table: &Table, column: usize) -> Vec<String> {
    let column = &table.columns[column].name;
    let plain = match &table.namespace {
        Some(namespace) => format!("{namespace}.{}.{column}", table.name),
        None => format!("{}.{column}", table.name),
    };
    vec![
        column.clone(),
        format!("{}.{column}", table.source_name),
        plain,
    ]
}

/// Compares names without their case, and without the spaces that a header can have around them.
fn is_alike(one: &str, other: &str) -> bool {
    let fold = |part: &str| part.trim().to_lowercase();
    one.split('.').map(fold).eq(other.split('.').map(fold))
}

fn title(table: &Table, column: usize) -> String {
    format!("{}.{}", table.source_name, table.columns[column].name)
}

fn refusal(column: &str, cast: &Cast, cause: String, hint: &str) -> SourceError {
    SourceError::Database {
        what: format!("cannot cast {column} to {cast}"),
        hint: Some(format!("{hint}; the target is unchanged")),
        cause: cause.into(),
    }
}

/// Finds the rule of each column. One with the name of its table overrides one without.
/// A name that no column has exactly means those that are alike.
fn choose<'a>(schema: &Blueprint, rules: &'a [CastRule]) -> Result<Chosen<'a>, SourceError> {
    let exact: HashSet<String> = schema
        .tables
        .iter()
        .flat_map(|table| (0..table.columns.len()).flat_map(move |at| names(table, at)))
        .collect();
    let mut chosen = Chosen::new();
    for (index, table) in schema.tables.iter().enumerate() {
        for (at, column) in table.stored().iter().enumerate() {
            let names = names(table, at);
            let own = rules.iter().filter(|rule| {
                if exact.contains(&rule.column) {
                    names.contains(&rule.column)
                } else {
                    names.iter().any(|name| is_alike(name, &rule.column))
                }
            });
            let (general, special): (Vec<_>, Vec<_>) =
                own.partition(|rule| is_alike(&rule.column, &column.name));
            let own = if special.is_empty() { general } else { special };
            let Some(first) = own.first().copied() else {
                continue;
            };
            if let Some(other) = own.iter().find(|other| other.cast != first.cast) {
                let cause = format!("another `--cast` chooses {}", other.cast);
                return Err(refusal(
                    &title(table, at),
                    &first.cast,
                    cause,
                    "leave out one of them",
                ));
            }
            chosen.insert((index, at), &first.cast);
        }
    }
    Ok(chosen)
}

fn follow_references(schema: &Blueprint, chosen: &mut Chosen<'_>) -> Result<(), SourceError> {
    let title = |(table, column): (usize, usize)| title(&schema.tables[table], column);
    let mut ends = BTreeMap::<_, Vec<_>>::new();
    for [child, parent] in schema.referring_columns() {
        ends.entry(child).or_default().push(parent);
        ends.entry(parent).or_default().push(child);
    }
    let mut open = Vec::from_iter(chosen.keys().copied());
    while let Some(place) = open.pop() {
        let cast = chosen[&place];
        for other in ends.remove(&place).unwrap_or_default() {
            if other.1 >= schema.tables[other.0].stored().len() {
                continue;
            }
            let own = *chosen.entry(other).or_insert(cast);
            if discriminant(&own.kind) != discriminant(&cast.kind) {
                let cause = format!(
                    "a foreign key joins it to {}, which becomes {own}",
                    title(other)
                );
                return Err(refusal(
                    &title(place),
                    cast,
                    cause,
                    "cast only one of them, and the other follows",
                ));
            }
            open.push(other);
        }
    }
    Ok(())
}

/// Gives a column and its default the type of a cast. Returns its counter if that cannot stay.
fn retype(column: &mut Column, cast: ColumnCast) -> Option<LeftOut> {
    if let Some(default) = &mut column.default {
        default.expression = match (&default.expression, cast.cast.notation) {
            (Expression::Constant(constant), _) => cast
                .apply(constant.value(), &mut CastMemory::default())
                .and_then(Constant::new)
                .map_or(Expression::Unknown, Expression::Constant),
            (Expression::Now(Clock::Seconds), Notation::Unix(0)) => {
                Expression::Now(Clock::Timestamp)
            }
            (other, _) => other.clone(),
        };
    }
    column.kind = cast.cast.kind.clone();
    column.cast = Some(cast);
    column.fallback = None;
    column.needs_survey = true;
    let is_text = matches!(column.kind, TypeKind::Text { .. });
    column.ignores_case &= is_text;
    column.ignores_padding &= is_text;
    let identity = column
        .identity
        .take_if(|_| !matches!(column.kind, TypeKind::Integer { .. }))?;
    Some(LeftOut::new(
        "identity",
        &column.name,
        "the column is cast to another type",
        &identity.sql,
    ))
}

/// Marks the expressions that would stay valid with the new type of a column, and mean something else: `'10' < '9'`.
/// For the other types, the writer of expressions finds that the operands no longer match.
fn forget_expressions(table: &mut Table, column: usize, kind: &TypeKind) {
    let has_operators =
        kind.is_number() || matches!(kind, TypeKind::Text { .. } | TypeKind::Binary);
    if !has_operators || discriminant(kind) == discriminant(&table.columns[column].kind) {
        return;
    }
    let checks = table.checks.iter_mut().map(|check| &mut check.formula);
    let generated = table
        .columns
        .iter_mut()
        .filter_map(|column| column.generated.as_mut());
    let of_indexes = table.indexes.iter_mut().flat_map(|index| {
        let terms = index.terms.iter_mut().map(|term| &mut term.expression);
        terms
            .filter(|term| !matches!(term, Expression::Column(_)))
            .chain(&mut index.condition)
    });
    for expression in checks
        .chain(generated)
        .map(|formula| &mut formula.expression)
        .chain(of_indexes)
    {
        if depends_on_type(expression, column) {
            *expression = Expression::Unknown;
        }
    }
}

fn depends_on_type(expression: &Expression, column: usize) -> bool {
    match expression {
        Expression::IsNull(inner) if matches!(**inner, Expression::Column(_)) => false,
        Expression::Not(inner) => depends_on_type(inner, column),
        Expression::Binary(Operator::And | Operator::Or, left, right) => {
            depends_on_type(left, column) || depends_on_type(right, column)
        }
        _ => expression.columns().contains(&column),
    }
}
