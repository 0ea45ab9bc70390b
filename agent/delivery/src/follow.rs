//! Keeps a verified copy of the operator's log in the home of a subscriber.

use std::{collections::HashSet, path::Path};

use protocol::log::{chain::Chain, checkpoint::UnverifiedCheckpoint};
use store::{
    Disk,
    log::{LogReader, LogWriter},
};
use tlog::{
    LogError,
    excerpt::contradiction,
    state::{continue_chain, is_control},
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
    let (mut writer, _) = LogWriter::open(&directory, is_control)?;
    let known = writer.reader()?;
    let keys = known.as_ref().map(tlog::key_history).transpose()?;
    let mut chain = keys.map(Chain::resume);
    loop {
        let (have, waits) = (writer.size(), false);
        let from = have.saturating_sub(1);
        let Answer::Log {
            checkpoint,
            first,
            entries,
            since,
        } = client.ask(Ask::Log { from, waits })?
        else {
            return Err(unexpected());
        };
        let checkpoint = UnverifiedCheckpoint::parse(&checkpoint).map_err(|_| NOT_THE_LOG)?;
        let size = checkpoint.checkpoint_unverified().size();
        let mut entries = entries.into_iter().map(serde_bytes::ByteBuf::into_vec);
        if have > 0 {
            let overlap = entries.next().ok_or(NOT_THE_LOG)?;
            if let Some(known) = known.as_ref().filter(|log| first < log.head().size) {
                compare(home, subscription, known, client, first, &overlap)?;
            }
        }
        let new = continue_chain(&mut chain, entries.collect(), size.saturating_sub(have))?;
        let keys = chain.as_ref().map(Chain::keys).ok_or(NOT_THE_LOG)?;
        if keys.origin().as_str() != subscription.origin() {
            return Err(NOT_THE_LOG);
        }
        if !new.is_empty() {
            writer.stage(&new)?;
        }
        if writer.size() < size && !new.is_empty() {
            continue;
        }
        let (_, signed) = keys.verify(&checkpoint).map_err(|_| NOT_THE_LOG)?;
        if size < have && !client.is_at_server() {
            return Ok((known.ok_or(NOT_THE_LOG)?, since));
        }
        if size < have {
            return Err(DeliveryError::RolledBack { size, seen: have });
        }
        if writer.size() != size || *signed.checkpoint().root() != writer.root() {
            return Err(NOT_THE_LOG);
        }
        if writer.head().is_none_or(|head| head.size < size) {
            let note = signed.to_string();
            writer.publish(note.as_bytes())?;
            tlog::witness_journal::append(&subscription.log_directory(home), note.as_bytes())?;
        }
        return Ok((writer.reader()?.ok_or(LogError::Empty)?, since));
    }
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
