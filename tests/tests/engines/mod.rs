//! Behaviour that all database engines share. Each test runs as a table over the engines.

mod anonymize;
mod conditions;
mod convert;
mod drill;
mod labels;
mod merge;
mod plain;
mod put_back;
mod subjects;
mod tenants;
mod waiting;

use std::{
    process::Command,
    sync::atomic::{AtomicU32, Ordering},
};

use souverain_tests::{
    child,
    mysql::{Flavor, MysqlDatabase},
    program::{Sandbox, pipe},
};

use crate::postgres::SERVER;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Engine {
    Sqlite,
    Postgres,
    Mysql,
    Mariadb,
}

/// Database of one test. Stock programs read and write it.
#[derive(Debug)]
pub(crate) struct Database {
    pub(crate) engine: Engine,
    /// Name of the database, and so of its source in a snapshot.
    pub(crate) name: String,
    /// URL or absolute path, as an argument of the program.
    pub(crate) url: String,
}

impl Engine {
    pub(crate) const ALL: [Self; 4] = [Self::Sqlite, Self::Postgres, Self::Mysql, Self::Mariadb];
    pub(crate) const MYSQL: [Self; 2] = [Self::Mysql, Self::Mariadb];

    /// Creates a database with a new name, and runs a script in it. With an empty script, SQLite has no file yet.
    #[expect(clippy::print_stderr, reason = "a failed test shows its engine")]
    pub(crate) fn create(self, sandbox: &Sandbox, script: &str) -> Database {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let name = format!("engines{}", COUNT.fetch_add(1, Ordering::Relaxed));
        eprintln!("{name} is a database of {self:?}");
        let url = match (self, self.flavor()) {
            (_, Some(flavor)) => flavor.shared().create_database(&name).url(),
            (Self::Postgres, _) => SERVER.create_database(&name),
            _ => sandbox.path(&format!("{name}.db")).display().to_string(),
        };
        let engine = self;
        let database = Database { engine, name, url };
        if !script.is_empty() {
            database.execute(script);
        }
        database
    }

    pub(crate) fn flavor(self) -> Option<Flavor> {
        match self {
            Self::Sqlite | Self::Postgres => None,
            Self::Mysql => Some(Flavor::Mysql),
            Self::Mariadb => Some(Flavor::Mariadb),
        }
    }

    /// Replaces `{id}` with the type of a primary key that counts up, and `{blob}` with a binary type.
    fn spell(self, sql: &str) -> String {
        let (id, blob) = match self {
            Self::Sqlite => ("integer PRIMARY KEY", "blob"),
            Self::Postgres => ("serial PRIMARY KEY", "bytea"),
            Self::Mysql | Self::Mariadb => ("integer AUTO_INCREMENT PRIMARY KEY", "longblob"),
        };
        sql.replace("{id}", id).replace("{blob}", blob)
    }
}

impl Database {
    /// Runs a script, which can contain the types of [`Engine::spell`]. Write `FOREIGN KEY (a) REFERENCES t (id)`: MySQL ignores a
    /// `REFERENCES` in the definition of a column.
    pub(crate) fn execute(&self, script: &str) {
        self.query(script);
    }

    /// Returns a line for each row, with `|` between the values, `NULL` for no value, and without the last newline.
    pub(crate) fn query(&self, sql: &str) -> String {
        let output = pipe(&mut self.client(), self.engine.spell(sql).as_bytes());
        let text = String::from_utf8_lossy(output.strip_suffix(b"\n").unwrap_or(&output));
        text.replace('\t', "|")
    }

    /// Returns the schema and the rows, for a comparison with another database of the same engine.
    pub(crate) fn dump(&self) -> String {
        match self.engine {
            Engine::Sqlite => self.query(".dump"),
            Engine::Postgres => {
                let dump = pipe(SERVER.tool("pg_dump").arg(&self.url), b"");
                let dump = String::from_utf8_lossy(&dump);
                // These lines have a random key.
                let is_key = |line: &str| line.starts_with('\\') && line.contains("restrict ");
                let lines = dump.split_inclusive('\n');
                lines.filter(|line| !is_key(line)).collect()
            }
            Engine::Mysql | Engine::Mariadb => self.mysql().dump(),
        }
    }

    pub(crate) fn mysql(&self) -> MysqlDatabase<'static> {
        let flavor = self.engine.flavor().expect("MySQL or MariaDB");
        flavor.shared().named(&self.name)
    }

    fn client(&self) -> Command {
        let (mut client, options) = match self.engine {
            Engine::Sqlite => (child::command("sqlite3"), "-batch -bail -nullvalue NULL"),
            Engine::Postgres => (SERVER.tool("psql"), "-XqAt -vON_ERROR_STOP=1 -Pnull=NULL"),
            Engine::Mysql | Engine::Mariadb => return self.mysql().client(),
        };
        client.args(options.split(' ')).arg(&self.url);
        client
    }
}
