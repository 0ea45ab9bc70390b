//! Assertions for the tests of this crate.

/// Checks that a text has all parts of one list, and none of another.
#[track_caller]
pub(crate) fn assert_parts(text: &str, present: &[&str], absent: &[&str]) {
    for part in present {
        assert!(text.contains(part), "{part:?} is missing in:\n{text}");
    }
    for part in absent {
        assert!(!text.contains(part), "{part:?} is in:\n{text}");
    }
}
