//! Fills the log of a home for timing an audit: `audit_home HOME [ENTRIES]`.
//!
//! Each night has an export, a pin with its holder, and 98 peers that fetch the new snapshot. So each entry shows another copy.

use std::{env, error::Error, path::Path};

use protocol::{
    block::{raw_cid, sha256},
    log::entry::Action,
};
use snapshot::home::Home;
use tlog::{Event, OwnLog, clear_details::HOLDER, now_ms};

const PEERS: usize = 98;
const SESSION: [u8; 16] = *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f";

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = env::args().skip(1);
    let home = Home::open(Path::new(
        &arguments.next().ok_or("usage: audit_home HOME [ENTRIES]")?,
    ))?;
    let entries: usize = arguments
        .next()
        .map_or(Ok(100_000), |count| count.parse())?;
    for night in 0..entries.div_ceil(PEERS + 2) {
        let event = |action| Event {
            subject: vec![raw_cid(&sha256(&night.to_le_bytes()))],
            ..Event::success(action)
        };
        let pin = Event {
            details: vec![(HOLDER, "http://kubo.example:5001".to_owned())],
            ..event(Action::PIN)
        };
        let mut events = vec![event(Action::EXPORT), pin];
        events.extend((0..PEERS).map(|peer| Event {
            peer: Some(format!("12D3KooW{peer:044}")),
            ..event(Action::SERVE)
        }));
        OwnLog::new(&home, SESSION).record(now_ms(), &events)?;
    }
    Ok(())
}
