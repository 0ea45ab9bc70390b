//! Hashes the share of a tenant, so that a round can tell whether it has changed.

use protocol::manifest::{Omission, OmissionKind};
use siphasher::sip128::SipHasher13;
use tables::schema::Table;

use super::TenantSource;
use crate::{PrivacyError, input::Row, subset::seed::add_part};

impl TenantSource<'_> {
    /// Returns a hash of the SQL, the rows, the large objects and the facts of the manifest, but not of files. It reads all selected rows.
    ///
    /// The hash ignores all that can differ although no data of the tenant does: the order of rows, the values of placeholders and
    /// shared sequences, and the omission of rows without a tenant. Without the secret `key`, nobody finds rows with the same sum.
    pub fn content_digest(&mut self, key: &[u8; 32]) -> Result<[u8; 32], PrivacyError> {
        let uncounted = self.input.progress.uncounted();
        let progress = std::mem::replace(&mut self.input.progress, uncounted);
        let digest = self.hash_content(key);
        self.input.progress = progress;
        digest
    }

    fn hash_content(&mut self, key: &[u8; 32]) -> Result<[u8; 32], PrivacyError> {
        let mut hasher = blake3::Hasher::new_keyed(key);
        let row_key = blake3::derive_key("souverain rows of a tenant v1", key);
        let of_rows = SipHasher13::new_with_key(&std::array::from_fn(|at| row_key[at]));
        for text in self.scripts.iter().chain([&self.digest]) {
            add_part(&mut hasher, text.as_bytes());
        }
        for sequence in self.sequences.own() {
            hasher.update(&sequence.value.to_le_bytes());
            hasher.update(&[u8::from(sequence.is_called)]);
        }
        let omissions: Vec<Omission> = self.omissions.iter().filter_map(stable).collect();
        let facts = serde_json::json!([self.gaps, omissions, self.legend]);
        add_part(&mut hasher, facts.to_string().as_bytes());
        let schema = self.schema.clone();
        for table in &schema.tables {
            if self.subset.has_table(table) {
                add_part(&mut hasher, table.own_name().as_bytes());
                hasher.update(&self.sum_rows(table, &of_rows)?.to_le_bytes());
            }
        }
        if !self.large_objects.is_empty() {
            self.input.large_objects(true, |id, line| {
                if self.large_objects.contains(&id) {
                    hasher.update(line);
                }
                Ok(())
            })?;
        }
        Ok(hasher.finalize().into())
    }

    fn sum_rows(&mut self, table: &Table, of_rows: &SipHasher13) -> Result<u128, PrivacyError> {
        let subset = &self.subset;
        let is_plain = self.blanks.columns(table).is_empty() && !subset.has_placeholders(table);
        let mut sum = 0_u128;
        let mut add = |row: &[u8]| sum = sum.wrapping_add(of_rows.hash(row).as_u128());
        let mut fields = Vec::new();
        let mut hasher = blake3::Hasher::new();
        subset.read(&mut self.input, table, None, |number, line| {
            if is_plain {
                add(line);
                return Ok(());
            }
            let row = Row::split(table, number, line, &mut fields)?;
            let secrets = if subset.owns_secrets(table, number) {
                Vec::new()
            } else {
                self.blanks.secrets_in(row)?
            };
            for column in 0..table.columns.len() {
                if subset.hides(table, number, column) {
                    hasher.update(b"p");
                } else if let Some(secret) = secrets.iter().find(|one| one.column == column) {
                    let rest = secret.rest.as_ref().map_or("", |rest| &*rest.text);
                    add_part(hasher.update(b"s"), rest.as_bytes());
                } else {
                    add_part(hasher.update(b"v"), row.field(column));
                }
            }
            add(hasher.finalize().as_bytes());
            hasher.reset();
            Ok(())
        })?;
        Ok(sum)
    }
}

/// Returns the part of an omission that depends neither on the order of rows, nor on rows without a tenant.
fn stable(omission: &Omission) -> Option<Omission> {
    match omission.kind {
        OmissionKind::OwnerlessRows => None,
        OmissionKind::Rows => Some(Omission {
            items: Vec::new(),
            ..omission.clone()
        }),
        _ => Some(omission.for_manifest()),
    }
}
