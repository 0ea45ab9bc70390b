//! Commits the changes of a home, if its session holds and nobody else has committed since.

use std::io;

use serde::Serialize;
use sql::{Connection, params};

use super::{
    content::{CHUNK_SIZE, Update},
    home::{CachedHome, Changes},
};
use crate::{
    keys::Key,
    session::{Failure, Session, first, transaction},
};

const STATEMENT_SIZE_MAX: usize = 4 << 20;
/// The home has another version, or its new path is taken.
const CONFLICTS: [&str; 2] = ["SV011", "23505"];

pub(super) struct Upload<'a> {
    pub(super) session: &'a Session,
    pub(super) key: &'a Key,
    pub(super) home: &'a CachedHome,
    /// Path of the home afterwards. `None` deletes it.
    pub(super) path: Option<&'a str>,
}

#[derive(Default)]
struct Statement<'a> {
    files: Vec<Item<'a>>,
    chunks: Vec<Item<'a>>,
    bytes: Vec<u8>,
}

#[derive(Serialize)]
struct Item<'a> {
    name: &'a str,
    number: Option<u64>,
    /// First chunk to delete.
    cut: Option<usize>,
    start: usize,
    size: Option<usize>,
}

impl Upload<'_> {
    /// Returns the new revision, or `None` after a conflict.
    pub(super) fn run(&self, changes: &mut Changes) -> io::Result<Option<i64>> {
        let size = |update: &Update| {
            update.header.tail.len() + update.new_chunks.len() * CHUNK_SIZE as usize
        };
        let is_large =
            changes.files.values().flatten().map(size).sum::<usize>() > STATEMENT_SIZE_MAX;
        self.session.insist(|connection| {
            let sent = if is_large {
                transaction(connection, "BEGIN", || {
                    self.send_all(connection, changes, STATEMENT_SIZE_MAX)
                })
            } else {
                self.send_all(connection, changes, usize::MAX)
            };
            match Failure::separate(sent) {
                Err(error) if error.code().is_some_and(|code| CONFLICTS.contains(&code)) => {
                    // A commit whose answer was lost conflicts with itself.
                    let query = "SELECT revision FROM souverain.commits WHERE proof = ?1";
                    connection
                        .value(query, params![self.proof(changes)])
                        .map(Ok)
                }
                sent => sent,
            }
        })?
    }

    fn proof(&self, changes: &Changes) -> Vec<u8> {
        let path = self.path.unwrap_or_default();
        self.home
            .proof(self.key, path, self.home.version + 1, changes)
            .as_bytes()
            .to_vec()
    }

    fn send_all(
        &self,
        connection: &dyn Connection,
        changes: &mut Changes,
        size_max: usize,
    ) -> Result<Option<i64>, Failure> {
        let proof = self.proof(changes);
        let mut statement = Statement::default();
        let send_if_full = |statement: &mut Statement<'_>| {
            if statement.bytes.len() >= size_max {
                self.send(connection, std::mem::take(statement), None)?;
            }
            Ok::<(), sql::Error>(())
        };
        for (name, update) in &changes.files {
            for &(number, position) in update.iter().flat_map(|update| &update.new_chunks) {
                let item = self.seal(
                    name,
                    Some(number),
                    Some(changes.spool.chunk(position)?),
                    &mut statement.bytes,
                );
                statement.chunks.push(item);
                send_if_full(&mut statement)?;
            }
            let count = update
                .as_ref()
                .map_or(0, |update| update.content.chunks.len());
            let mut item = self.seal(
                name,
                None,
                update.as_ref().map(|update| update.header.encode()),
                &mut statement.bytes,
            );
            item.cut = (count < self.home.chunks(name).len()).then_some(count);
            statement.files.push(item);
            send_if_full(&mut statement)?;
        }
        Ok(self.send(connection, statement, Some(proof))?)
    }

    fn seal<'a>(
        &self,
        name: &'a str,
        number: Option<u64>,
        value: Option<Vec<u8>>,
        bytes: &mut Vec<u8>,
    ) -> Item<'a> {
        let sealed = value.map(|value| self.key.seal(&self.home.place(name, number), value));
        let start = bytes.len();
        let size = sealed.as_ref().map(Vec::len);
        bytes.append(&mut sealed.unwrap_or_default());
        Item {
            name,
            number,
            cut: None,
            start,
            size,
        }
    }

    fn send(
        &self,
        connection: &dyn Connection,
        statement: Statement<'_>,
        proof: Option<Vec<u8>>,
    ) -> Result<Option<i64>, sql::Error> {
        let json =
            |items: &[Item<'_>]| serde_json::to_string(items).expect("plain structures serialize");
        first(connection.query(
            "SELECT souverain.store(?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8) WHERE souverain.require(?9, ?10)",
            params![
                self.session.id,
                self.home.id,
                self.home.version,
                self.path,
                proof,
                json(&statement.files),
                json(&statement.chunks),
                statement.bytes,
                self.session.generation,
                self.session.seen().revision,
            ],
        )?)
    }
}
