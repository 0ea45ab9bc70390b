//! Converts a file of notes in format 1, which has no header.
//!
//! There, the id of a record has 12 bytes. It is a keyed hash of the note, and the nonce of its key stream.

use std::collections::HashMap;

use snapshot::home::Home;

use super::{
    NoteId, TAG_LEN,
    file::{Cipher, id_of, secret, split},
};

const ID_LEN: usize = 12;

/// Returns the records in the present format. A damaged one stays damaged, so that an erasure reports it.
pub(super) fn convert(home: &Home, stored: &[u8]) -> Vec<u8> {
    let ids = secret(home, "souverain 1 ids of delivered persons");
    let stream = secret(home, "souverain 1 notes of delivered persons");
    let (mut cipher, mut converted) = (Cipher::of(home), Vec::new());
    let mut new_ids = HashMap::<&[u8], NoteId>::new();
    for record in split(stored, ID_LEN) {
        let (id, encrypted) = record[1..].split_at(ID_LEN);
        let mut plain = vec![0; encrypted.len()];
        blake3::Hasher::new_keyed(&stream)
            .update(id)
            .finalize_xof()
            .fill(&mut plain);
        for (mask, byte) in plain.iter_mut().zip(encrypted) {
            *mask ^= byte;
        }
        let is_intact = blake3::keyed_hash(&ids, &plain).as_bytes().starts_with(id);
        // A departure names its note, which comes earlier.
        if record[0] == 1
            && let Some(note) = new_ids.get(&plain[2 * TAG_LEN..][..ID_LEN])
        {
            plain[2 * TAG_LEN..].copy_from_slice(note);
        }
        let mut new = cipher.seal(&plain);
        new[1] ^= u8::from(!is_intact);
        new_ids.insert(id, id_of(&new));
        converted.extend(new);
    }
    converted
}
