//! The expected state of customers and nodes. It uses no code of the program.

use std::collections::BTreeSet;

/// Age in hours that the plan allows for the newest delivery.
const PROMISE_HOURS: i64 = 26;

/// Names of rows and files. Each begins with its kind, and exists once in the whole service.
pub(super) type Data = BTreeSet<String>;

#[derive(Default)]
pub(super) struct Model {
    pub(super) customers: Vec<Customer>,
    /// The node that has last lost its right to deliveries. It goes on asking for them.
    pub(super) outcast: Option<Node>,
    /// CIDs of the deliveries of which a block has decayed on the server.
    pub(super) rotten: Vec<String>,
    /// Hours by which all clocks are ahead.
    pub(super) hour: i64,
    serial: u32,
}

#[derive(Clone)]
pub(super) struct Customer {
    /// Name on the server.
    pub(super) name: String,
    pub(super) id: String,
    pub(super) primary_key: u32,
    pub(super) created_s: Option<u32>,
    pub(super) data: Data,
    /// Data in the last healthy night.
    pub(super) delivered: Data,
    /// Everything that it has ever owned.
    pub(super) owned: Data,
    /// The customer's node, and a copy of that if there is one.
    pub(super) nodes: Vec<Node>,
    /// File with an identity that must open no new delivery.
    pub(super) retired_key: Option<String>,
}

#[derive(Clone, Default)]
pub(super) struct Node {
    pub(super) home: String,
    /// Number of coming nights in which it is switched off.
    pub(super) silent_nights: u32,
    /// Last complete delivery.
    pub(super) held: Option<Delivery>,
    /// Directory with its live copies.
    pub(super) live_copies: Option<String>,
}

#[derive(Clone, Debug)]
pub(super) struct Delivery {
    pub(super) cid: String,
    pub(super) data: Data,
    pub(super) hour: i64,
}

impl Model {
    pub(super) fn new_name(&mut self, kind: &str) -> String {
        self.serial += 1;
        format!("{kind}-{}", self.serial)
    }

    /// Returns a customer of whom the server does not know yet.
    pub(super) fn new_customer(&mut self) -> Customer {
        let kinds = ["order", "order", "order", "order", "cart", "file"];
        let data = Data::from(kinds.map(|kind| self.new_name(kind)));
        Customer {
            name: self.new_name("tenant"),
            id: self.new_name("id"),
            primary_key: self.serial,
            created_s: Some(1_700_000_000 + self.serial * 1000),
            delivered: Data::new(),
            owned: data.clone(),
            data,
            nodes: Vec::new(),
            retired_key: None,
        }
    }

    pub(super) fn give(&mut self, customer: usize, kind: &str) {
        let name = self.new_name(kind);
        self.customers[customer].take(Data::from([name]));
    }

    pub(super) fn remove(&mut self, customer: usize) -> Customer {
        let removed = self.customers.remove(customer);
        self.outcast = removed.nodes.first().cloned();
        removed
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.customers.iter().flat_map(|customer| &customer.nodes)
    }

    pub(super) fn nodes_mut(&mut self) -> impl Iterator<Item = &mut Node> {
        self.customers.iter_mut().flat_map(|one| &mut one.nodes)
    }

    pub(super) fn is_overdue(&self, node: &Node) -> bool {
        let held = node.held.as_ref();
        held.is_some_and(|held| self.hour - held.hour > PROMISE_HOURS)
    }
}

impl Customer {
    pub(super) fn files(&self) -> Vec<String> {
        let files = self.data.iter().filter(|name| name.starts_with("file-"));
        files.cloned().collect()
    }

    pub(super) fn take(&mut self, data: Data) {
        self.owned.extend(data.clone());
        self.data.extend(data);
    }
}

impl Node {
    pub(super) fn is_online(&self) -> bool {
        self.silent_nights == 0
    }
}
