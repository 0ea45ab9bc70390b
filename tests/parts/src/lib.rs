//! The part of `tests/run` that runs this test. The files in `tests/parts` choose it.

fn is(part: &str) -> bool {
    std::env::var("SOUVERAIN_TEST_PART").is_ok_and(|running| running == part)
}

/// Returns `full` in `tests/run long`, and else `quick`. `tests/parts/long.txt` must name the test.
#[must_use]
pub fn size<T>(quick: T, full: T) -> T {
    if is("long") { full } else { quick }
}

/// Fails a test of the main part, which must not install this component.
pub fn needs_more(component: &str) {
    assert!(
        !is("main"),
        "{component} is not installed for the main part of the tests: name this test in tests/parts/more.txt"
    );
}
