//! Finds the keys that are distinct enough to count wherever they appear.

use std::collections::{BTreeSet, HashMap, HashSet};

use tables::schema::Schema;

use super::parts;

/// Minimum length of such a key. It must not be a number.
const DISTINCT_LEN_MIN: usize = 4;

/// Words in the texts and comments of a schema, and in the names that its tables do not use.
#[derive(Default)]
pub(super) struct Words {
    /// Statement and words of each text.
    texts: Vec<(usize, Vec<String>)>,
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
        // A copy loses the bounds that can have keys.
        let partitioned = BTreeSet::from_iter(schema.partitions.keys().cloned());
        let mut all = Self::default();
        for (at, statement) in schema
            .statements()
            .iter()
            .enumerate()
            .filter(|(_, statement)| !statement.is_of_export(schema.syntax))
        {
            for content in statement
                .contents_without_partitions(&partitioned)
                .filter(|content| !names.contains(content.text))
            {
                let is_keyword = !content.is_free_text
                    && content.text.bytes().all(|byte| byte.is_ascii_uppercase());
                if is_keyword {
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
                all.texts.push((at, words));
            }
        }
        all
    }

    pub(super) fn is_empty(&self) -> bool {
        self.places.is_empty()
    }

    pub(super) fn statements_with(&self, key: &str) -> Vec<usize> {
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
                    .map(|(statement, _)| statement),
            );
        }
        found
    }
}
