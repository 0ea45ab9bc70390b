//! Changes the schema under a running plan.

use std::fs;

use rusqlite::Connection;

use super::{Life, application::MAP, world::SERVER};

impl Life {
    pub(super) fn migrate(&mut self) {
        self.pass(24);
        self.alter("CREATE TABLE leads (text TEXT); INSERT INTO leads VALUES ('operator-only'); ALTER TABLE tenants RENAME fraud_score TO rating");
        assert!(
            !self.world.succeeds(SERVER, "run nightly"),
            "green means arrived: a decision is open"
        );
        self.expect_arrival_without("leads");
        self.expect_alarm();

        // A deployment brings back the map without the decisions.
        self.world.ok(SERVER, "plan accept nightly --yes");
        self.deploy_map(MAP);
        assert!(!self.world.succeeds(SERVER, "run nightly"));
        self.expect_no_harm();

        self.world.ok(SERVER, "plan accept nightly --yes");
        self.healthy_night();
        self.expect_calm(1);

        self.alter("DROP TABLE leads; ALTER TABLE tenants RENAME rating TO fraud_score");
        self.deploy_map(&format!("{MAP}leads = 'operator'"));
        self.healthy_day();
        self.deploy_map(MAP);
    }

    /// A recovered server has its map in another place.
    fn deploy_map(&self, text: &str) {
        let plans = self.world.sandbox.path(&format!("{SERVER}/plans.toml"));
        let plans = fs::read_to_string(plans).expect("reads");
        let path = plans.lines().find_map(|line| line.strip_prefix("map = "));
        fs::write(path.expect("a map").trim_matches('"'), text).expect("writes");
    }

    fn alter(&self, sql: &str) {
        let database = Connection::open(self.world.sandbox.path("app.sqlite"));
        database.expect("opens").execute_batch(sql).expect("runs");
    }
}
