//! Lists the entries in a proof or bundle, and says what the file proves.

use std::{collections::BTreeMap, path::Path};

use delivery::rounds::audit;
use protocol::log::{
    bundle::TrustedKeys,
    entry::UnverifiedEntry,
    fork::Blame,
    proof::{PROOF_SIZE_MAX, UnverifiedProof},
    tree::leaf_hash,
};

use super::{
    Entry, OnEntry,
    details::{DetailTexts, DetailsReader},
    held_copy,
    known_logs::known_log,
    rounds_file::{self, RoundsFile},
    verify::warn_of_revoked_entries,
};
use crate::{
    Error, ErrorCode, Session,
    input::{KeyOptions, read_signed},
};

/// Lists the entries in a file of `log prove` or `log bundle`. With `keys`, also decrypts the details in a bundle.
pub(super) fn show_file(
    session: &Session,
    path: &Path,
    keys: Option<&KeyOptions>,
    on_entry: OnEntry<'_>,
) -> Result<(), Error> {
    if RoundsFile::is_at(path) {
        return show_rounds(session, path, on_entry);
    }
    let bytes = read_signed(path, PROOF_SIZE_MAX)?;
    match tlog::is_bundle(&bytes) {
        true => show_bundle(session, path, keys, on_entry),
        false if keys.is_some() => Err(Error::usage("a proof contains no details")
            .with_hint("`souverain log bundle --details` writes a file with details")),
        false => show_proof(session, &UnverifiedProof::parse(&bytes)?, on_entry),
    }
}

fn show_rounds(session: &Session, path: &Path, on_entry: OnEntry<'_>) -> Result<(), Error> {
    let log = RoundsFile::verify(session, path, TrustedKeys::default())?.log;
    let size = log.checkpoint.checkpoint().size();
    for (index, block) in (0..size).zip(audit::entries(rounds_file::open(path)?)?) {
        let entry = UnverifiedEntry::parse(block?.bytes())
            .map_err(|reason| tlog::LogError::Entry { index, reason })?;
        on_entry(&Entry::new(entry.fields_unverified(), None, &entry.cid()))?;
    }
    session.note("`souverain log deliveries FILE --vkey KEY` checks the key, and prints the periods of all tenants");
    warn_of_revoked_entries(session, log.keys.revoked_of(size))
}

fn show_bundle(
    session: &Session,
    path: &Path,
    keys: Option<&KeyOptions>,
    on_entry: OnEntry<'_>,
) -> Result<(), Error> {
    let (audited, bundle, sealed) = tlog::verify_bundle(path, TrustedKeys::default())?;
    held_copy::compare_bundle(session, &audited, &bundle)?;
    let reader = keys.map(|keys| DetailsReader::of_bundle(session, keys, sealed));
    let mut reader = reader.transpose()?;
    let mut disclosed: BTreeMap<u64, DetailTexts> = BTreeMap::new();
    for (seq, name, value) in &audited.disclosed {
        let value = String::from_utf8_lossy(value).into_owned();
        let details = disclosed.entry(*seq).or_default();
        details.insert(name.clone(), value);
    }
    let mut revoked = 0;
    for (entry, validity) in &audited.entries {
        let fields = entry.fields();
        let decrypted = match &mut reader {
            Some(reader) => reader.read(fields)?,
            None => None,
        };
        let details = decrypted.or_else(|| disclosed.remove(&fields.seq));
        on_entry(&Entry::new(fields, details, &entry.cid()))?;
        revoked += u64::from(*validity != protocol::log::keys::Validity::Valid);
    }
    warn_of_revoked_entries(session, revoked)?;
    let origin = session.label(audited.vkey.name());
    if audited.forks.contains(&Blame::Log) {
        return Err(Error::unverified(format!(
            "the log {origin} is forked: it signed two different histories"
        ))
        .with_code(ErrorCode::LogForked)
        .with_hint("trust none of its entries; the fork proof is in the bundle"));
    }
    session.note(format!(
        "proven: the log {origin} signed these {} entries. Not proven: who has its key, that others see the same entries, and \
         that they are true. `souverain log verify FILE --vkey KEY --policy FILE` checks the key and the witnesses",
        bundle.count
    ));
    reader.map_or(Ok(()), DetailsReader::finish)
}

fn show_proof(
    session: &Session,
    proof: &UnverifiedProof,
    on_entry: OnEntry<'_>,
) -> Result<(), Error> {
    let entry = proof.extra_unverified().map(<[u8]>::to_vec);
    let entry = entry.and_then(|bytes| UnverifiedEntry::parse(&bytes).ok());
    let entry = entry.ok_or_else(|| {
        Error::failed("the proof contains no entry that this program can read")
            .with_hint("`souverain log verify FILE --vkey KEY` checks the proof")
    })?;
    let checkpoint = proof.checkpoint_unverified().checkpoint_unverified();
    if let Some((_, keys)) =
        known_log(session, checkpoint.origin().as_str()).and_then(|known| known.copy)
        && let Ok((key, _)) = keys.verify(proof.checkpoint_unverified())
        && let Ok(signed) = proof.clone().verify(&leaf_hash(entry.bytes()), key)
    {
        held_copy::compare_proof(
            session,
            &signed,
            key,
            proof.index_unverified(),
            entry.bytes(),
        )?;
    }
    on_entry(&Entry::new(entry.fields_unverified(), None, &entry.cid()))?;
    session.note(format!(
        "not proven yet: `souverain log verify FILE --vkey KEY`, with the key of the log {}, proves that this log contains the \
         entry. Nothing proves that the entry is true",
        session.label(checkpoint.origin().as_str())
    ));
    Ok(())
}
