//! Databases that follow snapshots, judged by what the stock clients read. Subscriptions have their own tests.

mod random;
mod stable;
mod tenant;
mod values;

use std::{
    env, error::Error, fs, iter, ops::ControlFlow, path::Path, process::Command, sync::Arc, thread,
};

use connectors::{
    database::StoredDatabase,
    live::{self, Delivery, LiveCopy, LiveError, Stamp},
};
use serde_json::{Value, json};
use snapshot::{
    erased::Changes,
    keys::{Identities, NoPrompt},
    open::{self, OpenSnapshot},
    progress::Progress,
};
use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox},
};
use store::Store;
use tables::database::{Database as _, Scan};

use crate::engines::{Database, Engine};

/// Variable with the job of a child process.
const JOB: &str = "SOUVERAIN_TEST_LIVE_JOB";

/// A source and its live copy. Each update is a process, so that it can be killed.
struct Pair {
    sandbox: Sandbox,
    source: Database,
    target: Database,
    deliveries: Vec<String>,
}

impl Pair {
    /// Creates both databases. In a child process, runs its job and exits.
    fn new(from: Engine, to: Engine) -> Self {
        if let Ok(job) = env::var(JOB) {
            let job: Value = serde_json::from_str(&job).expect("JSON");
            let result = run_job(&job).unwrap_or_else(|error| {
                let causes = iter::successors(Some(&error as &dyn Error), |&error| error.source());
                format!(
                    "fails: {}",
                    Vec::from_iter(causes.map(ToString::to_string)).join(": ")
                )
            });
            fs::write(job["result"].as_str().expect("a path"), result).expect("writes");
            std::process::exit(0);
        }
        let sandbox = Sandbox::new();
        Self {
            source: from.create(&sandbox, ""),
            target: to.create(&sandbox, ""),
            sandbox,
            deliveries: Vec::new(),
        }
    }

    fn export(&mut self, sources: &[&str]) {
        let cid = self.sandbox.ok(&[&["export", "--quiet"], sources].concat());
        self.deliveries.push(cid.trim().to_owned());
    }

    fn deliver(&mut self, sql: &str) {
        self.source.execute(sql);
        self.export(&[&address(&self.source)]);
    }

    /// Changes the source, updates the copy, and returns the report.
    fn follow(&mut self, sql: &str) -> String {
        self.deliver(sql);
        self.run("update", &[])
    }

    fn command(&self, action: &str, options: &[(&str, &str)]) -> Command {
        let mut job = json!({
            "action": action,
            "home": self.sandbox.home(),
            "result": self.sandbox.path("result"),
            "target": address(&self.target),
            "new": self.deliveries.last(),
            "previous": self.deliveries.iter().nth_back(1),
        });
        for &(name, value) in options {
            job[name] = value.into();
        }
        let mut command = child::command(env::current_exe().expect("a path"));
        command.args([
            "--exact",
            thread::current().name().expect("the name of the test"),
        ]);
        command
            .env(JOB, job.to_string())
            .env("HOME", self.sandbox.path(""));
        command
    }

    fn run(&self, action: &str, options: &[(&str, &str)]) -> String {
        self.sandbox.write("result", "no result");
        CommandOutput::run(&mut self.command(action, options)).succeeded();
        self.sandbox.read("result")
    }

    /// Compares the tables, their types and their rows with those of a fresh import of the newest delivery.
    fn assert_equals_import(&self, options: &[&str]) {
        let fresh = self.target.engine.create(&self.sandbox, "");
        let cid = self.deliveries.last().expect("a delivery");
        self.sandbox
            .ok(&[&["import", cid, "--into", &address(&fresh)], options].concat());
        assert_eq!(content(&self.target), content(&fresh));
        assert_eq!(self.run("verify", &[]), "");
    }
}

#[track_caller]
fn assert_fails(result: &str, cause: &str) {
    assert!(
        result.starts_with("fails: ") && result.contains(cause),
        "{result}"
    );
}

fn address(database: &Database) -> String {
    let prefix = if database.engine == Engine::Sqlite {
        "sqlite:"
    } else {
        ""
    };
    format!("{prefix}{}", database.url)
}

/// Returns a line for each column and for each row, in an order that does not depend on their history.
fn content(database: &Database) -> Vec<String> {
    let (quote, query) = match database.engine {
        Engine::Sqlite => ("\"", "SELECT m.name, c.name, c.type FROM sqlite_master m, pragma_table_xinfo(m.name) c WHERE m.type = 'table'"),
        Engine::Postgres => ("\"", "SELECT relname, attname, format_type(atttypid, atttypmod) FROM pg_class c JOIN pg_attribute ON attrelid = c.oid
             WHERE relnamespace = 'public'::regnamespace AND relkind = 'r' AND attnum > 0 AND NOT attisdropped"),
        Engine::Mysql | Engine::Mariadb => ("`", "SELECT table_name, column_name, column_type, collation_name FROM information_schema.columns
             WHERE table_schema = DATABASE() AND extra NOT LIKE '%INVISIBLE%'"),
    };
    let quoted = |name: &str| [quote, &name.replace(quote, &quote.repeat(2)), quote].concat();
    let listed = database.query(query);
    let lines = listed
        .lines()
        .filter(|line| !line.starts_with("sqlite_") && !line.starts_with("souverain_live_copy|"));
    let mut columns = Vec::from_iter(lines.clone().map(|line| Vec::from_iter(line.split('|'))));
    columns.sort();
    let selects = columns
        .chunk_by(|one, other| one[0] == other[0])
        .enumerate()
        .map(|(number, table)| {
            let function = if database.engine == Engine::Sqlite {
                "quote"
            } else {
                ""
            };
            let names = Vec::from_iter(
                table
                    .iter()
                    .map(|column| format!("{function}({})", quoted(column[1]))),
            );
            format!(
                "SELECT {number}, {} FROM {};",
                names.join(", "),
                quoted(table[0][0])
            )
        });
    let rows = database.query(&Vec::from_iter(selects).join("\n"));
    let mut all = Vec::from_iter(lines.chain(rows.lines()).map(str::to_owned));
    all.sort();
    all
}

fn run_job(job: &Value) -> Result<String, LiveError> {
    let option = |name: &str| job[name].as_str().unwrap_or_default();
    let home = Path::new(option("home"));
    let store = Store::open_read(home, "a test").expect("opens");
    let identities =
        Identities::load(&[home.join("identity.txt")], None, Arc::new(NoPrompt)).expect("loads");
    let [new, previous] = ["new", "previous"].map(|name| {
        let mut snapshot =
            open::open(&store, &option(name).parse().ok()?, &identities, None).expect("opens");
        for stream in snapshot
            .manifest
            .streams
            .iter_mut()
            .filter(|stream| stream.meta.name == option("unreadable"))
        {
            stream.lists.clear();
        }
        Some(snapshot)
    });
    let new = new.expect("a delivery");
    if let Some(text) = job["erase"].as_str() {
        erase(&store, &new, text);
    }
    let delivery = |snapshot| Delivery {
        blocks: &store,
        snapshot,
    };
    let stamp = Stamp {
        delivery: option("new").to_owned(),
        as_of: "2030-01-02T03:04:05Z".parse().expect("a time"),
        erasures: String::new(),
    };
    let copy = LiveCopy {
        target: option("target").as_ref(),
        subscription: "acme",
        plan: option("plan"),
        allows: &|loss| loss.name() == option("allow"),
        progress: &Progress::default(),
    };
    let report = match option("action") {
        "check" => return live::check(copy.target).map(|()| String::new()),
        "is current" => return Ok((copy.stamp()? == Some(stamp)).to_string()),
        "verify" => copy.verify(delivery(&new)),
        "repair" => copy.repair(delivery(&new), &stamp),
        _ => copy.update(delivery(&new), previous.as_ref().map(delivery), &stamp),
    }?;
    let mut tables = Vec::from_iter(report.tables.iter().map(ToString::to_string));
    tables.sort();
    Ok(tables.join("; "))
}

/// Erases the rows that have a text.
fn erase(store: &Store, snapshot: &OpenSnapshot, text: &str) {
    let mut database =
        StoredDatabase::open(store, snapshot, 0, &Progress::default()).expect("opens");
    let mut changes = Changes::default();
    for (at, table) in database.description().tables.clone().iter().enumerate() {
        let read = database.read_rows(Scan::all(at), &mut |line| {
            if String::from_utf8_lossy(line).contains(text) {
                changes
                    .rows
                    .entry((0, table.name.clone()))
                    .or_default()
                    .insert(line, Vec::new());
            }
            ControlFlow::Continue(())
        });
        read.expect("reads");
    }
    snapshot.erase(changes);
}
