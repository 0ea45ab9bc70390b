//! Runs the plan and syncs the nodes after each event. After a failure, follows the hints.

use souverain_tests::program::CommandOutput;

use super::{Life, application, world::SERVER};

/// Number of hints that the operator follows for one cause.
const HINTS_MAX: usize = 4;

impl Life {
    /// Lets time pass, in which each customer gets a new row.
    pub(super) fn pass(&mut self, hours: i64) {
        self.model.hour += hours;
        self.world.set_clock(self.model.hour);
        for customer in 0..self.model.customers.len() {
            self.model.give(customer, "order");
        }
        application::write(&self.world.sandbox.path(""), &self.model.customers);
    }

    pub(super) fn healthy_day(&mut self) {
        self.pass(24);
        self.healthy_night();
    }

    pub(super) fn healthy_night(&mut self) {
        let has_run = self.world.succeeds(SERVER, "run nightly");
        assert!(has_run, "red means act: a run fails without a cause");
        self.expect_health();
        for node in self.model.nodes_mut() {
            node.silent_nights = node.silent_nights.saturating_sub(1);
        }
    }

    /// Runs a night that must fail, and then a healthy one.
    pub(super) fn failing_night(&mut self, repair: &str) {
        let has_run = self.world.succeeds(SERVER, "run nightly");
        assert!(!has_run, "green means arrived: the run succeeds");
        self.mend(repair);
    }

    /// Expects an alarm, and ends it. `repair` is what the operator does outside the program.
    pub(super) fn mend(&mut self, repair: &str) {
        self.expect_no_harm();
        self.expect_alarm();
        self.world.shell(repair);
        self.follow_hints();
        self.healthy_night();
        self.expect_calm(1);
    }

    /// Runs a night after a fault that the server may mend by itself.
    pub(super) fn doubtful_night(&mut self) {
        if self.world.succeeds(SERVER, "run nightly") && self.world.succeeds(SERVER, "status") {
            self.expect_health();
        } else {
            self.expect_no_harm();
            self.follow_hints();
            self.healthy_night();
        }
        self.expect_calm(1);
    }

    pub(super) fn follow_hints(&mut self) {
        for _ in 0..=HINTS_MAX {
            let status = self.world.run(SERVER, "status");
            if status.code == Some(0) {
                return;
            }
            let command = hinted_command(&status).expect("red means act: a command in the hint");
            if command.starts_with("tenant confirm-restore") {
                assert!(
                    !command.contains("--yes"),
                    "the hint skips the list of subscribers"
                );
                self.world.run_and_agree(SERVER, command);
            } else {
                self.world.run(SERVER, command);
            }
        }
        panic!("red means act: the hints do not end the failure");
    }
}

fn hinted_command(output: &CommandOutput) -> Option<&str> {
    let (_, hint) = output.stderr.split_once("Hint: ")?;
    hint.split_once("`souverain ")?.1.split('`').next()
}
