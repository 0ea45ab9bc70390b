//! Verifies files made from a log: proofs, bundles, archives and checkpoints.

use std::path::Path;

use operations::{
    Error,
    input::{OrName, read_signed},
    text::Printable,
};
use protocol::{
    car,
    log::{
        bundle::TrustedKeys,
        checkpoint::{CHECKPOINT_SIZE_MAX, CheckpointError, UnverifiedCheckpoint},
        entry::{Outcome, UnverifiedEntry},
        fork::Blame,
        keys::{ORIGIN_PREFIX, Validity},
        proof::{PROOF_SIZE_MAX, ProofError, UnverifiedProof},
        tree::leaf_hash,
    },
    note::{NoteError, VerifierKey},
};
use serde::Serialize;
use snapshot::blocks::CarFile;
use tlog::{LogFolder, LogSource, VerifyError};

use super::{
    requirements::{KEY_NOT_CHECKED, Requirements, print_unconfirmed_key, warn_of_revoked_entries},
    whole_log::verify_log,
};
use crate::{
    commands::log::known_logs::{is_known, known_log},
    context::Context,
};

#[derive(Serialize)]
struct Bundled {
    origin: String,
    from: u64,
    to: u64,
    size: u64,
    vkey: String,
    vouched: bool,
    /// Earlier name of `vouched`.
    trusted: bool,
    revoked: u64,
    cosigned: u64,
    disclosed: Vec<Disclosed>,
}

#[derive(Serialize)]
struct Disclosed {
    seq: u64,
    name: String,
    value: String,
}

#[derive(Serialize)]
struct Proof {
    origin: String,
    seq: u64,
    size: u64,
    vkey: String,
    vouched: bool,
    action: Option<String>,
    outcome: Option<Outcome>,
    subject: Vec<String>,
}

#[derive(Serialize)]
struct Archive {
    origin: String,
    from: u64,
    to: u64,
    vouched: bool,
}

#[derive(Serialize)]
struct Checkpoint {
    origin: String,
    size: u64,
    vkey: String,
    vouched: bool,
    cosigned: Option<usize>,
}

/// Verifies a folder with a log, or a file made from a log.
pub(in crate::commands) fn verify_path(
    context: &Context,
    path: &Path,
    requirements: &Requirements,
) -> Result<(), Error> {
    if path.is_dir() {
        let source = LogSource::folder(path)?;
        return verify_log(
            context,
            &source,
            requirements.key(context)?.as_ref(),
            requirements,
        );
    }
    if requirements.tree {
        return Err(Error::usage("`--tree` is for whole logs, not for files"));
    }
    let bytes = read_signed(path, PROOF_SIZE_MAX)?;
    if tlog::is_bundle(&bytes) {
        return verify_bundle(context, path, requirements);
    }
    if car::Reader::new(&bytes[..]).is_ok() {
        let car = CarFile::open(path)?;
        let folder = LogFolder::find(&car, car.root())?;
        let folder = folder.ok_or_else(|| {
            Error::failed(format!("{} does not contain a log", path.display()))
                .with_hint("`souverain verify FILE` verifies snapshots")
        })?;
        return verify_folder(context, folder, requirements);
    }
    if bytes.starts_with(ORIGIN_PREFIX.as_bytes()) && bytes.len() <= CHECKPOINT_SIZE_MAX {
        let checkpoint = UnverifiedCheckpoint::parse(&bytes);
        let checkpoint = checkpoint.map_err(VerifyError::Checkpoint)?;
        return verify_checkpoint(context, checkpoint, requirements);
    }
    verify_proof(context, UnverifiedProof::parse(&bytes)?, requirements)
}

/// Verifies a folder of a log in blocks: a published log, or an archive.
pub(in crate::commands) fn verify_folder(
    context: &Context,
    folder: LogFolder<'_>,
    requirements: &Requirements,
) -> Result<(), Error> {
    if folder.is_archive()? {
        return verify_archive(context, folder, requirements);
    }
    let source = LogSource::Blocks(folder);
    verify_log(
        context,
        &source,
        requirements.key(context)?.as_ref(),
        requirements,
    )
}

/// Verifies an archive against the log in this home, if there is one.
fn verify_archive(
    context: &Context,
    folder: LogFolder<'_>,
    requirements: &Requirements,
) -> Result<(), Error> {
    if requirements.vkey.is_some() || requirements.policy.is_some() {
        return Err(Error::usage(
            "cannot verify an archive with a key or a policy: it contains no signatures of its log",
        )
        .with_hint(
            "leave out `--vkey` and `--policy`, and run the command on the home that has the log",
        ));
    }
    let log_of = |origin: &str| {
        let copy = known_log(context, origin).and_then(|known| known.copy);
        Ok::<_, Error>(copy.map(|(reader, _)| reader))
    };
    let verified = folder.verify_archive(log_of)?;
    let shown = Archive {
        origin: verified.origin,
        from: verified.first,
        to: verified.last,
        vouched: verified.vouched,
    };
    let mut text = format!(
        "archived entries {} to {} of {}",
        shown.from,
        shown.to,
        Printable(&shown.origin)
    );
    text.push_str(&match shown.vouched {
        true => " match the log".to_owned(),
        false => format!(" are {KEY_NOT_CHECKED}"),
    });
    context.ui.print_result("archive", &shown, text)
}

fn verify_checkpoint(
    context: &Context,
    checkpoint: UnverifiedCheckpoint,
    requirements: &Requirements,
) -> Result<(), Error> {
    let vkey = choose_key(context, &checkpoint, requirements)?;
    let signed = checkpoint.verify(&vkey).map_err(|error| match error {
        CheckpointError::Note(NoteError::Unsigned(origin)) => {
            VerifyError::OtherCheckpointKey { origin }
        }
        error => VerifyError::Checkpoint(error),
    })?;
    let shown = Checkpoint {
        origin: vkey.name().to_owned(),
        size: signed.checkpoint().size(),
        vkey: vkey.to_string(),
        vouched: true,
        cosigned: requirements.count_cosignatures(signed)?,
    };
    let mut text = format!(
        "{}: the checkpoint of {} entries is valid",
        context.label(&shown.origin),
        shown.size
    );
    if let Some(cosigned) = shown.cosigned {
        text.push_str(&format!(", cosigned by {cosigned} witnesses"));
    }
    context.ui.print_result("checkpoint", &shown, text)
}

fn verify_bundle(context: &Context, path: &Path, requirements: &Requirements) -> Result<(), Error> {
    let policy = requirements.read_policy()?;
    let vkey = requirements.key(context)?;
    let trust = TrustedKeys {
        vkey: vkey.as_ref(),
        policy: policy.as_ref(),
    };
    let (audited, bundle, _) = tlog::verify_bundle(path, trust)?;
    let to = bundle.first + bundle.count - 1;
    let vouched = requirements.vkey.is_some() || is_known(context, audited.vkey.name());
    let revoked = |(_, validity): &&(_, Validity)| *validity != Validity::Valid;
    let shown = Bundled {
        origin: audited.vkey.name().to_owned(),
        from: bundle.first,
        to,
        size: audited.checkpoint.checkpoint().size(),
        vkey: audited.vkey.to_string(),
        vouched,
        trusted: vouched,
        revoked: audited.entries.iter().filter(revoked).count() as u64,
        cosigned: audited.cosigned.len() as u64,
        disclosed: audited
            .disclosed
            .iter()
            .map(|(seq, name, value)| Disclosed {
                seq: *seq,
                name: name.clone(),
                value: String::from_utf8_lossy(value).into_owned(),
            })
            .collect(),
    };
    if audited.forks.contains(&Blame::Log) {
        return Err(Error::unverified(format!(
            "the log {} is forked: it signed two different histories",
            shown.origin
        ))
        .with_hint("trust none of its entries; the fork proof is in the bundle"));
    }
    let mut text = format!(
        "entries {} to {to} of {} are in {}",
        shown.from,
        shown.size,
        context.label(&shown.origin)
    );
    if policy.is_some() {
        text.push_str(&format!(", cosigned by {} witnesses", shown.cosigned));
    }
    if !vouched {
        text.push_str(&format!(": {KEY_NOT_CHECKED}"));
    }
    for detail in &shown.disclosed {
        for line in detail.value.split('\n') {
            let (name, value) = (Printable(&detail.name), Printable(line));
            text.push_str(&format!("\n  {}  {name}: {value}", detail.seq));
        }
    }
    context.ui.print_result("audited", &shown, text)?;
    warn_of_revoked_entries(context, shown.revoked)?;
    if !vouched {
        print_unconfirmed_key(context, &shown.vkey);
    }
    Ok(())
}

fn verify_proof(
    context: &Context,
    proof: UnverifiedProof,
    requirements: &Requirements,
) -> Result<(), Error> {
    let vkey = choose_key(context, proof.checkpoint_unverified(), requirements)?;
    let seq = proof.index_unverified();
    let entry = proof.extra_unverified().map(<[u8]>::to_vec);
    let entry = entry.ok_or_else(|| {
        Error::unverified("cannot verify the proof: it does not contain its entry")
    })?;
    let checkpoint = proof
        .verify(&leaf_hash(&entry), &vkey)
        .map_err(|error: ProofError| Error::from(error))?;
    requirements.count_cosignatures(checkpoint.clone())?;
    // The logs of other programs can have entries in other formats. They are proven too, but not printed.
    let parsed = UnverifiedEntry::parse(&entry).ok();
    let draft = parsed.as_ref().map(UnverifiedEntry::fields_unverified);
    let shown = Proof {
        origin: vkey.name().to_owned(),
        seq,
        size: checkpoint.checkpoint().size(),
        vkey: vkey.to_string(),
        vouched: true,
        action: draft.map(|draft| draft.action.to_string()),
        outcome: draft.map(|draft| draft.outcome),
        subject: draft.map_or_else(Vec::new, |draft| {
            draft.subject.iter().map(ToString::to_string).collect()
        }),
    };
    let mut text = format!(
        "entry {seq} of {} is in {}",
        shown.size,
        context.label(&shown.origin)
    );
    if let Some(action) = &shown.action {
        text.push_str(&format!(": {}", Printable(action)));
    }
    if let Some(outcome) = shown.outcome.filter(|outcome| *outcome != Outcome::Ok) {
        text.push_str(&format!(" {outcome}"));
    }
    for cid in &shown.subject {
        text.push_str(&format!(" {cid}"));
    }
    context.ui.print_result("proven", &shown, text)
}

/// Returns the key to verify a checkpoint with: the value of `--vkey`, or the key of a log that this home knows.
fn choose_key(
    context: &Context,
    checkpoint: &UnverifiedCheckpoint,
    requirements: &Requirements,
) -> Result<VerifierKey, Error> {
    let origin = checkpoint.checkpoint_unverified().origin().as_str();
    // The name of a peer stands for every key that its log has had.
    let is_name = matches!(requirements.vkey, Some(OrName::Name(_)));
    if let Some(vkey) = requirements.key(context)?
        && !(is_name && vkey.name() == origin)
    {
        return Ok(vkey);
    }
    let known = known_log(context, origin).ok_or_else(|| {
        Error::usage(format!(
            "cannot verify the file: the key of its log {} is unknown",
            Printable(origin)
        ))
        .with_hint(
            "run `souverain log verify FILE --vkey KEY`, with the key that the log had when \
             the file was made; on the node that writes the log, `souverain log vkey` prints \
             the current key",
        )
    })?;
    // The log may have a later key than when the checkpoint was signed.
    let signer = known.copy.as_ref().and_then(|(_, keys)| {
        let (key, _) = keys.verify(checkpoint).ok()?;
        Some(key.clone())
    });
    Ok(signer.unwrap_or(known.key))
}
