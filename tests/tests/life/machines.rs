//! The machine of a tenant: its replacement, and its timer.

use super::{
    Life,
    invariants::{list, restore},
    live_copies,
    world::SERVER,
};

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
