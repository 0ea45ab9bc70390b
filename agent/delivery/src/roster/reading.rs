//! Reads what has happened in a hosted home since a checkpoint. Takes no lock, and writes nothing.

use std::{
    collections::{BTreeMap, VecDeque},
    error::Error,
    io, iter,
    path::{Path, PathBuf},
    thread,
};

use cid::Cid;
use memchr::memmem;
use protocol::log::{
    entry::{Action, EntryFields, Outcome, UnverifiedEntry},
    keys::Validity,
    tree,
};
use snapshot::home::lacks_recipients;
use store::log::{BUNDLE_WIDTH, Head, LogReader};
use system::{OsError, Status};
use tlog::LogError;

use super::{Cause, PERIODS, Result, Subscriber};
use crate::{
    DeliveryError, Fingerprint, Promise, TenantLog,
    account_state::State,
    files, forgetting,
    format::entries::Receipt,
    homes,
    rules::{Delivery, Promised},
};

/// Number of the newest receipts that one reading verifies.
const RECEIPTS_MAX: usize = 512;

pub(super) enum Reading {
    Defect(Cause),
    /// The log does not continue the checkpoint.
    Behind,
    Sound(Box<Facts>),
}

pub(super) struct Facts {
    pub(super) account: State,
    /// True if a restore went on during the reading. The account can then lack subscribers whose nodes have yet to return.
    pub(super) was_paused: bool,
    pub(super) has_key: bool,
    /// `None` if the settings cannot be read.
    pub(super) is_suspended: Option<bool>,
    pub(super) has_invalid_settings: bool,
    pub(super) lacks_settings: bool,
    pub(super) log: Option<([u8; 32], Head)>,
    pub(super) news: News,
    /// Plans whose newest delivery only former nodes have confirmed. Empty unless a subscription has just ended.
    pub(super) unconfirmed: Vec<String>,
}

/// Contents of the entries after the checkpoint.
#[derive(Default)]
pub(super) struct News {
    /// Number of deliveries of each plan, and the newest of them.
    pub(super) deliveries: BTreeMap<String, (u64, VecDeque<Delivery>)>,
    pub(super) promises: Vec<Promised>,
    /// Receipts with the entry that they confirm, and the time of their arrival.
    pub(super) receipts: Vec<(Cid, Receipt, u64)>,
    pub(super) subscribers: BTreeMap<Fingerprint, Subscriber>,
    /// Snapshots that can be the newest delivery of a plan: true if one was last imported from a file, and false if it was last forgotten.
    pub(super) is_present: BTreeMap<Cid, bool>,
    /// True if the reading began with the first entry, and so knows all deliveries.
    is_whole: bool,
    has_revocation: bool,
    unverified_receipts: VecDeque<EntryFields>,
}

/// Returns a value that changes with each file that [`read`] uses. Returns `None` if the home is gone.
pub(super) fn stamp(home: &Path) -> Option<Vec<u8>> {
    home.join("node.key").metadata().ok()?;
    let log = tlog::paths::own_dir(home);
    let mut stamp = Vec::new();
    for file in [
        State::path(home),
        home.join(homes::SETTINGS),
        files::path(home, "row.json"),
        forgetting::path(home),
        home.join("recipients.txt"),
        log.join("checkpoint"),
        tlog::hosted::pause_file(home),
        log,
    ] {
        let values = Status::of(file).map_or([0; 3], |file| {
            [file.inode, file.size, file.changed.packed()]
        });
        stamp.extend(values.map(u64::to_le_bytes).as_flattened());
    }
    Some(stamp)
}

/// Returns the [`stamp`] of each home. With thousands of homes, these take half the time of a view, so two threads share them.
pub(super) fn stamps(homes: &[PathBuf]) -> Vec<Option<Vec<u8>>> {
    const SHARED_HOMES_MIN: usize = 100;
    let of = |part: &[PathBuf]| Vec::from_iter(part.iter().map(|home| stamp(home)));
    if homes.len() < SHARED_HOMES_MIN {
        return of(homes);
    }
    let (first, second) = homes.split_at(homes.len() / 2);
    thread::scope(|scope| {
        let Ok(helper) = thread::Builder::new().spawn_scoped(scope, || of(second)) else {
            return of(homes);
        };
        let mut stamps = of(first);
        stamps.extend(helper.join().expect("a stamp causes no panic"));
        stamps
    })
}

/// Returns true if a home gets deliveries, or has the traces of an account that got some.
pub(super) fn is_tenant(home: &Path) -> bool {
    let has = |name| files::path(home, name).exists();
    !State::read(home).is_ok_and(|state| state.is_blank()) || (has("account.lock") && has("files"))
}

/// Returns the hash of the first entry in the log of a home.
pub(super) fn identity(home: &Path) -> Option<[u8; 32]> {
    tlog::open_own(home).ok()??.node(0, 0).ok()
}

/// Reads a home from `head` on, which is the size and root of a checkpoint. Fails only for lack of file
/// descriptors, or if the shared state cannot be reached: other errors are defects of the home.
pub(super) fn read(home: &Path, head: Option<(u64, [u8; 32])>) -> Result<Reading> {
    let _visit = homes::visit(home)?;
    let defect = |error, cause| {
        if lacks_descriptors(&error) || store::backing::is_outage(&error) {
            return Err(error);
        }
        Ok(Reading::Defect(cause))
    };
    let was_paused = is_paused(home);
    match State::read(home) {
        Ok(account) if account.is_blank() => Ok(Reading::Defect(Cause::AccountGone)),
        Ok(account) => {
            read_log(home, account, head, was_paused).or_else(|error| defect(error, Cause::Damage))
        }
        Err(error) => defect(error, Cause::AccountDamaged),
    }
}

fn is_paused(home: &Path) -> bool {
    tlog::hosted::pause_file(home).exists()
}

fn read_log(
    home: &Path,
    account: State,
    head: Option<(u64, [u8; 32])>,
    was_paused: bool,
) -> Result<Reading> {
    let mut facts = Box::new(Facts {
        account,
        has_key: !lacks_recipients(home),
        is_suspended: homes::suspension(home),
        has_invalid_settings: !homes::has_known_settings(home),
        lacks_settings: !home.join(homes::SETTINGS).exists(),
        was_paused,
        log: None,
        news: News::default(),
        unconfirmed: Vec::new(),
    });
    let Some(log) = tlog::open_own(home)? else {
        return Ok(head.map_or(Reading::Sound(facts), |_| Reading::Behind));
    };
    if let Some((size, root)) = head
        && (log.head().size < size
            || tree::root(size, |level, index| log.node(level, index))? != root)
    {
        return Ok(Reading::Behind);
    }
    facts.news = News::read(&log, head.map_or(0, |(size, _)| size))?;
    if facts.news.has_revocation {
        facts.unconfirmed = TenantLog::abridged(home, &log)?.unconfirmed_plans();
    }
    // After the log, because the file is newer than any entry about the same snapshot.
    let unlogged = forgetting::roots(home)?.into_iter();
    (facts.news.is_present).extend(unlogged.map(|root| (root, false)));
    facts.log = Some((log.node(0, 0)?, log.head().clone()));
    facts.was_paused |= is_paused(home);
    Ok(Reading::Sound(facts))
}

impl News {
    fn read(log: &LogReader, from: u64) -> Result<Self> {
        let mut news = Self {
            is_whole: from == 0,
            ..Self::default()
        };
        let size = log.head().size;
        // Most entries need no parsing, and most readings no keys.
        let words =
            ["deliver", "promise", "subscribe", "forget", "car.import"].map(memmem::Finder::new);
        let mut keys = None;
        for first in (from..size).step_by(BUNDLE_WIDTH as usize) {
            let entries = log.entries(first..size.min(first + BUNDLE_WIDTH))?;
            for (index, bytes) in (first..).zip(entries) {
                if words.iter().all(|word| word.find(&bytes).is_none()) {
                    continue;
                }
                let known = keys.take().map_or_else(|| tlog::key_history(log), Ok)?;
                let entry = UnverifiedEntry::parse(&bytes)
                    .map_err(|reason| LogError::Entry { index, reason })?;
                if keys.insert(known).validity(index) == Validity::Valid {
                    news.add(entry.cid(), entry.fields_unverified());
                }
            }
        }
        let verify = |fields: EntryFields| {
            let (entry, receipt) = Receipt::verify(&fields.actor, &fields.subject)?;
            Some((entry, receipt, fields.time_ms))
        };
        news.receipts = news
            .unverified_receipts
            .drain(..)
            .filter_map(verify)
            .collect();
        Ok(news)
    }

    fn add(&mut self, entry: Cid, fields: &EntryFields) {
        let EntryFields { seq, time_ms, .. } = *fields;
        let (Outcome::Ok, Some(first)) = (fields.outcome, fields.subject.first()) else {
            return;
        };
        let fingerprint = Fingerprint::of(first);
        self.has_revocation |= fields.action == Action::UNSUBSCRIBE;
        if let Some(delivery) = Delivery::of(entry, fields) {
            let (count, newest) = self.deliveries.entry(delivery.plan.clone()).or_default();
            *count += 1;
            push_bounded(newest, delivery, PERIODS + 1);
        } else if fields.action == Action::DELIVER_RECEIPT {
            push_bounded(&mut self.unverified_receipts, fields.clone(), RECEIPTS_MAX);
        } else if fields.action == Action::FORGET || fields.action == Action::CAR_IMPORT {
            let is_newest = |root: &Cid| {
                let mut newest = self.deliveries.values().filter_map(|(_, all)| all.back());
                newest.any(|one| one.root == *root)
            };
            let roots = fields.subject.iter().copied();
            let roots = roots.filter(|root| !self.is_whole || is_newest(root));
            let is_present = fields.action == Action::CAR_IMPORT;
            self.is_present.extend(roots.map(|root| (root, is_present)));
        } else if fields.action == Action::PROMISE
            && let Some((plan, promise)) = Promise::parse(&fields.subject)
        {
            self.promises.push(Promised {
                seq,
                time_ms,
                plan,
                promise,
            });
        } else if fields.action == Action::SUBSCRIBE {
            let subscriber = Subscriber {
                fingerprint,
                node: fields.actor.clone(),
                since_ms: time_ms,
                revoked_ms: None,
            };
            self.subscribers.insert(fingerprint, subscriber);
        } else if fields.action == Action::UNSUBSCRIBE
            && let Some(subscriber) = self.subscribers.get_mut(&fingerprint)
        {
            subscriber.revoked_ms = Some(time_ms);
        }
    }
}

fn push_bounded<T>(queue: &mut VecDeque<T>, item: T, len_max: usize) {
    if queue.len() == len_max {
        queue.pop_front();
    }
    queue.push_back(item);
}

fn lacks_descriptors(error: &DeliveryError) -> bool {
    iter::successors(error.source(), |&error| error.source())
        .filter_map(|error| OsError::of(error.downcast_ref::<io::Error>()?))
        .any(OsError::lacks_descriptors)
}
