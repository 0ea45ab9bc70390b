//! Schema and rows of a database in a snapshot, as `anonymize` reads them. A zero byte separates the SQL from the rows.

use masking::{anonymize::Plan, draft::draft, rules::Rules};
use protocol::manifest::{Column, Engine, SourceMeta};
use snapshot::{progress::Progress, source::SourceError};
use tables::{database::{Database, Description, LineVisitor, Scan}, rows::TableDescription};

/// Rules that change the schema.
const RULES: &str = "comments = 'drop'\nenums.e = 'number'\n[tables.t]\na = 'drop'\nemail = 'hash'";

#[derive(Clone)]
struct Given<'a>(Description, &'a [u8]);

impl Database for Given<'_> {
    fn description(&self) -> &Description {
        &self.0
    }

    fn read_rows(&mut self, _: Scan<'_>, visit: &mut LineVisitor<'_>) -> Result<(), SourceError> {
        let _ = self.1.split_inclusive(|byte| *byte == b'\n').try_for_each(visit);
        Ok(())
    }
}

pub(crate) fn run(input: &[u8]) {
    let mut parts = input.splitn(2, |byte| *byte == 0);
    let (sql, rows) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    let engine = match rows.first() {
        Some(b'I') if sql.contains(&b'`') => Engine::named("mysql"),
        Some(b'I') => Engine::SQLITE,
        Some(b'{') => Engine::JSONL,
        _ => Engine::POSTGRES,
    };
    let syntax = connectors::of(&engine).expect("a connector").syntax().expect("it has tables");
    let columns = [("a", "public.d"), ("email", "text")].map(|(name, kind)| Column { name: name.into(), native_type: kind.into(), ..Column::default() });
    let mut description = Description {
        collation: None,
        renaming_hint: None,
        identity: Vec::new(),
        source: SourceMeta::new(Engine::POSTGRES, "d"),
        syntax,
        before: String::from_utf8_lossy(sql).into_owned(),
        after: String::new(),
        tables: vec![TableDescription { name: "t".into(), columns: columns.into(), keys: Default::default() }],
        has_large_objects: false,
    };
    description.complete_from_sql();
    let (database, progress) = (Box::new(Given(description, rows)), Progress::default());
    let drafted = draft(database.clone(), false, Default::default(), &progress);
    for text in drafted.iter().map(|draft| &*draft.rules).chain([RULES]) {
        let rules = Rules::parse(text, |_| Ok(String::new())).expect("a draft is well-formed");
        let _ = Plan::new(database.clone(), Vec::new(), rules, Default::default(), &progress);
    }
}
