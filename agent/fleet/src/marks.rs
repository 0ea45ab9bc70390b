//! Records in the bucket how far the database has come, because a restored database cannot know that it is behind.

use std::io;

use sql::{Connection, params};

use crate::bucket::Bucket;

const PREFIX: &str = "marks/";

/// A commit that a server has seen. Its name is its whole content, so a slow writer cannot replace a later mark.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Mark {
    /// Number of restores.
    pub(crate) epoch: i64,
    pub(crate) revision: i64,
}

impl Mark {
    pub(crate) fn write(self, bucket: &Bucket) -> io::Result<()> {
        bucket.put(&self.name(), b"\n".to_vec())
    }

    pub(crate) fn delete(self, bucket: &Bucket) -> io::Result<()> {
        bucket.delete(&self.name())
    }

    /// Begins a new generation if the database lacks this commit, or is a copy.
    pub(crate) fn detect_restore(self, connection: &dyn Connection) -> Result<(), sql::Error> {
        connection.execute(
            "SELECT souverain.detect_restore(?1, ?2)",
            params![self.epoch, self.revision],
        )?;
        Ok(())
    }

    /// Returns all marks, oldest first.
    pub(crate) fn list(bucket: &Bucket) -> io::Result<Vec<Self>> {
        let mut marks: Vec<Self> = bucket
            .list(PREFIX)?
            .iter()
            .filter_map(|name| Self::parse(name))
            .collect();
        marks.sort_unstable();
        Ok(marks)
    }

    fn name(self) -> String {
        format!("{PREFIX}{:06}-{:016}", self.epoch, self.revision)
    }

    fn parse(name: &str) -> Option<Self> {
        let (epoch, revision) = name.strip_prefix(PREFIX)?.split_once('-')?;
        let mark = Self {
            epoch: epoch.parse().ok()?,
            revision: revision.parse().ok()?,
        };
        (mark.name() == name).then_some(mark)
    }
}
