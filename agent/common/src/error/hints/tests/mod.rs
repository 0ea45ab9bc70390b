//! Compares the kind and hint of every documented failure with `expected.txt`.
//! `BLESS=1 tests/run error::hints` updates that file.

mod agent;
mod log;
mod snapshot;

use std::{any, fs, io};

use cid::Cid;
use protocol::snapshot::{Damage, DamageReason};
use store::StoreError;

use crate::error::advice::{Advice, Explain};

/// Maximum length of the values of an error in `expected.txt`, in characters.
const VALUES_LEN_MAX: usize = 78;

#[test]
fn documented_failures_have_the_committed_hints() {
    let found = [snapshot::table(), log::table(), agent::table()]
        .concat()
        .join("\n");
    let file = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/src/error/hints/tests/expected.txt"
    );
    if std::env::var_os("BLESS").is_some() {
        fs::write(file, &found).expect("writes");
    }
    let expected = fs::read_to_string(file).expect("reads");
    for (found, expected) in found.split("\n\n").zip(expected.split("\n\n")) {
        assert_eq!(found, expected);
    }
    assert_eq!(found, expected);
}

/// Formats an error with its kind and hint. The debug format names the variant and its values.
fn entry<E: Explain>(error: E) -> String {
    let name = any::type_name::<E>().rsplit("::").next();
    let name = name.expect("a name").trim_end_matches('>');
    let values = format!("{error:?}").replace(&format!("{:?}", cid()), "CID");
    let values: String = values.chars().take(VALUES_LEN_MAX).collect();
    let Advice { kind, hint } = error.advice();
    let hint = hint.as_deref().unwrap_or("no hint");
    format!("{name} {}\n{kind:?}: {hint}\n", values.trim_end())
}

fn cid() -> Cid {
    protocol::block::raw_cid(&[0; 32])
}

fn damage() -> Damage {
    Damage {
        path: "s/a".into(),
        cid: cid(),
        reason: DamageReason::Missing,
    }
}

fn in_use() -> StoreError {
    StoreError::InUse {
        pid: 1,
        purpose: "export".into(),
    }
}

fn disk_full() -> io::Error {
    io::ErrorKind::StorageFull.into()
}
