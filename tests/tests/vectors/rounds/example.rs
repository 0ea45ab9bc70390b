//! An operator and one of its tenants, whose log has each kind of fact, and entries that only look like one.

use std::ops::Range;

use cid::{Cid, multihash::Multihash};
use delivery::format::{
    entries::Receipt,
    round::{
        Change, Changes, Fact, Label, LeafOutcome, LeafProof, Leaves, Map, Round, joining_subjects,
    },
};
use libp2p::identity::Keypair;
use protocol::{
    block::{CODEC_RAW, HASH_IDENTITY, raw_cid, sha256},
    log::entry::{Action, EntryFields, Outcome},
};

use super::signer::Signer;

/// Name that needs two subjects, and has spaces.
const LONG_PLAN: &str = "toutes les heures, même les jours fériés, pour la comptabilité";

#[derive(Clone)]
pub(super) struct Example {
    pub(super) tenant: Signer,
    pub(super) rounds: Signer,
    pub(super) label: Label,
    pub(super) leaves: Leaves,
}

impl Example {
    pub(super) fn new() -> Self {
        let rounds = Signer::begin(0x10);
        let tenant = tenant_log(&rounds);
        let label = Label::new(
            rounds.vkey().name(),
            tenant.vkey().name(),
            tenant.entries[0].fields().tenant,
        );
        Self {
            tenant,
            rounds,
            label,
            leaves: Leaves::default(),
        }
    }

    /// Returns the change that covers some further entries of the tenant.
    pub(super) fn change(&self, new: Range<u64>, outcome: LeafOutcome) -> Change {
        let facts = self
            .tenant
            .entries
            .iter()
            .filter_map(|entry| Fact::of(&entry.cid(), entry.fields()));
        Change {
            label: self.label,
            size: new.end,
            root: self.tenant.root(new.end),
            outcome,
            facts: facts.filter(|fact| new.contains(&fact.seq)).collect(),
            restarts: false,
        }
    }

    pub(super) fn changes(&self, leaves: Vec<Change>) -> Changes {
        Changes::new(sha256(&self.rounds.size().to_be_bytes()), leaves)
    }

    /// Applies changes, and returns their round without signing it.
    pub(super) fn apply(&mut self, changes: &Changes) -> Round {
        let base = self.leaves.seq;
        self.leaves
            .apply(self.rounds.size(), changes)
            .expect("applies");
        self.leaves
            .round(base, 0, raw_cid(&sha256(&changes.encode())))
    }

    /// Returns the proof of a leaf in the last entry of the log of rounds.
    pub(super) fn proof(&self, label: &Label) -> LeafProof {
        LeafProof::new(
            &self.rounds.prove(&self.rounds.key()),
            &self.leaves.by_label[label],
            &Map::new(&self.leaves).path(label),
        )
    }
}

/// Returns a change of another tenant.
pub(super) fn other(number: u64, size: u64) -> Change {
    Change {
        label: Label(sha256(&number.to_be_bytes())),
        size,
        root: sha256(format!("{number} {size}").as_bytes()),
        outcome: LeafOutcome::Waiting,
        facts: Vec::new(),
        restarts: false,
    }
}

pub(super) fn inline(bytes: impl AsRef<[u8]>) -> Vec<Cid> {
    let subject = |part| {
        Cid::new_v1(
            CODEC_RAW,
            Multihash::wrap(HASH_IDENTITY, part).expect("fits"),
        )
    };
    bytes.as_ref().chunks(64).map(subject).collect()
}

fn tenant_log(rounds: &Signer) -> Signer {
    let snapshot = raw_cid(&[1; 32]);
    let delivery = |plan: &[u8]| [vec![snapshot, raw_cid(&[2; 32])], inline(plan)].concat();
    let mut log = Signer::begin(0x20);
    log.add(Action::ROUND_JOIN, joining_subjects(&rounds.vkey()));
    log.add(Action::PROMISE, inline("93600 86400 nightly"));
    let delivered = log.add(Action::DELIVER, delivery(b"nightly")).cid();
    log.add(Action::PROMISE, inline(format!("+07200 3600 {LONG_PLAN}")));

    // No floating-point number holds this time. The second receipt has another time than was signed.
    let node = Keypair::ed25519_from_bytes([0x30; 32]).expect("a key");
    let receipt = Receipt::sign(&node, &delivered, (1 << 53) + 1);
    for time_ms in [receipt.time_ms, 1] {
        let value = inline([&receipt.signature[..], &time_ms.to_be_bytes()].concat());
        log.sign(EntryFields {
            actor: receipt.node.clone(),
            ..log.fields(
                Action::DELIVER_RECEIPT,
                [vec![snapshot, delivered], value].concat(),
            )
        });
    }
    log.sign(EntryFields {
        outcome: Outcome::Failed,
        ..log.fields(Action::DELIVER, delivery(b"nightly"))
    });
    log.add(Action::DELIVER, delivery(b"\xff"));
    log.add(Action::PROMISE, inline("3162240001 1 nightly"));

    log.add(Action::PROMISE, inline(format!("0 5 {LONG_PLAN}")));
    log.add(Action::DELIVER, delivery(LONG_PLAN.as_bytes()));
    log.add(Action::PROMISE, inline("1 1 nightly"));
    log.recover();
    log.add(Action::DELIVER, delivery(b""));
    log.add(Action::LEAVE, vec![raw_cid(&[3; 32])]);
    log
}
