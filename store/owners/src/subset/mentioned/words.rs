//! Finds the keys that are distinct enough to count wherever they appear.

use std::collections::{BTreeSet, HashMap, HashSet};

use tables::schema::Schema;

use super::parts;

/// Minimum length of such a key. It must not be a number.
const DISTINCT_LEN_MIN: usize = 4;

/// Words in the texts and comments of a schema, and in the names that its tables do not use.
#[derive(Default)]
pub(super) struct Words {
    /// Title of the piece, and words, of each text.
    texts: Vec<(String, Vec<String>)>,
    /// Positions in `texts`, by word.
    places: HashMap<String, Vec<usize>>,
}

impl Words {
    pub(super) fn new(schema: &Schema) -> Self {
        let tables = schema
            .statements()
            .iter()
            .filter(|statement| statement.defines_columns());
        let names = tables
            .flat_map(|table| table.contents())
            .filter(|content| !content.is_free_text);
        let names = HashSet::<_>::from_iter(names.map(|content| content.text));
        let ordinary = HashSet::<_>::from_iter(names.iter().flat_map(|name| parts(name)));

        let mut all = Self::default();
        let statements = schema.statements().iter();
        for piece in statements.flat_map(|statement| schema.pieces(statement)) {
            for content in piece.contents() {
                let is_keyword = !content.is_free_text
                    && content.text.bytes().all(|byte| byte.is_ascii_uppercase());
                if is_keyword || names.contains(content.text) {
                    continue;
                }
                let words = parts(content.text);
                for word in BTreeSet::from_iter(&words)
                    .into_iter()
                    .filter(|word| !ordinary.contains(*word))
                {
                    all.places
                        .entry(word.clone())
                        .or_default()
                        .push(all.texts.len());
                }
                all.texts.push((piece.title(), words));
            }
        }
        all
    }

    pub(super) fn is_empty(&self) -> bool {
        self.places.is_empty()
    }

    pub(super) fn pieces_with(&self, key: &str) -> Vec<&String> {
        if key.len() < DISTINCT_LEN_MIN || key.parse::<i64>().is_ok() {
            return Vec::new();
        }
        let mut found = Vec::new();
        // Bytes and UUIDs have several spellings.
        let digits = key.trim_start_matches("\\x").replace('-', "");
        for wanted in [key, &digits, &format!("0x{digits}")].map(parts) {
            let places = wanted
                .iter()
                .filter_map(|word| self.places.get(word))
                .min_by_key(|places| places.len());
            let texts = places
                .into_iter()
                .flatten()
                .map(|&place| &self.texts[place]);
            found.extend(
                texts
                    .filter(|(_, words)| words.windows(wanted.len()).any(|run| run == wanted))
                    .map(|(title, _)| title),
            );
        }
        found
    }
}
