//! Requests of persons: exports behind links, erasures, and the register.

mod links;
mod register;
mod tenants;

use std::fs;

use serde_json::{Value, json};
use souverain_tests::{program::of_type, running::RunningAgent};

use super::{Answer, Host, column, text};

/// Kim has one account for both clinics. Lou is only in the first, and Max only in the second.
const CLINICS: &str = "
    CREATE TABLE clinics (id integer PRIMARY KEY);
    CREATE TABLE users (id integer PRIMARY KEY, email text NOT NULL, password text);
    CREATE TABLE members (id integer PRIMARY KEY, clinic_id integer NOT NULL REFERENCES clinics, user_id integer NOT NULL REFERENCES users);
    CREATE TABLE visits (id integer PRIMARY KEY, member_id integer NOT NULL REFERENCES members, note text, scan text);
    INSERT INTO clinics VALUES (1), (2);
    INSERT INTO users VALUES (1, 'kim@home.test', 'kim-hunter2'), (2, 'lou@home.test', NULL), (3, 'max@home.test', NULL);
    INSERT INTO members VALUES (1, 1, 1), (2, 2, 1), (3, 1, 2), (4, 2, 3);
    INSERT INTO visits VALUES (1, 1, 'kim-first', 'kim-first.png'), (2, 2, 'kim-second', 'kim-second.png'),
        (3, 3, 'lou-first', 'lou@home.test.png'), (4, 4, 'max-second', NULL)";
const RULES: &str = "
    not-personal = ['clinics']
    personal.users.identifiers = ['email']
    personal.members.via = ['user_id']
    personal.visits.via = ['member_id']";
const KIM: &str = "'who':{'identifier':'kim@home.test'}";
const LOU: &str = "'who':{'identifier':'lou@home.test'}";

impl Host {
    /// Returns a stopped server with the database of the clinics, its map, and the tenants `north` (1) and `south` (2).
    fn of_clinics() -> Self {
        let host = Self::stopped(&[], "");
        host.shell("mkdir app");
        host.sandbox.sqlite("app/clinics.db", CLINICS);
        for name in ["kim-first", "kim-second", "lou@home.test"] {
            host.write(&format!("app/scans/{name}.png"), &format!("scan of {name}"));
        }
        let files = format!("files = ['{}/{{visits.scan}}']", host.path("app/scans"));
        let database = format!("sqlite:{}", host.path("app/clinics.db"));
        host.map(
            "home",
            &database,
            &format!("tenant = 'clinics.id'\n{files}"),
        );
        host.add_clinics(["1", "2"]);
        host
    }

    /// Adds the two tenants, and takes the identity out of the home.
    fn add_clinics(&self, ids: [&str; 2]) {
        for (name, id) in ["north", "south"].into_iter().zip(ids) {
            self.cli(&format!(
                "tenant add {name} --id {id} --to home/recipients.txt"
            ));
        }
        self.shell("mv home/identity.txt offline.key");
    }

    fn map(&self, home: &str, database: &str, more: &str) {
        let map = format!("database = '{database}'\n{more}\n{RULES}");
        self.write(&format!("{home}/subjects/clinics.toml"), &map);
    }

    /// Starts the server, and returns the token of an application.
    fn open_to_application(&mut self) -> String {
        self.restart();
        self.cli("token create --scope subject")
    }

    /// Runs an export, and returns its job and its link.
    #[track_caller]
    fn export(&self, token: &str, members: &str, state: &str) -> (Value, String) {
        let new = self
            .call_as(token, &format!("POST requests/exports {{{members}}}"))
            .ok();
        (
            self.ends(&text(&new["job"]["id"]), state),
            text(&new["url"]),
        )
    }

    #[track_caller]
    fn erase(&self, token: &str, members: &str, state: &str) -> Value {
        let job = self
            .call_as(token, &format!("POST requests/erasures {{{members}}}"))
            .ok();
        self.ends(&text(&job["id"]), state)
    }

    /// Returns the address of a link on the present server.
    fn link(&self, link: &str) -> String {
        self.url(&link[link.find("/downloads/").expect("a link")..])
    }

    /// Opens a link without a token.
    fn open(&self, link: &str, headers: &str) -> Answer {
        let path = &link[link.find("/downloads/").expect("a link")..];
        self.send(&format!(
            "GET {path} HTTP/1.0\r\nHost: localhost\r\n{headers}\r\n"
        ))
    }

    /// Downloads and unpacks an export into `unpacked`, and returns its `data.json`.
    fn unpack(&self, link: &str) -> String {
        let link = self.link(link);
        self.shell(&format!(
            "rm -rf unpacked; curl --noproxy '*' -sSf -o data.zip {link}; python3 -m zipfile -e data.zip unpacked; cat unpacked/data.json"
        ))
    }

    fn requests(&self, token: &str, query: &str) -> Vec<Value> {
        let page = self.call_as(token, &format!("GET requests{query}")).ok();
        page["items"].as_array().expect("a list").clone()
    }

    fn notes(&self) -> String {
        let sql = "SELECT group_concat(note, ' ') FROM visits";
        self.sandbox.sqlite("app/clinics.db", sql).trim().to_owned()
    }

    fn files_in(&self, directory: &str) -> usize {
        fs::read_dir(self.path(directory)).map_or(0, Iterator::count)
    }

    /// Searches all files of all homes, the output of the server, its metrics, and the decrypted log.
    #[track_caller]
    fn assert_forgot(&self, words: &[&str]) {
        let output = self
            .server
            .as_ref()
            .map(RunningAgent::stderr)
            .unwrap_or_default();
        let metrics = self.cli("token create --scope metrics");
        let metrics = self.call_as(&metrics, "GET /metrics").body;
        let log = self.cli("--json log show -i offline.key");
        self.write("said", &[output, metrics, log].concat());
        let words: String = words.iter().map(|word| format!(" -e '{word}'")).collect();
        // Files can vanish during the search.
        let found = self.shell(&format!("grep -rsilF{words} home tenants said || true"));
        assert_eq!(found, "");
    }
}

/// Returns the only result of a type.
#[track_caller]
fn result(job: &Value, kind: &str) -> Value {
    let mut found = of_type(job["results"].as_array().expect("results"), kind);
    assert_eq!(found.len(), 1, "{job:#}");
    found.remove(0)
}

/// Returns the steps of an erasure, such as `delete 1 users`.
fn steps(job: &Value) -> Vec<String> {
    let steps = of_type(job["results"].as_array().expect("results"), "erasure_step");
    let line = |step: &Value| {
        format!(
            "{} {} {}",
            text(&step["action"]),
            step["rows"],
            text(&step["table"])
        )
    };
    steps.iter().map(line).collect()
}

#[test]
fn application_exports_and_erases_a_person_of_whom_the_server_keeps_nothing() {
    let mut host = Host::of_clinics();
    host.cli("plan add nightly sqlite:app/clinics.db --each-tenant clinics.id");
    let token = host.open_to_application();
    let run = host.call("POST tenants/default/jobs {'command':'run','plan':'nightly'}");
    host.ends(&text(&run.ok()["id"]), "done");
    let keyed = |key| format!("{token}\r\nIdempotency-Key: {key}");
    let (job, link) = host.export(
        &keyed(1),
        &format!("{LOU},'tenant_id':'1','language':'fr'"),
        "done",
    );
    host.call_as(&token, &format!("GET jobs/{}", text(&job["id"])))
        .ok();
    let exported = result(&job, "subject_export");
    assert_eq!(
        (&exported["requests"], &exported["closed"]),
        (&json!(["1"]), &json!(true))
    );
    let data = host.unpack(&link);
    assert!(
        data.contains("lou-first") && !data.contains("kim"),
        "{data}"
    );
    host.shell("cd unpacked; grep -q 'lang=.fr' index.html; grep -q lou-first clinics/visits.csv; grep -q 'scan of lou' files/scans/*");
    let words = [
        "lou@home",
        "lou-first",
        "scan of",
        link.rsplit('.').next().expect("a key"),
    ];
    host.assert_forgot(&words);
    let (_, other) = host.export(
        &token,
        &format!("{KIM},'all_tenants':true,'format':'xlsx'"),
        "done",
    );

    // Another name of the same person.
    let row = "'who':{'table':'users','column':'id','value':'2'},'tenant':'north'";
    let planned = host.erase(&token, &format!("{row},'dry_run':true"), "done");
    assert_eq!(
        steps(&planned),
        [
            "leave 1 clinics",
            "delete 1 members",
            "delete 1 users",
            "delete 1 visits"
        ]
    );
    let would = result(&planned, "subject_would_erase");
    assert!(
        would["erased"] == 3 && would["files"] == 1 && would["closed"] == true,
        "{would}"
    );
    assert!(host.notes().contains("lou") && host.requests(&token, "").len() == 2);
    let expected = json!({ "v": 1, "type": "subject_erased", "found": true, "erased": 3, "kept": 0, "unlinked": 0, "files": 1,
        "requests": ["3"], "closed": true, "tenants": ["north"] });
    assert_eq!(
        result(&host.erase(&keyed(2), row, "done"), "subject_erased"),
        expected
    );
    assert_eq!(
        (&*host.notes(), host.files_in("app/scans")),
        ("kim-first kim-second max-second", 2)
    );
    host.open(&link, "").refused(410, "expired");
    assert_eq!(host.files_in("home/subjects/downloads"), 2);
    assert!(!host.unpack(&other).contains("hunter2"));
    host.shell("test -f unpacked/clinics.xlsx");
    let restored = host.cli("--home tenants/north dump latest users --format csv -i offline.key");
    assert!(
        restored.contains("kim@") && !restored.contains("lou@"),
        "{restored}"
    );

    let again = result(&host.erase(&token, row, "done"), "subject_erased");
    assert!(
        again["found"] == false && host.requests(&token, "?open=true").is_empty(),
        "{again}"
    );
    host.assert_forgot(&[&words[..], &["kim@home", "kim-first"]].concat());
}

#[test]
fn errors_and_warnings_name_neither_the_person_nor_a_file() {
    let mut host = Host::of_clinics();
    let token = host.open_to_application();
    host.shell("cd app/scans; ln -sf kim-first.png lou@home.test.png");
    let (job, link) = host.export(&token, LOU, "failed");
    assert_eq!(job["reason"], "incomplete");
    assert_eq!(result(&job, "subject_export")["closed"], false);
    assert!(host.unpack(&link).contains("lou-first"));
    assert!(
        text(&result(&job, "warning")["warning"]).contains("a file of the person"),
        "{job}"
    );
    let trigger = "CREATE TRIGGER guard BEFORE DELETE ON users BEGIN SELECT raise(ABORT, 'LOU@home.test has debts'); END";
    host.sandbox.sqlite("app/clinics.db", trigger);
    for token in [&token, &host.token("north", "subject")] {
        let job = host.erase(token, &format!("{LOU},'tenant':'north'"), "failed");
        let is_shown = text(&job["failure"]["error"]).contains("[person] has debts");
        assert_eq!(is_shown, job["tenant"] == "default", "{job}");
        assert_eq!(job["request"]["request"], "2");
    }
    assert_eq!(
        column(&host.requests(&token, "?open=true"), "kind"),
        json!(["erasure", "access"])
    );
    host.assert_forgot(&["lou@home"]);

    let planned = host.erase(
        &token,
        &format!("{LOU},'tenant':'north','dry_run':true"),
        "done",
    );
    assert_eq!(planned["request"]["request"], "2");
    host.sandbox.sqlite(
        "app/clinics.db",
        "DROP TRIGGER guard; CREATE TABLE later (text)",
    );
    let job = host.erase(&token, &format!("{LOU},'tenant':'north'"), "failed");
    assert_eq!(job["reason"], "incomplete");
    assert_eq!(result(&job, "subject_erased")["closed"], false);
    assert!(
        job["results"].to_string().contains("request 2 stays open"),
        "{job}"
    );
    host.assert_forgot(&["lou@home"]);
}

#[test]
fn refuses_bad_requests_and_never_takes_an_identifier_for_a_row() {
    let mut host = Host::of_clinics();
    let token = host.open_to_application();
    for (call, status, reason) in [
        ("exports {'who':''}", 422, "empty"),
        (
            "exports {'who':{'table':'users','column':'id','value':7}}",
            400,
            "texts as values",
        ),
        (
            "exports {'who':'a','databases':['sqlite:~/other.db']}",
            400,
            "unknown field",
        ),
        (
            "erasures {'who':'a','files':['~/app/**']}",
            400,
            "unknown field",
        ),
        ("exports {'who':'a','expires_in':'31d'}", 422, "30 days"),
        (
            "erasures {'who':'a','tenant':'north','all_tenants':true}",
            422,
            "several ways",
        ),
        (
            "erasures {'who':'a','tenant':'west'}",
            404,
            "no such tenant",
        ),
    ] {
        host.call_as(&token, &format!("POST requests/{call}"))
            .refused(status, reason);
    }
    host.call("POST tenants/north/jobs {'command':'subject_erase','dry_run':false}")
        .refused(422, "needs a person");
    for (members, code) in [
        ("'who':{'identifier':'users.id=2'}", "person-not-found"),
        (KIM, "several-tenants"),
        ("'who':'users.nothing=2'", "unknown-column"),
        ("'who':'members.clinic_id=1'", "several-persons"),
        ("'who':'users.id=2','tenant_id':'9'", "unknown-tenant"),
    ] {
        let (job, link) = host.export(&token, members, "failed");
        assert_eq!(result(&job, "subject_refused")["code"], code);
        host.open(&link, "").refused(410, "could not be prepared");
    }
    host.call_as(
        &token,
        "POST requests {'kind':'erasure','who':'users.id=2'}",
    )
    .ok();
    let job = host.erase(&token, "'who':{'identifier':'users.id=2'}", "done");
    assert_eq!(result(&job, "subject_erased")["found"], false);
    assert!(host.notes().contains("lou"));
    assert_eq!(
        column(&host.requests(&token, "?open=true"), "id"),
        json!(["1"])
    );
    host.shell("rm home/subjects/clinics.toml");
    host.call_as(&token, "POST requests/exports {'who':'a'}")
        .refused(409, "subject map");
}
