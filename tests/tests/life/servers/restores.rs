//! The state database goes back to a backup, after the nodes have seen a later round.

use std::fs;

use souverain_tests::{child, program::CommandOutput};

use super::{Life, wait_for};

const GENERATION: &str = "SELECT generation FROM souverain.state";

impl Life {
    pub(super) fn restore_dump(&mut self) {
        let dump = self.fleet.dump_state();
        self.go_back(|life| life.fleet.restore_state(&dump));
    }

    pub(super) fn restore_files(&mut self) {
        let data = self.fleet.postgres.data_directory();
        let backup = data.with_extension("backup");
        self.fleet.postgres.crash();
        CommandOutput::run(child::command("cp").arg("-a").args([&data, &backup])).succeeded();
        self.fleet.postgres.restart();
        self.gather();
        self.go_back(|life| {
            life.fleet.postgres.crash();
            fs::remove_dir_all(&data).expect("deletes");
            fs::rename(&backup, &data).expect("renames");
            life.fleet.postgres.restart();
        });
    }

    /// Without a running server, only the bucket knows of the later state.
    fn go_back(&mut self, restore: impl FnOnce(&Self)) {
        let generation = self.fleet.sql(GENERATION);
        self.healthy_round();
        self.rounds.last_mut().expect("it has just run").is_complete = false;
        if self.toss() {
            self.delete_servers();
        }
        restore(self);
        self.fleet.start_all();
        wait_for("one history: nobody notices the restore", || {
            self.fleet.sql(GENERATION) != generation
        });
        self.gather();

        self.add_rows();
        let job = self.start_round();
        assert!(
            self.finish_round(&job).is_some(),
            "one history: a restored state delivers"
        );
        self.expect_no_harm();
        self.expect_alarm();
        self.fleet.run("status").failed(1, "tenant confirm-restore");
        self.fleet.ok("tenant confirm-restore --yes");
        self.healthy_round();
        self.expect_calm(1);
    }
}
