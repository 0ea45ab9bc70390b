//! A condition chooses the same rows as its server, or it is refused.

use std::{ffi::OsStr, ops::ControlFlow};

use souverain_tests::program::Sandbox;
use tables::{
    database::Scan,
    rows::Value,
    schema::{Condition, Schema},
};

use super::{Database, Engine};
use crate::postgres::SERVER;

/// Each line has engines, a colon, and a condition. `«a¦b»` stands for each of its choices.
///
/// After `?`, a condition may be refused. Without it, all rows must have a result.
const CONDITIONS: &str = "tests/engines/sql/conditions.txt";
const TABLE: &str = "tests/engines/sql/conditions-table.txt";

#[test]
fn postgres_agrees() {
    compare(&Engine::Postgres.create(&Sandbox::new(), ""), 'p');
}

#[test]
fn postgres_with_the_collation_of_a_language_agrees() {
    let name = "conditions".to_owned();
    let url = SERVER.create_database_with(
        &name,
        "TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'en-US'",
    );
    compare(
        &Database {
            engine: Engine::Postgres,
            name,
            url,
        },
        'i',
    );
}

#[test]
fn mysql_agrees() {
    compare(&Engine::Mysql.create(&Sandbox::new(), ""), 'y');
}

#[test]
fn mariadb_agrees() {
    compare(&Engine::Mariadb.create(&Sandbox::new(), ""), 'm');
}

#[test]
fn sqlite_agrees() {
    let sandbox = Sandbox::new();
    compare(&Engine::Sqlite.create(&sandbox, ""), 's');
}

fn compare(database: &Database, engine: char) {
    let [table, templates] =
        [TABLE, CONDITIONS].map(|path| std::fs::read_to_string(path).expect(path));
    database.execute(&Vec::from_iter(lines(&table, engine).map(|(_, sql)| sql)).join("\n"));
    let (schemas, rows) = read(database);
    let conditions =
        Vec::from_iter(lines(&templates, engine).flat_map(|(may_refuse, text)| {
            expand(text).into_iter().map(move |sql| (may_refuse, sql))
        }));
    let query = |(_, sql): &(_, String)| {
        format!(
            "SELECT CASE WHEN {sql} THEN 't' WHEN NOT ({sql}) THEN 'f' ELSE 'n' END FROM t ORDER BY id;\n"
        )
    };
    let answers = Vec::from_iter(
        database
            .query(&String::from_iter(conditions.iter().map(query)))
            .replace('\n', "")
            .chars(),
    );
    assert_eq!(answers.len(), conditions.len() * rows.len());
    let mut faults = Vec::new();
    for ((may_refuse, sql), expected) in conditions.iter().zip(answers.chunks(rows.len())) {
        let results = schemas.iter().flat_map(|schema| {
            let condition = Condition::selection(schema, &schema.tables[0], sql);
            rows.iter()
                .map(move |row| evaluate(condition.as_ref()?, row))
                .zip(expected)
                .zip(1..)
        });
        let wrong = { results }.find(|((found, expected), _)| {
            found
                .as_ref()
                .map_or(!may_refuse, |found| found != *expected)
        });
        faults.extend(wrong.map(|((found, expected), id)| {
            format!("{sql}: row {id} gives {found:?}, not {expected}")
        }));
    }
    assert!(
        faults.is_empty(),
        "{} of {}:\n{}",
        faults.len(),
        conditions.len(),
        faults.join("\n")
    );
}

type Row = Vec<Option<Value<'static>>>;

fn evaluate(condition: &Condition, row: &Row) -> Result<char, String> {
    let result =
        condition.evaluate(condition.columns.iter().map(|&column| row[column].as_ref()))?;
    Ok(result.map_or('n', |holds| if holds { 't' } else { 'f' }))
}

/// Returns the schema as the live database and as a snapshot describe it, and the rows by their id.
fn read(database: &Database) -> (Vec<Schema>, Vec<Row>) {
    let prefix = if database.engine == Engine::Sqlite {
        "sqlite:"
    } else {
        ""
    };
    let mut source = connectors::open_database(OsStr::new(&format!("{prefix}{}", database.url)))
        .expect("the database");
    let mut description = source.description().clone();
    let mut schemas = vec![Schema::read(&description).expect("a schema")];
    if description.collation.take().is_some() {
        schemas.push(Schema::read(&description).expect("a schema"));
    }
    let codec = &schemas[0].tables[0].codec;
    let mut rows = Vec::<Row>::new();
    let read = source.read_rows(Scan::all(0), &mut |line| {
        let mut fields = Vec::new();
        codec.split(line, &mut fields).expect("a row");
        rows.push(
            fields
                .into_iter()
                .map(|field| {
                    codec
                        .decode(&line[field])
                        .expect("a value")
                        .map(Value::into_owned)
                })
                .collect(),
        );
        ControlFlow::Continue(())
    });
    read.expect("the rows");
    rows.sort_by_key(|row| row[0].as_ref()?.text.parse::<u32>().ok());
    (schemas, rows)
}

fn lines(text: &str, engine: char) -> impl Iterator<Item = (bool, &str)> {
    let all = text
        .lines()
        .filter(|line| !line.starts_with("--"))
        .filter_map(|line| line.split_once(": "));
    all.filter(move |(engines, _)| engines.contains(engine))
        .map(|(engines, sql)| (engines.contains('?'), sql))
}

fn expand(text: &str) -> Vec<String> {
    let Some((start, rest)) = text.split_once('«') else {
        return vec![text.to_owned()];
    };
    let (choices, end) = rest.split_once('»').expect("an end");
    choices
        .split('¦')
        .flat_map(|choice| expand(&[start, choice, end].concat()))
        .collect()
}
