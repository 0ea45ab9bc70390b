//! Copies of the tenant's log, and the deliveries that a disk can hold.

use std::{collections::BTreeMap, rc::Rc};

use cid::{Cid, multihash::Multihash};
use jiff::tz::TimeZone;
use protocol::{
    block::{CODEC_RAW, HASH_IDENTITY},
    capsule::Mode,
    log::entry::{Action, EntryFields, Outcome, Session, Tenant},
};
use snapshot::catalog::{ListedSnapshot, SnapshotRecord, SourceId};
use souverain_delivery::{
    Contents, TenantLog,
    periods::time,
    rules::{Holdings, Pin, Policy, retain},
};

use crate::{
    Checked,
    application::{Data, len},
    require,
};

pub(crate) const PLAN: &str = "nightly";

#[derive(Clone, Default)]
pub(crate) struct Log {
    entries: Vec<Rc<(Cid, EntryFields)>>,
    pub(crate) facts: TenantLog,
}

/// Data of a delivery.
pub(crate) struct Snapshot {
    pub(crate) data: Data,
    pub(crate) contents: Rc<Contents>,
    pub(crate) listed: ListedSnapshot,
    /// Time by the true clock.
    pub(crate) made_ms: u64,
}

/// Snapshots by the indexes of their entries.
pub(crate) type Disk = BTreeMap<u64, Rc<Snapshot>>;

/// Returns a CID that contains its text, as short subjects do.
pub(crate) fn inline(text: &str) -> Cid {
    let hash = Multihash::wrap(HASH_IDENTITY, text.as_bytes()).expect("is short");
    Cid::new_v1(CODEC_RAW, hash)
}

impl Log {
    pub(crate) fn size(&self) -> u64 {
        self.entries.len() as u64
    }

    pub(crate) fn has(&self, id: &Cid) -> bool {
        self.entries.iter().any(|entry| entry.0 == *id)
    }

    /// Appends an entry. `id` stands for its hash, and differs in each history.
    pub(crate) fn sign(
        &mut self,
        id: Cid,
        time_ms: u64,
        actor: &str,
        action: Action,
        subject: Vec<Cid>,
    ) {
        let fields = EntryFields {
            tenant: Tenant([0; 16]),
            epoch: 1,
            seq: self.size(),
            prev: self.entries.last().map(|last| last.0),
            time_ms,
            session: Session([0; 16]),
            actor: actor.to_owned(),
            action,
            outcome: Outcome::Ok,
            subject,
            commit: BTreeMap::new(),
            sealed: None,
            control: None,
        };
        self.push(Rc::new((id, fields)));
    }

    /// Takes the entries that another copy has in addition.
    pub(crate) fn take(&mut self, other: &Self) -> Checked {
        self.check_same_history(other)?;
        for entry in other.entries.iter().skip(self.entries.len()) {
            self.push(entry.clone());
        }
        Ok(())
    }

    pub(crate) fn check_same_history(&self, other: &Self) -> Checked {
        let last = self.entries.iter().zip(&other.entries).next_back();
        require(last.is_none_or(|(own, other)| own.0 == other.0), || {
            "one history: an honest operator has signed two".to_owned()
        })
    }

    fn push(&mut self, entry: Rc<(Cid, EntryFields)>) {
        self.facts.apply(entry.0, &entry.1);
        self.entries.push(entry);
    }
}

impl Snapshot {
    pub(crate) fn new(root: Cid, seq: u64, data: Data, dated_ms: u64, made_ms: u64) -> Self {
        let record = SnapshotRecord {
            sources: vec!["uploads".to_owned()],
            source_ids: vec![SourceId::new(b"uploads")],
            ..SnapshotRecord::new(&time(dated_ms).to_string(), Mode::Portable, 1)
        };
        Self {
            contents: Rc::new(data.contents()),
            listed: ListedSnapshot::new(root, record, seq),
            data,
            made_ms,
        }
    }

    pub(crate) fn listed(&self, lacks_data: bool) -> ListedSnapshot {
        let mut listed = self.listed.clone();
        listed.set_circumstances(vec![len(&self.data.uploads)], lacks_data);
        listed
    }
}

/// Applies the rules to the snapshots of a disk, and returns the indexes of those to forget.
pub(crate) fn surplus(
    disk: &Disk,
    snapshots: Vec<ListedSnapshot>,
    log: &TenantLog,
    (policy, pins): (&Policy, &[Pin]),
    now_ms: u64,
) -> Vec<u64> {
    let deliveries = disk.keys().filter_map(|seq| log.delivery(*seq));
    let contents = disk
        .values()
        .map(|one| (one.listed.root, Contents::clone(&one.contents)));
    let holdings = Holdings {
        snapshots,
        deliveries: deliveries.cloned().collect(),
        contents: contents.collect(),
        holders: Vec::new(),
    };

    let kept = retain(
        &holdings,
        pins,
        policy,
        &time(now_ms).to_zoned(TimeZone::UTC),
    );
    let forgotten = kept.into_iter().filter(|(_, reasons)| reasons.is_empty());
    forgotten.map(|(one, _)| one.number()).collect()
}
