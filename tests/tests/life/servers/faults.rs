//! The faults of servers, of the database and of the bucket. Most hit in the middle of a round.

use std::fs;

use souverain_tests::{
    fleet::Server,
    program::{CommandOutput, Random, note},
};

use super::{COMMITS, Life, MANY_TENANTS, SERVERS, wait_for};
use crate::life::event::index;

const CLAIMS: &str = "souverain_service.job_claims";
const CLAIMED_BATCHES: &str = "souverain_rounds.batches WHERE worker IS NOT NULL";
const HOLD_SEAL: &str = "CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(300); RETURN NEW; END';
    CREATE TRIGGER hold BEFORE INSERT ON souverain.files FOR EACH ROW WHEN (NEW.name LIKE 'delivery/rounds/log/%') EXECUTE FUNCTION hold()";
const SLEEPERS: &str = "pg_stat_activity WHERE wait_event = 'PgSleep'";

#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    /// A server dies with its jobs and its disk.
    Kill,
    /// Only the process of the server dies.
    Crash,
    /// The disk of a running server loses all files.
    Wipe,
    CutOff,
    Pause,
    KillAll,
    /// A server dies when all tenants have their delivery.
    LateKill,
    RollingRestart,
    DatabaseRestart,
    BucketRestart,
    RestoredDump,
    /// The database gets its own earlier files back.
    RestoredFiles,
    /// A schedule becomes due, perhaps just after the death of the leader.
    Schedule,
    /// The source is missing, and the leader changes during the incident.
    MissingSource,
}

impl Fault {
    const ALL: [Self; 14] = [
        Self::Kill,
        Self::Crash,
        Self::Wipe,
        Self::CutOff,
        Self::Pause,
        Self::KillAll,
        Self::LateKill,
        Self::RollingRestart,
        Self::DatabaseRestart,
        Self::BucketRestart,
        Self::RestoredDump,
        Self::RestoredFiles,
        Self::Schedule,
        Self::MissingSource,
    ];

    pub(super) fn named(name: &str) -> Self {
        let found = Self::ALL
            .into_iter()
            .find(|fault| format!("{fault:?}") == name);
        found.expect("the name of a fault")
    }

    pub(super) fn shuffled(random: &mut Random) -> Vec<Self> {
        let mut all = Self::ALL.to_vec();
        all.sort_by_cached_key(|_| random.below(u64::MAX));
        all
    }
}

impl Life {
    pub(super) fn undergo(&mut self, fault: Fault) {
        match fault {
            Fault::Kill => self.lose_server(Server::kill, Server::wipe),
            Fault::Crash => self.lose_server(Server::kill_without_jobs, |_| ()),
            Fault::Wipe => self.lose_server(|server| server.wipe(), |_| ()),
            Fault::CutOff => self.lose_server(|server| server.cut_off(), Server::reconnect),
            Fault::Pause => self.lose_server(|server| server.pause(), Server::resume),
            Fault::KillAll => self.kill_all(),
            Fault::LateKill => self.kill_late(),
            Fault::RollingRestart => self.restart_in_turn(),
            Fault::DatabaseRestart => self.restart_database(),
            Fault::BucketRestart => self.restart_bucket(),
            Fault::RestoredDump => self.restore_dump(),
            Fault::RestoredFiles => self.restore_files(),
            Fault::Schedule => self.fire_schedule(),
            Fault::MissingSource => self.lose_source(),
        }
        self.expect_calm(0);
    }

    pub(super) fn delete_servers(&mut self) {
        for server in &mut self.fleet.servers {
            server.kill();
            server.wipe();
        }
    }

    /// The fault lasts beyond the lease. The server comes back during the takeover, or after the round.
    fn lose_server(&mut self, harm: fn(&mut Server), mend: fn(&Server)) {
        let sessions = Vec::from_iter(
            (0..SERVERS).map(|server| self.fleet.session(server).expect("a session")),
        );
        let leader = self.fleet.leader();
        let job = self.reach_mid_round();
        let runner = format!("SELECT session FROM {CLAIMS} WHERE job = '{job}'");
        let chosen = match self.random.below(5) {
            0 => sessions[leader].to_string(),
            1 | 2 if self.shares_rounds() => self
                .fleet
                .sql(&format!("SELECT worker FROM {CLAIMED_BATCHES} LIMIT 1")),
            _ => self.fleet.sql(&runner),
        };
        let any = index(&mut self.random, SERVERS);
        let victim = sessions
            .iter()
            .position(|session| session.to_string() == chosen)
            .unwrap_or(any);
        harm(&mut self.fleet.servers[victim]);
        note(format_args!(
            "server {victim} is hit; it leads: {}, it has the job: {}, the round is over: {}",
            victim == leader,
            self.fleet.sql(&runner).parse() == Ok(sessions[victim]),
            self.has_ended(&job),
        ));
        let session = format!("souverain.sessions WHERE id = {}", sessions[victim]);
        wait_for("the session does not end", || !self.has_rows(&session));
        if self.toss() {
            wait_for("nobody takes the round over", || self.has_ended(&job));
        }
        mend(&self.fleet.servers[victim]);
        self.expect_no_harm();
        self.expect_takeover(&job);
    }

    fn kill_all(&mut self) {
        let job = self.reach_mid_round();
        self.delete_servers();
        self.gather();
        self.expect_no_harm();
        self.expect_takeover(&job);
    }

    /// A trigger stops the round when it commits its seal.
    fn kill_late(&mut self) {
        self.fleet.sql(HOLD_SEAL);
        self.add_rows();
        let job = self.start_round();
        wait_for("the round reaches no seal", || self.has_rows(SLEEPERS));
        let runner = self
            .fleet
            .server_of(&format!("SELECT session FROM {CLAIMS}"));
        self.fleet.servers[runner].kill();
        self.fleet.sql(&format!(
            "SELECT pg_terminate_backend(pid) FROM {SLEEPERS}; DROP FUNCTION hold CASCADE"
        ));
        self.expect_takeover(&job);
    }

    fn restart_in_turn(&mut self) {
        let job = self.reach_mid_round();
        for server in 0..SERVERS {
            self.fleet.servers[server].stop();
            self.fleet.servers[server].wipe();
            self.fleet.start(server);
            self.expect_no_harm();
        }
        self.expect_takeover(&job);
    }

    /// A long outage lasts until all servers doubt their leases.
    fn restart_database(&mut self) {
        let job = self.reach_mid_round();
        self.fleet.postgres.crash();
        if self.toss() {
            let servers = &self.fleet.servers;
            wait_for("a server is ready without its state", || {
                !servers.iter().any(Server::is_ready)
            });
            self.expect_no_harm();
        }
        self.fleet.postgres.restart();
        self.expect_recovery(&job);
    }

    fn restart_bucket(&mut self) {
        let job = self.reach_mid_round();
        self.fleet.s3.crash();
        if self.toss() {
            self.expect_no_harm();
        }
        self.fleet.s3.restart();
        // SeaweedFS listens before it has found its volumes.
        wait_for("the bucket does not come back", || {
            self.fleet
                .s3
                .request("PUT", "/fleet/probe", &[], b"probe")
                .0
                == 200
        });
        self.expect_recovery(&job);
    }

    fn fire_schedule(&mut self) {
        self.add_rows();
        let soon =
            "SELECT to_char(now() AT TIME ZONE 'UTC' + interval '20 s', 'FMSS FMMI FMHH24 * * *')";
        let mut set = self.fleet.command("plan set nightly time-zone=UTC");
        CommandOutput::run(set.arg(format!("schedule={}", self.fleet.sql(soon)))).succeeded();
        wait_for("no server notices the schedule", || {
            self.has_rows("souverain_service.tasks WHERE name = 'nightly' AND due IS NOT NULL")
        });
        if self.toss() {
            let leader = self.fleet.leader();
            self.fleet.servers[leader].kill();
        }
        wait_for("the schedule does not fire", || {
            !self.unknown_jobs().is_empty()
        });
        let job = self.unknown_jobs().remove(0);
        self.expect_takeover(&job);
        self.fleet
            .ok("plan set nightly --unset schedule --unset time-zone");
    }

    fn lose_source(&mut self) {
        let source = self.fleet.sandbox.path("app.sqlite");
        let hidden = self.fleet.sandbox.path("hidden.sqlite");
        fs::rename(&source, &hidden).expect("renames");
        let job = self.start_round();
        assert!(
            self.finish_round(&job).is_some(),
            "green means arrived: the round succeeds"
        );
        self.expect_alarm();
        let leader = self.fleet.leader();
        self.fleet.servers[leader].stop();
        self.gather();
        fs::rename(&hidden, &source).expect("renames");
        self.healthy_round();
        let alerts = self.expect_calm(1);
        assert_eq!(
            alerts.len(),
            2,
            "red means act: an alert is repeated: {alerts:#?}"
        );
    }

    /// Starts a round, and returns its job after a random number of commits. Unlike a delay, that suits a machine of any speed.
    fn reach_mid_round(&mut self) -> String {
        self.add_rows();
        let target = self.commits() + 1 + self.random.below(self.round_commits / 2);
        let job = self.start_round();
        if self.shares_rounds() {
            wait_for("no worker takes a batch", || {
                self.has_rows(CLAIMED_BATCHES) || self.has_ended(&job)
            });
        }
        self.fleet.sql(&format!(
            "DO $$ BEGIN
                WHILE ({COMMITS}) < {target} AND clock_timestamp() < now() + interval '1 min' LOOP PERFORM pg_sleep(0.01); END LOOP;
            END $$"
        ));
        job
    }

    pub(super) fn shares_rounds(&self) -> bool {
        self.model.customers.len() == MANY_TENANTS
    }

    /// Checks that the round succeeds without the operator.
    fn expect_takeover(&mut self, job: &str) {
        self.gather();
        assert_eq!(
            self.finish_round(job),
            None,
            "red means act: a lost server fails the round"
        );
        self.expect_health();
    }

    /// An outage may fail a round, with one alert. The next round must succeed.
    fn expect_recovery(&mut self, job: &str) {
        self.gather();
        if let Some(failure) = self.finish_round(job) {
            note(format_args!("the outage has failed the round: {failure}"));
            self.expect_alarm();
            self.expect_no_harm();
            self.continue_round(job);
            self.expect_calm(1);
        } else {
            self.expect_health();
        }
    }
}
