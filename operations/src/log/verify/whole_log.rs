//! Verifies all entries of a log.

use data_encoding::HEXLOWER;
use operations::Error;
use protocol::note::VerifierKey;
use serde::Serialize;
use tlog::{Depth, LogSource};

use super::requirements::{
    KEY_NOT_CHECKED, Requirements, print_unconfirmed_key, warn_of_revoked_entries,
};
use crate::{commands::log::known_logs::is_known, context::Context};

#[derive(Serialize)]
struct VerifiedLog {
    origin: String,
    entries: u64,
    root: String,
    vkey: String,
    keys: u64,
    revoked: u64,
    vouched: bool,
    /// Earlier name of `vouched`.
    trusted: bool,
    cosigned: Option<usize>,
}

/// Verifies a log, and prints the result. Without `vkey`, the key is taken from the log itself.
pub(super) fn verify_log(
    context: &Context,
    source: &LogSource<'_>,
    vkey: Option<&VerifierKey>,
    requirements: &Requirements,
) -> Result<(), Error> {
    let depth = match requirements.tree {
        true => Depth::Tree,
        false => Depth::Entries,
    };
    let bar = context.step("verifying");
    let verified = tlog::verify(source, depth, vkey, &context.progress);
    drop(bar);
    let verified = verified?;
    let cosigned = requirements.count_cosignatures(verified.checkpoint.clone())?;
    // The name of a log is the hash of its first entry, so that a known name means a known key.
    let is_key_confirmed = vkey.is_some() || is_known(context, verified.vkey.name());
    let shown = VerifiedLog {
        origin: verified.vkey.name().to_owned(),
        entries: verified.size,
        root: HEXLOWER.encode(&verified.root),
        vkey: verified.vkey.to_string(),
        keys: verified.keys,
        revoked: verified.revoked,
        vouched: is_key_confirmed,
        trusted: is_key_confirmed,
        cosigned,
    };
    let result = match (is_key_confirmed, depth) {
        (false, _) => KEY_NOT_CHECKED,
        (true, Depth::Tree) => "in the signed tree",
        (true, Depth::Entries) => "valid",
    };
    let mut text = format!(
        "{}: {} entries are {result}",
        context.label(&shown.origin),
        shown.entries
    );
    if let Some(cosigned) = cosigned {
        text.push_str(&format!(", cosigned by {cosigned} witnesses"));
    }
    context.ui.print_result("verified", &shown, text)?;
    warn_of_revoked_entries(context, shown.revoked)?;
    if !is_key_confirmed {
        print_unconfirmed_key(context, &shown.vkey);
    }
    Ok(())
}
