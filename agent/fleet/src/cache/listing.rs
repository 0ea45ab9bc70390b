//! The path and the version of every home, kept current by one query for all that has changed.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    io,
    sync::Mutex,
};

use sql::params;

use super::names;
use crate::{lock, session::Session};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Listed {
    pub(super) id: i64,
    pub(super) version: i64,
    pub(super) revision: i64,
}

#[derive(Default)]
pub(super) struct Listing(Mutex<Homes>);

#[derive(Default)]
struct Homes {
    by_path: BTreeMap<String, Listed>,
    /// The newest revision of each home, with its path at that time.
    by_id: HashMap<i64, (i64, Option<String>)>,
    /// Revision up to which all commits are known.
    complete_to: i64,
    /// Paths whose directories may be behind.
    pending: BTreeSet<String>,
}

impl Listing {
    pub(super) fn poll(&self, session: &Session) -> io::Result<()> {
        let since = lock(&self.0).complete_to;
        let changed: Vec<(Option<String>, Listed)> = session.ask(|connection| {
            let rows = connection.query(
                "SELECT path, id, version, revision FROM souverain.changed_homes(?1, ?2, ?3)",
                params![since, session.generation, session.seen().revision],
            )?;
            let parse = |row: &sql::Row| {
                Ok((
                    row.get(0)?,
                    Listed {
                        id: row.get(1)?,
                        version: row.get(2)?,
                        revision: row.get(3)?,
                    },
                ))
            };
            rows.iter().map(parse).collect()
        })?;
        let mut homes = lock(&self.0);
        for (path, listed) in changed {
            session.see(listed.revision);
            homes.complete_to = homes.complete_to.max(listed.revision);
            // A path is authenticated only when its home is read.
            let is_home = |path: &String| {
                names::is_plain(path) && names::split(path) == Some((path.as_str(), ""))
            };
            homes.record(path.filter(is_home), listed);
        }
        Ok(())
    }

    /// Records a commit of this process.
    pub(super) fn record(&self, path: Option<&str>, listed: Listed) {
        lock(&self.0).record(path.map(str::to_owned), listed);
    }

    pub(super) fn find(&self, path: &str) -> Option<Listed> {
        lock(&self.0).by_path.get(path).copied()
    }

    pub(super) fn pending(&self) -> Vec<String> {
        lock(&self.0).pending.iter().cloned().collect()
    }

    /// Records that the directory of a path has followed `listed`.
    pub(super) fn settle(&self, path: &str, listed: Option<Listed>) {
        let mut homes = lock(&self.0);
        if homes.by_path.get(path).copied() == listed {
            homes.pending.remove(path);
        }
    }

    pub(super) fn revisions(&self, directory: &str) -> BTreeMap<String, u64> {
        let child = |(path, listed): (&String, &Listed)| {
            let (parent, name) = path.rsplit_once('/')?;
            (parent == directory).then(|| (name.to_owned(), listed.revision.unsigned_abs()))
        };
        lock(&self.0).by_path.iter().filter_map(child).collect()
    }
}

impl Homes {
    /// Accepts the answers of concurrent queries in any order.
    fn record(&mut self, path: Option<String>, listed: Listed) {
        if self
            .by_id
            .get(&listed.id)
            .is_some_and(|(revision, _)| *revision >= listed.revision)
        {
            return;
        }
        if let Some((_, Some(old))) = self
            .by_id
            .insert(listed.id, (listed.revision, path.clone()))
            && self
                .by_path
                .get(&old)
                .is_some_and(|there| there.id == listed.id)
        {
            self.by_path.remove(&old);
            self.pending.insert(old);
        }
        if let Some(path) = path.filter(|path| {
            self.by_path
                .get(path)
                .is_none_or(|there| there.revision < listed.revision)
        }) {
            self.by_path.insert(path.clone(), listed);
            self.pending.insert(path);
        }
    }
}
