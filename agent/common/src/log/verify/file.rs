//! Verifies files made from a log: proofs, bundles, archives and checkpoints.

use std::path::Path;

use protocol::{
    car,
    log::{
        bundle::TrustedKeys,
        checkpoint::{CHECKPOINT_SIZE_MAX, CheckpointError, UnverifiedCheckpoint},
        entry::UnverifiedEntry,
        fork::Blame,
        keys::{ORIGIN_PREFIX, Validity},
        proof::{PROOF_SIZE_MAX, ProofError, UnverifiedProof},
        tree::leaf_hash,
    },
    note::{NoteError, VerifierKey},
};
use snapshot::blocks::CarFile;
use tlog::{LogFolder, LogSource, VerifyError, comparison::Shown};

use super::{
    Archive, Bundled, Checkpoint, Disclosed, Proof, Requirements, Verdict, whole_log::verify_log,
};
use crate::{
    Error, ErrorCode, Session,
    input::{OrName, read_signed},
    log::{
        held_copy,
        known_logs::{is_known, known_log},
        rounds_file::{RoundsFile, require_all_tenants},
    },
    portal_zip,
    text::Printable,
};

/// Verifies a folder with a log, or a file made from a log.
pub(crate) fn verify_path(
    session: &Session,
    path: &Path,
    requirements: &Requirements,
) -> Result<Verdict, Error> {
    if path.is_dir() {
        let source = LogSource::folder(path)?;
        return verify_log(
            session,
            &source,
            requirements.key(session)?.as_ref(),
            requirements,
        );
    }
    if requirements.tree {
        return Err(Error::usage("`--tree` is for whole logs, not for files"));
    }
    portal_zip::refuse(path)?;
    if RoundsFile::is_at(path) {
        return verify_rounds_file(session, path, requirements);
    }
    let bytes = read_signed(path, PROOF_SIZE_MAX)?;
    if tlog::is_bundle(&bytes) {
        return verify_bundle(session, path, requirements);
    }
    if car::Reader::new(&bytes[..]).is_ok() {
        let car = CarFile::open(path)?;
        let folder = LogFolder::find(&car, car.root())?;
        let folder = folder.ok_or_else(|| {
            Error::failed(format!("{} does not contain a log", path.display()))
                .with_hint("`souverain verify FILE` verifies snapshots")
        })?;
        return verify_folder(session, folder, requirements);
    }
    if bytes.starts_with(ORIGIN_PREFIX.as_bytes()) && bytes.len() <= CHECKPOINT_SIZE_MAX {
        let checkpoint = UnverifiedCheckpoint::parse(&bytes);
        let checkpoint = checkpoint.map_err(VerifyError::Checkpoint)?;
        return verify_checkpoint(session, checkpoint, requirements);
    }
    verify_proof(session, UnverifiedProof::parse(&bytes)?, requirements)
}

/// Verifies a folder of a log in blocks: a published log, or an archive.
pub(crate) fn verify_folder(
    session: &Session,
    folder: LogFolder<'_>,
    requirements: &Requirements,
) -> Result<Verdict, Error> {
    if folder.is_archive()? {
        return verify_archive(session, folder, requirements);
    }
    let source = LogSource::Blocks(folder);
    verify_log(
        session,
        &source,
        requirements.key(session)?.as_ref(),
        requirements,
    )
}

/// Verifies an archive against the log in this home, if there is one.
fn verify_archive(
    session: &Session,
    folder: LogFolder<'_>,
    requirements: &Requirements,
) -> Result<Verdict, Error> {
    if requirements.vkey.is_some() || requirements.policy.is_some() {
        return Err(Error::usage(
            "cannot verify an archive with a key or a policy: it contains no signatures of its log",
        )
        .with_hint(
            "leave out `--vkey` and `--policy`, and run the command on the home that has the log",
        ));
    }
    let log_of = |origin: &str| {
        let copy = known_log(session, origin).and_then(|known| known.copy);
        Ok::<_, Error>(copy.map(|(reader, _)| reader))
    };
    let verified = folder.verify_archive(log_of)?;
    Ok(Verdict::Archive(Archive {
        origin: verified.origin,
        from: verified.first,
        to: verified.last,
        vouched: verified.vouched,
    }))
}

fn verify_checkpoint(
    session: &Session,
    checkpoint: UnverifiedCheckpoint,
    requirements: &Requirements,
) -> Result<Verdict, Error> {
    let vkey = choose_key(session, &checkpoint, requirements)?;
    let signed = checkpoint.verify(&vkey).map_err(|error| match error {
        CheckpointError::Note(NoteError::Unsigned(origin)) => {
            VerifyError::OtherCheckpointKey { origin }
        }
        error => VerifyError::Checkpoint(error),
    })?;
    let shown = Shown {
        checkpoint: &signed,
        signer: &vkey,
        tree: None,
        range: 0..0,
        entry: &|_| None,
    };
    held_copy::compare(session, &shown)?;
    Ok(Verdict::Checkpoint(Checkpoint {
        origin: vkey.name().to_owned(),
        size: signed.checkpoint().size(),
        vkey: vkey.to_string(),
        vouched: true,
        cosigned: requirements.count_cosignatures(signed)?,
    }))
}

fn verify_bundle(
    session: &Session,
    path: &Path,
    requirements: &Requirements,
) -> Result<Verdict, Error> {
    let policy = requirements.read_policy()?;
    let vkey = requirements.key(session)?;
    let trust = TrustedKeys {
        vkey: vkey.as_ref(),
        policy: None,
    };
    let (audited, bundle, _) = tlog::verify_bundle(path, trust)?;
    let (held, _) = held_copy::compare_bundle(session, &audited, &bundle)?;
    let cosigned = held_copy::require_quorum(&audited.checkpoint, policy.as_ref())?;
    let to = bundle.first + bundle.count - 1;
    let vouched =
        requirements.vkey.is_some() || held.is_known || is_known(session, audited.vkey.name());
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
        cosigned: cosigned.len() as u64,
        later_size: held.later_size,
        tenants: None,
        has_policy: policy.is_some(),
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
        return Err(held_copy::forked(&shown.origin)
            .with_hint("trust none of its entries; the fork proof is in the bundle"));
    }
    Ok(Verdict::Bundle(shown))
}

fn verify_rounds_file(
    session: &Session,
    path: &Path,
    requirements: &Requirements,
) -> Result<Verdict, Error> {
    let policy = requirements.read_policy()?;
    let vkey = requirements.key(session)?;
    let trust = TrustedKeys {
        vkey: vkey.as_ref(),
        policy: policy.as_ref(),
    };
    let RoundsFile {
        log,
        mut audit,
        held,
    } = RoundsFile::verify(session, path, trust)?;
    audit.doubt_lost_rounds(requirements.accept_lost_rounds);
    require_all_tenants(&audit)?;
    let size = log.checkpoint.checkpoint().size();
    let vouched = vkey.is_some() || held.is_known;
    Ok(Verdict::Bundle(Bundled {
        origin: log.vkey.name().to_owned(),
        from: 0,
        to: size - 1,
        size,
        vkey: log.vkey.to_string(),
        vouched,
        trusted: vouched,
        revoked: log.keys.revoked_of(size),
        cosigned: held_copy::require_quorum(&log.checkpoint, policy.as_ref())?.len() as u64,
        has_policy: policy.is_some(),
        disclosed: Vec::new(),
        later_size: held.later_size,
        tenants: Some(audit.labels().count()),
    }))
}

fn verify_proof(
    session: &Session,
    proof: UnverifiedProof,
    requirements: &Requirements,
) -> Result<Verdict, Error> {
    let vkey = choose_key(session, proof.checkpoint_unverified(), requirements)?;
    let seq = proof.index_unverified();
    let entry = proof.extra_unverified().map(<[u8]>::to_vec);
    let entry = entry.ok_or_else(|| {
        Error::unverified("cannot verify the proof: it does not contain its entry")
    })?;
    let checkpoint = proof
        .verify(&leaf_hash(&entry), &vkey)
        .map_err(|error: ProofError| Error::from(error))?;
    held_copy::compare_proof(session, &checkpoint, &vkey, seq, &entry)?;
    requirements.count_cosignatures(checkpoint.clone())?;
    // The logs of other programs can have entries in other formats. They are proven too, but not printed.
    let parsed = UnverifiedEntry::parse(&entry).ok();
    let draft = parsed.as_ref().map(UnverifiedEntry::fields_unverified);
    Ok(Verdict::Proof(Proof {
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
    }))
}

/// Returns the key to verify a checkpoint with: the value of `--vkey`, or the key of a log that this home knows.
fn choose_key(
    session: &Session,
    checkpoint: &UnverifiedCheckpoint,
    requirements: &Requirements,
) -> Result<VerifierKey, Error> {
    let origin = checkpoint.checkpoint_unverified().origin().as_str();
    // The name of a peer stands for every key that its log has had.
    let is_name = matches!(requirements.vkey, Some(OrName::Name(_)));
    if let Some(vkey) = requirements.key(session)?
        && !(is_name && vkey.name() == origin)
    {
        return Ok(vkey);
    }
    let known = known_log(session, origin).ok_or_else(|| {
        Error::usage(format!(
            "cannot verify the file: the key of its log {} is unknown",
            Printable(origin)
        ))
        .with_code(ErrorCode::MissingKey)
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
