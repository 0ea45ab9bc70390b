//! Makes the vectors. The same code gives the same bytes.

use data_encoding::HEXLOWER;
use delivery::format::round::{
    Change, Changes, FreshChange, Freshness, Leaf, LeafOutcome, LeafPath, LeafProof, Map, Round,
    Summary,
};
use protocol::{
    block::{raw_cid, sha256},
    log::entry::{Action, Entry, EntryFields, Outcome},
};
use souverain_tests::log::find;

use super::{
    example::{Example, inline, other},
    signer::{self, Signer},
};

struct Vectors {
    example: Example,
    proofs: Vec<String>,
    changes: Vec<String>,
}

/// Returns the name and the content of each file.
pub(super) fn files() -> [(&'static str, Vec<u8>); 5] {
    let mut vectors = Vectors {
        example: Example::new(),
        proofs: Vec::new(),
        changes: Vec::new(),
    };
    let values = values(&vectors.example);
    vectors.honest_rounds();
    vectors.other_encodings();
    vectors.other_entries();
    vectors.false_paths();
    vectors.false_leaves();
    vectors.false_changes();
    vectors.short_promises();
    let text = |lines: &[String]| (lines.join("\n") + "\n").into_bytes();
    [
        ("tenant.car", vectors.example.tenant.bundle()),
        ("rounds.car", vectors.example.rounds.bundle()),
        ("values.txt", text(&values)),
        ("proofs.txt", text(&vectors.proofs)),
        ("changes.txt", text(&vectors.changes)),
    ]
}

fn values(example: &Example) -> Vec<String> {
    let mut lines = vec![
        format!("tenant {}", example.tenant.vkey()),
        format!("rounds {}", example.rounds.vkey()),
        format!("label {}", example.label),
    ];
    let mut summary = Summary::default();
    for fact in example
        .change(0..example.tenant.size(), LeafOutcome::Left)
        .facts
    {
        summary.add(&fact);
        lines.push(format!(
            "fact {} {}",
            HEXLOWER.encode(&fact.encode()),
            HEXLOWER.encode(&summary.chain)
        ));
    }
    lines
}

impl Vectors {
    fn honest_rounds(&mut self) {
        self.seal(
            "alone",
            vec![self.example.change(0..4, LeafOutcome::Delivered)],
        );
        let own = self.example.change(4..10, LeafOutcome::Failed);
        self.seal(
            "among-others",
            (0..8).map(|number| other(number, 5)).chain([own]).collect(),
        );
        self.example.rounds.rotate();
        let own = self.example.change(10..16, LeafOutcome::Left);
        let removed = Change {
            outcome: LeafOutcome::Removed,
            ..other(0, 5)
        };
        let restarted = Change {
            restarts: true,
            ..other(1, 3)
        };
        self.seal("with-a-new-key", vec![own, removed, restarted]);
        self.seal("unchanged", Vec::new());
    }

    fn other_encodings(&mut self) {
        let bytes = self.example.proof(&self.example.label).encode();
        self.add_proof("truncated form", &bytes[..bytes.len() - 1]);
        self.add_proof("trailing-byte form", &[&bytes[..], &[0]].concat());
        let mut replace = |name, old: &[u8], new: &[u8]| {
            let at = find(&bytes, old);
            self.add_proof(
                name,
                &[&bytes[..at], new, &bytes[at + old.len()..]].concat(),
            );
        };
        replace("version-0 form", b"av\x01", b"av\x00");
        replace("no-salt form", b"dsalt", b"dsalz");
        replace("long-salt form", b"dsalt\x58\x20", b"dsalt\x58\x21\x00");
        replace("other-index signature", b"index 5", b"index 4");
    }

    fn other_entries(&mut self) {
        self.with_entry("further-number valid", |entry| {
            entry.subject.extend(inline([7; 8]))
        });
        self.with_entry("other-action form", |entry| entry.action = Action::EXPORT);
        self.with_entry("failed-entry form", |entry| entry.outcome = Outcome::Failed);
        self.with_entry("short-value form", |entry| {
            entry.subject = vec![entry.subject[0], inline([0; 47])[0]];
        });
        self.with_entry("own-base form", |entry| {
            entry.subject = Round {
                base: entry.seq,
                ..Round::of(entry).expect("a round")
            }
            .subjects();
        });

        let mut proof = self.example.proof(&self.example.label);
        proof.round = self.example.rounds.prove(&signer::key(0x40)).to_string();
        self.add_proof("other-key signature", &proof.encode());
        let mut stranger = Example {
            rounds: Signer::begin(0x50),
            ..self.example.clone()
        };
        let round = Round {
            base: 0,
            ..stranger.apply(&stranger.changes(Vec::new()))
        };
        stranger.rounds.add(Action::ROUND, round.subjects());
        self.add_proof(
            "other-log signature",
            &stranger.proof(&stranger.label).encode(),
        );
    }

    fn false_paths(&mut self) {
        let example = self.example.clone();
        self.add_proof(
            "other-tenant path",
            &example.proof(&other(2, 5).label).encode(),
        );
        let round = example.rounds.prove(&example.rounds.key());
        let mut add = |name, change: fn(&mut Leaf, &mut LeafPath)| {
            let mut leaf = example.leaves.by_label[&example.label].clone();
            let mut path = Map::new(&example.leaves).path(&example.label);
            change(&mut leaf, &mut path);
            self.add_proof(name, &LeafProof::new(&round, &leaf, &path).encode());
        };
        add("other-outcome path", |leaf, _| {
            leaf.outcome = LeafOutcome::Delivered
        });
        add("other-salt path", |_, path| path.salt[0] ^= 1);
        add("reversed-path path", |_, path| path.siblings.reverse());
        add("short-path path", |_, path| path.siblings.truncate(1));
        add("long-path path", |_, path| {
            path.siblings.resize(257, [0; 32])
        });
    }

    /// Adds leaves that the operator has signed, but that are false. No entry of the tenant contradicts a removal.
    fn false_leaves(&mut self) {
        let mut add = |name, change: fn(&mut Leaf)| {
            let mut liar = self.example.clone();
            let mut round = liar.apply(&liar.changes(Vec::new()));
            change(liar.leaves.by_label.get_mut(&liar.label).expect("a leaf"));
            round.root = Map::new(&liar.leaves).root();
            liar.rounds.add(Action::ROUND, round.subjects());
            self.add_proof(name, &liar.proof(&liar.label).encode());
        };
        add("removed valid", |leaf| leaf.outcome = LeafOutcome::Removed);
        add("other-history leaf", |leaf| leaf.root[0] ^= 1);
        add("longer-log leaf", |leaf| leaf.size += 1);
        add("other-facts leaf", |leaf| leaf.summary.chain[0] ^= 1);
        add("hidden-promise leaf", |leaf| leaf.summary.promises.clear());
        add("later-delivery leaf", |leaf| leaf.summary.delivered_ms += 1);
    }

    fn false_changes(&mut self) {
        let honest = self.example.clone();
        let nothing = honest.changes(Vec::new());
        let round = honest.clone().apply(&nothing);
        let mut add = |name, round: Round, changes: &Changes| {
            self.add_changes(
                name,
                &honest.rounds.clone().add(Action::ROUND, round.subjects()),
                changes,
            );
        };
        add(
            "other-labels root",
            Round {
                labels: Some([1; 32]),
                ..round
            },
            &nothing,
        );
        let mut fewer = honest.clone();
        fewer.leaves.by_label.remove(&honest.label);
        add("dropped-tenant root", fewer.apply(&nothing), &nothing);
        add(
            "other-promise root",
            Round {
                max_age_s: 1,
                ..round
            },
            &nothing,
        );
        add(
            "other-file digest",
            round,
            &honest.changes(vec![other(2, 6)]),
        );
        for (name, leaves) in [
            ("two-leaves change", vec![other(2, 6), other(2, 7)]),
            ("shorter-log change", vec![other(2, 4)]),
            (
                "other-history change",
                vec![Change {
                    root: [1; 32],
                    ..other(2, 5)
                }],
            ),
            (
                "fact-in-the-past change",
                vec![honest.change(14..16, LeafOutcome::Left)],
            ),
        ] {
            let changes = honest.changes(leaves);
            add(
                name,
                Round {
                    changes: raw_cid(&sha256(&changes.encode())),
                    ..round
                },
                &changes,
            );
        }
    }

    /// Adds rounds that `rounds.car` lacks.
    fn short_promises(&mut self) {
        let mut example = self.example.clone();
        let own = example.label;
        let at = |minute: u64| Freshness {
            max_age_s: 300,
            current_ms: 1_767_322_800_000 + minute * 60_000,
        };
        let everybody = example
            .leaves
            .by_label
            .keys()
            .map(|label| (*label, Some(at(0))))
            .collect();
        let no_age = Freshness {
            max_age_s: 0,
            ..at(0)
        };
        for (name, all, each) in [
            ("short-promise valid", None, everybody),
            ("idle valid", Some((at(0), at(1))), Vec::new()),
            (
                "left-behind valid",
                Some((at(1), at(2))),
                vec![(own, Some(at(1)))],
            ),
            ("promise-ended valid", None, vec![(own, None)]),
            (
                "fresh-stranger change",
                None,
                vec![(other(99, 5).label, Some(at(0)))],
            ),
            (
                "fresh-twice change",
                None,
                vec![(own, Some(at(0))), (own, None)],
            ),
            (
                "fresh-without-age change",
                Some((at(2), no_age)),
                Vec::new(),
            ),
        ] {
            let nothing = example.changes(Vec::new());
            let mut changes = nothing.clone();
            changes
                .fresh
                .insert("live".to_owned(), FreshChange { all, each });
            let is_valid = name.ends_with("valid");
            let mut next = example.clone();
            let round = Round {
                changes: raw_cid(&sha256(&changes.encode())),
                ..next.apply(if is_valid { &changes } else { &nothing })
            };
            self.add_changes(
                name,
                &next.rounds.add(Action::ROUND, round.subjects()),
                &changes,
            );
            if is_valid {
                self.add_proof(name, &next.proof(&own).encode());
                example = next;
            }
        }
    }

    fn seal(&mut self, name: &str, leaves: Vec<Change>) {
        let changes = self.example.changes(leaves);
        let round = self.example.apply(&changes);
        let entry = self.example.rounds.add(Action::ROUND, round.subjects());
        let name = format!("{name} valid");
        self.add_changes(&name, &entry, &changes);
        self.add_proof(&name, &self.example.proof(&self.example.label).encode());
    }

    fn with_entry(&mut self, name: &str, change: fn(&mut EntryFields)) {
        let mut example = self.example.clone();
        let round = example.apply(&example.changes(Vec::new()));
        let mut fields = example.rounds.fields(Action::ROUND, round.subjects());
        change(&mut fields);
        example.rounds.sign(fields);
        self.add_proof(name, &example.proof(&example.label).encode());
    }

    fn add_proof(&mut self, name_and_verdict: &str, bytes: &[u8]) {
        self.proofs
            .push(format!("{name_and_verdict} {}", HEXLOWER.encode(bytes)));
    }

    fn add_changes(&mut self, name_and_verdict: &str, entry: &Entry, changes: &Changes) {
        self.changes.push(format!(
            "{name_and_verdict} {} {}",
            HEXLOWER.encode(entry.bytes()),
            HEXLOWER.encode(&changes.encode())
        ));
    }
}
