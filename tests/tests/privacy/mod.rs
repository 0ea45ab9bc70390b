//! Exports of one tenant, and masked copies.

mod anonymize;
mod apps;
mod draft;
mod leak;
mod put_back;
mod references;
mod rules;
mod spellings;
mod subject;
mod tenant;

use std::sync::atomic::{AtomicU32, Ordering};

use souverain_tests::program::{CommandOutput, Sandbox, fill_in_database};

use crate::postgres::SERVER;

const RULES: &str = include_str!("rules.toml");

/// A home, and a PostgreSQL database with the tables of `saas.sql`.
struct Service {
    sandbox: Sandbox,
    url: String,
}

impl Service {
    fn new() -> Self {
        let service = Self {
            sandbox: Sandbox::new(),
            url: new_database(),
        };
        service.sql(include_str!("saas.sql"));
        service.sandbox.write("map.toml", include_str!("map.toml"));
        service
    }

    fn sql(&self, sql: &str) -> String {
        SERVER.psql(&self.url, sql)
    }

    /// Runs a command whose arguments have no spaces. `DB` stands for the database.
    fn run(&self, command: &str) -> CommandOutput {
        run(&self.sandbox, &fill_in_database(command, &self.url))
    }

    fn ok(&self, command: &str) -> String {
        self.run(command)
            .complete_unless(&["incomplete-snapshot"])
            .stdout
            .trim_end()
            .to_owned()
    }

    fn anonymize(&self, rules: &str, arguments: &str) -> CommandOutput {
        self.sandbox.write("rules.toml", rules);
        self.run(&format!(
            "anonymize --rules rules.toml --map map.toml {arguments}"
        ))
    }

    /// Restores the database in the snapshot that a command made, with all constraints. Returns its URL.
    fn restore(&self, made: CommandOutput) -> String {
        let (target, name) = (new_database(), self.url.rsplit('/').next().expect("a name"));
        // Not `self.run`: the random directory in the URL of the target can contain `DB`.
        let import = format!(
            "import {} --source {name} --into {target}",
            made.complete_unless(&["missing-file"]).stdout
        );
        run(&self.sandbox, &import).complete_unless(&["incomplete-snapshot"]);
        target
    }
}

fn new_database() -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    SERVER.create_database(&format!("saas{}", COUNT.fetch_add(1, Ordering::Relaxed)))
}

fn run(sandbox: &Sandbox, command: &str) -> CommandOutput {
    sandbox.run(&command.split_whitespace().collect::<Vec<_>>())
}
