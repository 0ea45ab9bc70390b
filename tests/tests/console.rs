//! The console, the portal, the reader and the verifier in Chromium.
//!
//! This is the longest test. Tests start in the order of their names, so an early name keeps it from running alone at the end.

use souverain_tests::{child, namespace, npm, program::program, s3::S3, tools};

use crate::serve::succeed;

const PROJECT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// `BLESS=1` updates the screenshots in `docs/screens`.
#[test]
fn console_and_verifier_pass_their_tests_in_chromium() {
    namespace::isolated(
        || (npm::install("console"), tools::installed("weed")),
        run_tests_in_chromium,
    );
}

fn run_tests_in_chromium() {
    let s3 = S3::start();
    s3.create_bucket("portal", false);
    let output = succeed(
        child::command("node")
            .arg("--test")
            .env("SOUVERAIN", program())
            .env("PROJECT", PROJECT)
            .env("S3_ENDPOINT", s3.endpoint())
            .current_dir(npm::install("console")),
    );
    assert!(!output.contains("# pass 0"), "{output}");
}
