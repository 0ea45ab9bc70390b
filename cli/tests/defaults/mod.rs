//! No default loses data, keeps an erased person, or calls a failure a success.

mod erased;
mod incomplete;
mod loss;

use souverain_tests::program::{CommandOutput, Sandbox};

/// An application with the database `app.db`.
struct App(Sandbox);

impl App {
    fn new(sql: &str) -> Self {
        let app = Self(Sandbox::new());
        app.sql(sql);
        app
    }

    fn sql(&self, sql: &str) -> String {
        self.query("app.db", sql)
    }

    fn query(&self, file: &str, sql: &str) -> String {
        self.0.sqlite(file, sql).trim().to_owned()
    }

    fn run(&self, line: &str) -> CommandOutput {
        self.0.run(&Vec::from_iter(line.split(' ')))
    }

    fn run_at(&self, time: &str, line: &str) -> CommandOutput {
        self.0.run_at(time, &Vec::from_iter(line.split(' ')))
    }

    fn ok(&self, line: &str) -> String {
        self.run(line).succeeded().stdout.trim().to_owned()
    }

    /// Creates another home. Returns its public key.
    fn stranger(&self, name: &str) -> String {
        self.ok(&format!("--home {name} init"));
        let keys = self.0.read(&format!("{name}/recipients.txt"));
        let key = keys.lines().find(|line| line.starts_with("age1"));
        key.expect("a key").to_owned()
    }

    /// Returns the paths of the files in a folder.
    fn files(&self, folder: &str) -> Vec<String> {
        let root = self.0.path(folder);
        let paths = souverain_tests::program::tree(&root).into_keys();
        let files = paths.filter(|path| root.join(path).is_file());
        files.map(|path| path.display().to_string()).collect()
    }
}
