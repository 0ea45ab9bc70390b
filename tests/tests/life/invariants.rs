//! Compares the world with the model. Each message begins with the invariant of `docs/contributing.md` that is broken.

use std::{collections::BTreeMap, fs};

use serde_json::Value;
use souverain_tests::{federation::wait_until, program::CommandOutput};

use super::{
    Life, application,
    event::index,
    live_copies,
    model::{Customer, Data, Delivery, Node},
    world::{SERVER, World},
};

/// A node keeps the last delivery by its rule, and a few from before data went.
const KEPT_MAX: usize = 4;

impl Life {
    /// Checks that each online node and the bucket get exactly the customer's data, and that only late nodes are red.
    pub(super) fn expect_health(&mut self) {
        let world = &self.world;
        for customer in &mut self.model.customers {
            customer.delivered.clone_from(&customer.data);
            for position in 0..customer.nodes.len() {
                let node = &customer.nodes[position];
                if node.is_online() {
                    let cid = expect_arrival(world, customer, node);
                    let (data, hour) = (customer.data.clone(), self.model.hour);
                    customer.nodes[position].held = Some(Delivery { cid, data, hour });
                }
            }
            let node = customer.nodes.first().filter(|node| node.is_online());
            if let Some((key, node)) = customer.retired_key.as_ref().zip(node) {
                let dump = format!("dump {} orders", in_bucket(world, node, key));
                let refusal = world.run("nobody", &dump).stderr;
                assert!(
                    refusal.contains("identit"),
                    "only its own: a retired key opens the delivery"
                );
            }
        }
        self.expect_nothing_for_the_outcast();
        self.expect_true_status_of_nodes();
        let is_green = world.succeeds(SERVER, "status");
        assert!(is_green, "red means act: the healthy server is red");
        self.expect_copy_in_the_bucket();
    }

    /// Checks during a failure that no node gets foreign data, loses what it holds, or takes a part for the whole.
    pub(super) fn expect_no_harm(&self) {
        let world = &self.world;
        for customer in &self.model.customers {
            for node in customer.nodes.iter().filter(|node| node.is_online()) {
                let synced = sync(world, node);
                let listed = list(world, node);
                let data = restore(world, &node.home, "latest");
                assert!(data.is_subset(&customer.owned), "only its own: {data:?}");
                let held = node.held.as_ref().expect("it had a healthy night");
                // A node that has been silent can catch up with the last healthy night.
                let earlier = [&held.data, &customer.delivered];
                if let Some(copy) = live_copies::read(world, customer, node) {
                    assert!(
                        copy == customer.data || earlier.contains(&&copy),
                        "held stays held: the live copies have {copy:?}"
                    );
                    assert!(
                        copy == data || !world.succeeds(&node.home, "status"),
                        "green means arrived: a live copy is behind"
                    );
                }
                if data != customer.data && !earlier.contains(&&data) {
                    assert!(warns(&synced), "all of its own: no word of the loss");
                    let mut kept = listed.iter().map(|cid| restore(world, &node.home, cid));
                    assert!(
                        kept.any(|data| earlier.contains(&&data)),
                        "held stays held: {held:?}"
                    );
                }
            }
        }
        self.expect_nothing_for_the_outcast();
    }

    /// Checks that each online node gets its data, and learns of a table that it lacks.
    pub(super) fn expect_arrival_without(&self, table: &str) {
        for customer in &self.model.customers {
            for node in customer.nodes.iter().filter(|node| node.is_online()) {
                assert!(
                    sync(&self.world, node).stderr.contains(table),
                    "all of its own: no word of {table}"
                );
                assert_eq!(
                    restore(&self.world, &node.home, "latest"),
                    customer.data,
                    "a migration stops a delivery"
                );
            }
        }
    }

    pub(super) fn expect_true_status_of_nodes(&self) {
        for node in self.model.nodes() {
            let is_green = self.world.succeeds(&node.home, "status");
            if self.model.is_overdue(node) {
                assert!(!is_green, "green means arrived: {} is late", node.home);
            } else {
                assert!(is_green, "red means act: {} is healthy", node.home);
            }
        }
    }

    pub(super) fn expect_alarm(&self) {
        let is_green = self.world.succeeds(SERVER, "status");
        assert!(!is_green, "green means arrived: the server is green");
        wait_until("green means arrived: no alert", || {
            incidents(&self.world).values().any(is_open).then_some(())
        });
    }

    /// Waits until all incidents end, and checks that there were at most `causes` since the last call.
    pub(super) fn expect_calm(&mut self, causes: usize) {
        let mut shown = BTreeMap::new();
        wait_until("red means act: an incident does not end", || {
            let found = incidents(&self.world);
            if found != shown {
                self.world.remember(serde_json::json!(found).to_string());
                shown = found;
                shown
                    .values()
                    .filter(|alert| is_open(alert) && self.is_of_rot(alert))
                    .for_each(|alert| forget_as_hinted(&self.world, alert));
            }
            (!shown.values().any(is_open)).then_some(())
        });
        // The server may meet an old damaged block only days later. That is one more cause.
        let causes = causes + usize::from(shown.values().any(|alert| self.is_of_rot(alert)));
        let count = shown.len();
        assert!(
            count <= causes,
            "red means act: {count} alerts for {causes} causes"
        );
        self.world.past_incidents.extend(shown.into_keys());
    }

    fn is_of_rot(&self, alert: &Value) -> bool {
        let error = alert["data"]["failure"]["error"].to_string();
        alert["data"]["kind"] == "damage" && self.model.rotten.iter().any(|cid| error.contains(cid))
    }

    fn expect_nothing_for_the_outcast(&self) {
        let Some(node) = &self.model.outcast else {
            return;
        };
        sync(&self.world, node);
        let held = node.held.as_ref().expect("it had a healthy night");
        if list(&self.world, node).last() != Some(&held.cid) {
            let data = restore(&self.world, &node.home, "latest");
            assert_eq!(data, held.data, "only its own: {} got more", node.home);
        }
    }

    fn expect_copy_in_the_bucket(&mut self) {
        let nodes = Vec::from_iter(self.model.nodes());
        let node = nodes[index(&mut self.random, nodes.len())];
        if let Some(held) = node.held.as_ref().filter(|_| node.is_online()) {
            let source = in_bucket(&self.world, node, &format!("{}/identity.txt", node.home));
            let data = restore(&self.world, "nobody", &source);
            assert_eq!(data, held.data, "green means arrived: in the bucket");
        }
    }
}

/// Deletes a damaged delivery of which no holder has a copy.
fn forget_as_hinted(world: &World, alert: &Value) {
    let hint = alert["data"]["failure"]["hint"].as_str().expect("a hint");
    let mut commands = hint
        .split('`')
        .filter_map(|part| part.strip_prefix("souverain "));
    let command = commands.find(|one| one.contains("forget "));
    world.run_and_agree(
        SERVER,
        command.expect("red means act: a command in the hint"),
    );
}

/// Returns the CID of the delivery.
fn expect_arrival(world: &World, customer: &Customer, node: &Node) -> String {
    let synced = sync(world, node);
    assert_eq!(synced.code, Some(0), "green means arrived: the sync fails");
    let data = restore(world, &node.home, "latest");
    assert!(data.is_subset(&customer.owned), "only its own: {data:?}");
    assert_eq!(data, customer.data, "green means arrived");
    if let Some(copy) = live_copies::read(world, customer, node) {
        assert_eq!(copy, data, "green means arrived: in the live copies");
    }
    let mut listed = list(world, node);
    assert!(listed.len() <= KEPT_MAX, "red means act: the rules stopped");
    listed.pop().expect("it was restored")
}

/// Returns the arguments that read the delivery of a node from the bucket.
fn in_bucket(world: &World, node: &Node, key: &str) -> String {
    let cid = &node.held.as_ref().expect("it had a healthy night").cid;
    let options = world.bucket_options();
    format!("{cid} --from {} {options} -i {key}", world.holder)
}

fn sync(world: &World, node: &Node) -> CommandOutput {
    let synced = world.run(&node.home, "sync");
    assert!(
        !accuses(&synced),
        "one history: an honest operator is accused"
    );
    synced
}

pub(super) fn accuses(synced: &CommandOutput) -> bool {
    ["forked", "true log", "another log of rounds"]
        .iter()
        .any(|words| synced.stderr.contains(words))
}

pub(super) fn list(world: &World, node: &Node) -> Vec<String> {
    let listed = world.ok(&node.home, "list");
    let cids = listed.lines().filter_map(|line| line.split(' ').next());
    cids.map(str::to_owned).collect()
}

pub(super) fn restore(world: &World, home: &str, source: &str) -> Data {
    let is_restored = world.succeeds(home, &format!("import {source} --into restored/"));
    assert!(is_restored, "held stays held: {home} cannot open {source}");
    let folder = world.sandbox.path("restored");
    let data = application::read(&folder);
    fs::remove_dir_all(folder).expect("deletes");
    data
}

fn warns(output: &CommandOutput) -> bool {
    output.code != Some(0) || output.stderr.contains("Warning")
}

/// Returns the last alert of each new incident.
fn incidents(world: &World) -> BTreeMap<String, Value> {
    let with_id = |alert: Value| (alert["data"]["id"].to_string(), alert);
    let all = world.alerts().into_iter().map(with_id);
    all.filter(|(id, _)| !world.past_incidents.contains(id))
        .collect()
}

pub(super) fn is_open(alert: &Value) -> bool {
    alert["type"] == "incident.began"
}
