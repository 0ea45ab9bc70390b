//! Lengthens a log as frequent rounds would: `fill_log deliveries|received|rounds HOME COUNT`.
//!
//! HOME is that of a hosted tenant, of its node, or of the server. The new entries imitate the newest of their kind, but their
//! snapshots and changes do not exist. So `sync` treats the deliveries as thinned, and an audit shows the rounds as lost.

use std::{env, error::Error, ops::Range, path::Path};

use delivery::{format::round::Round, rounds::RoundLog};
use protocol::log::entry::Action;
use snapshot::home::Home;
use tlog::{Event, OwnLog, now_ms, pick_newest, statement::stored::digest};

const USAGE: &str = "usage: fill_log deliveries|received|rounds HOME COUNT";
/// Number of entries for each checkpoint.
const BATCH: usize = 4096;
const SESSION: [u8; 16] = *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f";

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [kind, home, count] = arguments.as_slice() else {
        return Err(USAGE.into());
    };
    let home = Path::new(home);
    let count: u64 = count.parse()?;
    match kind.as_str() {
        "deliveries" => add_snapshots(home, &Action::DELIVER, count),
        "received" => add_snapshots(home, &Action::RECEIVE, count),
        "rounds" => add_rounds(home, count),
        _ => Err(USAGE.into()),
    }
}

/// Adds entries whose first two subjects, the snapshot and its contents or entry, are new each time.
fn add_snapshots(home: &Path, action: &Action, count: u64) -> Result<(), Box<dyn Error>> {
    let home = Home::open(home)?;
    let newest = pick_newest(&home, action, |entry| {
        Some((entry.seq, entry.subject.clone()))
    })?;
    let (seq, model) = newest.ok_or("the log has no entry to imitate")?;
    append(&home, seq..seq + count, |number| {
        let mut subject = model.clone();
        subject[..2].fill(digest(&number.to_be_bytes()));
        Event {
            subject,
            ..Event::success(action.clone())
        }
    })
}

fn add_rounds(server: &Path, count: u64) -> Result<(), Box<dyn Error>> {
    let log = RoundLog::open(server)?.ok_or("the home has no log of rounds")?;
    let home = log.home()?;
    let model = pick_newest(&home, &Action::ROUND, Round::of)?.ok_or("the log has no round")?;
    append(&home, model.seq..model.seq + count, |base| Event {
        subject: Round { base, ..model }.subjects(),
        ..Event::success(Action::ROUND)
    })?;
    // The next round then caches its leaves. Otherwise the server would read the new entries for up to 16 rounds.
    Ok(log.forget_cache()?)
}

fn append(
    home: &Home,
    numbers: Range<u64>,
    event: impl Fn(u64) -> Event,
) -> Result<(), Box<dyn Error>> {
    let log = OwnLog::new(home, SESSION);
    let end = numbers.end;
    for first in numbers.step_by(BATCH) {
        let events: Vec<Event> = (first..end).take(BATCH).map(&event).collect();
        log.record(now_ms(), &events)?;
    }
    Ok(())
}
