//! Tests the roster with real homes.

use std::{fs, path::PathBuf, process::Command};

use libp2p_identity::Keypair;
use persons::{Reach, TenantName};
use snapshot::{
    clock::now_ms,
    home::{Home, InitOptions},
};
use tempfile::TempDir;
use tlog::statement::stored::digest;

use super::{Attempt, Cause, Failure, Overview, PERIODS, PlanRecord, Roster, State, Tenant};
use crate::{
    Account, Contents, Promise,
    account::Selection,
    format::entries::Receipt,
    periods::{self, Horizon},
};

const SESSION: [u8; 16] = *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f";
const HOURLY: Promise = Promise {
    max_age_s: 3600,
    interval_s: 3000,
};

/// Server with the tenants `a/one` and `a/two`. Each is bound to a row with the text of its first name.
struct Server {
    roster: Roster,
    folder: TempDir,
}

impl Server {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a directory");
        for name in ["home", "a", "b"] {
            fs::create_dir(folder.path().join(name)).expect("a directory");
        }
        fs::write(folder.path().join("home/serve.toml"), "tenants = '../a'")
            .expect("a written file");
        let roster = Roster::open(&folder.path().join("home")).expect("a roster");
        let server = Self { roster, folder };
        for name in ["one", "two"] {
            server.add(&format!("a/{name}"));
            server.roster.refresh().expect("a refresh");
            let tenant = server.roster.tenant(name).expect("reads").expect("exists");
            let rows = [(&tenant, name.to_owned())];
            assert_eq!(server.roster.bind(&rows, false).expect("binds"), [true]);
            // The binding has changed since the tenant was read.
            let late = [(&tenant, "outdated".to_owned())];
            assert_eq!(server.roster.bind(&late, false).expect("binds"), [false]);
        }
        server
    }

    fn path(&self, name: &str) -> PathBuf {
        self.roster.home().with_file_name(name)
    }

    fn add(&self, path: &str) {
        let home = Home::init(&self.path(path), &InitOptions::default()).expect("a home");
        fs::write(home.path().join("tenant.toml"), "").expect("a written file");
        let account = Account::new(&home, SESSION);
        account.set_id(path).expect("an id");
        account.promise("hourly", HOURLY).expect("a promise");
    }

    fn with<T>(&self, path: &str, work: impl FnOnce(Account<'_>) -> T) -> T {
        work(Account::new(
            &Home::open(&self.path(path)).expect("a home"),
            SESSION,
        ))
    }

    /// Runs a script, and returns the name, the row and the cause of each tenant.
    fn after(&self, script: &str) -> String {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(&self.folder);
        assert!(shell.status().expect("a shell").success());
        self.roster.refresh().expect("a refresh");
        let describe = |tenant: &Tenant| {
            let cause = tenant.obstacle().map_or("ok", |one| one.cause.name());
            format!(
                "{}={}:{cause}",
                tenant.name,
                tenant.row.as_deref().unwrap_or_default()
            )
        };
        Vec::from_iter(
            self.roster
                .tenants()
                .expect("the tenants")
                .iter()
                .map(describe),
        )
        .join(" ")
    }

    fn record(&self, name: &str) -> PlanRecord {
        self.roster
            .tenant(name)
            .expect("a roster")
            .expect("a tenant")
            .plans
            .remove(0)
    }
}

fn deliver(account: Account<'_>) {
    let selection = Selection {
        database: String::new(),
        tenant: TenantName::Schema(String::new()),
    };
    let contents = Contents::default();
    (account.deliver(
        "hourly",
        digest(b"root"),
        &contents,
        selection,
        Reach::default(),
    ))
    .expect("success");
}

fn failed(cause: Cause) -> Attempt {
    let failure = Failure {
        cause,
        text: "broken".to_owned(),
        hint: None,
    };
    Attempt {
        failure: Some(failure),
        ..Attempt::default()
    }
}

#[test]
fn follows_homes_that_move_and_remembers_those_that_vanish() {
    let server = Server::new();
    for (script, expected) in [
        ("mv a away", "one=one:home_gone two=two:home_gone"),
        ("ln -s away a", "one=one:ok two=two:ok"),
        ("rm a; mv away a; mv a/one a/new", "new=one:ok two=two:ok"),
        (
            "mv a/new x; mv a/two a/new; mv x a/two",
            "new=two:ok two=one:ok",
        ),
        ("cp -a a/new a/copy", "copy=:rollback new=two:ok two=one:ok"),
        ("rm -r a/copy", "new=two:ok two=one:ok"),
        (
            "mv a/new x; mv a/two a/new",
            "new=one:ok new@replaced=two:home_gone",
        ),
        ("mv x a/two", "new=one:ok two=two:ok"),
        ("cp -a a/new a/copy", "copy=:rollback new=one:ok two=two:ok"),
        ("rm -r a/new", "copy=one:rollback two=two:ok"),
    ] {
        assert_eq!(server.after(script), expected, "{script}");
    }
}

#[test]
fn keeps_namesakes_in_two_directories_apart() {
    let server = Server::new();
    server.add("b/one");
    let round = server
        .roster
        .for_round(&server.path("b"), "hourly")
        .expect("the tenants");
    assert_eq!((round.len(), round[0].local_name()), (1, "one"));
    assert_eq!(server.after(":"), "one=one:ok one@2=:ok two=two:ok");
    server
        .roster
        .adopt(&server.path("b"))
        .expect("an adopted directory");
    assert_eq!(server.after(":"), "one=:ok one@3=one:ok two=two:ok");
}

#[test]
fn takes_nothing_from_an_older_home_until_it_is_accepted() {
    let server = Server::new();
    server.after("cp -a a/one old; rm old/log/own/created");
    server.with("a/one", deliver);
    let swap = "mv a/one x; mv old a/one; mv x old";
    assert_eq!(server.after(swap), "one=one:rollback two=two:ok");
    assert_eq!(server.record("one").deliveries, 1);
    assert_eq!(server.after(swap), "one=one:ok two=two:ok");
    server.after(swap);
    server.roster.accept_home("one").expect("an accepted home");
    assert_eq!(server.after(":"), "one=one:ok two=two:ok");
    assert_eq!(server.record("one").deliveries, 0);
}

#[test]
fn older_account_brings_no_revoked_key_back() {
    let server = Server::new();
    let other = Home::open(&server.path("a/two")).expect("a home");
    let keys = other.default_recipients().expect("recipients");
    server.after(": > a/one/recipients.txt");
    let key = keys.strings().next().expect("a key");
    server
        .with("a/one", |account| account.add_key(key))
        .expect("a subscriber");
    server.after("cp a/one/delivery/account.json .");
    let subscriber = || {
        server
            .roster
            .subscribers("one")
            .expect("the subscribers")
            .remove(0)
    };
    server
        .with("a/one", |account| {
            account.remove_subscriber(subscriber().fingerprint)
        })
        .expect("a removal");
    assert_eq!(
        server.after("cp account.json a/one/delivery"),
        "one=one:rollback two=two:ok"
    );
    assert!(subscriber().revoked_ms.is_some());
}

#[test]
fn copies_and_idle_refreshes_change_nothing() {
    let server = Server::new();
    let revision = server.roster.revision().expect("a revision");
    server.after("cp -a home a b; rm b/a/*/log/own/created");
    server.with("b/a/one", deliver);
    let copy = Roster::open(&server.path("b/home")).expect("a roster");
    copy.adopt(&server.path("b/a"))
        .expect("an adopted directory");
    server.with("b/a/one", deliver);
    assert_eq!(
        copy.tenants().expect("the tenants")[0].plans[0].deliveries,
        2
    );

    let in_memory = Roster::open_read_only(server.roster.home()).expect("a roster");
    assert_eq!(
        in_memory.tenants().expect("the tenants"),
        server.roster.tenants().expect("the tenants")
    );
    in_memory.remove("one").expect("a removal");
    assert_eq!(server.after(":"), "one=one:ok two=two:ok");
    assert_eq!(server.roster.revision().expect("a revision"), revision);
}

#[test]
fn has_the_last_periods_of_the_log_also_after_it_was_lost() {
    let server = Server::new();
    let node = Keypair::generate_ed25519();
    let history = server.with("a/one", |account| {
        for round in 0..=PERIODS + 6 {
            deliver(account);
            if round % 3 == 0 {
                let newest = account
                    .newest("hourly")
                    .expect("a log")
                    .expect("a delivery");
                let receipt = Receipt::sign(&node, &newest.entry, u64::MAX >> round);
                assert!(
                    account
                        .add_receipt(newest.seq, &receipt)
                        .expect("a receipt")
                );
            }
        }
        account.history().expect("a history")
    });
    let complete_ms = now_ms() + 8_000_000;
    let all = periods::judge(
        &history,
        Horizon {
            complete_ms,
            ..Horizon::default()
        },
    )
    .periods;
    for notes in [0, 1] {
        assert_eq!(
            server
                .roster
                .periods("one", complete_ms)
                .expect("the periods"),
            all[all.len() - PERIODS..]
        );
        let rows = server
            .roster
            .read(|sql| sql.value("SELECT count(*) FROM deliveries", []));
        assert_eq!(rows.expect("a count"), Some(PERIODS + 1));
        assert_eq!(server.record("one").deliveries, 37);
        let overview = server.roster.overview(now_ms()).expect("an overview");
        assert_eq!(
            (overview.count(State::Holds), overview.notes.len()),
            (1, notes)
        );
        fs::remove_file(server.path("home/delivery/roster.sqlite")).expect("a removal");
    }
}

#[test]
fn late_success_keeps_a_later_failure() {
    let server = Server::new();
    let now = now_ms();
    let record = |time_ms, attempt| {
        let attempts = [("one", Attempt { time_ms, ..attempt })];
        server.roster.record("hourly", &attempts).expect("records");
        server.record("one").attempt.expect("an attempt").failure
    };
    record(now - 10, failed(Cause::Damage));
    assert!(record(now - 20, Attempt::default()).is_some());
    assert!(record(now, Attempt::default()).is_none());
    record(2 * now, failed(Cause::Damage));
    assert!(record(now, Attempt::default()).is_none());
}

#[test]
fn delivery_ends_only_failures_of_the_stages_before_it() {
    let server = Server::new();
    let attempts = [
        ("one", failed(Cause::Database)),
        ("two", failed(Cause::Holder)),
    ];
    server
        .roster
        .record("hourly", &attempts)
        .expect("recorded attempts");
    server.with("a/one", deliver);
    server.with("a/two", deliver);
    let groups = server
        .roster
        .overview(now_ms())
        .expect("an overview")
        .groups;
    assert_eq!(
        (groups.len(), groups[0].key()),
        (1, "holder/hourly".to_owned())
    );
    server
        .roster
        .forget_plan("hourly")
        .expect("a forgotten plan");
    assert!(
        server
            .roster
            .overview(u64::MAX)
            .expect("an overview")
            .is_healthy()
    );
}

#[test]
fn sorts_states_worst_first_and_groups_one_cause() {
    type Change = fn(&mut Tenant);
    let cases: [(State, Change); 12] = [
        (State::Stopped, |one| one.is_behind = true),
        (State::Failed, |one| {
            one.plans[0].attempt = Some(failed(Cause::Database))
        }),
        (State::Failed, |one| {
            one.plans[0].attempt = Some(failed(Cause::Database));
            one.plans[0].delivered_ms = None;
        }),
        (State::Overdue, |one| one.plans[0].delivered_ms = Some(0)),
        (State::NoKey, |one| one.has_key = false),
        (State::NotFetched, |one| one.nodes = 1),
        (State::NotFetched, |one| {
            one.plans[0].attempt = Some(failed(Cause::OwnBucket))
        }),
        (State::Waiting, |one| one.plans.clear()),
        (State::Suspended, |one| one.is_suspended = true),
        (State::Delivered, |_| {}),
        (State::Holds, |one| one.plans[0].is_received = true),
        (State::Left, |one| one.has_left = true),
    ];
    let tenants = cases.iter().rev().map(|(state, change)| {
        let plan = PlanRecord {
            plan: "hourly".to_owned(),
            promise: Some(HOURLY),
            delivered_ms: Some(1),
            cid: Some("bafy".to_owned()),
            ..PlanRecord::default()
        };
        let name = state.name().to_owned();
        let mut tenant = Tenant {
            name,
            has_key: true,
            plans: vec![plan],
            ..Tenant::default()
        };
        change(&mut tenant);
        tenant
    });
    let overview = Overview::of(tenants.collect(), 3_601_000);
    for (status, (state, _)) in overview.tenants.iter().zip(cases) {
        assert_eq!((status.state, &*status.tenant.name), (state, state.name()));
    }
    let keys = Vec::from_iter(overview.groups.iter().map(super::Group::key));
    assert_eq!(
        keys,
        [
            "rollback",
            "database/hourly",
            "overdue/hourly",
            "own_bucket/hourly"
        ]
    );
    assert_eq!(
        overview.groups[1].hint,
        "`souverain run hourly` tries again"
    );
    assert_eq!(overview.next_due_ms, Some(3_601_001));
}

#[test]
fn stamps_of_many_homes_keep_their_order() {
    let server = Server::new();
    let mut homes = vec![server.path("a/gone"); 301];
    homes[7] = server.path("a/one");
    homes[300] = server.path("a/two");
    let expected = Vec::from_iter(homes.iter().map(|home| super::reading::stamp(home)));
    assert_eq!(expected.iter().flatten().count(), 2);
    assert_eq!(super::reading::stamps(&homes), expected);
}
