//! The machine of a tenant: its replacement, its timer, and a new one at a mirror.

use snapshot::home::Home;

use super::{
    Life,
    invariants::{list, restore},
    live_copies,
    model::Node,
    world::SERVER,
};

/// More than a routine loss.
const ORDERS_LOST: usize = 20;

impl Life {
    /// The old key comes with the ticket, or only after the operator has confirmed the new one.
    pub(super) fn replace_home(&mut self, position: usize) {
        self.wake_nodes();
        self.healthy_day();
        let lost = self.model.customers[position].nodes[0].clone();
        let held = lost.held.clone().expect("it had a healthy night");
        self.subscribe(position);
        let customer = &self.model.customers[position];
        let node = customer.nodes[0].clone();
        let is_green = self.world.succeeds(&node.home, "status");
        assert!(!is_green, "green means arrived: a pending home is green");

        let key = format!("-i {}/identity.txt", lost.home);
        let targets = node.live_copies.map_or_else(String::new, |directory| {
            format!(
                "--format csv {}",
                live_copies::arguments("--into", &directory)
            )
        });
        if self.random.below(2) == 0 {
            self.world
                .ok(&node.home, &format!("subscribe ticket {key} {targets}"));
        } else {
            let asked = self.world.ok(&node.home, "subscribe ticket");
            let fingerprint = asked.split_whitespace().last().expect("a fingerprint");
            self.world.ok(
                SERVER,
                &format!("tenant confirm {} {fingerprint}", customer.name),
            );
            self.world
                .ok(&node.home, &format!("subscribe {key} {targets}"));
        }
        self.world.ok(&node.home, "sync");
        assert_eq!(
            restore(&self.world, &node.home, &format!("{} {key}", held.cid)),
            held.data,
            "green means arrived: the earlier delivery"
        );

        let earlier = list(&self.world, &self.model.customers[position].nodes[0]);
        self.cast_out(position, lost);
        self.pass(24);
        self.world.ok(SERVER, "run nightly");
        self.world.ok(&node.home, "sync");
        // The other events open all that a node holds with its own key.
        let mut kept = list(&self.world, &self.model.customers[position].nodes[0]);
        kept.retain(|cid| earlier.contains(cid));
        if !kept.is_empty() {
            self.world.ok(
                &node.home,
                &format!("forget {} --all --yes", kept.join(" ")),
            );
        }
        self.expect_health();
    }

    pub(super) fn bridge_gap(&mut self, position: usize) {
        self.wake_nodes();
        (0..ORDERS_LOST).for_each(|_| self.model.give(position, "order"));
        self.healthy_day();
        let customer = self.model.customers[position].clone();
        let node = &customer.nodes[0];
        let before = node.held.clone().expect("it had a healthy night");
        let is_order = |name: &String| name.starts_with("order-");
        let orders = customer.data.iter().filter(|name| is_order(name)).count();
        let data = &mut self.model.customers[position].data;
        data.retain(|name| !is_order(name));
        self.pass(24);
        self.world.ok(SERVER, "run nightly --accept-smaller");
        self.world.run(&node.home, "sync");
        let emptied = list(&self.world, node).pop().expect("a delivery");
        // As many new orders are no repair.
        (0..orders).for_each(|_| self.model.give(position, "order"));
        self.pass(24);
        self.world.ok(SERVER, "run nightly");

        let hosted = self.world.disk.outside().join("tenants");
        let hosted = Home::open(&hosted.join(&customer.name)).expect("opens");
        let key = format!("{}/snapshots/{emptied}.json", hosted.peer_id());
        let record = self.world.at_holder("GET", &key, b"");
        self.world.stop();
        self.world.at_holder("DELETE", &key, b"");
        let new = Node {
            home: self.model.new_name("node"),
            ..Node::default()
        };
        let mirror = format!("{} {}", self.world.holder, self.world.bucket_options());
        let identity = format!("{}/identity.txt", node.home);
        let line = format!("subscribe --from {mirror} -i {identity} --keep-last 1");
        self.world.ok(&new.home, &line);
        self.world.ok(&new.home, "sync");
        assert!(!list(&self.world, &new).contains(&emptied), "no gap");
        assert_eq!(
            restore(&self.world, &new.home, &before.cid),
            before.data,
            "held stays held: before a gap"
        );

        self.world.at_holder("PUT", &key, &record);
        self.world.ok(&new.home, "sync");
        let status = self.world.run(&new.home, "status");
        assert!(
            status.stderr.contains("lost data of orders"),
            "green means arrived: the late delivery shows a loss"
        );
        assert_eq!(
            restore(&self.world, &new.home, &before.cid),
            before.data,
            "held stays held: before a loss"
        );
        self.world.start(1);
        for node in &customer.nodes {
            self.world.run(&node.home, "sync --accept-smaller");
        }
        self.expect_health();
    }

    pub(super) fn lose_store(&mut self, position: usize) {
        self.wake_nodes();
        self.healthy_day();
        let customer = self.model.customers[position].clone();
        let node = &customer.nodes[0];
        let known = list(&self.world, node);
        let mirror = self.world.holder.clone();
        let options = self.world.bucket_options();
        self.world
            .ok(&node.home, &format!("subscribe --from {mirror} {options}"));
        (0..ORDERS_LOST).for_each(|_| self.model.give(position, "order"));
        self.pass(1);
        self.world.ok(SERVER, "run nightly");
        let before_loss = self.model.customers[position].data.clone();
        let data = &mut self.model.customers[position].data;
        data.retain(|name| !name.starts_with("order-"));
        let orders = before_loss.len() - data.len();
        self.pass(1);
        self.world.ok(SERVER, "run nightly --accept-smaller");
        self.world.shell(&format!(
            "cd disk/tenants/{}; rm -r packs index head",
            customer.name
        ));
        (0..orders).for_each(|_| self.model.give(position, "order"));
        self.pass(1);
        self.world.ok(SERVER, "run nightly");

        self.world.run(&node.home, "sync").incomplete();
        let held = list(&self.world, node);
        let has_orders = |cid: &String| restore(&self.world, &node.home, cid) == before_loss;
        let spared = held.iter().rposition(has_orders);
        let spared =
            spared.expect("all of its own: the delivery before the loss stays at the mirror");
        let status = self.world.run(&node.home, "status");
        assert!(
            status.stderr.contains("lost data of orders"),
            "green means arrived: the lost delivery shows a loss"
        );
        self.world
            .ok(&node.home, &format!("subscribe --not-from {mirror}"));
        self.world.ok(&node.home, "sync --accept-smaller");
        // The mirror also fills the gaps from before a replaced home, which only the former key opens.
        for cid in held[..spared].iter().filter(|cid| !known.contains(cid)) {
            self.world
                .ok(&node.home, &format!("forget {cid} --all --yes"));
        }
        self.healthy_day();
        self.expect_calm(1);
    }

    pub(super) fn leave_to_timer(&mut self, position: usize) {
        self.wake_nodes();
        self.healthy_day();
        let home = self.model.customers[position].nodes[0].home.clone();
        self.world.ok(&home, "subscribe --install");
        self.world.shell(
            "sed -n 's/^ExecStart=[^ ]* //p' .config/systemd/user/*.service > timer; : > notify-send",
        );
        let timer = self.world.sandbox.read("timer");
        let notices = |life: &Self| life.world.sandbox.read("notify-send").lines().count();
        self.world.ok(&home, &timer);
        assert_eq!(notices(self), 0, "red means act: a notice without a cause");

        self.pass(72);
        for _ in 0..2 {
            let is_green = self.world.succeeds(&home, &timer);
            assert!(!is_green, "green means arrived: the timer misses the gap");
            assert_eq!(notices(self), 1, "red means act: one cause, one notice");
        }
        self.expect_alarm();
        self.follow_hints();
        self.world.ok(&home, &timer);
        assert_eq!(
            restore(&self.world, &home, "latest"),
            self.model.customers[position].data,
            "green means arrived: by the timer"
        );
        assert_eq!(notices(self), 1, "red means act: a notice after the cause");
        self.world.ok(&home, "subscribe --install --cancel");
        self.expect_health();
        self.expect_calm(1);
    }
}
