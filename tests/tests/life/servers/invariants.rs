//! Compares the servers and the nodes with the model. Each message begins with the invariant of `docs/contributing.md` that is broken.

use std::{collections::BTreeMap, fs};

use serde_json::Value;
use souverain_tests::program::{CommandOutput, note};

use super::{Life, Round, wait_for};
use crate::life::{
    application,
    event::index,
    invariants::{accuses, is_open},
    model::{Customer, Data, Node},
};

impl Life {
    /// Checks that each node gets exactly its data without a warning, that all are green, and that no round was doubled.
    pub(super) fn expect_health(&mut self) {
        let follows_a_failure = self
            .rounds
            .iter()
            .rev()
            .take(2)
            .any(|round| !round.is_complete);
        for customer in &self.model.customers {
            for node in &customer.nodes {
                let synced = self.sync(node).succeeded();
                assert!(
                    follows_a_failure || !synced.stderr.contains("Warning"),
                    "red means act: {synced:#?}"
                );
                assert_eq!(self.held_by(node), customer.data, "green means arrived");
                self.fleet.run_in(&node.home, "status").succeeded();
            }
        }
        for customer in &mut self.model.customers {
            customer.delivered.clone_from(&customer.data);
        }
        self.fleet.ok("status");
        assert!(self.unknown_jobs().is_empty(), "a schedule has fired twice");
        let sample = index(&mut self.random, self.model.customers.len());
        self.expect_each_round_once(&self.model.customers[sample]);
    }

    /// Checks during a fault that each node has a whole delivery, and accuses nobody.
    pub(super) fn expect_no_harm(&self) {
        for customer in &self.model.customers {
            for node in &customer.nodes {
                self.sync(node);
                let data = self.held_by(node);
                assert!(
                    data == customer.data || data == customer.delivered,
                    "held stays held: {data:?}"
                );
            }
        }
    }

    /// Checks the log and the newest delivery of each tenant, and lets an auditor check all rounds.
    pub(super) fn expect_one_history(&self) {
        for customer in &self.model.customers {
            self.expect_each_round_once(customer);
            let home = customer
                .nodes
                .first()
                .map_or("reader", |node| node.home.as_str());
            let name = &customer.name;
            self.fleet.ok(&format!("--home /:state/tenants/{name} import latest -i {home}/identity.txt --into restored/"));
            assert_eq!(
                self.take_restored(),
                customer.data,
                "only its own, and all of its own"
            );
        }
        self.fleet.ok("log bundle all.car --all-tenants");
        let audit = format!("log deliveries all.car --vkey {}", self.rounds_key);
        let mut output = self.fleet.run_in("reader", &audit);
        let hinted = output
            .stderr
            .split('`')
            .find(|text| text.starts_with("--accept-lost-rounds"));
        if let Some(option) = hinted
            && self.has_rows("souverain.state WHERE restored IS NOT NULL")
        {
            output = self.fleet.run_in("reader", &format!("{audit} {option}"));
        }
        let has_gaps = output.stdout.contains("MISSING");
        assert_eq!(
            output.code,
            Some(has_gaps.into()),
            "one history: {output:#?}"
        );
    }

    pub(super) fn expect_alarm(&self) {
        assert_ne!(
            self.fleet.run("status").code,
            Some(0),
            "green means arrived: the servers are green"
        );
        wait_for("green means arrived: no alert", || {
            self.new_alerts().iter().any(is_open)
        });
    }

    /// Waits until all incidents end, and checks that there were at most `causes` since the last call. Returns their alerts.
    pub(super) fn expect_calm(&mut self, causes: usize) -> Vec<Value> {
        let mut alerts = Vec::new();
        wait_for("red means act: an incident does not end", || {
            for alert in self.new_alerts().split_off(alerts.len()) {
                note(format_args!(
                    "alert: {} {}",
                    alert["title"], alert["data"]["failure"]
                ));
                alerts.push(alert);
            }
            let last: BTreeMap<_, _> = alerts
                .iter()
                .map(|alert| (alert["data"]["id"].as_str(), alert))
                .collect();
            assert!(
                last.len() <= causes,
                "red means act: {} incidents for {causes} causes",
                last.len()
            );
            !last.into_values().any(is_open)
        });
        self.past_alerts += alerts.len();
        alerts
    }

    /// Returns the jobs of the plan that are no known round.
    pub(super) fn unknown_jobs(&self) -> Vec<String> {
        let jobs = self.fleet.sql(
            "SELECT id FROM souverain_service.jobs WHERE json ->> 'task' = 'nightly' ORDER BY id",
        );
        let is_unknown = |job: &&str| self.rounds.iter().all(|round| round.job != *job);
        jobs.lines().filter(is_unknown).map(str::to_owned).collect()
    }

    fn expect_each_round_once(&self, customer: &Customer) {
        let show = format!("--home /:state/tenants/{} log show --json", customer.name);
        let entries = self.fleet.run(&show).succeeded().objects();
        let logged: Vec<&str> = entries
            .iter()
            .filter(|entry| entry["action"] == "deliver" && entry["outcome"] == "ok")
            .filter_map(|entry| entry["session"].as_str())
            .collect();
        let is_logged = |job: &String| logged.contains(&job.as_str());
        let is_due =
            |round: &Round| round.is_complete && !round.continues.as_ref().is_some_and(is_logged);
        let expected: Vec<&str> = self
            .rounds
            .iter()
            .filter(|round| is_due(round) || is_logged(&round.job))
            .map(|round| round.job.as_str())
            .collect();
        let is_skipped = |round: &&Round| round.is_complete && !is_logged(&round.job);
        for round in self.rounds.iter().filter(is_skipped) {
            note(format_args!("{} has skipped {}", round.job, customer.name));
        }
        assert_eq!(
            logged, expected,
            "green means arrived: a delivery to {} is lost or doubled",
            customer.name
        );
    }

    fn sync(&self, node: &Node) -> CommandOutput {
        let synced = self.fleet.run_in(&node.home, "sync");
        assert!(!accuses(&synced), "one history: {synced:#?}");
        assert!(
            matches!(synced.code, Some(0 | 1 | 4)),
            "one history: {synced:#?}"
        );
        synced
    }

    fn held_by(&self, node: &Node) -> Data {
        self.fleet
            .run_in(&node.home, "import latest --into restored/")
            .succeeded();
        self.take_restored()
    }

    fn take_restored(&self) -> Data {
        let folder = self.fleet.sandbox.path("restored");
        let data = application::read(&folder);
        fs::remove_dir_all(folder).expect("deletes");
        data
    }

    fn new_alerts(&self) -> Vec<Value> {
        let text = self.fleet.sandbox.read("alerts");
        let alerts = serde_json::Deserializer::from_str(&text).into_iter();
        alerts
            .map_while(Result::ok)
            .skip(self.past_alerts)
            .collect()
    }
}
