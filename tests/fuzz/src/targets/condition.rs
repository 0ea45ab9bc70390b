//! A condition, and a value that each of its columns has. A newline separates them.

use protocol::manifest::{Column, Engine};
use tables::rows::{Input, Query, Role, Value};

const COLUMNS: [(&str, &str); 9] = [
    ("a", "bigint"),
    ("n", "numeric"),
    ("x", "real"),
    ("s", "text"),
    ("t", "timestamp"),
    ("z", "timestamp with time zone"),
    ("i", "interval"),
    ("j", "json"),
    ("l", "text[]"),
];

/// Asserts that a certain result is also the likeliest one.
pub(crate) fn run(input: &[u8]) {
    let input = String::from_utf8_lossy(input);
    let (condition, text) = input.split_once('\n').unwrap_or((&input, ""));
    let value = Value::text(text);
    for engine in [Engine::POSTGRES, Engine::named("mysql")] {
        let syntax = connectors::of(&engine).expect("a connector").syntax().expect("it has tables");
        let types = COLUMNS.map(|(name, sql)| (name, syntax.column_type(&Column { native_type: sql.into(), ..Column::default() })));
        let inputs = &types.each_ref().map(|(name, domain)| Input { name, domain, collation: None });
        let [certain, likely] = [Role::Selection, Role::Constraint].map(|role| {
            let predicate = syntax.compile(&Query { table: "t", condition, inputs, collation: None, role, result: None }).ok()?;
            predicate.test(&[Some(&value); COLUMNS.len()]).ok()
        });
        assert!(certain.is_none() || certain == likely, "{certain:?} {likely:?}");
    }
}
