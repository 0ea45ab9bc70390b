//! Makes the names of the sources of a snapshot unique.

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::SourceMeta;

/// Gives each source a unique name; see [`unique_names`].
pub(crate) fn make_unique(sources: &mut [SourceMeta]) {
    let names = unique_names(sources.iter().map(|source| source.name.as_str()));
    for (source, name) in sources.iter_mut().zip(names) {
        source.name = name;
    }
}

/// Adds a number to each name that occurred before: `shop`, `shop-2`.
#[must_use]
pub fn unique_names<'a>(names: impl Iterator<Item = &'a str> + Clone) -> Vec<String> {
    let originals: BTreeSet<&str> = names.clone().collect();
    // Last number used for each name. Starting from 1 every time would be slow for many equal names.
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    let mut taken = BTreeSet::new();
    names
        .map(|name| {
            let count = counts.entry(name).or_default();
            loop {
                *count += 1;
                let numbered = match *count {
                    1 => name.to_owned(),
                    number => format!("{name}-{number}"),
                };
                let is_free = *count == 1 || !originals.contains(numbered.as_str());
                if is_free && taken.insert(numbered.clone()) {
                    return numbered;
                }
            }
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_is_taken_gets_a_number() {
        for (names, expected) in [
            (&["a", "b"][..], &["a", "b"][..]),
            (&["shop", "shop", "shop"], &["shop", "shop-2", "shop-3"]),
            (&["shop", "shop", "shop-2"], &["shop", "shop-3", "shop-2"]),
            (&["a-2", "a", "a", "a-2"], &["a-2", "a", "a-3", "a-2-2"]),
        ] {
            assert_eq!(unique_names(names.iter().copied()), expected);
        }
    }
}
