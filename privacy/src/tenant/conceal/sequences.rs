//! Lets each sequence continue after the highest value of the tenant. Its real value would count the rows of all tenants.

use std::collections::HashMap;

use tables::{
    rows::{RowSyntax, SequenceSyntax},
    sql::{Token, TokenKind},
};

use super::defaults::Defaults;
use crate::{
    PrivacyError,
    input::{Input, Row},
    schema::{Cursor, Edit, Schema, Statement, Table},
    subset::Subset,
};

#[derive(Clone, Debug, Default)]
pub(crate) struct Sequences {
    all: Vec<Sequence>,
    /// For each table, its columns whose values come from a sequence, each with the position of the sequence.
    columns: HashMap<usize, Vec<(usize, usize)>>,
    /// Number that the default of a column adds to the value of its sequence, by table and column.
    offsets: HashMap<(usize, usize), i64>,
}

#[derive(Clone, Debug)]
struct Sequence {
    /// Name as a string of SQL.
    literal: String,
    options: Options,
    /// Value in the source.
    original: i64,
    /// Last value that the tenant has used.
    last: Option<i64>,
    /// Next value, if the tenant has used none.
    first: i64,
}

#[derive(Clone, Debug)]
struct Options {
    start: i64,
    increment: i64,
    min: i64,
    max: i64,
    /// Position of the number after `START WITH`.
    start_span: Option<std::ops::Range<usize>>,
}

impl Sequences {
    /// Adds the edits that remove the values of all sequences, and reset their starts. `is_removed` has an entry for each statement.
    pub(super) fn new(
        schema: &Schema,
        subset: &mut Subset,
        is_removed: &[bool],
        edits: &mut Vec<Edit>,
    ) -> Self {
        let statements = &schema.script.statements;
        let mut options: HashMap<String, Options> =
            statements.iter().filter_map(Options::parse).collect();
        let (defaults, mut unclear) = (Defaults::read(schema), Vec::new());
        let (mut users, mut found, mut unused) =
            (users(schema, &defaults), Self::default(), Vec::new());
        let scope = &subset.scope;
        for (statement, _) in statements
            .iter()
            .zip(is_removed)
            .filter(|(_, gone)| !**gone)
        {
            let Some((literal, original, is_called)) = schema
                .syntax
                .sequences()
                .and_then(|syntax| value(syntax, statement))
            else {
                continue;
            };
            edits.push(Edit::remove(statement.span.clone()));
            let (name, home) = (
                schema.plain_name(&literal.text),
                &schema.tokens(&literal.text)[..],
            );
            let options = options.remove(&name).unwrap_or_else(|| Options::of(&[]));
            let users = users
                .remove(&name)
                .unwrap_or_else(|| users_by_name(schema, &name));
            // A sequence in the schema of the tenant counts nothing of others, unless other tables use it.
            let is_own = home
                .first()
                .is_some_and(|home| Some(&home.text) == scope.own_schema.as_ref())
                && users.iter().all(|(table, _)| scope.is_own(*table));
            let first = if is_own { original } else { options.first() };
            let span = options.start_span.clone().filter(|_| !is_own);
            edits.extend(span.map(|span| Edit::new(span, first.to_string())));
            let is_unclear = users.iter().any(|user| defaults.unclear.contains(user));
            let is_used = is_called || (schema.name.is_some() && original != options.start);
            unclear.extend((is_unclear && is_used && !is_own).then(|| name.clone()));
            unused.extend((users.is_empty() && is_used && !is_own).then_some(name));
            for (table, column) in users {
                found
                    .columns
                    .entry(table)
                    .or_default()
                    .push((column, found.all.len()));
            }
            found.all.push(Sequence {
                literal: schema.script.text[literal.span.clone()].to_owned(),
                options,
                original,
                last: (is_own && is_called).then_some(original),
                first,
            });
        }
        if !unused.is_empty() {
            subset.cautions.push(format!(
                "sequences that start again, because no column shows which of their values the tenant has: {}",
                unused.join(", ")
            ));
        }
        if !unclear.is_empty() {
            subset.cautions.push(format!(
                "sequences that may repeat values on the copy, because a default computes with them; set them after the import: {}",
                unclear.join(", ")
            ));
        }
        found.offsets = defaults.offsets;
        found
    }

    pub(crate) fn concern(&self, table: &Table) -> bool {
        self.columns.contains_key(&table.index)
    }

    /// Notes the values in a row of the copy.
    pub(crate) fn add(&mut self, row: Row<'_>) -> Result<(), PrivacyError> {
        for &(column, position) in self.columns.get(&row.table.index).into_iter().flatten() {
            let (Some(value), sequence) = (row.value(column)?, &mut self.all[position]) else {
                continue;
            };
            // A default can put a text before the number, as in `INV-0042`.
            let digits = value
                .text
                .rsplit(|letter: char| !letter.is_ascii_digit())
                .next();
            let in_text = || {
                digits?
                    .parse()
                    .ok()
                    .filter(|number| *number <= sequence.original)
            };
            let domain = &row.table.columns[column].domain;
            let number = match domain.is_number() {
                true => {
                    let offset = self.offsets.get(&(row.table.index, column)).unwrap_or(&0);
                    let number = domain.canonical(&value.text).parse::<i64>().ok();
                    number.and_then(|number| number.checked_sub(*offset))
                }
                false => in_text(),
            };
            let Options {
                min,
                max,
                increment,
                ..
            } = sequence.options;
            if let Some(number) = number.filter(|number| (min..=max).contains(number)) {
                let last = sequence.last.get_or_insert(number);
                *last = if increment > 0 {
                    number.max(*last)
                } else {
                    number.min(*last)
                };
            }
        }
        Ok(())
    }

    /// Notes the values in all selected rows, with a pass of its own.
    pub(crate) fn read(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        subset: &Subset,
    ) -> Result<(), PrivacyError> {
        for table in &schema.tables {
            if let Some(own) = self.columns.get(&table.index) {
                let columns: Vec<usize> = own.iter().map(|(column, _)| *column).collect();
                subset.rows(input, table, &columns, |row| self.add(row))?;
            }
        }
        Ok(())
    }

    /// Returns the statements that set the sequences.
    pub(crate) fn to_sql(&self, syntax: RowSyntax) -> String {
        let mut sql = String::new();
        for Sequence {
            literal,
            last,
            first,
            ..
        } in &self.all
        {
            let (value, is_called) = (last.unwrap_or(*first), last.is_some());
            sql.extend(
                syntax
                    .sequences()
                    .map(|syntax| syntax.set_sequence(literal, value, is_called)),
            );
        }
        sql
    }
}

impl Options {
    /// Returns the name and the options of a sequence, also of that of an identity column.
    fn parse(statement: &Statement) -> Option<(String, Self)> {
        let mut cursor = Cursor(&statement.tokens);
        if !cursor.take("CREATE SEQUENCE") && !cursor.take("CREATE UNLOGGED SEQUENCE") {
            cursor = identity(statement)?.2;
        }
        Some((cursor.name()?, Self::of(cursor.0)))
    }

    fn of(tokens: &[Token]) -> Self {
        let number = |words: &str| {
            let mut cursor = Cursor(tokens);
            let start = cursor.find(words).then(|| cursor.0.first())??.span.start;
            let sign = if cursor.take("-") { "-" } else { "" };
            let digits = cursor.next()?;
            let number: i64 = [sign, &digits.text].concat().parse().ok()?;
            Some((number, start..digits.span.end))
        };
        let or = |words, default| number(words).map_or(default, |(number, _)| number);
        let increment = Some(or("INCREMENT BY", 1))
            .filter(|step| *step != 0)
            .unwrap_or(1);
        // The lowest value of a descending sequence, and the highest of another one, also depend on its type.
        let limit = [
            ("AS smallint", i16::MAX.into()),
            ("AS integer", i32::MAX.into()),
        ]
        .into_iter()
        .find_map(|(words, limit)| Cursor(tokens).find(words).then_some(limit))
        .unwrap_or(i64::MAX);
        let (min, max) = if increment > 0 {
            (1, limit)
        } else {
            (-limit - 1, -1)
        };
        Self {
            start: or("START WITH", 1),
            increment,
            min: or("MINVALUE", min),
            max: or("MAXVALUE", max),
            start_span: number("START WITH").map(|(_, span)| span),
        }
    }

    /// Returns the first value in the series of the start. A start can count the rows at the time of a migration.
    fn first(&self) -> i64 {
        let (start, increment) = (i128::from(self.start), i128::from(self.increment));
        let origin = match self.increment > 0 {
            true => self.min.max(self.start.min(1)),
            false => self.max.min(self.start.max(-1)),
        };
        let first = i128::from(origin) + (start - i128::from(origin)) % increment;
        i64::try_from(first).unwrap_or(origin)
    }
}

/// Parses a statement that sets a sequence, with the arguments `('NAME', VALUE, IS_CALLED)`.
fn value<'a>(
    syntax: &dyn SequenceSyntax,
    statement: &'a Statement,
) -> Option<(&'a Token, i64, bool)> {
    let mut cursor = Cursor(&statement.tokens);
    let arguments = cursor
        .take(syntax.set_sequence_start())
        .then(|| cursor.group())??;
    let [name, value, is_called, ..] = Cursor(arguments).items()[..] else {
        return None;
    };
    let name = name
        .iter()
        .find(|token| token.kind == TokenKind::Literal)
        .or(name.first())?;
    let value: String = value.iter().map(|token| token.text.as_str()).collect();
    let is_called = is_called.iter().any(|word| word.is("true") || word.is("1"));
    Some((name, value.parse().ok()?, is_called))
}

/// Returns the table and the name of an identity column, and the tokens from the name of its sequence on.
fn identity(statement: &Statement) -> Option<(String, String, Cursor<'_>)> {
    let mut cursor = Cursor(&statement.tokens);
    cursor.take("ALTER TABLE").then_some(())?;
    cursor.take("ONLY");
    let table = cursor.name()?;
    let column = cursor.take("ALTER COLUMN").then(|| cursor.name())??;
    let mut options = Cursor(cursor.find("AS IDENTITY").then(|| cursor.group())??);
    options
        .take("SEQUENCE NAME")
        .then_some((table, column, options))
}

/// Returns the columns that own each sequence, or have it in their default.
fn users(schema: &Schema, defaults: &Defaults) -> HashMap<String, Vec<(usize, usize)>> {
    let mut users = defaults.users.clone();
    let owner = |statement: &Statement| {
        if let Some((table, column, mut options)) = identity(statement) {
            return Some((options.name()?, table, column));
        }
        let mut cursor = Cursor(&statement.tokens);
        let sequence = cursor.take("ALTER SEQUENCE").then(|| cursor.name())??;
        let table = cursor.take("OWNED BY").then(|| cursor.name())??;
        Some((sequence, table, cursor.take(".").then(|| cursor.name())??))
    };
    for (sequence, table, column) in schema.script.statements.iter().filter_map(owner) {
        users
            .entry(sequence)
            .or_default()
            .extend(columns(schema, &table, &column));
    }
    users
}

/// Returns the columns that a name such as `orders_id_seq` or `orders_seq` means. An application or a trigger fills them.
fn users_by_name(schema: &Schema, sequence: &str) -> Vec<(usize, usize)> {
    let stem = sequence.strip_suffix("_seq").unwrap_or_default();
    let splits = stem
        .match_indices('_')
        .map(|(at, _)| (&stem[..at], &stem[at + 1..]));
    let found = splits.chain([(stem, "id")]);
    found
        .flat_map(|(table, column)| columns(schema, table, column))
        .collect()
}

fn columns(schema: &Schema, table: &str, column: &str) -> Vec<(usize, usize)> {
    let tables = schema.named(table).into_iter();
    tables
        .filter_map(|table| Some((table.index, table.column(column).ok()?)))
        .collect()
}
