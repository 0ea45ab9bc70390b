//! Hashes the share of a tenant, so that a round can tell whether it has changed.

use snapshot::omission::{Omission, OmissionKind};
use tables::schema::Table;

use super::TenantSource;
use crate::{PrivacyError, input::Row, subset::seed::add_part};

/// Sum of the hashes of rows. It is wide, because rows with equal sums are easier to find than rows with equal hashes.
#[derive(Default)]
struct RowSum([u128; 4]);

impl TenantSource<'_> {
    /// Returns a hash of the SQL, the rows, the large objects and the records, but not of files. It reads all selected rows.
    ///
    /// The hash ignores all that can differ although no data of the tenant does: the order of rows, the values of placeholders and
    /// shared sequences, and the record of rows without a tenant. It has no key, so it can confirm a guess of the content.
    pub fn content_digest(&mut self) -> Result<[u8; 32], PrivacyError> {
        let uncounted = self.input.progress.uncounted();
        let progress = std::mem::replace(&mut self.input.progress, uncounted);
        let digest = self.hash_content();
        self.input.progress = progress;
        digest
    }

    fn hash_content(&mut self) -> Result<[u8; 32], PrivacyError> {
        let mut hasher = blake3::Hasher::new_derive_key("souverain content of a tenant v1");
        for text in self.scripts.iter().chain([&self.digest]) {
            add_part(&mut hasher, text.as_bytes());
        }
        for sequence in self.sequences.own() {
            hasher.update(&sequence.value.to_le_bytes());
            hasher.update(&[u8::from(sequence.is_called)]);
        }
        let source = &self.input.database.description().source;
        let mut records = self.blanks.records(&self.schema, source);
        records.extend_from_slice(&self.gaps);
        records.extend(
            self.omissions
                .iter()
                .filter_map(stable)
                .map(|one| one.record()),
        );
        for record in records {
            add_part(&mut hasher, record.to_string().as_bytes());
        }
        let schema = self.schema.clone();
        for table in &schema.tables {
            if self.subset.has_table(table) {
                add_part(&mut hasher, table.own_name().as_bytes());
                let sum = self.sum_rows(table)?;
                hasher.update(sum.0.map(u128::to_le_bytes).as_flattened());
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

    fn sum_rows(&mut self, table: &Table) -> Result<RowSum, PrivacyError> {
        let subset = &self.subset;
        let is_plain = self.blanks.columns(table).is_empty() && !subset.has_placeholders(table);
        let mut sum = RowSum::default();
        let mut fields = Vec::new();
        let mut hasher = blake3::Hasher::new();
        subset.read(&mut self.input, table, None, |number, line| {
            hasher.reset();
            if is_plain {
                sum.add(hasher.update(line));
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
            sum.add(&hasher);
            Ok(())
        })?;
        Ok(sum)
    }
}

impl RowSum {
    fn add(&mut self, row: &blake3::Hasher) {
        let mut words = [[0; 16]; 4];
        row.finalize_xof().fill(words.as_flattened_mut());
        for (sum, word) in self.0.iter_mut().zip(words) {
            *sum = sum.wrapping_add(u128::from_le_bytes(word));
        }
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
        _ => Some(omission.clone()),
    }
}
