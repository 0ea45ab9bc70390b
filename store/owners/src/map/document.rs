//! Edits the text of a map, and keeps its comments.

use toml_edit::{Array, DocumentMut, Item, Table, Value};

/// Adds the names that a list lacks, each on its own line.
pub fn append<'n>(map: &mut DocumentMut, key: &str, names: impl IntoIterator<Item = &'n String>) {
    for name in names {
        let Some(list) = map
            .entry(key)
            .or_insert(toml_edit::value(Array::new()))
            .as_array_mut()
        else {
            return;
        };
        if list.iter().all(|known| known.as_str() != Some(name)) {
            let comment = list
                .trailing()
                .as_str()
                .unwrap_or_default()
                .trim_end()
                .to_owned();
            list.push_formatted(Value::from(name).decorated(format!("{comment}\n    "), ""));
            list.set_trailing("\n");
            list.set_trailing_comma(true);
        }
    }
}

/// Returns a table of the map in the form that allows comments.
pub fn section<'m>(map: &'m mut Table, key: &str) -> &'m mut Table {
    let item = map.entry(key).or_insert(toml_edit::table());
    *item = Item::Table(std::mem::take(item).into_table().unwrap_or_default());
    item.as_table_mut().expect("it has just become a table")
}
