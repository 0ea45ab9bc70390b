//! Gives the directories and buckets of a server each entry of the log of rounds, before anybody else can read it.
//!
//! The state of the server follows only later. So a restored server takes its last rounds from here, and need not ask each node.
//! In a shared state, an entry commits first: another server could otherwise sign a different one in its place.

use std::time::Duration;

use data_encoding::BASE64;
use holders::copies::{Address, Settings};
use snapshot::home::Home;
use tlog::Announce;

use super::RoundLog;
use crate::{
    DeliveryError,
    format::round::Part,
    server_holders::{self, within},
    tail::{self, Tail},
};

/// File in the folder of the server. One line has a hash of the origin and a size, and the next the encrypted end of the log.
const FILE: &str = "rounds.txt";
const FILE_SIZE_MAX: u64 = 64 << 10;
/// Number of earlier entries in the file. If the state lacks more, the checkpoint still proves that.
const ENTRIES_MAX: u64 = 16;
const TIMEOUT: Duration = Duration::from_secs(5);

impl Announce for RoundLog {
    /// A holder that fails delays no round; the copy of the state reports it.
    fn announce(&self, checkpoint: &[u8], first: u64, entries: &[&[u8]]) {
        for mut holder in holders(self) {
            holder.options.limit = None;
            let send = || -> Result<(), DeliveryError> {
                let home = Home::open(self.server())?;
                let mut log = tail::last_entries(&self.reader()?, ENTRIES_MAX)?;
                log.checkpoint = checkpoint.to_vec().into();
                if log.first + log.entries.len() as u64 == first {
                    log.entries
                        .extend(entries.iter().map(|entry| entry.to_vec().into()));
                }
                let end = tail::encrypt(
                    &home,
                    &Tail {
                        log,
                        rounds: None,
                        erasures: None,
                    },
                )?;
                let size = first + entries.len() as u64;
                let text = format!("{} {size}\n{}\n", tag(self), BASE64.encode(&end));
                let files = vec![(FILE.to_owned(), text.into_bytes())];
                store::backing::check_leases()
                    .map_err(DeliveryError::io("announce", self.path()))?;
                Ok(within(TIMEOUT, &home, |caller| {
                    holder.put_files(caller, files)
                })?)
            };
            if let Err(error) = send() {
                tracing::info!(%error, holder = %holder.name, "cannot announce a round");
            }
        }
    }
}

/// Returns the largest announced size, or `None` unless each holder has one.
pub(super) fn announced(log: &RoundLog) -> Option<u64> {
    let home = Home::open(log.server()).ok()?;
    let size = |holder: &Settings| {
        read(log, &home, holder)?
            .lines()
            .next()?
            .trim()
            .parse()
            .ok()
    };
    let sizes: Option<Vec<u64>> = holders(log).iter().map(size).collect();
    sizes?.into_iter().max()
}

/// Returns the ends of the log that the holders have, earliest first.
pub(super) fn ends(log: &RoundLog) -> Result<Vec<Part>, DeliveryError> {
    let home = Home::open(log.server())?;
    let end = |holder: &Settings| {
        let text = read(log, &home, holder)?;
        let bytes = BASE64.decode(text.lines().nth(1)?.as_bytes()).ok()?;
        Some(tail::open(&home, &bytes)?.log).filter(|end| end.origin == log.origin())
    };
    let mut ends = Vec::from_iter(holders(log).iter().filter_map(end));
    ends.sort_by_key(|end| end.first);
    Ok(ends)
}

/// Returns the text after the tag.
fn read(log: &RoundLog, home: &Home, holder: &Settings) -> Option<String> {
    let bytes = within(TIMEOUT, home, |caller| {
        holder.read_file_start(caller, FILE, FILE_SIZE_MAX, TIMEOUT)
    });
    Some(
        str::from_utf8(&bytes.ok()?)
            .ok()?
            .strip_prefix(&tag(log))?
            .to_owned(),
    )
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
