//! Automatic deletion after outages, recoveries and wrong clocks.

mod clocks;
mod sizes;
mod year;

use std::fs;

use souverain_tests::program::{CommandOutput, Sandbox, noise};

/// Machine with a plan `n` that exports the directory `src`, and copies it to the directory `usb`.
struct Machine {
    sandbox: Sandbox,
}

impl Machine {
    fn new(rules: &[&str]) -> Self {
        let machine = Self {
            sandbox: Sandbox::new(),
        };
        let sandbox = &machine.sandbox;
        fs::create_dir(sandbox.path("usb")).expect("creates");
        fs::copy(sandbox.home().join("identity.txt"), sandbox.path("key")).expect("copies");
        sandbox.ok(&["copy", "add", "usb", "./usb"]);
        machine.fill();
        machine.add_plan(rules);
        machine
    }

    fn add_plan(&self, rules: &[&str]) {
        let add = ["plan", "add", "n", "src", "--copy-to", "usb"];
        self.sandbox.ok(&[&add, rules].concat());
    }

    /// Gives the source its data.
    fn fill(&self) {
        fs::create_dir_all(self.sandbox.path("src")).expect("creates");
        self.write("thesis", noise(1, 40_000));
    }

    /// Leaves an empty directory in place of the source.
    fn empty(&self) {
        fs::remove_dir_all(self.sandbox.path("src")).expect("deletes");
        fs::create_dir(self.sandbox.path("src")).expect("creates");
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.sandbox.path("src").join(name), content).expect("writes");
    }

    /// Runs the program with a clock that is some days ahead, or behind.
    fn at(&self, day: i64, args: &[&str]) -> CommandOutput {
        self.sandbox.run_at(&format!("{day:+}d"), args)
    }

    /// Runs the plan, which must succeed, and returns the CID of its snapshot.
    fn night(&self, day: i64) -> String {
        first_line(&self.at(day, &["run", "n"]).succeeded())
    }

    /// Replaces the home by one from the disk, and adds the plan again.
    fn reinstall(&self, day: i64, rules: &[&str]) {
        fs::remove_dir_all(self.sandbox.home()).expect("deletes");
        let recover = ["recover", "--from", "./usb", "-i", "key"];
        let args = [&recover[..], &["--new-home", "--name", "usb"]].concat();
        self.at(day, &args).succeeded();
        self.add_plan(rules);
    }

    fn listed(&self) -> Vec<String> {
        self.sandbox.snapshot_cids()
    }

    /// Returns true if the disk has a copy of the snapshot.
    fn is_on_disk(&self, cid: &str) -> bool {
        let mut folders = fs::read_dir(self.sandbox.path("usb")).expect("lists");
        let record = format!("snapshots/{cid}.json");
        folders.any(|folder| folder.expect("lists").path().join(&record).exists())
    }
}

fn first_line(ran: &CommandOutput) -> String {
    ran.stdout.lines().next().expect("a CID").to_owned()
}
