//! Databases in memory for the tests of rules.

use protocol::manifest::Engine;
use tables::in_memory::MemoryDatabase;

pub(crate) fn database(engine: &'static str, sql: &str) -> MemoryDatabase {
    let engine = Engine::named(engine);
    let syntax = connectors::of(&engine).unwrap().syntax().unwrap();
    MemoryDatabase::new(engine, syntax, &format!("{}\n", sql.trim())).unwrap()
}

/// Checks that a text has all parts of one list, and none of another.
#[track_caller]
pub(crate) fn assert_parts(text: &str, present: &[&str], absent: &[&str]) {
    for part in present {
        assert!(text.contains(part), "{part:?} is missing in:\n{text}");
    }
    for part in absent {
        assert!(!text.contains(part), "{part:?} is in:\n{text}");
    }
}
