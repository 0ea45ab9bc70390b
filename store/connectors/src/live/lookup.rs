//! Asks the target for the old versions of some rows. Scattered rows cost far less there than in the previous delivery.

use std::ops::Range;

use tables::rows::RowCodec;

use super::{state::Record, target::Target};
use crate::load::dialect::list;

/// Number of keys in a query.
const BATCH_LEN: usize = 500;

/// Table in the target.
pub(super) struct Lookup<'a> {
    pub(super) target: &'a mut Target,
    pub(super) name: &'a str,
    pub(super) record: &'a Record,
}

impl Lookup<'_> {
    /// Returns the lines of the rows that have the keys of `lines`, if they have `size` bytes. The tenant can have edited them.
    pub(super) fn same_keys(
        &mut self,
        codec: &RowCodec,
        lines: &[&[u8]],
        size: u64,
    ) -> Option<Vec<u8>> {
        let Record { key, columns, .. } = self.record;
        if key.is_empty() || !codec.names.iter().all(|name| columns.contains_key(name)) {
            return None;
        }
        let positions = key
            .iter()
            .map(|name| codec.names.iter().position(|other| other == name));
        let positions: Vec<usize> = positions.collect::<Option<_>>()?;
        let target = &mut *self.target;
        let select = format!(
            "SELECT {} FROM {}{} WHERE ({}) IN",
            target.columns("", &codec.names),
            target.dialect.words().only,
            target.table(self.name),
            target.columns("", key)
        );
        let mut found = Vec::new();
        let mut fields: Vec<Range<usize>> = Vec::new();
        for batch in lines.chunks(BATCH_LEN) {
            let mut keys = Vec::new();
            for line in batch {
                codec.split(line, &mut fields).ok()?;
                let literals = positions.iter().map(|&at| {
                    let value = codec.decode(&line[fields[at].clone()]).ok()??;
                    (!value.text.contains('\0')).then(|| target.dialect.literal(&value.text))
                });
                keys.push(format!("({})", list(literals.collect::<Option<Vec<_>>>()?)));
            }
            let query = format!("{select} ({})", list(keys));
            let rest = size.checked_sub(found.len() as u64)?;
            found.extend(target.dialect.lines(&mut *target.session, &query, rest)?);
        }
        (found.len() as u64 == size).then_some(found)
    }
}
