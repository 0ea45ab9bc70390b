//! Checks values against a [`tables::schema::Schema`]: its types and its periods.

mod fit;
pub mod hstore;
mod period;

pub use fit::{kind_of, refusal, starts_with_date};
pub use period::Timeline;
pub use tables::rows::Array;

/// Returns for each of `count` tables the positions of the items that concern it. Each item lists its tables.
pub fn by_table(
    count: usize,
    items: impl Iterator<Item = impl IntoIterator<Item = usize>>,
) -> Vec<Vec<usize>> {
    let mut positions = vec![Vec::new(); count];
    for (position, tables) in items.enumerate() {
        for table in tables {
            if positions[table].last() != Some(&position) {
                positions[table].push(position);
            }
        }
    }
    positions
}
