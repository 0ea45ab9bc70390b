//! Hashes the erased files whose content hard links have taken over, so that these can be compared.

use std::collections::BTreeMap;

use snapshot::source::SourceError;

use crate::files::source::StoredTree;

/// Hashes of the erased files that hard links lead to, by their paths.
pub(super) type ErasedHashes = BTreeMap<Vec<u8>, blake3::Hash>;

pub(super) fn erased_hashes(stored: &StoredTree<'_>) -> Result<ErasedHashes, SourceError> {
    let mut hashes = ErasedHashes::new();
    stored.read_erased(|path, meta, content| {
        let mut hasher = blake3::Hasher::new();
        super::read_file(meta, content, &mut |bytes| {
            hasher.update(bytes);
            Ok(())
        })?;
        hashes.insert(path.to_owned(), hasher.finalize());
        Ok(())
    })?;
    Ok(hashes)
}
