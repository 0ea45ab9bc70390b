//! Files in every snapshot that explain and automate recovery without this program.
//!
//! `recover.sh` restores a snapshot with `sh`, `age` and `zstd`. `RECOVER.md` explains how to use it, and how to
//! restore by hand. Both files are part of the format: changing a single byte changes the root CIDs of all later
//! snapshots. After a change, add the hash of the previous text to `EARLIER_SCRIPTS` or `EARLIER_INSTRUCTIONS`.

use cid::Cid;

use crate::block::{Block, digest_of};

/// Name of [`RECOVER_SH`] in a snapshot.
pub const RECOVER_SH_NAME: &str = "recover.sh";
/// Name of [`RECOVER_MD`] in a snapshot.
pub const RECOVER_MD_NAME: &str = "RECOVER.md";

/// POSIX shell script that restores a snapshot.
pub const RECOVER_SH: &str = include_str!("../recover/recover.sh");
/// Instructions for restoring a snapshot.
pub const RECOVER_MD: &str = include_str!("../recover/RECOVER.md");

/// SHA-256 hashes of the texts that earlier versions put into snapshots of versions 2 and 3.
const EARLIER_SCRIPTS: [&str; 2] = [
    "d341c5643c5fb7ea9e39cf625d15b081d38f597e593a5c01a7342ddf32b111d5",
    "fdbd9480f74d8d5acd3c7246b1a89f5eb9a8ee343bca90e2005daf82e26565f7",
];
const EARLIER_INSTRUCTIONS: [&str; 2] = [
    "cf2c186b4755c238b9c5a33fd534955808ad3edf008047a450146c465143cafc",
    "20de6ace48b6493b944166ef2a86f830f2302e15bc70d0b11d279f87007a49e4",
];

/// Returns the constant files of a snapshot as blocks, in the order of their names.
#[must_use]
pub fn blocks() -> [(&'static str, Block); 2] {
    [
        (RECOVER_MD_NAME, Block::constant(RECOVER_MD)),
        (RECOVER_SH_NAME, Block::constant(RECOVER_SH)),
    ]
}

/// Returns true if this or an earlier version puts this file into snapshots of versions 2 and 3.
#[must_use]
pub fn is_own(name: &str, cid: &Cid) -> bool {
    let (text, earlier) = match name {
        RECOVER_SH_NAME => (RECOVER_SH, EARLIER_SCRIPTS.as_slice()),
        RECOVER_MD_NAME => (RECOVER_MD, EARLIER_INSTRUCTIONS.as_slice()),
        _ => return false,
    };
    let hash = digest_of(cid).map(|digest| data_encoding::HEXLOWER.encode(&digest));
    Block::constant(text).cid() == cid || hash.is_some_and(|hash| earlier.contains(&hash.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::block::BLOCK_SIZE_MAX;

    #[test]
    fn texts_fit_in_a_block_and_are_plain_lines() {
        for text in [RECOVER_SH, RECOVER_MD] {
            assert!(text.len() < BLOCK_SIZE_MAX);
            assert!(text.ends_with('\n'));
            assert!(!text.contains('\r'));
        }
        assert!(RECOVER_SH.starts_with("#!/bin/sh\n"));
        assert!(RECOVER_SH.is_ascii());
    }

    #[test]
    fn recognises_current_and_earlier_texts_under_their_own_names() {
        let earlier = [
            "bafkreiba3zvm4sfwje5ziqlg54vin6bq6iyc4fn4odilchjht6dqa6sj4q",
            "bafkreih5xwkib52nrvnm2pdsi2y2rh26xguo4nb3zkioeac5v6boezlf64",
        ];
        for ((name, block), earlier) in blocks().into_iter().zip(earlier) {
            for cid in [*block.cid(), earlier.parse().expect("a CID")] {
                assert!(is_own(name, &cid));
                assert_ne!(is_own(RECOVER_SH_NAME, &cid), is_own(RECOVER_MD_NAME, &cid));
            }
            assert!(!is_own(name, Block::constant("exit\n").cid()));
        }
    }

    #[test]
    fn script_knows_the_versions_that_are_written() {
        let header = crate::manifest::HEADER.strip_prefix("souverain ");
        assert!(RECOVER_SH.contains("1:souverain)"));
        assert!(RECOVER_SH.contains(&format!("'{} ')", header.expect("its first word"))));
        assert!(RECOVER_SH.contains("'# souverain capsule 1')"));
        let largest = format!(
            "decrypt \"$here/manifest.age\" {}",
            crate::manifest::MANIFEST_SIZE_MAX
        );
        assert!(RECOVER_SH.contains(&largest));
    }
}
