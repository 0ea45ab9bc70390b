//! Reads the commits that a cached home lacks, and checks them before any file is written.

use std::io;

use sql::{Connection, Row, params};

use super::{
    content::{Content, Header, Spool, Update},
    home::{CachedHome, Changes},
};
use crate::{
    keys::Key,
    session::{Failure, Session, transaction},
};

const CHUNKS_PER_QUERY: usize = 512;

/// Returns the newest version with its changes, or `None` if the home has left its path.
pub(super) fn download(
    session: &Session,
    key: &Key,
    home: &CachedHome,
) -> io::Result<Option<(i64, Changes)>> {
    session.ask(|connection| {
        let download = Download {
            session,
            connection,
            key,
            home,
        };
        Failure::separate(transaction(
            connection,
            "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY",
            || download.run(),
        ))
    })?
}

struct Download<'a> {
    session: &'a Session,
    connection: &'a dyn Connection,
    key: &'a Key,
    home: &'a CachedHome,
}

impl Download<'_> {
    fn run(&self) -> Result<Option<(i64, Changes)>, Failure> {
        let home = self.home;
        let rows = self.connection.query(
            "SELECT version, revision, proof FROM souverain.homes WHERE id = ?1 AND path = ?2 AND souverain.require(?3, ?4)",
            params![home.id, home.path, self.session.generation, self.session.seen().revision],
        )?;
        let Some(row) = rows.first() else {
            return Ok(None);
        };
        let version: i64 = row.get(0)?;
        let proof: Vec<u8> = row.get(2)?;
        let is_proven = |changes: &Changes| {
            version >= home.version
                && home.proof(self.key, &home.path, version, changes) == *proof.as_slice()
        };
        let mut changes = self.changed_files()?;
        if !is_proven(&changes) {
            self.add_old_deletions(&mut changes)?;
            if !is_proven(&changes) {
                return Err(self.damaged());
            }
        }
        self.session.see(row.get(1)?);
        Ok(Some((version, changes)))
    }

    fn changed_files(&self) -> Result<Changes, Failure> {
        let mut changes = self.home.no_changes();
        let query = "SELECT name, header FROM souverain.files WHERE home = ?1 AND version > ?2";
        for row in self
            .connection
            .query(query, params![self.home.id, self.home.version])?
        {
            let name: String = row.get(0)?;
            let sealed: Option<Vec<u8>> = row.get(1)?;
            let update = sealed
                .map(|sealed| self.file(&name, sealed, &mut changes.spool))
                .transpose()?;
            // This also drops the deletion of an unknown name, which nothing authenticates.
            if update.as_ref().map(|update| update.content.digest) != self.home.digest(&name) {
                changes.files.insert(name, update);
            }
        }
        Ok(changes)
    }

    /// The rows of deleted files stay only for a while.
    fn add_old_deletions(&self, changes: &mut Changes) -> Result<(), Failure> {
        let rows = self.connection.query(
            "SELECT name FROM souverain.files WHERE home = ?1 ORDER BY name",
            params![self.home.id],
        )?;
        let names = rows
            .iter()
            .map(|row| row.get(0))
            .collect::<Result<Vec<String>, _>>()?;
        let deleted = self
            .home
            .files
            .keys()
            .filter(|name| names.binary_search(name).is_err());
        changes
            .files
            .extend(deleted.map(|name| (name.clone(), None)));
        Ok(())
    }

    fn file(&self, name: &str, sealed: Vec<u8>, spool: &mut Spool) -> Result<Update, Failure> {
        let header =
            Header::decode(&self.open(name, None, sealed)?).ok_or_else(|| self.damaged())?;
        let mut chunks = self.home.chunks(name).to_vec();
        chunks.resize(header.chunks as usize, [0; 32].into());
        let mut new_chunks = Vec::new();
        let mut next = 0;
        while next < u64::from(header.chunks) {
            let rows = self.chunks_from(name, next)?;
            for row in &rows {
                let number: u64 = row.get(0)?;
                let chunk = self.open(name, Some(number), row.get(1)?)?;
                *chunks
                    .get_mut(number as usize)
                    .ok_or_else(|| self.damaged())? = blake3::hash(&chunk);
                new_chunks.push((number, spool.push(&chunk)?));
                next = number + 1;
            }
            if rows.len() < CHUNKS_PER_QUERY {
                break;
            }
        }
        Ok(Update {
            content: Content::new(&header, chunks),
            header,
            new_chunks,
            stamp: None,
        })
    }

    fn chunks_from(&self, name: &str, first: u64) -> Result<Vec<Row>, sql::Error> {
        self.connection.query(
            "SELECT number, content FROM souverain.chunks
            WHERE home = ?1 AND name = ?2 AND version > ?3 AND number >= ?4 ORDER BY number LIMIT ?5",
            params![self.home.id, name, self.home.version, first, CHUNKS_PER_QUERY as i64],
        )
    }

    fn open(&self, name: &str, chunk: Option<u64>, sealed: Vec<u8>) -> Result<Vec<u8>, Failure> {
        self.key
            .open(&self.home.place(name, chunk), sealed)
            .ok_or_else(|| self.damaged())
    }

    fn damaged(&self) -> Failure {
        let message = format!(
            "the rows of {} in the state database are damaged, or were changed without the secret",
            self.home.path
        );
        Failure::Local(io::Error::new(io::ErrorKind::InvalidData, message))
    }
}
