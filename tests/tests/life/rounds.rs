//! A lost server, a mirror, and an operator that lies in its rounds.

use std::fs;

use delivery::rounds::RoundLog;
use souverain_tests::program::CommandOutput;

use super::{Life, invariants::restore, world::SERVER};
use crate::deliveries::liar::{Lie, sign_round};

const AUDITOR: &str = "auditor";

impl Life {
    pub(super) fn appoint_auditor(&self) {
        self.world.ok(AUDITOR, "init");
        self.world.sandbox.write(
            "rounds.key",
            self.world.ok(SERVER, "log vkey --all-tenants"),
        );
    }

    /// Uses the key of the first day, and accepts the rounds that restores have lost.
    pub(super) fn audit(&self) -> CommandOutput {
        self.world.shell("rm -f all.car");
        self.world.ok(SERVER, "log bundle all.car --all-tenants");
        let command = format!(
            "log deliveries all.car --vkey {}",
            self.world.sandbox.read("rounds.key").trim()
        );
        let output = self.world.run(AUDITOR, &command);
        let hinted = output
            .stderr
            .split('`')
            .find(|text| text.starts_with("--accept-lost-rounds"));
        match hinted {
            Some(option) => self.world.run(AUDITOR, &format!("{command} {option}")),
            None => output,
        }
    }

    pub(super) fn lose_server(&mut self) {
        self.wake_nodes();
        self.world.kill();
        self.world
            .shell("cp server/identity.txt operator.key; rm -r server disk/tenants");
        let holder = format!("{} {}", self.world.holder, self.world.bucket_options());
        self.world.ok(
            SERVER,
            &format!("recover --from {holder} -i operator.key --new-home --tenants disk/tenants"),
        );
        self.world.start(1);
        self.expect_no_harm();
        self.follow_hints();
        self.healthy_day();
        self.expect_calm(1);
    }

    /// A new machine gets the data of a customer while the server is down.
    pub(super) fn use_mirror(&mut self, customer: usize) {
        self.wake_nodes();
        self.healthy_day();
        self.world.stop();
        let home = self.model.new_name("node");
        let customer = &self.model.customers[customer];
        let mirror = format!("{} {}", self.world.holder, self.world.bucket_options());
        self.world.ok(
            &home,
            &format!(
                "subscribe --from {mirror} -i {}/identity.txt --into {home}.copy",
                customer.nodes[0].home
            ),
        );
        self.world.ok(&home, "sync");
        self.world.ok(&home, "verify --live-copies");
        assert_eq!(
            restore(&self.world, &home, "latest"),
            customer.data,
            "green means arrived: from the mirror"
        );
        self.world.start(1);
    }

    /// Checks that the honest life passes the audit, and that a backdated round and one of two further lies are noticed.
    pub(super) fn lie(&mut self, seed: u64) {
        let audit = self.audit();
        assert_eq!(
            audit.code,
            Some(audit.stdout.contains("MISSING").into()),
            "one history: the audit accuses an honest operator"
        );
        let customer = &self.model.customers[0];
        let node = &customer.nodes[0].home;
        let server = self.world.sandbox.path(SERVER);
        let sign = |hour: i64, lie| {
            sign_round(
                &server,
                &customer.name,
                tlog::now_ms().saturating_add_signed(hour * 3_600_000),
                lie,
            )
        };
        sign(self.model.hour - 5, Lie::Stale);
        assert!(
            self.world.run(node, "sync").stderr.contains("backdated"),
            "one history: a backdated round passes"
        );

        let lie = if seed.is_multiple_of(2) {
            Lie::Dropped
        } else {
            Lie::TwoLeaves
        };
        let round = sign(self.model.hour, lie);
        assert!(
            self.world.run(node, "sync").stderr.contains("round"),
            "one history: the tenant misses {lie:?}"
        );
        assert_eq!(
            self.audit().code,
            Some(3),
            "one history: the auditor misses {lie:?}"
        );
        let log = RoundLog::open(&server).expect("opens").expect("exists");
        fs::remove_file(log.changes_file(round.seq)).expect("deletes");
    }
}
