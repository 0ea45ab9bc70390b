//! The reader and the portal. They are part of the program if Node was there when Cargo built it.

use crate::{Refusal, ServeError};

/// Returns the page that opens snapshots in a browser.
///
/// # Errors
///
/// Fails if the program was built without it.
pub fn reader() -> Result<&'static str, ServeError> {
    built(
        "reader",
        include_str!(concat!(env!("OUT_DIR"), "/reader.html")),
    )
}

pub(crate) fn portal() -> Result<&'static str, ServeError> {
    built(
        "portal",
        include_str!(concat!(env!("OUT_DIR"), "/portal.html")),
    )
}

fn built(name: &str, page: &'static str) -> Result<&'static str, ServeError> {
    match page {
        "" => Err(Refusal::NotFound.with(
            format!("this program was built without the {name}"),
            "install a package; or install Node 20 or later, and build the program again: in a clone, run `agent/web/build` first",
        )),
        page => Ok(page),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_page_says_how_to_get_it() {
        let failure = built("reader", "").expect_err("is refused").failure();
        assert_eq!(failure.error, "this program was built without the reader");
        assert!(
            failure
                .hint
                .is_some_and(|hint| hint.contains("agent/web/build"))
        );
    }
}
