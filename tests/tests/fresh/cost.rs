//! The bytes and entries that a frequent delivery costs, and the time for which it keeps deleted rows.

use std::collections::BTreeSet;

use protocol::{block::raw_cid, log::entry::Action, seal::Opener};
use snapshot::{
    catalog,
    export::{Chain, Destination, ExportOptions, ExportReport, PurgeDeleted},
    verify::listed_objects,
};
use souverain_tests::{
    node::{Node, Rows, rows},
    program::{Sandbox, of_type},
};
use store::Store;
use tlog::{Event, OwnLog};

const DAY_MS: u64 = 24 * 3600 * 1000;
const SECRET: &str = "0\tthe deleted row\n";

/// Chain of exports of one large table and two small ones.
struct Exports {
    store: Store,
    node: Node,
    chain: Chain,
    source: Rows,
}

impl Exports {
    /// Makes the first export, with [`SECRET`] in the first two tables.
    fn begin() -> Self {
        let node = Node::new();
        let with_secret = |seed, count| [SECRET.as_bytes(), &rows(seed, count)].concat();
        let mut exports = Self {
            store: node.store(),
            node,
            chain: Chain {
                name: "live".to_owned(),
                terms: [0; 32],
                erasures: None,
                purges: false,
                is_unchanged: false,
                now_ms: DAY_MS,
            },
            source: Rows::new(&[
                ("large", &with_secret(1, 2000)),
                ("small", &with_secret(2, 5)),
                ("other", &rows(3, 30)),
            ]),
        };
        exports.export();
        exports
    }

    fn export(&mut self) -> ExportReport {
        self.chain.now_ms += 60_000;
        let options = ExportOptions {
            purge_deleted: PurgeDeleted::Now,
            chain: Some(self.chain.clone()),
            ..ExportOptions::default()
        };
        let destination = Destination::Store(&self.store);
        let exported = self
            .node
            .try_export(destination, self.source.clone(), &options);
        exported.expect("exports")
    }

    fn delete_secret(&mut self) {
        for (_, rows) in &mut self.source.tables[..2] {
            rows.drain(..SECRET.len());
        }
    }

    /// Exports, and returns true if a reader can find [`SECRET`] in any segment.
    fn next_has_secret(&mut self) -> bool {
        let report = self.export();
        let snapshot = self.node.open(&self.store, &report);
        let mut opener = Opener::new(&snapshot.identities).expect("opens");
        listed_objects(&self.store, &snapshot.root)
            .iter()
            .any(|digest| {
                let block = self
                    .store
                    .get(&raw_cid(digest))
                    .expect("reads")
                    .expect("stored");
                let plain = opener.open_bounded(&block.bytes).expect("decrypts");
                String::from_utf8_lossy(&plain).contains(SECRET)
            })
    }
}

#[test]
fn deleted_rows_go_after_a_day_an_erasure_or_new_terms() {
    let events: [fn(&mut Exports); 7] = [
        |one| one.chain.now_ms += DAY_MS,
        |one| one.chain.now_ms = 0,
        |one| one.chain.purges = true,
        |one| (one.chain.purges, one.chain.is_unchanged) = (true, true),
        |one| one.chain.erasures = Some([1; 32]),
        |one| one.chain.terms = [1; 32],
        |one| {
            let (root, _) = catalog::snapshots(&one.store)
                .expect("lists")
                .pop()
                .expect("two");
            catalog::remove_snapshot(&one.store, &root).expect("forgets");
        },
    ];
    for (number, event) in events.into_iter().enumerate() {
        let mut exports = Exports::begin();
        exports.delete_secret();
        assert!(exports.next_has_secret());
        event(&mut exports);
        assert!(!exports.next_has_secret(), "event {number}");
    }
}

#[test]
fn erased_rows_go_even_if_the_transaction_of_a_round_still_had_them() {
    let mut exports = Exports::begin();
    exports.chain.erasures = Some([1; 32]);
    assert!(exports.next_has_secret());
    exports.delete_secret();
    assert!(!exports.next_has_secret());
}

#[test]
fn a_table_that_returns_to_an_old_state_brings_back_no_deleted_rows() {
    let mut exports = Exports::begin();
    exports.delete_secret();
    let old = std::mem::replace(&mut exports.source.tables[2].1, rows(4, 30));
    exports.chain.now_ms += DAY_MS;
    assert!(!exports.next_has_secret());
    exports.source.tables[2].1 = old;
    assert!(!exports.next_has_secret());
}

#[test]
fn an_idle_day_writes_no_segment_and_the_next_change_is_small() {
    let mut exports = Exports::begin();
    exports.delete_secret();
    exports.export();
    exports.chain.is_unchanged = true;
    for is_idle in [false, true] {
        exports.chain.now_ms += DAY_MS;
        let report = exports.export();
        assert_eq!(report.segments == report.segments_reused, is_idle);
    }
    exports.chain.is_unchanged = false;
    exports.source.tables[0].1.extend(rows(5, 1));
    assert!(exports.export().bytes_written < 8 << 10);
}

#[test]
fn many_small_changes_leave_few_segments() {
    let mut exports = Exports::begin();
    for round in 0..90 {
        exports.source.tables[0].1[round * 1500 + 30] = b'x';
        assert!(exports.export().segments < 72);
    }
}

#[test]
#[ignore = "needs two cycles of 64 exports, after which the chunks are written again"]
fn scattered_updates_cost_100_kib_in_the_mean_and_leave_the_index_small() {
    const ROUNDS: u64 = 140;
    // The rows are those of `tests/bench/every.py`.
    let row = |n: usize| {
        let entry = n * 7919 % 1_000_003;
        let team = n * 104_729 % 9973;
        format!(
            "{n}\t{}\tEntry {entry} was checked and passed on to team {team}\n",
            n % 5400
        )
    };
    let counts = [20_000, 50_000, 30_000].into_iter().chain([80; 150]);
    let mut all = (1_000_000..).map(row);
    let mut tables = Vec::from_iter(counts.map(|count| Vec::from_iter(all.by_ref().take(count))));
    let mut exports = Exports::begin();
    let mut random = fastrand::Rng::with_seed(1);
    let mut written = Vec::new();
    for _ in 0..=ROUNDS {
        let named = tables.iter().enumerate();
        exports.source.tables = named
            .map(|(n, rows)| (format!("t{n}"), rows.concat().into()))
            .collect();
        written.push(exports.export().bytes_written);
        for _ in 0..100 {
            // PostgreSQL moves an updated row.
            let rows = &mut tables[random.usize(..3)];
            let old = rows.remove(random.usize(..rows.len()));
            rows.push(old.replace('\n', "!\n"));
        }
    }
    assert!(
        written[1..].iter().sum::<u64>() / ROUNDS < 100 << 10,
        "{written:?}"
    );
    let index = exports
        .node
        .home()
        .join("index/db")
        .metadata()
        .expect("exists")
        .len();
    assert!(index < 8 << 20, "{index}");
}

#[test]
fn scattered_updates_cost_little_until_any_erasure() {
    let server = Sandbox::new();
    let tenant = Sandbox::empty();
    let printed = tenant.ok(&["init"]);
    let key = printed
        .split_whitespace()
        .find(|word| word.starts_with("age1"));
    server.sqlite(
        "app.db",
        "create table tenants(id integer primary key); insert into tenants values (1), (2);
         create table users(id integer primary key, tenant_id int not null references tenants, email text);
         insert into users values (1, 1, 'alice@example.org');
         create table notes(id integer primary key, tenant_id int not null references tenants, body text);
         with recursive n(i) as (select 1 union all select i + 1 from n where i < 10000)
         insert into notes select i, 1, hex(randomblob(30)) from n",
    );
    let homes = server.path("homes");
    std::fs::create_dir(&homes).expect("creates");
    let run = |line: &str| {
        let variables = [("SOUVERAIN_TENANTS", homes.to_str().expect("text"))];
        server
            .run_with(&variables, &Vec::from_iter(line.split(' ')))
            .succeeded()
    };
    run(&format!(
        "tenant add acme --id 1 --to {}",
        key.expect("a recipient")
    ));
    run("subject map sqlite:app.db --not-personal notes");
    run("plan add live sqlite:app.db --each-tenant tenants.id --every 1min");
    run("run live");
    run("verify --all");
    let home = homes.join("acme");
    let size = || {
        tlog::open_own(&home)
            .expect("reads")
            .expect("a log")
            .head()
            .size
    };
    let details = || std::fs::read(home.join("log/details/0.txt")).expect("reads");
    let before = (size(), details());
    server.sqlite(
        "app.db",
        "update notes set body = 'new' where id % 1000 = 0",
    );
    let report = of_type(&run("--json run live").objects(), "tenant_delivery").remove(0);
    assert!(
        report["bytes_written"].as_u64().expect("a number") < 30 << 10,
        "{report}"
    );
    assert_eq!((size() - 2, details()), before);
    let store = Store::open_read(&home, "test").expect("opens");
    let listed = catalog::listed(&store).expect("lists");
    assert!(listed[1].coverage().is_some());
    let times = listed.iter().map(|one| {
        let history = catalog::history::history(&store, &one.root).expect("reads");
        history.fully_verified.expect("verified")
    });
    assert_eq!(times.collect::<BTreeSet<_>>().len(), 1);
    let home = snapshot::home::Home::open(&home).expect("opens");
    assert!(tlog::has_exported(&home, &listed[1].root).expect("reads"));
    drop(store);

    let written_after = |sql: &str| {
        server.sqlite("app.db", sql);
        let report = of_type(&run("--json run live").objects(), "tenant_delivery").remove(0);
        report["bytes_written"].as_u64().expect("a number")
    };
    assert!(written_after("update users set tenant_id = 2") < 30 << 10);
    run("subject erase alice@example.org --yes");
    assert!(written_after("delete from notes where id = 1") > 200 << 10);
}

#[test]
fn finds_a_pin_after_a_remembered_search() {
    let sandbox = Sandbox::new();
    let home = snapshot::home::Home::open(&sandbox.home()).expect("opens");
    let log = OwnLog::new(
        &home,
        *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f",
    );
    let root = raw_cid(&[1; 32]);
    let pins_after = |action, count| {
        let event = Event {
            subject: vec![root],
            ..Event::success(action)
        };
        log.record(tlog::now_ms(), &vec![event; count])
            .expect("records");
        tlog::pinned(&home, &[root].into()).expect("reads").len()
    };
    assert_eq!(pins_after(Action::EXPORT, 1024), 0);
    assert!(sandbox.home().join("cache/searches").exists());
    assert_eq!(pins_after(Action::PIN, 1), 1);
}
