//! Tells the directories and buckets of a server about each entry of the log of rounds, before it is signed.
//!
//! So no node can have a round that these holders have not heard of, and a restored server need not ask each node.

use std::time::Duration;

use holders::copies::{Address, Settings};
use snapshot::home::Home;

use super::RoundLog;
use crate::server_holders::{self, within};

/// File in the folder of the server, with a hash of the origin and a size.
const FILE: &str = "rounds.txt";
const FILE_SIZE_MAX: u64 = 128;
const TIMEOUT: Duration = Duration::from_secs(5);

/// States the size that a locked log is about to have. A holder that fails delays no round; the copy of the state reports it.
pub(super) fn announce(log: &RoundLog, size: u64) {
    for mut holder in holders(log) {
        let Ok(home) = Home::open(log.server()) else {
            return;
        };
        holder.options.limit = None;
        let files = vec![(
            FILE.to_owned(),
            format!("{} {size}\n", tag(log)).into_bytes(),
        )];
        if let Err(error) = within(TIMEOUT, &home, |caller| holder.put_files(caller, files)) {
            tracing::info!(%error, holder = %holder.name, "cannot announce a round");
        }
    }
}

/// Returns the largest announced size, or `None` unless each holder has one.
pub(super) fn announced(log: &RoundLog) -> Option<u64> {
    let home = Home::open(log.server()).ok()?;
    let read = |holder: &Settings| {
        let bytes = within(TIMEOUT, &home, |caller| {
            holder.read_file_start(caller, FILE, FILE_SIZE_MAX, TIMEOUT)
        });
        String::from_utf8(bytes.ok()?)
            .ok()?
            .strip_prefix(&tag(log))?
            .trim()
            .parse()
            .ok()
    };
    let sizes: Option<Vec<u64>> = holders(log).iter().map(read).collect();
    sizes?.into_iter().max()
}

fn holders(log: &RoundLog) -> Vec<Settings> {
    let mut holders = server_holders::list(log.server());
    holders.retain(|one| matches!(one.address, Address::Directory(_) | Address::Bucket(_)));
    holders
}

/// Hides the origin, with which a holder could follow the log.
fn tag(log: &RoundLog) -> String {
    blake3::hash(log.origin().as_bytes()).to_string()
}
