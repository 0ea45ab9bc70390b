//! The secret from which random placeholders are derived.

use std::fmt;

use zeroize::Zeroizing;

use crate::{PrivacyError, input::Row, sort::random_key};

/// Secret that decides on the random placeholders of one tenant.
///
/// A placeholder can serve as a token in a restored copy. So a new key of the tenant needs a new seed.
#[derive(Clone)]
pub struct Seed {
    key: Zeroizing<[u8; 32]>,
    /// True if other exports use the seed too. A row then keeps its values when it changes its position.
    is_lasting: bool,
}

/// Endless random bytes for one value.
pub struct Noise(blake3::OutputReader);

impl fmt::Debug for Seed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Seed").finish_non_exhaustive()
    }
}

impl Seed {
    pub(crate) fn lasting(secret: &[u8; 32]) -> Self {
        Self {
            key: Zeroizing::new(blake3::derive_key("souverain placeholders v1", secret)),
            is_lasting: true,
        }
    }

    /// Returns the given seed, or else one for a single export.
    pub(crate) fn or_random(given: Option<&Self>) -> Result<Self, PrivacyError> {
        match given {
            Some(seed) => Ok(seed.clone()),
            None => Ok(Self {
                key: random_key()?,
                is_lasting: false,
            }),
        }
    }

    /// Returns bytes that differ for each table, row and column, and do not show when the real value changes.
    pub fn noise(&self, row: Row<'_>, column: usize) -> Noise {
        let table = row.table;
        let mut hasher = blake3::Hasher::new_keyed(&self.key);
        add_part(&mut hasher, table.own_name().as_bytes());
        add_part(&mut hasher, table.columns[column].name.as_bytes());
        // In SQLite, several rows can have NULL as their primary key.
        let has_key = self.is_lasting
            && !table.primary.is_empty()
            && (table.primary.iter()).all(|&part| matches!(row.value(part), Ok(Some(_))));
        hasher.update(&[u8::from(has_key)]);
        if has_key {
            for &part in &table.primary {
                add_part(&mut hasher, row.field(part));
            }
        } else {
            hasher.update(&row.number.to_le_bytes());
        }
        Noise(hasher.finalize_xof())
    }
}

impl Noise {
    pub fn bytes<const N: usize>(&mut self) -> [u8; N] {
        let mut bytes = [0; N];
        self.0.fill(&mut bytes);
        bytes
    }
}

/// Hashes bytes with their length, so that they cannot run into the next part.
pub(crate) fn add_part(hasher: &mut blake3::Hasher, part: &[u8]) {
    hasher.update(&(part.len() as u64).to_le_bytes());
    hasher.update(part);
}
