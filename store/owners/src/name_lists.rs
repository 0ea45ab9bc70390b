//! Frozen lists of common first names and last names.

use std::sync::LazyLock;

/// First names and last names in English, French, German, Italian, Portuguese and Dutch.
pub static NAMES: LazyLock<[[Vec<&str>; 2]; 6]> = LazyLock::new(|| {
    [
        include_str!("../words/en.txt"),
        include_str!("../words/fr.txt"),
        include_str!("../words/de.txt"),
        include_str!("../words/it.txt"),
        include_str!("../words/pt.txt"),
        include_str!("../words/nl.txt"),
    ]
    .map(|names| {
        let (first, last) = names.split_once("\n\n").expect("each file has two lists");
        [first, last].map(|list| list.split_whitespace().collect())
    })
});

/// Returns the first names and the last names of each language.
pub fn name_lists() -> impl Iterator<Item = [&'static [&'static str]; 2]> {
    NAMES.iter().map(|[first, last]| [&first[..], &last[..]])
}
