//! A server whose rounds and cosignatures have the facts and times that a test chooses. Times are hours.

use std::{collections::BTreeMap, fs, mem};

use delivery::{
    Promise,
    format::round::{Change, Changes, Fact, FactKind, Label, LeafOutcome, Leaves},
    rounds::RoundLog,
};
use protocol::log::entry::Action;
use serde_json::Value;
use snapshot::home::Home;
use souverain_tests::program::{Sandbox, of_type};
use tlog::{Event, OwnLog, statement::stored::digest};

use super::{run, witnessed::cosign};

const START_MS: u64 = 1_700_000_000_000;
pub(super) const SESSION: [u8; 16] =
    *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f";

pub(super) struct Script {
    pub(super) sandbox: Sandbox,
    log: RoundLog,
    leaves: Leaves,
    /// Log of each tenant, which has only facts.
    logs: BTreeMap<u8, Vec<Fact>>,
    changes: BTreeMap<u8, Change>,
}

impl Script {
    /// Begins with a nightly promise to tenant 1, and a witnessed delivery, at hour 0.
    pub(super) fn new() -> Self {
        let mut script = Self::without_rounds();
        script.night(0);
        script
    }

    pub(super) fn without_rounds() -> Self {
        let sandbox = Sandbox::empty();
        let home = Home::init_without_keys(&sandbox.home()).expect("creates");
        let log = RoundLog::open_or_create(home.path(), SESSION).expect("creates");
        let mut script = Self {
            sandbox,
            log,
            leaves: Leaves::default(),
            logs: BTreeMap::new(),
            changes: BTreeMap::new(),
        };
        script.promise(1, 0, true);
        script
    }

    pub(super) fn promise(&mut self, tenant: u8, hour: i64, holds: bool) -> &mut Self {
        let promise = holds.then_some(Promise {
            max_age_s: 26 * 3600,
            interval_s: 24 * 3600,
        });
        self.fact(
            tenant,
            hour,
            FactKind::Promise {
                plan: "nightly".to_owned(),
                promise,
            },
        )
    }

    /// Adds a delivery to tenant 1, and its receipt.
    pub(super) fn deliver(&mut self, hour: i64, received: i64) -> &mut Self {
        let id = ms(hour);
        self.fact(
            1,
            hour,
            FactKind::Delivery {
                plan: "nightly".to_owned(),
                id,
            },
        );
        self.fact(
            1,
            hour,
            FactKind::Receipt {
                id,
                received_ms: ms(received),
            },
        )
    }

    pub(super) fn night(&mut self, hour: i64) -> &mut Self {
        self.deliver(hour, hour).round(hour).witness(hour)
    }

    pub(super) fn fact(&mut self, tenant: u8, hour: i64, kind: FactKind) -> &mut Self {
        let log = self.logs.entry(tenant).or_default();
        let fact = Fact {
            seq: log.len() as u64,
            time_ms: ms(hour),
            kind,
        };
        log.push(fact.clone());
        self.change(tenant).facts.push(fact);
        self
    }

    pub(super) fn outcome(&mut self, tenant: u8, outcome: LeafOutcome) -> &mut Self {
        self.change(tenant).outcome = outcome;
        self
    }

    /// Cuts the log of tenant 1 to some facts, and states them again.
    pub(super) fn restart(&mut self, kept: usize) -> &mut Self {
        let facts = self.logs[&1][..kept].to_vec();
        self.logs.insert(1, facts.clone());
        self.change(1).facts = facts;
        self.change(1).restarts = true;
        self
    }

    pub(super) fn round(&mut self, hour: i64) -> &mut Self {
        self.rounds(hour, 1)
    }

    pub(super) fn rounds(&mut self, hour: i64, count: usize) -> &mut Self {
        let events = Vec::from_iter((0..count).map(|_| self.prepare()));
        OwnLog::new(&self.log.home().expect("opens"), SESSION)
            .record(ms(hour), &events)
            .expect("signs");
        self
    }

    pub(super) fn witness(&mut self, hour: i64) -> &mut Self {
        cosign(&self.sandbox, self.log.path(), ms(hour));
        self
    }

    /// Returns the objects of an audit of a new bundle, without a home.
    pub(super) fn audit(&self, options: &str) -> Vec<Value> {
        // With this clock, the rounds alone say until when the bundle is complete.
        let bundle = ["log", "bundle", "all.car", "--all-tenants"];
        self.sandbox
            .run_at("@2001-01-01 00:00:00", &bundle)
            .succeeded();
        let line = format!(
            "--home nowhere log deliveries all.car --json --vkey {} {options}",
            self.log.key()
        );
        let ran = run(&self.sandbox, line.trim_end());
        let ran = match ran.stdout.contains(r#""state":"missing""#) {
            true => ran.exited(1, ""),
            false => ran.complete_unless(&["longer ago than the promise"]),
        };
        let objects = ran.objects();
        fs::remove_file(self.sandbox.path("all.car")).expect("removes");
        objects
    }

    /// Returns a word for each period: its doubt, the source of its time if it is confirmed, or its state.
    pub(super) fn periods(&self, options: &str) -> String {
        let periods = of_type(&self.audit(options), "period");
        let words = periods
            .iter()
            .filter_map(|period| match period["state"].as_str() {
                Some("confirmed") => period["time_by"].as_str(),
                Some("unconfirmed") => period["doubt"].as_str(),
                state => state,
            });
        Vec::from_iter(words).join(" ")
    }

    fn change(&mut self, tenant: u8) -> &mut Change {
        let change = self.changes.entry(tenant).or_insert(Change {
            label: Label([tenant; 32]),
            size: 0,
            root: [0; 32],
            outcome: LeafOutcome::Delivered,
            facts: Vec::new(),
            restarts: false,
        });
        change.size = self.logs[&tenant].len() as u64;
        change
    }

    fn prepare(&mut self) -> Event {
        let base = self.leaves.seq;
        let seq = base + 1;
        let changes = Changes::new(
            [1; 32],
            mem::take(&mut self.changes).into_values().collect(),
        );
        self.leaves.apply(seq, &changes).expect("applies");
        let file = self.log.changes_file(seq);
        let bytes = changes.encode();
        fs::create_dir_all(file.parent().expect("has one")).expect("creates");
        fs::write(file, &bytes).expect("writes");
        let round = self.leaves.round(base, 0, digest(&bytes));
        Event {
            subject: round.subjects(),
            ..Event::success(Action::ROUND)
        }
    }
}

fn ms(hour: i64) -> u64 {
    START_MS.saturating_add_signed(hour * 3_600_000)
}
