//! Sessions of an application whose transactions overlap, and each state that they commit.

use std::io::Read;

use postgres::{Client, error::SqlState};
use souverain_tests::{postgres::PostgresServer, program::Random};
use tlog::now_ms;

pub(super) const TENANTS: u64 = 4;
const SESSIONS: usize = 3;

pub(super) const MAP: &str = r#"tenant = "orgs.id"
[owners]
orgs = { column = "id" }
projects = { column = "org_id" }
tasks = { via = "project_id" }
remarks = { via = "task_id" }
countries = "everybody"
users = { owner = "person", columns = ["name"] }
jobs = "operator"
"#;

const SCHEMA: &str = "
CREATE TABLE orgs (id int PRIMARY KEY);
CREATE TABLE countries (id serial PRIMARY KEY);
CREATE TABLE users (id int PRIMARY KEY, name text, logins int);
CREATE TABLE projects (id serial PRIMARY KEY, org_id int NOT NULL REFERENCES orgs);
CREATE TABLE tasks (id serial PRIMARY KEY, project_id int NOT NULL REFERENCES projects ON DELETE CASCADE,
    user_id int REFERENCES users, hours int);
CREATE TABLE remarks (task_id int NOT NULL REFERENCES tasks ON DELETE CASCADE, stars int);
CREATE TABLE jobs (id serial PRIMARY KEY, payload text);
INSERT INTO orgs SELECT generate_series(0, 3);
INSERT INTO users SELECT n, 'user' || n, 0 FROM generate_series(0, 11) n;
INSERT INTO projects (org_id) SELECT n % 4 FROM generate_series(1, 8) n;
INSERT INTO tasks (project_id, user_id, hours) SELECT n % 8 + 1, n % 12, n FROM generate_series(1, 16) n;
INSERT INTO remarks SELECT id, id FROM tasks;";

/// `$N` is a random number, and `$ANY` chooses a row with it.
const CHANGES: [&str; 13] = [
    "INSERT INTO projects (org_id) VALUES ($N % 4)",
    "INSERT INTO tasks (project_id, user_id, hours) SELECT id, $N % 12, $N FROM projects $ANY",
    "UPDATE projects SET org_id = (org_id + 1 + $N % 3) % 4 WHERE id = (SELECT id FROM projects $ANY)",
    "UPDATE tasks SET hours = $N WHERE id = (SELECT id FROM tasks $ANY)",
    "DELETE FROM tasks WHERE id = (SELECT id FROM tasks $ANY)",
    "UPDATE users SET name = 'user$N' WHERE id = $N % 12",
    "UPDATE tasks SET project_id = (SELECT id FROM projects $ANY) WHERE id = (SELECT max(id) FROM tasks)",
    "INSERT INTO remarks SELECT id, $N FROM tasks $ANY",
    "UPDATE users SET logins = $N WHERE id = $N % 12; INSERT INTO jobs DEFAULT VALUES",
    "DELETE FROM remarks WHERE task_id = (SELECT id FROM tasks $ANY)",
    "INSERT INTO countries DEFAULT VALUES",
    "DELETE FROM projects WHERE id = (SELECT id FROM projects $ANY)",
    "INSERT INTO tasks (project_id) SELECT id FROM projects",
];

const MIGRATIONS: [&str; 4] = [
    "ALTER TABLE tasks ADD COLUMN count$N int DEFAULT $N",
    "ALTER TABLE tasks ALTER hours TYPE bigint USING hours + 1",
    "TRUNCATE remarks",
    "VACUUM FULL tasks",
];

/// Gives the first tenant a task. The jobs make the database large enough for lookups, which rely on foreign keys.
pub(super) const GROWTH: &str =
    "BEGIN; INSERT INTO projects VALUES (0, 0); INSERT INTO tasks (project_id) VALUES (0);
    INSERT INTO jobs (payload) SELECT repeat('x', 1800) FROM generate_series(1, 4300); COMMIT";
pub(super) const ORPHANING: &str =
    "SET session_replication_role = replica; DELETE FROM projects WHERE id = 0";

/// Each delivered table, with the query for the rows of the tenant `$ID`.
pub(super) const TABLES: [(&str, &str); 6] = [
    ("orgs", "SELECT * FROM orgs WHERE id = $ID"),
    ("countries", "SELECT * FROM countries"),
    ("projects", "SELECT * FROM projects WHERE org_id = $ID"),
    ("tasks", "SELECT * FROM own"),
    (
        "remarks",
        "SELECT * FROM remarks WHERE task_id IN (SELECT id FROM own)",
    ),
    (
        "users",
        "SELECT id, name, NULL AS logins FROM users WHERE id IN (SELECT user_id FROM own)",
    ),
];
const OWN_TASKS: &str = "WITH own AS (SELECT * FROM tasks WHERE project_id IN (SELECT id FROM projects WHERE org_id = $ID))";

/// Sorted lines of CSV, for each of the [`TABLES`].
pub(super) type Share = Vec<Vec<String>>;

/// Committed state, with the times between which another session can have seen it.
pub(super) struct State {
    pub(super) from_ms: u64,
    pub(super) until_ms: u64,
    pub(super) shares: Vec<Share>,
}

pub(super) struct Writers {
    pub(super) url: String,
    pub(super) states: Vec<State>,
    sessions: Vec<Client>,
    server: PostgresServer,
    random: Random,
    changes: usize,
}

impl Writers {
    pub(super) fn start(seed: u64) -> Self {
        let server = PostgresServer::start_with("-c wal_level=logical -c synchronous_commit=on");
        let url = server.create_database("app");
        server.psql(&url, SCHEMA);
        let mut writers = Self {
            url,
            states: Vec::new(),
            sessions: Vec::new(),
            server,
            random: Random::seeded("writers", seed),
            changes: 0,
        };
        writers.connect();
        writers.record(0);
        writers
    }

    /// Makes the next kind of change in a random session, and often commits one. So transactions stay open over several rounds.
    pub(super) fn write(&mut self) {
        let sql = self.fill(CHANGES[self.changes % CHANGES.len()]);
        self.changes += 1;
        let at = self.pick(SESSIONS);
        let session = &mut self.sessions[at];
        if let Err(error) = session.batch_execute(&format!("SAVEPOINT one; {sql}")) {
            assert_eq!(error.code(), Some(&SqlState::LOCK_NOT_AVAILABLE), "{sql}");
            session
                .batch_execute("ROLLBACK TO one")
                .expect("rolls back");
        }
        let at = self.pick(SESSIONS + 1);
        if at < SESSIONS {
            self.commit(at);
        }
    }

    pub(super) fn commit_all(&mut self) {
        (0..SESSIONS).for_each(|at| self.commit(at));
    }

    pub(super) fn migrate(&mut self) {
        self.commit_all();
        let at = self.pick(MIGRATIONS.len());
        let sql = self.fill(MIGRATIONS[at]);
        self.execute(&sql);
    }

    pub(super) fn execute(&mut self, sql: &str) {
        let began_ms = now_ms();
        self.server.psql(&self.url, sql);
        self.record(began_ms);
    }

    /// Loses the open transactions.
    pub(super) fn restart(&mut self) {
        self.server.crash();
        self.server.restart();
        self.connect();
    }

    fn connect(&mut self) {
        self.sessions = Vec::from_iter((0..SESSIONS).map(|_| self.server.connect(&self.url)));
        for session in &mut self.sessions {
            // One thread drives all sessions, so none may wait for another.
            session
                .batch_execute("SET lock_timeout = 20; BEGIN")
                .expect("begins");
        }
    }

    fn commit(&mut self, at: usize) {
        let began_ms = now_ms();
        self.sessions[at]
            .batch_execute("COMMIT AND CHAIN")
            .expect("commits");
        self.record(began_ms);
    }

    fn record(&mut self, from_ms: u64) {
        if let Some(last) = self.states.last_mut() {
            last.until_ms = now_ms();
        }
        let mut client = self.server.connect(&self.url);
        let mut read = |id: u64, query: &str| {
            let sql = format!("COPY ({OWN_TASKS} {query}) TO STDOUT CSV HEADER")
                .replace("$ID", &id.to_string());
            let mut text = String::new();
            client
                .copy_out(sql.as_str())
                .expect("copies")
                .read_to_string(&mut text)
                .expect("reads");
            sorted_lines(&text)
        };
        let shares = (0..TENANTS)
            .map(|id| TABLES.iter().map(|(_, query)| read(id, query)).collect())
            .collect();
        self.states.push(State {
            from_ms,
            until_ms: u64::MAX,
            shares,
        });
    }

    fn fill(&mut self, sql: &str) -> String {
        sql.replace("$ANY", "ORDER BY md5(id || '$N') LIMIT 1")
            .replace("$N", &self.random.below(1 << 30).to_string())
    }

    fn pick(&mut self, count: usize) -> usize {
        usize::try_from(self.random.below(count as u64)).expect("is small")
    }
}

pub(super) fn sorted_lines(text: &str) -> Vec<String> {
    let mut lines = Vec::from_iter(text.lines().map(str::to_owned));
    lines.sort();
    lines
}
