//! The SQL of a source, as a conversion reads it and writes it for each engine, and as a migration compares it.

use connectors::{CONNECTORS, connector::Connector, database::equivalence::differing_statements};
use protocol::manifest::SourceMeta;
use snapshot::source::SourceError;
use tables::{database::{Database, Description, LineVisitor, Scan}, convert::Blueprint};

/// Asserts that the SQL for a target declares the tables and columns of the source, and nothing else.
pub(crate) fn run(input: &[u8]) {
    let Ok(sql) = str::from_utf8(input) else {
        return;
    };
    for source in CONNECTORS {
        if let Some(differing) = source.syntax().and_then(|syntax| differing_statements(syntax, [sql, sql])) {
            assert!(differing.is_empty(), "{differing:?}");
        }
        let Some(schema) = read(source, sql, "") else {
            continue;
        };
        for target in CONNECTORS {
            let Some(writer) = target.converter().and_then(|converter| converter.writer()) else {
                continue;
            };
            let written = writer.schema().write_schema(&schema);
            let again = read(target, &written.before, &written.after).expect("the written SQL");
            // MySQL gets an invisible column for a key that it cannot declare, and its reader notes each such column.
            let mut notes = again.left_out.iter();
            assert!(notes.all(|note| note.name.starts_with("INVISIBLE of column")), "{:?}", again.left_out);
            assert_eq!(again.tables.len(), schema.tables.len());
            for (table, written) in again.tables.iter().zip(&written.tables) {
                assert_eq!(table.source_name, written.description.name);
                let columns = written.description.row_columns().skip(written.padding);
                let found = table.stored().iter().rev().map(|column| &column.name);
                let wanted = Vec::from_iter(columns.map(|column| &column.name));
                assert!(found.take(wanted.len()).eq(wanted.into_iter().rev()));
            }
        }
    }
}

fn read(connector: &dyn Connector, before: &str, after: &str) -> Option<Blueprint> {
    let source = serde_json::json!({"engine": connector.about().engine, "name": "fuzz"});
    let mut database = Script(Description {
        identity: Vec::new(),
        source: serde_json::from_value::<SourceMeta>(source).expect("a source"),
        syntax: connector.syntax()?,
        before: before.to_owned(),
        after: after.to_owned(),
        tables: Vec::new(),
        collation: None,
        renaming_hint: None,
        has_large_objects: false,
    });
    Blueprint::read(connector.converter()?, &mut database).ok()
}

/// Database without rows.
struct Script(Description);

impl Database for Script {
    fn description(&self) -> &Description {
        &self.0
    }

    fn read_rows(&mut self, _: Scan<'_>, _: &mut LineVisitor<'_>) -> Result<(), SourceError> {
        Ok(())
    }
}
