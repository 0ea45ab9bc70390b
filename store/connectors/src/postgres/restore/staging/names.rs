//! Finds the names that a statement can look up. Finding too many only costs time.

use std::collections::{BTreeSet, HashMap};

use crate::postgres::{
    restore::statement::{Statement, name},
    script::{self, Token},
};

/// Schema, and a name in it. The empty name stands for the schema itself.
pub(super) type Key = (String, String);

/// Stands for names that only the rows of a table show.
const DYNAMIC: Key = (String::new(), String::new());
/// Types whose values are the names of objects.
const NAME_TYPES: [&str; 10] = [
    "regclass",
    "regcollation",
    "regconfig",
    "regdictionary",
    "regnamespace",
    "regoper",
    "regoperator",
    "regproc",
    "regprocedure",
    "regtype",
];
/// Maximum length of a name in quotes. A longer text begins with a stray quote.
const QUOTED_LEN_MAX: usize = 256;

/// Number of arrays and records within each other in which names are found.
const NESTING_MAX: u32 = 4;

/// Names in the definition of each object. Using the object can run a function, which looks them up again.
#[derive(Default)]
pub(super) struct Definitions(HashMap<Key, Vec<Key>>);

impl Definitions {
    pub(super) fn add(&mut self, statement: &Statement, keys: &[Key]) {
        let is_definition = is_routine(statement)
            || [
                "table",
                "unlogged table",
                "domain",
                "type",
                "aggregate",
                "view",
            ]
            .iter()
            .any(|kind| statement.starts_with(&format!("create {kind}")));
        if let Some(object) = statement.object.as_ref().filter(|_| is_definition) {
            let key = (object.schema.clone(), object.table.clone());
            self.0.entry(key).or_default().extend_from_slice(keys);
        }
    }

    /// Returns true if one of these objects, or one that it uses, can look up names that no definition contains.
    pub(super) fn is_dynamic(&self, mut keys: Vec<Key>) -> bool {
        let mut seen = BTreeSet::new();
        while let Some(key) = keys.pop() {
            if !seen.contains(&key) {
                keys.extend_from_slice(self.of(&key));
                seen.insert(key);
            }
        }
        seen.contains(&DYNAMIC)
    }

    pub(super) fn of(&self, key: &Key) -> &[Key] {
        self.0.get(key).map_or(&[], Vec::as_slice)
    }
}

/// Returns the schemas that a statement names, and the objects in them, also within its strings.
pub(super) fn mentioned(statement: &Statement, is_schema: &dyn Fn(&str) -> bool) -> Vec<Key> {
    let mut pieces = Vec::new();
    for token in script::tokens(&statement.sql) {
        match (name(&token), token) {
            (Some(name), _) => pieces.push(name),
            (None, (Token::Quoted, text)) => {
                split_string(&text.replace("''", "'"), &mut pieces);
                // The empty piece marks the end of a string.
                pieces.push(String::new());
            }
            (None, (_, ":")) => {}
            (None, (_, text)) => pieces.push(text.to_owned()),
        }
    }
    let schemas: BTreeSet<&String> = pieces.iter().filter(|piece| is_schema(piece)).collect();
    let mut keys = BTreeSet::new();
    for triple in pieces.windows(3) {
        if triple[1] == "." && schemas.contains(&triple[0]) {
            keys.insert((&*triple[0], &*triple[2]));
        }
    }
    // A function can have a search path, and an index gets the schema of its table.
    let is_bare =
        |pair: &&[String]| is_routine(statement) || ["index", "constraint"].contains(&&*pair[0]);
    let bare: BTreeSet<&str> = pieces
        .windows(2)
        .filter(is_bare)
        .map(|pair| &*pair[1])
        .collect();
    // A cast of a constant, as in `nextval('s'::regclass)`, shows its name.
    let is_dynamic = |pair: &[String]| match pair[1].trim_start_matches("to_") {
        "execute" => is_routine(statement),
        word => NAME_TYPES.contains(&word) && !pair[0].is_empty(),
    };
    if pieces.windows(2).any(is_dynamic) {
        keys.insert(("", ""));
    }
    for schema in schemas {
        keys.extend(
            bare.iter()
                .chain(&[""])
                .map(|name| (schema.as_str(), *name)),
        );
    }
    keys.into_iter()
        .map(|(schema, name)| (schema.to_owned(), name.to_owned()))
        .collect()
}

/// Returns the words and the values in a row of COPY.
pub(super) fn in_row(row: &str) -> Vec<String> {
    let mut words = Vec::new();
    for value in row.trim_end_matches('\n').split('\t') {
        split_value(&value.replace("\\\\", "\\"), NESTING_MAX, &mut words);
    }
    words
}

/// Adds a value and its words, and the same for the elements that an array or a record has in quotes.
fn split_value(value: &str, depth: u32, words: &mut Vec<String>) {
    words.extend((value.len() <= QUOTED_LEN_MAX).then(|| value.to_owned()));
    split_string(value, words);
    let mut chars = value.chars().peekable();
    while depth > 0 && chars.any(|c| c == '"') {
        let mut element = String::new();
        while let Some(c) = chars.next() {
            match c {
                '\\' => element.extend(chars.next()),
                '"' if chars.next_if_eq(&'"').is_none() => break,
                c => element.push(c),
            }
        }
        split_value(&element, depth - 1, words);
    }
}

fn is_routine(statement: &Statement) -> bool {
    statement.starts_with("create function") || statement.starts_with("create procedure")
}

/// Splits a string into names and symbols. It can be SQL, or any other text.
fn split_string(mut text: &str, pieces: &mut Vec<String>) {
    let is_in_word = |c: char| c.is_ascii_alphanumeric() || c == '_' || !c.is_ascii();
    while let Some(first) = text.chars().next() {
        let quoted = || {
            script::tokens(text)
                .next()
                .filter(|(_, found)| found.len() <= QUOTED_LEN_MAX)
        };
        let len = if is_in_word(first) {
            let len = text.find(|c| !is_in_word(c)).unwrap_or(text.len());
            pieces.push(text[..len].to_ascii_lowercase());
            len
        } else if let Some(token) = (first == '"').then(quoted).flatten() {
            pieces.extend(name(&token));
            token.1.len()
        } else {
            pieces.extend((first == '.').then(|| ".".to_owned()));
            1
        };
        text = &text[len..];
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_quoted_names_in_arrays() {
        let words = in_row(concat!(r#"{"\\"a\\"\\"b\\".t",u}"#, "\tOther\n"));
        for name in ["a\"b", "t", "u", "Other"] {
            assert!(words.iter().any(|word| word == name), "{name}: {words:?}");
        }
    }

    #[test]
    fn finds_names_in_strings_and_names_of_indexes() {
        let names = |sql: &str| {
            let keys = mentioned(&Statement::parse(sql.to_owned()), &|name| {
                ["a", "B"].contains(&name)
            });
            let names = keys.iter().map(|(schema, name)| format!("{schema}.{name}"));
            names.collect::<Vec<_>>().join(" ")
        };
        let default = "ALTER TABLE a.t ALTER c SET DEFAULT nextval('\"B\".\"it''s\"'::regclass);";
        assert_eq!(names(default), "B. B.it's a. a.t");
        assert_eq!(
            names("CREATE INDEX i ON a.t USING btree (c);"),
            "a. a.i a.t"
        );
        let function = "CREATE FUNCTION a.f() RETURNS int AS $$ SELECT x FROM Other $$;";
        assert!(names(function).contains("a.other"));
    }
}
