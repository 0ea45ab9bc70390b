//! Runs libFuzzer on the target in `FUZZ_TARGET`. `tests/fuzz/run` starts this program.
#![no_main]

use std::sync::LazyLock;

use souverain_fuzz::{Target, target};

static RUN: LazyLock<Target> = LazyLock::new(|| {
    let name = std::env::var("FUZZ_TARGET").expect("FUZZ_TARGET is not set");
    target(&name).expect("FUZZ_TARGET names no target")
});

libfuzzer_sys::fuzz_target!(|input: &[u8]| RUN(input));
