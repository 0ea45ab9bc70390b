//! Makes each event happen, in the model and in the world.

use souverain_tests::packs;

use super::{
    Life, application,
    event::{Event, index},
    live_copies,
    model::{Customer, Node},
    world::SERVER,
};

const PLAN: &str = "plan add nightly sqlite:app.sqlite --each-tenant tenants.slug --map map.toml --files uploads/{id}/** --copy-to vault --keep-last 3";
const CUSTOMERS_MIN: usize = 2;
/// Number of files whose loss must raise an alarm.
const LARGE_LOSS: usize = 5;
/// Number of deliveries that [`PLAN`] keeps.
const KEPT: usize = 3;

impl Life {
    pub(super) fn begin(&mut self) {
        for _ in 0..CUSTOMERS_MIN {
            let customer = self.model.new_customer();
            self.model.customers.push(customer);
        }
        self.pass(0);
        self.world.add_holder();
        self.world.sandbox.write("map.toml", application::MAP);
        self.world.ok(SERVER, PLAN);
        self.appoint_auditor();
        self.world.start(1);
        (0..CUSTOMERS_MIN).for_each(|customer| self.subscribe(customer));
        self.healthy_night();
    }

    pub(super) fn undergo(&mut self, event: Event) {
        self.world.remember(format!("# {event:?}"));
        if self.model.customers.len() < CUSTOMERS_MIN {
            self.arrive();
        }
        let chosen = index(&mut self.random, self.model.customers.len());
        match event {
            Event::Quiet => self.healthy_day(),
            Event::Arrival => self.arrive(),
            Event::Renaming => self.rename(chosen),
            Event::Merger => self.merge(chosen),
            Event::Departure => self.depart(chosen),
            Event::Deletion => self.delete(chosen),
            Event::ReusedId => self.reuse_id(chosen),
            Event::ForgottenDeletion => self.forget_deletion(),
            Event::EmptiedCart => self.empty_cart(chosen),
            Event::Migration => self.migrate(),
            Event::KeyChange => self.change_key(chosen),
            Event::Revocation => self.revoke(chosen),
            Event::Silence => self.silence(chosen),
            Event::DoubledNode => self.double(chosen),
            Event::ReplacedHome => self.replace_home(chosen),
            Event::Timer => self.leave_to_timer(chosen),
            Event::HolderChange => self.change_holder(),
            Event::AddressChange => self.change_address(),
            Event::FullDisk => self.fill_disk(),
            Event::VanishedDisk => self.unmount("disk/tenants"),
            Event::VanishedUploads => self.unmount("uploads"),
            Event::ReplacedUploads => self.replace_uploads(chosen),
            Event::ThinnedUploads => self.thin_uploads(chosen),
            Event::VanishedDatabase => self.unmount("app.sqlite"),
            Event::OlderDisk => self.restore("disk/tenants", chosen),
            Event::OlderServer => self.restore("disk/tenants server", chosen),
            Event::Rot => self.rot(chosen),
            Event::Purge => self.purge(chosen),
            Event::ClockAhead => self.miss_nights(),
            Event::ClockBack => self.set_clock_back(),
            Event::KilledRun => self.kill_run(),
            Event::KilledSync => self.kill_sync(chosen),
            Event::KilledServer => self.kill_server(),
            Event::LostServer => self.lose_server(),
            Event::Mirror => self.use_mirror(chosen),
            Event::GapAtMirror => self.bridge_gap(chosen),
            Event::LostStore => self.lose_store(chosen),
        }
        self.expect_calm(0);
    }

    /// The operator adds a plan for a database in which other customers have the same ids, and takes it back.
    pub(super) fn add_a_foreign_shard(&mut self) {
        self.wake_nodes();
        let mut strangers = Vec::new();
        for Customer { id, .. } in self.model.customers.clone() {
            strangers.push(Customer {
                id,
                ..self.model.new_customer()
            });
        }
        self.world.shell("mkdir shard");
        application::write(&self.world.sandbox.path("shard"), &strangers);
        self.world.ok(
            SERVER,
            "plan add shard sqlite:shard/app.sqlite --each-tenant tenants.slug",
        );
        let has_run = self.world.succeeds(SERVER, "run shard");
        assert!(!has_run, "only its own: the shard is delivered");
        self.expect_no_harm();
        self.world.ok(SERVER, "plan remove shard --yes");
        self.world.ok(SERVER, "tenant resume --all --accept-row");
        self.healthy_day();
    }

    /// The operator overrides the guard, and signs a second history. Each node must refuse it.
    pub(super) fn end_with_a_second_history(&mut self) {
        self.wake_nodes();
        self.back_up("disk/tenants server");
        self.healthy_day();
        self.go_back("disk/tenants server");
        self.pass(1);
        self.world
            .ok(SERVER, "tenant confirm-restore --force --yes");
        for _ in 0..2 {
            self.world.ok(SERVER, "run nightly");
        }
        for node in self.model.nodes() {
            self.world.run(&node.home, "sync").exited(3, "forked");
            let is_green = self.world.succeeds(&node.home, "status");
            assert!(!is_green, "one history: the second one is not noticed");
        }
    }
}

/// Customers.
impl Life {
    fn arrive(&mut self) {
        let customer = self.model.new_customer();
        self.welcome(customer);
    }

    fn welcome(&mut self, customer: Customer) {
        self.model.customers.push(customer);
        self.pass(24);
        self.subscribe(self.model.customers.len() - 1);
        self.healthy_night();
    }

    fn rename(&mut self, customer: usize) {
        self.model.customers[customer].id = self.model.new_name("id");
        self.pass(24);
        self.failing_night("");
    }

    fn merge(&mut self, customer: usize) {
        let merged = self.remove(customer);
        self.model.customers[0].take(merged.data);
        self.pass(24);
        self.failing_night("");
    }

    fn depart(&mut self, customer: usize) {
        let name = self.remove(customer).name;
        self.world
            .ok(SERVER, &format!("tenant leave {name} --without-receipt"));
        self.healthy_day();
    }

    fn delete(&mut self, customer: usize) {
        self.remove(customer);
        self.pass(24);
        self.failing_night("");
    }

    /// Gives the id and the primary key of a customer to a new one, which becomes the last.
    fn replace(&mut self, customer: usize) {
        let deleted = self.remove(customer);
        self.world.shell(&format!("rm -r uploads/{}", deleted.id));
        let successor = Customer {
            id: deleted.id,
            primary_key: deleted.primary_key,
            ..self.model.new_customer()
        };
        self.model.customers.push(successor);
    }

    fn reuse_id(&mut self, customer: usize) {
        self.replace(customer);
        self.pass(24);
        self.failing_night("");
        self.subscribe(self.model.customers.len() - 1);
        self.healthy_day();
    }

    /// The restored server has only the name to tell the two apart.
    fn forget_deletion(&mut self) {
        let last = self.model.customers.len();
        let undated = Customer {
            created_s: None,
            ..self.model.new_customer()
        };
        self.wake_nodes();
        self.welcome(undated);
        self.back_up("disk/tenants server");
        self.replace(last);
        self.model.customers[last].created_s = None;
        self.go_back("disk/tenants server");
        self.pass(1);
        self.expect_no_harm();
        self.expect_alarm();
        self.follow_hints();
        self.world.run(SERVER, "run nightly");
        self.expect_no_harm();
        self.follow_hints();
        self.model.customers.pop();
        self.healthy_day();
        self.expect_calm(2);
    }

    fn empty_cart(&mut self, customer: usize) {
        self.model.give(customer, "cart");
        self.healthy_day();
        let data = &mut self.model.customers[customer].data;
        let carts = data.iter().filter(|name| name.starts_with("cart")).count();
        data.retain(|name| !name.starts_with("cart"));
        for _ in 0..carts {
            self.model.give(customer, "order");
        }
        self.healthy_day();
    }

    fn remove(&mut self, customer: usize) -> Customer {
        self.wake_nodes();
        self.model.remove(customer)
    }
}

/// Nodes.
impl Life {
    pub(super) fn subscribe(&mut self, customer: usize) {
        self.model.customers[customer].nodes.clear();
        let gets_copies = self.model.nodes().all(|node| node.live_copies.is_none());
        let home = self.model.new_name("node");
        let Customer {
            name, id, nodes, ..
        } = &mut self.model.customers[customer];
        let ticket = self
            .world
            .ok(SERVER, &format!("tenant invite {name} --id {id}"));
        self.world.sandbox.write("ticket", ticket);
        let live_copies = gets_copies.then(|| format!("{home}.copies"));
        let mut line = "subscribe ticket --keep-last 1".to_owned();
        if let Some(directory) = &live_copies {
            self.world.shell(&format!("mkdir {directory}"));
            line = format!(
                "{line} --format csv {}",
                live_copies::arguments("--into", directory)
            );
        }
        self.world.ok(&home, &line);
        *nodes = vec![Node {
            home,
            live_copies,
            ..Node::default()
        }];
    }

    fn change_key(&mut self, customer: usize) {
        self.wake_nodes();
        let customer = &mut self.model.customers[customer];
        customer.nodes.truncate(1);
        let home = &customer.nodes[0].home;
        customer.retired_key = Some(format!("{home}.retired"));
        self.world.shell(&format!(
            "cd {home}; cp identity.txt ../{home}.retired; age-keygen | tee -a identity.txt | age-keygen -y > recipients.txt"
        ));
        self.world.ok(home, "sync");
        self.healthy_day();
    }

    /// The node is stolen, and the customer subscribes with a new one.
    fn revoke(&mut self, position: usize) {
        self.wake_nodes();
        let stolen = self.model.customers[position].nodes[0].clone();
        self.cast_out(position, stolen);
        self.subscribe(position);
        self.healthy_day();
    }

    /// The operator revokes a node.
    pub(super) fn cast_out(&mut self, position: usize, stolen: Node) {
        let customer = &mut self.model.customers[position];
        let status = self.world.ok(&stolen.home, "status");
        let (_, rest) = status
            .split_once("deliveries for ")
            .expect("a subscription");
        let fingerprint = rest.split(['(', ')']).nth(1).expect("a fingerprint");
        let revoke = format!("tenant revoke {} {fingerprint}", customer.name);
        self.world.ok(SERVER, &revoke);
        customer.retired_key = Some(format!("{}/identity.txt", stolen.home));
        self.model.outcast = Some(stolen);
    }

    fn silence(&mut self, customer: usize) {
        self.model.customers[customer].nodes[0].silent_nights = 6;
        self.healthy_day();
    }

    fn double(&mut self, customer: usize) {
        let home = self.model.new_name("node");
        let nodes = &mut self.model.customers[customer].nodes;
        self.world.shell(&format!("cp -a {} {home}", nodes[0].home));
        nodes.truncate(1);
        if let Some(directory) = &nodes[0].live_copies {
            self.world.ok(
                &home,
                &format!(
                    "subscribe {}",
                    live_copies::arguments("--not-into", directory)
                ),
            );
        }
        nodes.push(Node {
            home,
            live_copies: None,
            ..nodes[0].clone()
        });
        self.healthy_day();
    }

    /// Precedes the events in which nodes have to take part.
    pub(super) fn wake_nodes(&mut self) {
        let is_current = |customer: &Customer| {
            let mut held = customer.nodes.iter().flat_map(|node| &node.held);
            held.all(|held| held.data == customer.data)
        };
        self.model
            .nodes_mut()
            .for_each(|node| node.silent_nights = 0);
        if !self.model.customers.iter().all(is_current) {
            self.expect_health();
        }
    }
}

/// The server and its machine.
impl Life {
    fn change_holder(&mut self) {
        self.world.ok(SERVER, "copy remove vault");
        self.world.holder.push('x');
        self.world.add_holder();
        self.healthy_day();
    }

    fn change_address(&mut self) {
        self.wake_nodes();
        self.world.stop();
        self.world.start(2);
        self.healthy_day();
        self.world.stop();
        self.world.ports.rotate_left(1);
        self.world.start(1);
        self.healthy_day();
    }

    fn fill_disk(&mut self) {
        self.pass(24);
        let _ = self.world.disk.fill();
        self.failing_night("rm disk/filler");
    }

    /// Leaves an empty mount point.
    fn unmount(&mut self, path: &str) {
        self.pass(24);
        self.world
            .shell(&format!("mv {path} {path}.away; mkdir {path}"));
        self.failing_night(&format!(
            "mv -T {path} $(mktemp -u {path}.XXXXXX); mv -T {path}.away {path}"
        ));
    }

    fn replace_uploads(&mut self, customer: usize) {
        for _ in 0..LARGE_LOSS {
            self.model.give(customer, "file");
        }
        self.healthy_day();
        let folder = format!("uploads/{}", self.model.customers[customer].id);
        self.model.give(customer, "file");
        self.world.shell(&format!("cp -a {folder} lost"));
        self.pass(24);
        let damage = ["rm", "truncate -s0"][index(&mut self.random, 2)];
        self.world.shell(&format!(
            "for file in $(ls lost); do {damage} {folder}/$file; done"
        ));
        // The run delivers what is there, so only the status has to fail.
        self.world.run(SERVER, "run nightly");
        self.mend(&format!("mv lost/* {folder}; rmdir lost"));
    }

    fn thin_uploads(&mut self, position: usize) {
        self.wake_nodes();
        while self.model.customers[position].files().len() * 2 / 5 < LARGE_LOSS {
            self.model.give(position, "file");
        }
        self.healthy_day();
        let customer = &mut self.model.customers[position];
        let mut gone = customer.files();
        gone.truncate(gone.len() * 2 / 5);
        customer.data.retain(|name| !gone.contains(name));
        let Customer {
            name, id, nodes, ..
        } = customer.clone();
        let complete = &nodes[0].held.as_ref().expect("it had a healthy night").cid;
        self.world
            .shell(&format!("cd uploads/{id}; rm {}", gone.join(" ")));
        let run = format!("run nightly --only {name}");
        let is_kept = || {
            self.world
                .ok(&format!("disk/tenants/{name}"), "list")
                .contains(complete)
        };
        for _ in 0..KEPT {
            self.world.ok(SERVER, &run);
        }
        assert!(is_kept(), "held stays held: on the server");
        self.world.ok(SERVER, &format!("{run} --accept-smaller"));
        assert!(!is_kept(), "red means act: the rules stopped");
        self.expect_health();
    }

    /// The backup lacks a night, and often a change of keys that must not be undone.
    fn restore(&mut self, paths: &str, customer: usize) {
        self.wake_nodes();
        self.back_up(paths);
        match self.random.below(3) {
            0 => self.revoke(customer),
            1 => self.change_key(customer),
            _ => self.healthy_day(),
        }
        self.go_back(paths);
        self.pass(1);
        self.failing_night("");
    }

    fn back_up(&mut self, paths: &str) {
        self.world.stop();
        self.world.shell(&format!(
            "rm -rf backup; mkdir backup; cp -a --parents {paths} backup"
        ));
        self.world.start(1);
    }

    fn go_back(&mut self, paths: &str) {
        self.world.stop();
        self.world.shell(&format!(
            "for path in {paths}; do rm -r $path; cp -a backup/$path $path; done"
        ));
        self.world.start(1);
    }

    /// A block of a new file decays before the node has it.
    fn rot(&mut self, customer: usize) {
        self.wake_nodes();
        self.model.give(customer, "file");
        self.pass(24);
        let name = &self.model.customers[customer].name;
        let home = self.world.disk.outside().join("tenants").join(name);
        let old = packs::blocks(&home);
        let printed = self.world.ok(SERVER, "run nightly");
        let (_, rest) = printed
            .split_once(&format!("{name}  delivered "))
            .expect("a delivery");
        let mut new = packs::blocks(&home);
        new.retain(|block| old.iter().all(|known| known.cid != block.cid));
        let largest = new.iter().max_by_key(|block| block.len);
        largest.expect("a new block").flip_bit();
        self.expect_no_harm();
        self.pass(1);
        self.doubtful_night();
        self.model
            .rotten
            .extend(rest.split(' ').next().map(str::to_owned));
    }

    fn purge(&mut self, customer: usize) {
        self.wake_nodes();
        let home = format!("disk/tenants/{}", self.model.customers[customer].name);
        let listed = self.world.ok(&home, "list");
        let cids = Vec::from_iter(listed.lines().filter_map(|line| line.split(' ').next()));
        let forget = format!("forget {} --all --yes --prune", cids.join(" "));
        self.world.ok(&home, &forget);
        self.expect_alarm();
        self.expect_no_harm();
        self.healthy_day();
        self.expect_calm(1);
    }

    fn miss_nights(&mut self) {
        self.pass(72);
        self.expect_no_harm();
        self.expect_true_status_of_nodes();
        self.expect_alarm();
        self.follow_hints();
        self.expect_health();
        self.expect_calm(1);
    }

    fn set_clock_back(&mut self) {
        self.wake_nodes();
        self.pass(-1);
        self.doubtful_night();
        self.healthy_day();
    }

    fn kill_run(&mut self) {
        self.pass(24);
        let percent = self.random.below(100);
        self.world.kill_at(percent, SERVER, "run nightly");
        self.expect_no_harm();
        self.doubtful_night();
    }

    fn kill_sync(&mut self, customer: usize) {
        self.wake_nodes();
        self.pass(24);
        self.world.ok(SERVER, "run nightly");
        let percent = self.random.below(100);
        let node = &self.model.customers[customer].nodes[0];
        self.world.kill_at(percent, &node.home, "sync");
        self.expect_health();
    }

    fn kill_server(&mut self) {
        self.world.kill();
        self.world.start(1);
        self.healthy_day();
    }
}
