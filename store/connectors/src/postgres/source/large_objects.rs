//! Exports large objects as single-line statements that create them with the same ids.

use std::collections::BTreeSet;

use protocol::manifest::{SourceWarning, WarningKind};
use snapshot::{
    source::SourceError,
    writing::{SnapshotWriter, Stopped, StreamDecl},
};

use super::{encoding::StreamEncoding, error::failed};
use crate::postgres::{client::Client, name::literal};

/// Number of bytes of an object in one statement.
const CHUNK_SIZE: usize = 128 << 10;
/// Number of objects to list at once.
const BATCH: usize = 1000;

/// Returns a warning that the large objects are left out, if there are any.
pub(super) fn warn_if_any(client: &mut Client) -> Result<Option<SourceWarning>, SourceError> {
    let sql = "SELECT oid FROM pg_largeobject_metadata LIMIT 1";
    let found = client.optional::<u32>(sql);
    let found = found.map_err(failed("cannot list the large objects"))?;
    Ok(found.map(|_| {
        WarningKind::MissingRows
            .with("large objects were left out, because they belong to no table")
    }))
}

/// Writes the stream of large objects, if there are any.
pub(super) fn read(
    client: &mut Client,
    decl: StreamDecl,
    encoding: &StreamEncoding,
    output: &SnapshotWriter,
) -> Result<(), SourceError> {
    if warn_if_any(client)?.is_none() {
        return Ok(());
    }
    let mut writer = output.stream(decl);
    statements(client, encoding, None, &mut |statement| {
        writer.write(statement)
    })?;
    Ok(writer.finish(b"")?)
}

/// Passes the statements that create the large objects to `write`: all of them, or the `wanted` ones.
pub(super) fn statements(
    client: &mut Client,
    encoding: &StreamEncoding,
    wanted: Option<&BTreeSet<u32>>,
    write: &mut dyn FnMut(&[u8]) -> Result<(), Stopped>,
) -> Result<(), SourceError> {
    let cannot = || failed("cannot read the large objects");
    let mut last = 0u32;
    loop {
        let objects = client.query(&format!(
            "SELECT oid, obj_description(oid, 'pg_largeobject') FROM pg_largeobject_metadata
             WHERE oid > '{last}' ORDER BY oid LIMIT {BATCH}"
        ));
        let objects = objects.map_err(cannot())?;
        for row in &objects {
            let oid: u32 = row.get(0).map_err(cannot())?;
            last = oid;
            if wanted.is_some_and(|wanted| !wanted.contains(&oid)) {
                continue;
            }
            write(format!("SELECT pg_catalog.lo_create({oid});\n").as_bytes())?;
            for offset in (0u64..).step_by(CHUNK_SIZE) {
                let sql = format!("SELECT encode(lo_get('{oid}', {offset}, {CHUNK_SIZE}), 'hex')");
                let digits: String = client.value(&sql).map_err(cannot())?;
                if !digits.is_empty() {
                    let put =
                        format!("SELECT pg_catalog.lo_put({oid}, {offset}, '\\x{digits}');\n");
                    write(put.as_bytes())?;
                }
                if digits.len() < 2 * CHUNK_SIZE {
                    break;
                }
            }
            if let Some(comment) = row.get::<Option<String>>(1).map_err(cannot())? {
                let line = format!("COMMENT ON LARGE OBJECT {oid} IS {};\n", literal(&comment));
                write(&encoding.text(&line).map_err(cannot())?)?;
            }
        }
        if objects.len() < BATCH {
            return Ok(());
        }
    }
}
