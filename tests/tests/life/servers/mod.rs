//! The life of a service on three servers with a shared state. It has the model and the application of the life on one disk.

mod faults;
mod invariants;
mod restores;
mod story;

use std::{
    env,
    ops::Range,
    thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use souverain_tests::{
    fleet::{Fleet, call},
    program::{Random, note},
};

use self::faults::Fault;
use super::{
    application,
    model::{Model, Node},
};

const SERVERS: usize = 3;
const SEEDS: Range<u64> = 0..10;
const SUBSCRIBERS: usize = 2;
/// Number of tenants in the lives with an odd seed. Servers share a round from 32 tenants on.
const MANY_TENANTS: usize = 36;
const PLAN: &str = "plan add nightly sqlite:app.sqlite --each-tenant tenants.slug --map map.toml --files uploads/{id}/** --keep-last 3";
const COMMITS: &str = "SELECT sum(version) FROM souverain.homes";
/// Time after which a round or a takeover counts as hanging.
const WAIT_MAX: Duration = Duration::from_secs(300);

struct Life {
    fleet: Fleet,
    model: Model,
    random: Random,
    token: String,
    /// Key of the log of rounds on the first day.
    rounds_key: String,
    rounds: Vec<Round>,
    /// Number of commits in the last round without a fault.
    round_commits: u64,
    /// Number of alerts that earlier faults have caused.
    past_alerts: usize,
}

struct Round {
    /// Also the session of its entries in the logs.
    job: String,
    /// False if the round has failed, or if a restore has undone it.
    is_complete: bool,
    /// Job of the round before, if an outage has broken it off. Its tenants need no second delivery.
    continues: Option<String>,
}

/// Each life has each fault once. `FLEET_SEEDS=7..8` and `FLEET_FAULTS=Kill,Pause` replay a failure.
#[test]
#[ignore = "long: each takeover waits for a lease"]
fn invariants_hold_in_long_lives() {
    let seeds = env::var("FLEET_SEEDS").map_or(SEEDS, |text| {
        let (first, end) = text.split_once("..").expect("FLEET_SEEDS is a range");
        first.parse().expect("a number")..end.parse().expect("a number")
    });
    assert!(!seeds.is_empty());
    for seed in seeds {
        let faults = match env::var("FLEET_FAULTS") {
            Ok(names) => names.split(',').map(Fault::named).collect(),
            Err(_) => Fault::shuffled(&mut Random::seeded("faults", seed)),
        };
        let tenants = if seed.is_multiple_of(2) {
            SUBSCRIBERS
        } else {
            MANY_TENANTS
        };
        let mut life = Life::begin(seed, tenants);
        for fault in faults {
            note(format_args!("FLEET_SEEDS={seed}..{}: {fault:?}", seed + 1));
            life.undergo(fault);
        }
        life.expect_one_history();
        // One round can end before a worker joins, so a replay of a few faults need not share any.
        if life.shares_rounds() && env::var("FLEET_FAULTS").is_err() {
            assert!(life.fleet.has_shared_a_round(), "no round was shared");
        }
    }
}

impl Life {
    /// The first tenants subscribe through the balancer. The others share the key of the home `reader`.
    fn begin(seed: u64, tenants: usize) -> Self {
        let mut model = Model::default();
        for _ in 0..tenants {
            let customer = model.new_customer();
            model.customers.push(customer);
        }
        let mut fleet = Fleet::stopped(SERVERS);
        // Only a cache that keeps homes can be stale.
        if seed % 4 >= 2 {
            fleet.set("SOUVERAIN_CACHE_SIZE", "1GiB");
        }
        let sandbox = &fleet.sandbox;
        application::write(&sandbox.path(""), &model.customers);
        sandbox.write("map.toml", application::MAP);
        sandbox.write("alerts", "");
        let settings = format!(
            "min-free-space = '1MiB'\nalerts.file = {{ type = 'command', run = ['tee', '-a', '{}'] }}",
            sandbox.path("alerts").display()
        );
        sandbox.write("serve.toml", settings);
        let config = sandbox.path("serve.toml").display().to_string();
        fleet.set("SOUVERAIN_CONFIG", &config);
        fleet.start_all();
        fleet.ok(PLAN);
        fleet.run_in("reader", "init").succeeded();
        for (number, customer) in model.customers.iter_mut().enumerate() {
            let tenant = format!("{} --id {}", customer.name, customer.id);
            if number < SUBSCRIBERS {
                let home = format!("node-{number}");
                fleet
                    .sandbox
                    .write("ticket", fleet.ok(&format!("tenant invite {tenant}")));
                fleet.run_in(&home, "subscribe ticket").succeeded();
                customer.nodes.push(Node {
                    home,
                    ..Node::default()
                });
            } else {
                fleet.ok(&format!("tenant add {tenant} --to reader/recipients.txt"));
            }
        }
        let mut life = Self {
            token: fleet.ok("token create --scope admin"),
            rounds_key: fleet.ok("log vkey --all-tenants"),
            fleet,
            model,
            random: Random::seeded("servers", seed),
            rounds: Vec::new(),
            round_commits: 0,
            past_alerts: 0,
        };
        life.healthy_round();
        life
    }

    fn healthy_round(&mut self) {
        self.add_rows();
        let before = self.commits();
        let job = self.start_round();
        assert_eq!(
            self.finish_round(&job),
            None,
            "red means act: a round fails without a cause"
        );
        self.round_commits = self.commits() - before;
        self.expect_health();
    }

    /// Runs the round after one that has failed. It gets no new rows, because it can skip the tenants that have their delivery.
    fn continue_round(&mut self, failed: &str) {
        let job = self.start_round();
        assert_eq!(
            self.finish_round(&job),
            None,
            "red means act: a round fails after the outage"
        );
        self.rounds.last_mut().expect("it has just run").continues = Some(failed.to_owned());
        self.expect_health();
    }

    fn add_rows(&mut self) {
        for customer in 0..self.model.customers.len() {
            self.model.give(customer, "order");
        }
        application::write(&self.fleet.sandbox.path(""), &self.model.customers);
    }

    /// Returns the id of the job.
    fn start_round(&self) -> String {
        let job = self.api(
            "POST",
            "tenants/default/jobs",
            &json!({"command": "run", "plan": "nightly"}),
        );
        job["id"].as_str().expect("an id").to_owned()
    }

    /// Waits for the end of a round, and returns its failure.
    fn finish_round(&mut self, job: &str) -> Option<String> {
        wait_for("the round does not end", || self.has_ended(job));
        let ended = self.api("GET", &format!("jobs/{job}"), &Value::Null);
        let is_complete = ended["state"] == "done";
        self.rounds.push(Round {
            job: job.to_owned(),
            is_complete,
            continues: None,
        });
        (!is_complete).then(|| ended["failure"].to_string())
    }

    /// Asks the database, because the balancer could choose a paused server.
    fn has_ended(&self, job: &str) -> bool {
        self.has_rows(&format!(
            "souverain_service.jobs WHERE id = '{job}' AND state NOT IN ('waiting', 'running')"
        ))
    }

    fn commits(&self) -> u64 {
        self.fleet.sql(COMMITS).parse().expect("a number")
    }

    fn has_rows(&self, rows: &str) -> bool {
        self.fleet
            .sql(&format!("SELECT EXISTS (SELECT FROM {rows})"))
            == "t"
    }

    fn api(&self, method: &str, path: &str, body: &Value) -> Value {
        let url = self.fleet.url(&format!("/api/v1/{path}"));
        let (status, answer) = call(method, &url, &self.token, body);
        assert!((200..300).contains(&status), "{path}: {status} {answer}");
        answer
    }

    /// Starts the missing servers, and waits until each has a session and is ready.
    fn gather(&mut self) {
        self.fleet.start_all();
        for server in 0..SERVERS {
            wait_for("a server does not come back", || {
                self.fleet.session(server).is_some()
            });
            self.fleet.servers[server].wait_until_ready();
        }
    }

    fn toss(&mut self) -> bool {
        self.random.below(2) == 0
    }
}

fn wait_for(failure: &str, mut is_done: impl FnMut() -> bool) {
    let began = Instant::now();
    while !is_done() {
        assert!(began.elapsed() < WAIT_MAX, "{failure}");
        thread::sleep(
            (began.elapsed() / 8).clamp(Duration::from_millis(30), Duration::from_secs(1)),
        );
    }
}
