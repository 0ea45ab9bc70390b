//! The console, the portal, the reader and the verifier in Chromium.
//!
//! This is the longest test. Tests start in the order of their names, so an early name keeps it from running alone at the end.

use std::fs;

use souverain_tests::{child, namespace, npm, program::program, s3::S3, tools};

use crate::serve::succeed;

const PROJECT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
/// Files of `tests/console` that only `tests/run long` has. Each page keeps its main file in the other parts.
const LONG_FILES: [&str; 6] = [
    "console-deliveries",
    "console-plans",
    "console-requests",
    "console-tenants",
    "reader-browsers",
    "reader-questions",
];

/// `BLESS=1` updates the screenshots in `docs/screens`.
#[test]
fn console_and_verifier_pass_their_tests_in_chromium() {
    namespace::isolated(
        || (npm::install("console"), tools::installed("weed")),
        || run_tests_in_chromium(|name| !LONG_FILES.contains(&name)),
    );
}

#[test]
#[ignore = "long: takes six minutes of processor time"]
fn further_screens_pass_their_tests_in_chromium() {
    namespace::isolated(
        || (npm::install("console"), tools::installed("weed")),
        || run_tests_in_chromium(|name| LONG_FILES.contains(&name)),
    );
}

fn run_tests_in_chromium(is_chosen: fn(&str) -> bool) {
    let folder = npm::install("console");
    let files = fs::read_dir(&folder)
        .expect("the tests are installed")
        .map(|entry| {
            entry
                .expect("an entry")
                .file_name()
                .into_string()
                .expect("UTF-8")
        })
        .filter(|name| name.strip_suffix(".test.js").is_some_and(is_chosen));
    let s3 = S3::start();
    s3.create_bucket("portal", false);
    let output = succeed(
        child::command("node")
            .arg("--test")
            .args(files)
            .env("SOUVERAIN", program())
            .env("PROJECT", PROJECT)
            .env("S3_ENDPOINT", s3.endpoint())
            .current_dir(&folder),
    );
    assert!(!output.contains("# pass 0"), "{output}");
}
