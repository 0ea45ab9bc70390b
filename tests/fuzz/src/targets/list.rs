//! Segment lists: a parsed list is encoded to the same text.

use protocol::list::{ListBuilder, parse};

pub(crate) fn run(bytes: &[u8]) {
    let Ok(extents) = parse(bytes) else {
        return;
    };
    let mut builder = ListBuilder::default();
    for extent in &extents {
        // The builder can divide long lists, whose boundaries it chooses.
        if builder.push(extent).is_some() {
            return;
        }
    }
    let list = builder.finish().expect("a list has extents");
    assert_eq!(list.text.as_bytes(), bytes);
    assert_eq!(list.extents as usize, extents.len());
}
