//! JSON: objects are read again from what was read, in both layouts.

use connectors::json::{Layout, Reader};

pub(crate) fn run(bytes: &[u8]) {
    for layout in [Layout::Lines, Layout::Array] {
        let Some(objects) = read(layout, bytes) else {
            continue;
        };
        let lines = objects.join("\n");
        assert!(!objects.iter().any(|object| object.contains('\n')));
        assert_eq!(read(Layout::Lines, lines.as_bytes()).as_ref(), Some(&objects));
        let array = format!("[{}]", objects.join(","));
        assert_eq!(read(Layout::Array, array.as_bytes()), Some(objects));
    }
}

fn read(layout: Layout, bytes: &[u8]) -> Option<Vec<String>> {
    let mut reader = Reader::new(bytes, layout);
    let mut objects = Vec::new();
    while let Some(object) = reader.next_object().ok()? {
        objects.push(object.to_owned());
    }
    Some(objects)
}
