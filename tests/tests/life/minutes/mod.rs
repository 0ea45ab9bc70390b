//! The life of a continuous run beside a busy database: what a root calls current was the tenant's share at that time.

mod writers;

use std::{
    collections::HashMap,
    fs::{self, File},
    process::Child,
    thread,
    time::Duration,
};

use delivery::{
    TenantLog,
    rounds::{RoundLog, reading},
};
use souverain_tests::{
    federation::wait_until,
    program::{Random, Sandbox, note},
};
use tlog::now_ms;

use self::writers::{GROWTH, MAP, ORPHANING, Share, TABLES, TENANTS, Writers, sorted_lines};

/// Number of writes between two migrations, restarts or kills.
const WRITES: usize = 5;

struct Minutes {
    run: Child,
    home: Sandbox,
    writers: Writers,
    /// Contents of the deliveries, by their CIDs.
    opened: HashMap<String, Share>,
}

/// Takes a while, because rounds are at least a second apart.
#[test]
fn roots_are_true_with_sums() {
    live("sums", 0, 3);
}

#[test]
fn roots_are_true_with_a_slot() {
    live("slot", 1, 3);
}

#[test]
#[ignore = "takes minutes"]
fn roots_are_true_in_long_lives() {
    thread::scope(|scope| {
        scope.spawn(|| live("sums", 2, 24));
        live("slot", 3, 24);
    });
}

fn live(method: &str, seed: u64, upsets: usize) {
    let mut life = Minutes::begin(method, seed);
    let mut random = Random::seeded("pauses", seed);
    for upset in 0..upsets {
        life.check_until_current();
        for _ in 0..WRITES {
            // Commits fall into all phases of a round.
            thread::sleep(Duration::from_millis(random.below(900)));
            life.writers.write();
            life.check();
        }
        life.check_until_current();
        life.writers.commit_all();
        life.check_until_current();
        life.writers.write();
        match upset % 3 {
            0 => life.writers.migrate(),
            1 => life.writers.restart(),
            _ => life.kill_and_start(),
        }
        life.writers.write();
        life.writers.commit_all();
    }
    life.check_until_current();
    life.compare_with_full_exports();
    let output = life.home.read("output");
    assert_eq!(
        output.contains("by a temporary replication slot"),
        method == "slot"
    );
    life.home.ok(&["status"]);
    life.home.ok(&["log", "verify", "--all-tenants"]);
    life.orphan_a_task();
    note(format_args!(
        "{method}: {} deliveries, {} states",
        life.opened.len(),
        life.writers.states.len()
    ));
}

impl Minutes {
    fn begin(method: &str, seed: u64) -> Self {
        let writers = Writers::start(seed);
        let home = Sandbox::new();
        home.write("map.toml", MAP);
        fs::create_dir(home.path("tenants")).expect("creates");
        for id in 0..TENANTS {
            ok(
                &home,
                &format!("tenant add t{id} --id {id} --to home/recipients.txt --tenants tenants"),
            );
        }
        let options = "--each-tenant orgs.id --map map.toml --tenants tenants --every 1s";
        ok(
            &home,
            &format!("plan add live {} {options} --changes {method}", writers.url),
        );
        Self {
            run: start(&home),
            home,
            writers,
            opened: HashMap::new(),
        }
    }

    fn kill_and_start(&mut self) {
        self.run.kill().expect("runs");
        self.run.wait().expect("ends");
        self.run = start(&self.home);
    }

    /// Shows that both sides learn of a row that loses its owner behind a disabled foreign key.
    fn orphan_a_task(&mut self) {
        self.writers.execute(GROWTH);
        self.check_until_current();
        self.writers.execute(ORPHANING);
        self.check_until_current();
        let shown = ok(
            &self.home,
            "--home tenants/t0 show latest --json -i home/identity.txt",
        );
        assert!(shown.contains("rows without a tenant"), "{shown}");
        assert_eq!(self.home.run(&["status"]).code, Some(1));
    }

    fn check_until_current(&mut self) {
        let began_ms = now_ms();
        wait_until("a root calls all tenants current", || {
            self.check().filter(|time_ms| *time_ms > began_ms)
        });
    }

    /// Checks the newest root. Returns its oldest time, if it has one for each tenant.
    fn check(&mut self) -> Option<u64> {
        let rounds = RoundLog::open(&self.home.home()).expect("opens")?;
        let leaves = rounds.leaves().expect("reads");
        let times = (0..TENANTS).enumerate().map(|(at, id)| {
            let hosted = format!("tenants/t{id}");
            let log = tlog::open_own(&self.home.path(&hosted)).expect("opens")?;
            let leaf = leaves
                .by_label
                .get(&reading::label(rounds.origin(), &log).expect("reads"))?;
            let time_ms = leaf.fresh.get("live")?.current_ms;
            let deliveries = TenantLog::read(&log).expect("reads").deliveries;
            let newest = deliveries
                .iter()
                .rfind(|one| one.seq < leaf.size)
                .expect("a current delivery");
            let cid = newest.root.to_string();
            let share = &*self
                .opened
                .entry(cid)
                .or_insert_with_key(|cid| open(&self.home, &hosted, cid));
            // The transaction of an export begins a little after the stated time.
            let states = self.writers.states.iter();
            let states = states.filter(|state| {
                time_ms <= state.until_ms && state.from_ms <= time_ms.max(newest.time_ms)
            });
            let wanted = Vec::from_iter(states.map(|state| &state.shares[at]));
            assert!(
                wanted.contains(&share),
                "{hosted} at {time_ms}: {share:?} is none of {wanted:?}"
            );
            Some(time_ms)
        });
        times.min().flatten()
    }

    /// Shows that the shares of the model are those of the program.
    fn compare_with_full_exports(&self) {
        let last = self.writers.states.last().expect("a state");
        for (id, share) in last.shares.iter().enumerate() {
            let cid = ok(
                &self.home,
                &format!(
                    "export {} --tenant orgs.id={id} --map map.toml",
                    self.writers.url
                ),
            );
            assert_eq!(&open(&self.home, "home", cid.trim()), share);
        }
    }
}

impl Drop for Minutes {
    fn drop(&mut self) {
        let _ = self.run.kill();
        let _ = self.run.wait();
        if thread::panicking() {
            note(self.home.read("output"));
        }
    }
}

fn start(home: &Sandbox) -> Child {
    let output = File::options()
        .create(true)
        .append(true)
        .open(home.path("output"))
        .expect("opens");
    let mut command = home.command(&["run", "live", "--continuous"]);
    command
        .stdout(output.try_clone().expect("clones"))
        .stderr(output);
    command.spawn().expect("starts")
}

fn open(files: &Sandbox, home: &str, cid: &str) -> Share {
    ok(
        files,
        &format!("--home {home} import {cid} -i home/identity.txt --format csv --into {cid}"),
    );
    Vec::from_iter(
        TABLES.map(|(table, _)| sorted_lines(&files.read(&format!("{cid}/public.{table}.csv")))),
    )
}

fn ok(home: &Sandbox, line: &str) -> String {
    home.ok(&Vec::from_iter(line.split(' ')))
}
