//! Verifies all entries of a log.

use data_encoding::HEXLOWER;
use protocol::note::VerifierKey;
use tlog::{Depth, LogSource};

use super::{Requirements, Verdict, VerifiedLog};
use crate::{Error, Session, log::known_logs::is_known};

/// Verifies a log. Without `vkey`, the key is taken from the log itself.
pub(super) fn verify_log(
    session: &Session,
    source: &LogSource<'_>,
    vkey: Option<&VerifierKey>,
    requirements: &Requirements,
) -> Result<Verdict, Error> {
    let depth = match requirements.tree {
        true => Depth::Tree,
        false => Depth::Entries,
    };
    let bar = session.step("verifying");
    let verified = tlog::verify(source, depth, vkey, &session.progress);
    drop(bar);
    let verified = verified?;
    let cosigned = requirements.count_cosignatures(verified.checkpoint.clone())?;
    // The name of a log is the hash of its first entry, so that a known name means a known key.
    let is_key_confirmed = vkey.is_some() || is_known(session, verified.vkey.name());
    Ok(Verdict::Log(VerifiedLog {
        origin: verified.vkey.name().to_owned(),
        entries: verified.size,
        root: HEXLOWER.encode(&verified.root),
        vkey: verified.vkey.to_string(),
        keys: verified.keys,
        revoked: verified.revoked,
        vouched: is_key_confirmed,
        trusted: is_key_confirmed,
        cosigned,
        is_tree_only: requirements.tree,
    }))
}
