//! A server with a shared database, and the nodes of its tenants.

use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::Value;
use souverain_tests::{federation::wait_until, program::CommandOutput};

use super::{Host, text};

/// Two tenants, each with a value that the other must never see.
const DATABASE: &str = "CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT);
    CREATE TABLE orders (id INTEGER PRIMARY KEY, tenant_id INTEGER REFERENCES tenants (id), item TEXT);
    INSERT INTO tenants VALUES (1, 'acme'), (2, 'birch');
    INSERT INTO orders VALUES (1, 1, 'anvil'), (2, 2, 'broom');";

impl Host {
    /// Returns a stopped server with a node on loopback, and the plan `nightly` for each tenant of `shop.db`.
    pub(super) fn delivering(config: &str) -> Self {
        let host = Self::stopped(&[], &format!("p2p = ['/ip4/127.0.0.1/tcp/0']\n{config}"));
        host.sandbox.sqlite("shop.db", DATABASE);
        host.shell("mkdir -m 700 tenants");
        host.cli("plan add nightly sqlite:shop.db --each-tenant tenants.id");
        host
    }

    /// Runs `tenant invite` with these arguments, and returns the ticket.
    pub(super) fn invite(&self, arguments: &str) -> String {
        self.cli(&format!("tenant invite {arguments}"))
    }

    /// Lets the home `node` use a ticket.
    pub(super) fn subscribe(&self, node: &str, ticket: &str) -> CommandOutput {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let file = format!("ticket-{}", COUNT.fetch_add(1, Ordering::Relaxed));
        self.write(&file, ticket);
        self.run(&format!("--home {node} subscribe {file}"))
    }

    /// Returns the fingerprints of the subscribers of a tenant that are `active` or `pending`.
    pub(super) fn fingerprints(&self, tenant: &str, state: &str) -> Vec<String> {
        let list = self.call(&format!("GET tenants/{tenant}/subscribers")).ok();
        let items = list["items"].as_array().expect("a list").iter();
        let items = items.filter(|one| one["state"] == state);
        items.map(|one| text(&one["fingerprint"])).collect()
    }

    /// Returns the items in the orders of a snapshot that the home `node` has.
    pub(super) fn orders(&self, node: &str, snapshot: &str) -> String {
        let file = format!("{node}-{snapshot}.db");
        self.cli(&format!(
            "--home {node} import {snapshot} --into sqlite:{file}"
        ));
        let items = self.sandbox.sqlite(&file, "SELECT item FROM orders");
        items.trim_end().to_owned()
    }

    /// Waits until a tenant has an open incident of a kind, and returns it.
    pub(super) fn incident(&self, tenant: &str, kind: &str) -> Value {
        wait_until(kind, || self.open_incident(tenant, kind))
    }

    pub(super) fn wait_for_end_of(&self, tenant: &str, kind: &str) {
        let has_ended = || self.open_incident(tenant, kind).is_none().then_some(());
        wait_until(&format!("the end of {kind}"), has_ended);
    }

    fn open_incident(&self, tenant: &str, kind: &str) -> Option<Value> {
        let list = self.call(&format!("GET incidents?tenant={tenant}&open=true"));
        let items = list.ok()["items"].as_array()?.clone();
        items.into_iter().find(|incident| incident["kind"] == kind)
    }
}
