//! Lines of the entries of a map, for errors.

use std::collections::HashMap;

use toml_edit::{Document, Item};

use super::Map;
use crate::Problem;

/// Texts such as `map.toml: line 7`, by the key of a list or table and the name in it.
#[derive(Clone, Debug, Default)]
pub struct Places(HashMap<(String, String), String>);

impl Places {
    pub(super) fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    pub(super) fn of(&self, key: &str, name: &str) -> Option<String> {
        self.0.get(&(key.to_owned(), name.to_owned())).cloned()
    }

    /// Puts the line of an entry before a problem, if the entry comes from a file.
    pub fn locate(&self, key: &str, name: &str, problem: Problem) -> Problem {
        match self.of(key, name) {
            Some(place) => problem.at(place),
            None => problem,
        }
    }
}

impl Map {
    /// Records the line of each entry. `text` is the TOML that the map was read from, and `file` its name.
    pub fn record_lines(&mut self, text: &str, file: &str) {
        let Ok(document) = Document::parse(text) else {
            return;
        };
        let ends: Vec<usize> = memchr::memchr_iter(b'\n', text.as_bytes()).collect();
        let place = |span: Option<std::ops::Range<usize>>| {
            let start = span?.start;
            let line = ends.partition_point(|&end| end < start) + 1;
            Some(format!("{file}: line {line}"))
        };
        let mut add = |key: &str, name: &str, span| {
            let entry = place(span).map(|place| ((key.to_owned(), name.to_owned()), place));
            self.places.0.extend(entry);
        };
        for (key, item) in document.iter() {
            if let Some(name) = item.as_str() {
                add(key, name, item.span());
            }
            for value in item.as_array().into_iter().flatten() {
                add(key, value.as_str().unwrap_or_default(), value.span());
            }
        }
        for key in ["owners", "links"] {
            if let Some(lines) = document.get(key).and_then(Item::as_table_like) {
                for (name, _) in lines.iter() {
                    add(key, name, lines.key(name).and_then(toml_edit::Key::span));
                }
            }
        }
        if let Some(tables) = document.get("personal").and_then(Item::as_table_like) {
            for (name, rule) in tables.iter() {
                add(
                    "personal",
                    name,
                    tables.key(name).and_then(|key| key.span()),
                );
                let keys = rule
                    .as_table_like()
                    .into_iter()
                    .flat_map(|rule| rule.iter());
                for (key, item) in keys {
                    add(&format!("personal.{name}"), key, item.span());
                }
            }
        }
        for (position, reference) in self.references.iter_mut().enumerate() {
            let block = document.get("reference").and_then(|all| all.get(position));
            reference.place = place(block.and_then(|block| block.get("from")?.span()));
        }
    }
}
