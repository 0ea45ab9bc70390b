//! The subscriber's part after a restore of the server: it returns the entries that the server lacks.

use std::path::Path;

use serde_bytes::ByteBuf;
use snapshot::home::Home;
use store::log::{BUNDLE_WIDTH, LogReader};

use crate::{
    DeliveryError,
    client::{Client, unexpected},
    format::wire::{Answer, Ask, Offer},
    subscription::Subscription,
};

/// Size in bytes at which a request takes no further entry. The transports allow 56 KiB.
const OFFER_FILL: usize = 40 << 10;

/// Shows the server the copy of its log from an index on, and sends all entries that it wants.
pub(crate) fn offer(
    home: &Path,
    subscription: &Subscription,
    log: &LogReader,
    client: &Client,
    mut first: u64,
) -> Result<(), DeliveryError> {
    let size = log.head().size;
    let mut recipients = subscription.keys.accepted.clone();
    if recipients.is_empty() {
        let present = Home::open(home)?.default_recipients()?;
        recipients.extend(present.strings().map(str::to_owned));
    }
    let mut wanted = 0;
    loop {
        let mut len = recipients.iter().map(String::len).sum::<usize>();
        let mut entries = Vec::new();
        for entry in log.entries(first..size.min(first + BUNDLE_WIDTH))? {
            len += entry.len();
            if len > OFFER_FILL && entries.len() > 1 {
                break;
            }
            entries.push(ByteBuf::from(entry));
        }
        let offer = Offer {
            checkpoint: log.head().note.clone().into(),
            first,
            entries,
            recipients: recipients.clone(),
        };
        match client.ask(Ask::Restore(offer))? {
            Answer::Done => return Ok(()),
            Answer::Wanted(next) if wanted < next && next < size => wanted = next,
            _ => return Err(unexpected()),
        }
        // Include the last common entry, so that the server can detect a fork.
        first = wanted - 1;
    }
}
