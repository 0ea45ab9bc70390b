//! An operator with a running server, and tenants that subscribe to it.

use serde_json::Value;
use souverain_tests::{
    program::{CommandOutput, Sandbox, feed, noise, of_type},
    running::RunningAgent,
};

const DATABASE: &str = "
CREATE TABLE tenants (id INTEGER PRIMARY KEY);
CREATE TABLE notes (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, text TEXT);
INSERT INTO tenants VALUES (1), (2);
INSERT INTO notes VALUES (1, 1, 'anvil'), (2, 1, 'axe'), (3, 2, 'barrel');";

pub(super) struct Service {
    pub(super) operator: Sandbox,
    pub(super) server: Option<RunningAgent>,
    ip: String,
}

impl Service {
    pub(super) fn start() -> Self {
        Self::start_in(Sandbox::empty(), "127.0.0.1")
    }

    pub(super) fn start_in(operator: Sandbox, ip: &str) -> Self {
        operator.ok(&["init"]);
        operator.sqlite("app.db", DATABASE);
        operator.write("uploads/1/scan.bin", noise(1, 3 << 20));
        operator.write("uploads/2/plan.txt", "of birch");
        std::fs::create_dir(operator.path("tenants")).expect("creates");
        let plan =
            "plan add nightly sqlite:app.db --each-tenant tenants.id --files uploads/{id}/**";
        run(&operator, plan).succeeded();
        let (server, ip) = (None, ip.to_owned());
        let mut service = Self {
            operator,
            server,
            ip,
        };
        service.restart();
        service
    }

    /// Kills the server, and starts it at other ports.
    pub(super) fn restart(&mut self) {
        self.server = None;
        let node = format!("/ip4/{}/tcp/0", self.ip);
        let serve = ["serve", "--tenants", "tenants", "--listen", "127.0.0.1:0"];
        let mut command = (self.operator).command(&[&serve[..], &["--p2p", &node]].concat());
        self.server = Some(RunningAgent::run(&mut command));
    }

    pub(super) fn server(&self) -> &RunningAgent {
        self.server.as_ref().expect("it runs")
    }

    /// Subscribes a home with a new ticket, and returns the fingerprint. `invitation` has the arguments of `tenant invite`.
    pub(super) fn subscribe(&self, tenant: &Sandbox, invitation: &str) -> String {
        let ticket = run(&self.operator, &format!("tenant invite {invitation}")).succeeded();
        let mut command = tenant.command(&["subscribe", "-", "--json"]);
        let output = CommandOutput::of(feed(&mut command, ticket.stdout.as_bytes()));
        let report = &of_type(&output.succeeded().objects(), "subscription")[0];
        report["fingerprint"].as_str().expect("text").to_owned()
    }

    /// Returns a new home that has subscribed to the tenant with the id 1.
    pub(super) fn acme(&self) -> Sandbox {
        let tenant = Sandbox::empty();
        self.subscribe(&tenant, "acme --id 1");
        tenant
    }

    /// Tells a subscriber the address of the restarted server.
    pub(super) fn redirect(&self, tenant: &Sandbox) {
        tenant.ok(&["subscribe", "--address", self.server().tcp()]);
    }

    pub(super) fn deliver(&self) {
        self.operator.ok(&["run", "nightly"]);
    }

    /// Changes the schema, and accepts what is new.
    pub(super) fn migrate(&self, sql: &str) {
        self.operator.sqlite("app.db", sql);
        self.operator.ok(&["plan", "accept", "nightly", "--yes"]);
    }

    pub(super) fn add_note(&self, text: &str) {
        let sql = format!("INSERT INTO notes (tenant_id, text) VALUES (1, '{text}')");
        self.operator.sqlite("app.db", &sql);
    }

    /// Returns the states of the periods in the operator's log for acme.
    pub(super) fn periods(&self) -> Vec<String> {
        let judged = run(&self.operator, "--home tenants/acme log deliveries --json");
        states(&judged.succeeded().objects())
    }
}

/// Runs the program with arguments that contain no spaces.
pub(super) fn run(home: &Sandbox, line: &str) -> CommandOutput {
    home.run(&Vec::from_iter(line.split(' ')))
}

/// Runs `sync`, and returns the deliveries that have arrived.
pub(super) fn sync(tenant: &Sandbox) -> Vec<Value> {
    let synced = tenant
        .run(&["sync", "--json"])
        .complete_unless(&["delivery-smaller", "delivery-incomplete"]);
    of_type(&synced.objects(), "delivery")
}

/// Returns the notes in a snapshot, separated by spaces.
pub(super) fn notes(tenant: &Sandbox, snapshot: &str) -> String {
    let rows = tenant.ok(&["dump", snapshot, "notes", "--format", "csv"]);
    let texts = rows
        .lines()
        .skip(1)
        .filter_map(|row| row.rsplit(',').next());
    Vec::from_iter(texts).join(" ")
}

pub(super) fn states(objects: &[Value]) -> Vec<String> {
    let periods = of_type(objects, "period").into_iter();
    Vec::from_iter(periods.map(|period| period["state"].as_str().expect("text").to_owned()))
}
