//! Signs the statement of a migration, and reports its result.

use std::{collections::BTreeSet, io::Write};

use protocol::{
    migration::{Migrated, Migration},
    note::NoteError,
};
use snapshot::home::Home;
use tlog::statement::migration::{self, StatementError};

use super::{Event, Finished, OnEvent, Report};
use crate::{
    Error, Session,
    restore::report::report_streams,
    text::{Printable, Size},
};

/// Maximum number of statements that a warning names.
const EXAMPLES_MAX: usize = 5;

pub(super) fn sign(session: &Session, migration: &Migration, home: &Home) -> Result<String, Error> {
    match migration::sign(migration, home.node_key()) {
        // Do not fail: the data is restored and compared.
        Err(StatementError::Note(NoteError::TooLong)) => {
            let count = migration.streams.len();
            let text = format!("cannot write the statement: {count} streams are too many for it");
            session.warn("no-statement", text)?;
            Ok(String::new())
        }
        signed => Ok(signed?),
    }
}

pub(super) fn differs(stream: &Migrated) -> bool {
    stream.restored.is_some() && !stream.is_same()
}

/// Writes the statement, and reports the result. Fails if data was left out, or differs.
pub(super) fn report(
    session: &Session,
    done: Finished,
    statement: String,
    on_event: &mut OnEvent<'_>,
) -> Result<Report, Error> {
    let (pulled, migration) = (&done.pulled, &done.migration);
    let restored = report_streams(session, &done.sources, &mut |one| {
        on_event(Event::Restored(one))
    });
    if pulled.blocks + pulled.blocks_kept > 0 {
        session.note(format!(
            "fetched {} in {} blocks",
            Size(pulled.bytes),
            pulled.blocks
        ));
    }
    let differing = migration.streams.iter().filter(|stream| differs(stream));
    let (data, schema): (Vec<_>, Vec<_>) = differing.partition(|stream| stream.is_data());
    if let Some(mut file) = done.statement_file {
        file.writer().write_all(statement.as_bytes())?;
        file.publish()?;
    }
    let report = Report {
        cid: migration.root.clone(),
        same: data.is_empty() && schema.is_empty(),
        bytes_pulled: pulled.bytes,
        statement,
    };
    on_event(Event::Compared(&report))?;
    for source in BTreeSet::from_iter(schema.iter().map(|stream| &stream.source)) {
        let own = done
            .schema_differences
            .iter()
            .filter(|(name, _)| name == source);
        let examples = String::from_iter(
            own.take(EXAMPLES_MAX)
                .map(|(_, start)| format!("; see {start}")),
        );
        let text = format!(
            "the schema of {source} differs in the target; another version of the database can cause this{examples}"
        );
        session.warn("schema-differs", Printable(&text))?;
    }
    restored?;
    if let Some(first) = data.first() {
        return Err(Error::unverified(format!(
            "{} of {} restored streams differ from the snapshot; the first is {}",
            data.len(),
            migration.streams.len(),
            Printable(&first.name)
        ))
        .with_hint(
            "the statement lists the hashes of both. Another program may have changed the \
             target meanwhile, or the target cannot store everything, such as the owners \
             of files",
        ));
    }
    Ok(report)
}
