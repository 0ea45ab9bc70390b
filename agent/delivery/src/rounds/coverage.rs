//! Remembers which round first covered each entry of a tenant's log, so that the witnesses of the rounds confirm its times.

use std::{
    io,
    path::{Path, PathBuf},
};

use protocol::log::policy::Policy;
use store::{log::LogReader, private_file};
use system::files::FileExt;
use tlog::WitnessedTimes;

use super::reading;
use crate::{DeliveryError, TenantLog, files, replica::Replica};

/// A record has the index of a round, and the number of entries that its leaf covers.
const RECORD_LEN: u64 = 16;

/// Sizes of a tenant's log, in ascending order, each with the earliest time by which witnesses had seen a round over it.
#[derive(Debug, Default)]
pub struct Coverage(Vec<(u64, u64)>);

impl Coverage {
    /// Reads the results of a subscriber's checks. A forked log of rounds confirms nothing.
    pub fn read(
        home: &Path,
        log: &LogReader,
        history: &TenantLog,
        policy: &Policy,
    ) -> Result<Self, DeliveryError> {
        let mut steps = Vec::new();
        for key in &history.rounds {
            let replica = Replica::in_home(home, key.name())?;
            let (Some(rounds), None) = (replica.reader()?, replica.fork()?) else {
                continue;
            };
            let times = WitnessedTimes::read(policy, replica.directory(), &rounds)?;
            let records = files::read(&path(&replica, log)?)?.unwrap_or_default();
            for record in records.as_chunks::<8>().0.as_chunks::<2>().0 {
                let [round, size] = record.map(u64::from_be_bytes);
                steps.extend(times.seen_ms(round).map(|time_ms| (size, time_ms)));
            }
        }
        steps.sort_unstable();
        for next in (1..steps.len()).rev() {
            steps[next - 1].1 = steps[next - 1].1.min(steps[next].1);
        }
        Ok(Self(steps))
    }

    /// Returns the time by which a quorum had seen a round that covers the entry with an index.
    #[must_use]
    pub fn seen_ms(&self, index: u64) -> Option<u64> {
        Some(
            self.0
                .get(self.0.partition_point(|(size, _)| *size <= index))?
                .1,
        )
    }
}

/// Notes that a round has a true leaf over the first `size` entries of a log. The caller holds the lock of the subscriptions.
pub(super) fn record(
    replica: &Replica,
    log: &LogReader,
    round: u64,
    size: u64,
) -> Result<(), DeliveryError> {
    let path = path(replica, log)?;
    let append = || -> io::Result<()> {
        let file = private_file().create(true).truncate(false).open(&path)?;
        // This overwrites the rest of a torn record.
        let end = file.metadata()?.len() / RECORD_LEN * RECORD_LEN;
        file.write_all_at([round, size].map(u64::to_be_bytes).as_flattened(), end)?;
        file.sync_data()?;
        store::backing::commit(&path)
    };
    append().map_err(DeliveryError::io("write", &path))
}

fn path(replica: &Replica, log: &LogReader) -> Result<PathBuf, DeliveryError> {
    let label = reading::label(replica.origin(), log)?;
    Ok(replica.directory().join(format!("covers-{label}")))
}
