//! Start of the short demo: three tenants get their data, the server is lost, a night is missed, and the service disappears.

use std::{fs, time::Instant};

use operations::Error;
use rusqlite::Connection;
use serde_json::Value;

use super::{
    lost_server::{self, OPERATOR, VAULT, as_operator},
    short::{json, objects, sum},
    stage::{Stage, shown},
};

/// Names and ids.
const TENANTS: [(&str, &str); 3] = [("acme", "1"), ("birch", "2"), ("cedar", "3")];

const DATABASE: &str = "
CREATE TABLE tenants(id INTEGER PRIMARY KEY, name TEXT NOT NULL);
CREATE TABLE projects(id INTEGER PRIMARY KEY, tenant_id INTEGER NOT NULL REFERENCES tenants, title TEXT);
CREATE TABLE tasks(id INTEGER PRIMARY KEY, project_id INTEGER NOT NULL REFERENCES projects, title TEXT);
INSERT INTO tenants VALUES (1, 'Acme'), (2, 'Birch'), (3, 'Cedar');
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 30)
  INSERT INTO projects SELECT i, 1 + i % 3, 'Project ' || i FROM n;
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 900)
  INSERT INTO tasks SELECT i, 1 + i % 30, 'Task ' || i FROM n;
";
const TASKS_OF_ACME: &str = "SELECT t.id || t.title FROM tasks t JOIN projects p ON p.id = t.project_id WHERE p.tenant_id = 1 ORDER BY t.id";
const ALL_TASKS: &str = "SELECT id || title FROM tasks ORDER BY id";

pub(super) fn run(stage: &mut Stage<'_>) -> Result<(), Error> {
    write_service(stage)?;
    as_operator(stage, &["init"])?;
    as_operator(stage, &["copy", "add", "vault", VAULT])?;
    let plan = ["plan", "add", "nightly", "sqlite:saas/app.sqlite"];
    let each = [
        "--each-tenant",
        "tenants.id",
        "--files",
        "saas/uploads/{id}",
        "--copy-to",
        "vault",
    ];
    stage.souverain(&[&OPERATOR[..], &plan, &each].concat())?;
    let server = stage.start(&lost_server::serve("/ip4/127.0.0.1/tcp/0"))?;
    let address = server
        .address()
        .and_then(|one| one.split("/p2p/").next())
        .unwrap_or_default()
        .to_owned();
    stage.print_summary(
        "As the operator of a SaaS, plan one delivery for all tenants",
        "one node serves all tenants; with `--schedule '15 3 * * *'`, it would also start each run",
    )?;
    subscribe(stage)?;
    deliver(stage)?;
    drop(server);
    lost_server::recover(stage, &address, &TENANTS.map(|(name, _)| name))?;
    stage.days_ahead = 2;
    miss_a_night(stage)?;
    lost_server::audit(stage)?;
    restore(stage)?;
    stage.days_ahead = 0;
    Ok(())
}

fn write_service(stage: &Stage<'_>) -> Result<(), Error> {
    for (name, id) in TENANTS {
        let uploads = stage.path("saas/uploads").join(id);
        fs::create_dir_all(&uploads)?;
        fs::write(
            uploads.join("contract.txt"),
            format!("Contract with {name}\n"),
        )?;
    }
    fs::create_dir(stage.path("saas/tenants"))?;
    fs::create_dir(stage.path(VAULT))?;
    Connection::open(stage.path("saas/app.sqlite"))
        .and_then(|database| database.execute_batch(DATABASE))
        .map_err(|cause| Error::failed("cannot write the sample data").with_cause(&cause))
}

fn subscribe(stage: &mut Stage<'_>) -> Result<(), Error> {
    for (name, id) in TENANTS {
        let file = format!("{name}.ticket");
        let invite = [&OPERATOR[..], &["tenant", "invite", name, "--id", id]].concat();
        let shown = format!("{} > {file}", shown(&invite));
        let ticket = stage.run(&shown, stage.command(&invite))?;
        fs::write(stage.path(&file), ticket)?;
        stage.souverain(&["--home", name, "subscribe", &file])?;
    }
    stage.print_summary(
        "Invite three tenants, which subscribe from their own nodes",
        "each tenant has made its own key, and nothing else opens its deliveries",
    )
}

fn deliver(stage: &mut Stage<'_>) -> Result<(), Error> {
    stage.souverain(&[&OPERATOR[..], &["run", "nightly"]].concat())?;
    let mut rows = Vec::new();
    for (name, _) in TENANTS {
        let synced = json(stage, &["--home", name, "sync"])?;
        let tables = synced.iter().filter_map(|one| one["tables"].as_array());
        let count: u64 = tables.map(|tables| sum(tables, "rows")).sum();
        rows.push(format!("{name} {count}"));
    }
    let result = format!(
        "each tenant fetched only its own rows ({}) and files, and signed a receipt",
        rows.join(", ")
    );
    stage.print_summary("Deliver in the first night", &result)
}

fn miss_a_night(stage: &mut Stage<'_>) -> Result<(), Error> {
    stage.record("(the server stops, and two days pass)", Instant::now());
    let status = ["--home", "acme", "status"];
    let command = stage.command(&[&status[..], &["--json"]].concat());
    let states = objects(&stage.run_failing(&shown(&status), command)?)?;
    let is_overdue = |one: &&Value| one["type"] == "subscription" && one["ok"] == false;
    let result = format!(
        "`status` fails, because {} delivery is older than the operator's log has promised",
        states.iter().filter(is_overdue).count()
    );
    stage.print_summary("Miss a night: the tenant notices", &result)
}

fn restore(stage: &mut Stage<'_>) -> Result<(), Error> {
    let (original, started) = (
        column(stage, "saas/app.sqlite", TASKS_OF_ACME)?,
        Instant::now(),
    );
    fs::remove_dir_all(stage.path("saas"))?;
    stage.record("$ rm -r saas", started);
    lost_server::subscribe_at_mirror(stage)?;
    let import = [
        "--home",
        "new-acme",
        "import",
        "latest",
        "--into",
        "acme-data",
    ];
    let restored = json(stage, &import)?;
    if column(stage, "acme-data/app.sqlite", ALL_TASKS)? != original {
        return Err(Error::unverified(
            "the restored tasks differ from those of the tenant",
        ));
    }
    let result = format!(
        "restored its files and {} database rows, with all of its {} tasks and no other",
        sum(&restored, "rows"),
        original.len()
    );
    stage.print_summary(
        "Lose the service: a new node needs only the tenant's key and a mirror",
        &result,
    )
}

fn column(stage: &Stage<'_>, file: &str, query: &str) -> Result<Vec<String>, Error> {
    let read = |database: Connection| {
        let mut statement = database.prepare(query)?;
        statement.query_map([], |row| row.get(0))?.collect()
    };
    Connection::open(stage.path(file))
        .and_then(read)
        .map_err(|cause| Error::failed(format!("cannot read {file}")).with_cause(&cause))
}
