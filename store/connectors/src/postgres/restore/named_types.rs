//! Compares the domains, composite types and ranges of a snapshot with those of the same names in the target.
//!
//! The server would round or convert the values of such a type without a word.

use std::collections::HashMap;

use snapshot::target::TargetError;
use tables::json::object::offset_in;

use super::{existing, failed};
use crate::postgres::{client::Client, name::TableName, script};

/// Words that end the type of a domain or of an attribute.
const CLAUSES: [&str; 6] = ["COLLATE", "CONSTRAINT", "DEFAULT", "NOT", "NULL", ";"];
/// The server refuses a number that is too large for one of these.
const INTEGERS: [&str; 3] = ["smallint", "integer", "bigint"];

/// Parts of each type of a snapshot, by its name.
#[derive(Default)]
pub(super) struct NamedTypes(HashMap<String, Vec<Part>>);

/// Name of an attribute, and its type without spaces. The only part of a domain has the name `AS`.
type Part = (String, String);

impl NamedTypes {
    /// Notes a statement if it creates such a type.
    pub(super) fn add(&mut self, sql: &str) {
        let words = words(sql);
        let ["CREATE", kind, schema, ".", name, ref rest @ ..] = words[..] else {
            return;
        };
        let parts = match (kind, rest) {
            ("DOMAIN", _) => parts(rest).take(1).collect(),
            ("TYPE", ["AS", "(", list @ .., ")", ";"]) => parts(list).collect(),
            ("TYPE", ["AS", "RANGE", "(", "subtype", list @ .., ")", ";"]) => {
                parts(list).take(1).collect()
            }
            _ => return,
        };
        self.0.insert(key(&format!("{schema}.{name}")), parts);
    }

    /// Fails if a column of an existing table contains a type that can change the values of the snapshot.
    pub(super) fn check(&self, client: &mut Client, table: &TableName) -> Result<(), TargetError> {
        if self.0.is_empty() {
            return Ok(());
        }
        let cannot = || failed(format!("cannot inspect table {table}"));
        let rows = client.query(&format!(
            "WITH RECURSIVE used (name, id) AS (
                SELECT attname, atttypid FROM pg_attribute WHERE attrelid = {} AND attnum > 0 AND attgenerated = ''
                UNION SELECT u.name, part.id FROM used u JOIN pg_type t ON t.oid = u.id, LATERAL (
                    SELECT t.typbasetype UNION ALL SELECT t.typelem
                    UNION ALL SELECT rngsubtype FROM pg_range WHERE rngtypid = t.oid
                    UNION ALL SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0) part (id))
             SELECT u.name, format_type(t.oid, NULL), coalesce(
                'AS ' || format_type(nullif(t.typbasetype, 0), t.typtypmod),
                (SELECT '= ' || format_type(rngsubtype, NULL) FROM pg_range WHERE rngtypid = t.oid),
                (SELECT string_agg(quote_ident(attname) || ' ' || format_type(atttypid, atttypmod), ', ' ORDER BY attnum)
                 FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0 AND NOT attisdropped), '') || ';'
             FROM used u JOIN pg_type t ON t.oid = u.id WHERE t.typtype IN ('c', 'd', 'r') ORDER BY 1, 2",
            existing::id(table)
        ));
        for row in rows.map_err(cannot())? {
            let text = |index| row.get::<String>(index).map_err(cannot());
            let name = text(1)?;
            let target = Vec::from_iter(parts(&words(&text(2)?)));
            if let Some(source) = self.0.get(&key(&name))
                && (source.len() != target.len() || !source.iter().zip(&target).all(keeps))
            {
                return Err(TargetError::OtherSchema(format!(
                    "the target defines the type {name} in another way, which can change the values of {table}.{}",
                    text(0)?
                )));
            }
        }
        Ok(())
    }
}

/// Splits SQL that ends in `;`.
fn words(sql: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let mut end = 0;
    for (_, text) in script::tokens(sql) {
        // Numbers are between the tokens.
        let start = offset_in(sql, text);
        words.extend(Some(sql[end..start].trim()).filter(|gap| gap.parse::<u32>().is_ok()));
        words.push(text);
        end = start + text.len();
    }
    words
}

/// Versions differ in the names that they quote.
fn key(sql: &str) -> String {
    sql.replace('"', "")
}

fn parts<'a>(list: &'a [&'a str]) -> impl Iterator<Item = Part> {
    let mut depth = 0;
    let items = list.split(move |word| {
        depth += i32::from(*word == "(") - i32::from(*word == ")");
        depth == 0 && *word == ","
    });
    items.filter_map(|item| {
        let (name, rest) = item.split_first().filter(|(name, _)| **name != ";")?;
        let kind = rest
            .iter()
            .copied()
            .take_while(|word| !CLAUSES.contains(word));
        Some((key(name), key(&String::from_iter(kind))))
    })
}

/// Returns true if a part of the target is the same as in the source, or wider.
fn keeps(((old_name, old), (new_name, new)): (&Part, &Part)) -> bool {
    let (old, old_limits) = split_limits(old);
    let (new, new_limits) = split_limits(new);
    let is_wider = new_limits.is_empty()
        || (old_limits.len() == new_limits.len()
            && old_limits
                .iter()
                .zip(&new_limits)
                .all(|(old, new)| old <= new));
    let are_integers = INTEGERS.contains(&&*old) && INTEGERS.contains(&&*new);
    old_name == new_name && (new == "text" || are_integers || (old == new && is_wider))
}

/// Takes the numbers out of a type such as `numeric(10,2)`.
fn split_limits(kind: &str) -> (String, Vec<i32>) {
    let split = || {
        let (start, rest) = kind.split_once('(')?;
        let (list, end) = rest.split_once(')')?;
        let limits: Option<Vec<i32>> = list.split(',').map(|number| number.parse().ok()).collect();
        Some(([start, end].concat(), limits?))
    };
    split().unwrap_or_else(|| (kind.to_owned(), Vec::new()))
}
