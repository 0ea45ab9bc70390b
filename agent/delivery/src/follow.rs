//! Keeps a verified copy of the operator's log in the home of a subscriber.

use std::{collections::HashSet, path::Path};

use protocol::log::checkpoint::UnverifiedCheckpoint;
use serde_bytes::ByteBuf;
use store::{Disk, log::LogReader};
use tlog::{
    excerpt::{Excerpt, contains, contradiction},
    replica::{self, Keep},
};

use crate::{
    DeliveryError, TenantLog,
    client::{Client, unexpected},
    format::wire::{Answer, Ask, Refusal, Sizes},
    give_back,
    subscription::Subscription,
};

const NOT_THE_LOG: DeliveryError = DeliveryError::Invalid("a log that does not match its key");

/// Fetches the new entries. Returns the log, and the index from which the subscriber can decrypt deliveries.
///
/// A server that has lost entries gets them back first. A mirror with fewer entries is only behind.
pub fn update(
    home: &Path,
    subscription: &Subscription,
    client: &Client,
) -> Result<(LogReader, u64), DeliveryError> {
    let fetched = fetch(home, subscription, client);
    if !client.is_at_server() {
        return fetched.map_err(|error| client.attribute(error));
    }
    let size = match fetched {
        Err(DeliveryError::RolledBack { size, .. }) => size,
        // The backup of the server can be older than the subscription.
        Err(DeliveryError::Refused(Refusal::Unknown | Refusal::Pending)) => u64::MAX,
        _ => return fetched,
    };
    let Some(log) = LogReader::open(&subscription.log_directory(home))? else {
        return fetched;
    };
    let first = size.min(log.head().size).saturating_sub(1);
    match give_back::offer(home, subscription, &log, client, first) {
        Ok(()) => fetch(home, subscription, client),
        Err(error) => {
            tracing::debug!(%error, "cannot return entries to the server");
            fetched
        }
    }
}

/// Returns the history with each waiting delivery that a server or mirror can have. The caller holds the lock of the subscriptions.
pub fn history(
    home: &Path,
    subscription: &Subscription,
    log: &LogReader,
    client: &Client,
) -> Result<TenantLog, DeliveryError> {
    let (mut history, has_skipped) = subscription.skim(home, log)?;
    if has_skipped {
        history.write_cache(home, log)?;
    }
    let Some(skipped) = history.skipped.filter(|last| *last >= subscription.handled) else {
        return Ok(history);
    };
    let mut unknown = match client.ask(Ask::Kept) {
        Ok(Answer::Kept(roots)) => HashSet::from_iter(roots),
        Ok(_) | Err(DeliveryError::Refused(_)) => HashSet::new(),
        Err(error) => return Err(error),
    };
    // A mirror that is behind has replaced none of the later deliveries.
    let mut is_past = false;
    for one in &history.deliveries {
        is_past |= unknown.remove(&one.root) && one.seq > skipped;
    }
    if !is_past || !unknown.is_empty() {
        history.recall(
            log,
            subscription.handled..skipped + 1,
            is_past.then_some(&unknown),
        )?;
        history.write_cache(home, log)?;
    }
    Ok(history)
}

/// Appends the server's new entries to the local copy. Each request includes the last known entry, to detect a fork at once.
fn fetch(
    home: &Path,
    subscription: &Subscription,
    client: &Client,
) -> Result<(LogReader, u64), DeliveryError> {
    if subscription.is_forked(home)? {
        return Err(DeliveryError::Forked);
    }
    let directory = subscription.log_directory(home);
    let known = replica::open(&directory)?;
    let have = known.as_ref().map_or(0, |log| log.head().size);
    let (shown, since) = ask(subscription, client, have.saturating_sub(1))?;
    if let Some(known) = known.as_ref().filter(|_| shown.first < have) {
        let overlap = shown.entries.first().ok_or(NOT_THE_LOG)?;
        compare(home, subscription, known, client, shown.first, overlap)?;
    }

    let size = shown.size();
    if size > have {
        let entries = |next| match shown.entries_from(next) {
            [] => ask(subscription, client, next).map(|(more, _)| more.entries_from(next).to_vec()),
            entries => Ok(entries.to_vec()),
        };
        if let Some(signed) = replica::download(&directory, &shown.checkpoint, Keep::All, entries)?
        {
            tlog::witness_journal::append(&directory, signed.to_string().as_bytes())?;
        }
    }

    let log = LogReader::open(&directory)?.ok_or(NOT_THE_LOG)?;
    let keys = tlog::key_history(&log)?;
    keys.verify(&shown.checkpoint).map_err(|_| NOT_THE_LOG)?;
    if size < have && client.is_at_server() {
        Err(DeliveryError::RolledBack { size, seen: have })
    } else if size < have || contains(&log, size, shown.root())? {
        Ok((log, since))
    } else {
        Err(NOT_THE_LOG)
    }
}

/// Returns entries from an index on, or the last one of a shorter log. Also returns the index from which the subscriber can decrypt.
fn ask(
    subscription: &Subscription,
    client: &Client,
    from: u64,
) -> Result<(Excerpt, u64), DeliveryError> {
    let waits = false;
    let Answer::Log {
        checkpoint,
        first,
        entries,
        since,
    } = client.ask(Ask::Log { from, waits })?
    else {
        return Err(unexpected());
    };
    let excerpt = Excerpt {
        checkpoint: UnverifiedCheckpoint::parse(&checkpoint).map_err(|_| NOT_THE_LOG)?,
        first,
        entries: entries.into_iter().map(ByteBuf::into_vec).collect(),
    };
    if excerpt.origin() != subscription.origin() {
        return Err(NOT_THE_LOG);
    }
    Ok((excerpt, since))
}

/// Waits some seconds for a new entry. Returns true if the server's log has entries that the subscription has not handled, or is shorter.
pub fn wait(subscription: &Subscription, client: &Client) -> Result<bool, DeliveryError> {
    let (from, waits) = (subscription.handled.saturating_sub(1), true);
    match client.ask(Ask::Log { from, waits })? {
        Answer::Log { first, entries, .. } => Ok((first, entries.len()) != (from, 1)),
        _ => Err(unexpected()),
    }
}

/// Like [`wait`], but also returns true for a new round. `rounds` is the size that the server last gave for their log.
pub fn wait_for_round(
    subscription: &Subscription,
    client: &Client,
    rounds: &mut u64,
) -> Result<bool, DeliveryError> {
    let known = Sizes {
        entries: subscription.handled,
        rounds: *rounds,
    };
    match client.ask(Ask::News(known)) {
        Ok(Answer::News(sizes)) => {
            *rounds = sizes.rounds;
            Ok(sizes != known)
        }
        answer => answer.and(Err(unexpected())),
    }
}

/// Fails if the server has another entry at an index than the copy. Keeps the proof if both are signed, and tells the server.
fn compare(
    home: &Path,
    subscription: &Subscription,
    log: &LogReader,
    client: &Client,
    index: u64,
    sent: &[u8],
) -> Result<(), DeliveryError> {
    if log.entry(index)? == sent {
        return Ok(());
    }
    let fork = contradiction(log, index, sent)?.ok_or(NOT_THE_LOG)?;
    let directory = subscription.log_directory(home);
    tlog::store_fork(&Disk::default(), &directory, &fork)
        .map_err(DeliveryError::io("keep a fork proof in", &directory))?;
    // A mirror can have an entry that a thief has signed with a revoked key.
    if !client.is_at_server() && !subscription.is_forked(home)? {
        return Err(NOT_THE_LOG);
    }
    if let Err(error) = give_back::offer(home, subscription, log, client, index) {
        tracing::debug!(%error, "cannot show the server the other history");
    }
    Err(DeliveryError::Forked)
}
