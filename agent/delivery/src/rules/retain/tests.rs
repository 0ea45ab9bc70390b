//! Lets a home live through deliveries, and applies the rules after each.

use jiff::{Timestamp, tz::TimeZone};
use protocol::{
    block::{raw_cid, sha256},
    capsule::Mode,
};
use snapshot::{
    catalog::{SnapshotRecord, SourceId},
    retention::Period,
};

use super::*;
use crate::{Table, rules::loss};

const HOUR_MS: u64 = 3_600_000;
const START_MS: u64 = 1_800_000_000_000;

struct Life {
    holdings: Holdings,
    policy: Policy,
    now_ms: u64,
}

fn root(seq: u64) -> Cid {
    raw_cid(&sha256(&seq.to_be_bytes()))
}

impl Life {
    /// Without `keep_last`, the deliveries are frequent, and have the default rules.
    fn new(keep_last: Option<u32>) -> Self {
        let mut policy = Policy {
            role: Role::Server,
            plan: Some("plan".to_owned()),
            thins: keep_last.is_none(),
            ..Policy::default()
        };
        let periods = &mut policy.rules.periods;
        periods.extend(keep_last.map(|count| (Period::Snapshot, count)));
        Self {
            holdings: Holdings::default(),
            policy,
            now_ms: START_MS,
        }
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_millisecond(self.now_ms.cast_signed()).unwrap()
    }

    /// Adds a snapshot with a table of this size, and returns its number.
    fn export(&mut self, pause_ms: u64, table: &str, rows: u64) -> u64 {
        self.now_ms += pause_ms;
        let seq = self.holdings.contents.len() as u64;
        let record = SnapshotRecord {
            sources: vec!["app".to_owned()],
            source_ids: vec![SourceId::new(b"app")],
            ..SnapshotRecord::new(&self.now().to_string(), Mode::Portable, 1)
        };
        let snapshot = ListedSnapshot::new(root(seq), record, seq + 1);
        self.holdings.snapshots.push(snapshot);

        let tables = [(table, rows), ("events", 5000)].map(|(name, rows)| Table {
            name: name.to_owned(),
            rows,
        });
        let contents = Contents {
            tables: tables.into(),
            shapes: vec![1, 2],
            ..Contents::default()
        };
        self.holdings.contents.insert(root(seq), contents);
        seq
    }

    fn deliver(&mut self, pause_ms: u64, table: &str, rows: u64) -> u64 {
        let seq = self.export(pause_ms, table, rows);
        self.holdings.deliveries.push(Delivery {
            seq,
            entry: root(seq),
            time_ms: self.now_ms,
            session: [0; 16],
            root: root(seq),
            contents: root(seq),
            plan: "plan".to_owned(),
            is_frequent: self.policy.thins,
            is_forgotten: false,
            receipts: Vec::new(),
        });
        seq
    }

    /// Applies the rules, and returns the numbers of the snapshots that stay.
    fn forget(&mut self, pins: &[Pin]) -> Vec<u64> {
        let now = self.now().to_zoned(TimeZone::UTC);
        let all = retain(&self.holdings, pins, &self.policy, &now).into_iter();
        let kept = all.filter(|(_, reasons)| !reasons.is_empty());
        self.holdings.snapshots = kept.map(|(one, _)| one.clone()).collect();

        let held = self.holdings.snapshots.iter();
        held.map(|one| one.number() - 1).collect()
    }

    fn has_lost(&self, earlier: u64, later: u64) -> bool {
        let [earlier, later] = [earlier, later].map(|seq| &self.holdings.contents[&root(seq)]);
        !loss(earlier, later).lost.is_empty()
    }
}

#[test]
fn keeps_the_deliveries_around_a_loss_that_is_not_routine() {
    for (table, sizes, kept) in [
        ("invoices", &[900, 1000, 0, 0][..], &[1, 3][..]),
        ("invoices", &[1000, 900, 800], &[2]),
        ("invoices", &[1000, 0, 600, 1000], &[0, 1, 3]),
        ("rates", &[3, 0, 0], &[0, 2]),
        ("rates", &[3, 0, 1], &[2]),
        ("sessions", &[300, 0, 0], &[2]),
    ] {
        let mut life = Life::new(Some(1));
        for &rows in sizes {
            life.deliver(HOUR_MS, table, rows);
        }
        assert_eq!(life.forget(&[]), kept, "{table}: {sizes:?}");
    }
}

#[test]
fn keeps_one_delivery_of_a_table_that_only_seems_to_be_renamed() {
    let mut life = Life::new(Some(1));
    for table in ["bills", "bills", "fees", "fees"] {
        life.deliver(HOUR_MS, table, 100);
    }
    assert_eq!(life.forget(&[]), [1, 3]);
}

#[test]
fn snapshots_that_were_not_delivered_displace_no_delivery() {
    let mut life = Life::new(Some(2));
    for _ in 0..3 {
        life.deliver(HOUR_MS, "orders", 100);
    }
    for _ in 0..3 {
        life.export(HOUR_MS, "orders", 100);
    }
    assert_eq!(life.forget(&[]), [1, 2, 4, 5]);
}

#[test]
fn delivery_stays_for_a_bucket_until_a_later_one_there_has_its_rows() {
    let mut life = Life::new(Some(1));
    for rows in [300, 0, 0] {
        life.deliver(HOUR_MS, "sessions", rows);
    }
    life.holdings.holders.push(Holder {
        gets_deliveries: true,
        ..Holder::default()
    });
    assert_eq!(life.forget(&[]), [0, 2]);
}

#[test]
fn held_stays_held_in_random_lives() {
    for seed in 0..12 {
        let mut random = fastrand::Rng::with_seed(seed);
        let keep_last = (seed % 2 == 0).then(|| random.u32(1..5));
        let mut life = Life::new(keep_last);
        let mut rows = 1000;
        let mut pins = Vec::new();
        // Deliveries that no rule may forget.
        let mut needed = Vec::new();
        let mut day_of_loss = None;

        for _ in 0..150 {
            rows = match random.u8(..20) {
                0 if rows > 100 => random.u64(..rows / 2),
                _ => rows + random.u64(..40),
            };
            let day = life.now_ms / (24 * HOUR_MS);
            let seq = life.deliver(random.u64(1..HOUR_MS), "orders", rows);
            let today = life.now_ms / (24 * HOUR_MS);

            if seq > 0 && life.has_lost(seq - 1, seq) {
                let is_first_of_day = day_of_loss.replace(today) != Some(today);
                needed.extend((is_first_of_day || keep_last.is_some()).then_some(seq - 1));
            }
            if seq > 0 && day != today && keep_last.is_none() {
                needed.push(seq - 1);
            }
            if random.u8(..30) == 0 {
                needed.push(seq);
                pins.push(Pin {
                    root: root(seq),
                    reason: Keep::LiveCopy,
                });
            }

            let held = life.forget(&pins);
            assert_eq!(held.last(), Some(&seq), "seed {seed}");
            assert!(
                needed.iter().all(|one| held.contains(one)),
                "seed {seed}: {needed:?} {held:?}"
            );
        }
        assert!(life.holdings.snapshots.len() < 100, "seed {seed}");
    }
}
