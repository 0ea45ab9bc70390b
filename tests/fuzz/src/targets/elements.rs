//! Arrays, ranges and `hstore` of PostgreSQL as text.

use owners::schema::{Array, Timeline, hstore};

pub(crate) fn run(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    if let Some(array) = Array::parse(&text) {
        let same = array.map(|element| Ok::<_, ()>(Some(element.into()))).expect("nothing fails");
        assert!(Array::parse(&same).expect("it is well-formed").elements().eq(array.elements()));
    }
    let one = Array::parse("{a}").expect("it is well-formed");
    let written = one.map(|_| Ok::<_, ()>(Some(text.clone()))).expect("nothing fails");
    assert!(Array::parse(&written).expect("any text is an element").elements().eq([&*text]));
    if let Some(timeline) = Timeline::new([&text]) {
        let (found, is_covered) = timeline.overlapping(&text).expect("it was read before");
        assert!(text.matches(',').count() != 1 || (found == [0] && is_covered));
    }
    if let Some(json) = hstore::to_json(&text) {
        let again = hstore::from_json(&json).expect("it is an object of scalars");
        assert_eq!(hstore::to_json(&again), Some(json));
    }
}
