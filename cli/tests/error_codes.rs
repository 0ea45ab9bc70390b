//! Codes of real errors, in `--json` and in the library.

use std::{
    error::Error as _,
    fs::{self, Permissions},
    io::{self, BufRead, BufReader, Write},
    net::TcpListener,
    os::unix::fs::PermissionsExt,
    thread,
};

use operations::{Error, ErrorCode, Session, Silent, Source, export};

use crate::souverain::{Sandbox, damage_block_of, sandbox_with_tree};

/// Runs commands that must fail, and compares their codes.
#[track_caller]
fn assert_codes(sandbox: &Sandbox, cases: &[(&str, &str)]) {
    let keys = [
        ("AWS_ACCESS_KEY_ID", "made"),
        ("AWS_SECRET_ACCESS_KEY", "up"),
    ];
    let mut wrong = Vec::new();
    for (command, code) in cases {
        let arguments: Vec<_> = command.split(' ').chain(["--json"]).collect();
        let error = sandbox
            .run_with(&keys, &arguments)
            .objects()
            .pop()
            .unwrap_or_default();
        let is_retryable = ErrorCode::from_name(code).expect(code).is_retryable();
        if error["type"] != "error" || error["code"] != *code || error["retryable"] != is_retryable
        {
            wrong.push(format!("{command}: expected {code}, got {error}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn failed_export(sandbox: &Sandbox, source: Source) -> Error {
    let session = Session::open(sandbox.home(), Silent).expect("opens");
    let result = export::run(&session, &export::Options::new([source]), &mut |_| Ok(()));
    result.map(drop).expect_err("fails")
}

#[test]
fn page_lists_every_code_and_whether_a_retry_can_help() {
    let page = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/errors.md"))
        .expect("reads");
    let rows = page.lines().filter(|line| line.starts_with("| `"));
    let listed: Vec<_> = rows
        .filter_map(|row| Some(row.rsplit_once(" | ")?.0))
        .collect();
    let expected = ErrorCode::ALL.iter().map(|code| {
        let retry = if code.is_retryable() { "yes" } else { "no" };
        format!("| `{code}` | {retry}")
    });
    assert_eq!(listed, expected.collect::<Vec<_>>());
}

#[test]
fn states_of_a_home_have_their_codes() {
    assert_codes(
        &Sandbox::empty(),
        &[("list", "no-home"), ("export", "usage")],
    );
    let sandbox = sandbox_with_tree();
    assert_codes(
        &sandbox,
        &[("init", "home-exists"), ("agent status", "no-agent")],
    );
    {
        let store = store::Store::open(&sandbox.home(), "test").expect("opens");
        let _turn = store.keep_turn().expect("is free");
        assert_codes(&sandbox, &[("export tree --no-wait", "home-locked")]);
    }
    fs::write(sandbox.home().join("plans.toml"), "[nightly").expect("writes");
    assert_codes(&sandbox, &[("run nightly", "invalid-settings")]);
    fs::set_permissions(sandbox.home(), Permissions::from_mode(0o777)).expect("changes");
    assert_codes(&sandbox, &[("list", "unsafe-permissions")]);
}

#[test]
fn wrong_names_and_rules_have_their_codes() {
    let sandbox = Sandbox::new();
    sandbox.sqlite(
        "shop.db",
        "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT)",
    );
    sandbox.write("bad.toml", "[tables");
    sandbox.write("bad.jsonl", "{");
    assert_codes(&sandbox, &[("show latest", "no-such-snapshot")]);
    sandbox.ok(&["export", "sqlite:shop.db"]);
    assert_codes(
        &sandbox,
        &[
            ("show nothing.car", "no-such-snapshot"),
            ("run nightly", "no-such-plan"),
            ("tenant suspend acme", "no-such-tenant"),
            ("copy latest --to disk", "no-such-holder"),
            ("peer remove ada", "no-such-peer"),
            ("export missing", "no-such-file"),
            ("export sqlite:shop.db --table orders", "no-such-table"),
            (
                "import latest --stream orders --into new.db",
                "no-such-table",
            ),
            ("export sqlite:shop.db --tenant id=404", "no-such-tenant"),
            ("export env:NO_SUCH_VARIABLE", "usage"),
            ("export sqlite:bad.toml", "malformed-input"),
            ("export jsonl:bad.jsonl", "malformed-input"),
            ("anonymize sqlite:shop.db --rules bad.toml", "invalid-rules"),
            (
                "export sqlite:shop.db --tenant id=1 --map bad.toml",
                "invalid-rules",
            ),
        ],
    );
}

#[test]
fn failed_masking_has_its_codes() {
    let sandbox = Sandbox::new();
    sandbox.sqlite(
        "shop.db",
        "CREATE TABLE users (name TEXT); INSERT INTO users VALUES ('Ottilie')",
    );
    for program in ["false", "no-such-program"] {
        sandbox.write(
            &format!("{program}.toml"),
            format!("[tables.users]\nname = {{ rule = 'command', run = ['{program}'] }}"),
        );
    }
    assert_codes(
        &sandbox,
        &[
            (
                "anonymize sqlite:shop.db --rules missing.toml",
                "no-such-file",
            ),
            (
                "anonymize sqlite:shop.db --rules no-such-program.toml",
                "missing-program",
            ),
            ("anonymize sqlite:shop.db --rules false.toml", "row-refused"),
        ],
    );
}

#[test]
fn refused_requests_of_persons_have_their_codes() {
    let sandbox = Sandbox::new();
    sandbox.sqlite(
        "shop.db",
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2);
         CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, email TEXT);
         INSERT INTO users VALUES (1, 1, 'ann@corp.test'), (2, 2, 'ann@corp.test')",
    );
    assert_codes(&sandbox, &[("subject export ann@corp.test", "not-found")]);
    sandbox.ok(&["subject", "map", "sqlite:shop.db"]);
    assert_codes(
        &sandbox,
        &[
            ("subject erase ann@corp.test --yes", "several-tenants"),
            ("subject export bob@corp.test", "no-such-person"),
            ("subject export users.age=1", "no-such-column"),
            ("subject requests close 99", "not-found"),
        ],
    );
}

#[test]
fn failed_restores_have_their_codes() {
    let sandbox = sandbox_with_tree();
    let cid = sandbox.ok(&["export", "tree"]);
    sandbox.ok(&["export", "tree", "--car", "tree.car"]);
    let stranger = Sandbox::new();
    fs::copy(sandbox.path("tree.car"), stranger.path("tree.car")).expect("copies");
    assert_codes(
        &stranger,
        &[
            ("import tree.car --into out", "wrong-key"),
            ("import tree.car --into out -i missing.txt", "missing-key"),
        ],
    );
    assert_codes(
        &sandbox,
        &[
            ("import latest --into tree", "target-exists"),
            ("import latest --into tree --replace", "not-confirmed"),
        ],
    );
    damage_block_of(&sandbox, &cid, &[]);
    assert_codes(
        &sandbox,
        &[
            ("verify latest", "damaged"),
            ("import latest --into out", "damaged"),
        ],
    );
}

#[test]
fn refusals_of_a_bucket_have_their_codes() {
    let sandbox = Sandbox::new();
    for (status, name, code) in [
        (403, "InvalidAccessKeyId", "login-refused"),
        (403, "AccessDenied", "permission-denied"),
        (404, "NoSuchBucket", "not-found"),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").expect("binds");
        let address = listener.local_addr().expect("has an address");
        let body = format!("<Error><Code>{name}</Code></Error>");
        let length = body.len();
        let answer = format!(
            "HTTP/1.1 {status} No\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
        );
        thread::spawn(move || {
            for mut client in listener.incoming().map_while(Result::ok) {
                let mut head = BufReader::new(&client).lines().map_while(Result::ok);
                if head.any(|line| line.is_empty()) {
                    client.write_all(answer.as_bytes()).expect("answers");
                }
            }
        });
        let command = format!("export s3://shop/files --endpoint http://{address}");
        assert_codes(&sandbox, &[(&command, code)]);
    }
}

#[test]
fn error_of_the_library_has_a_code_and_its_source() {
    let sandbox = Sandbox::new();
    let error = failed_export(&sandbox, Source::path(sandbox.path("missing")));
    assert_eq!(error.code(), ErrorCode::NoSuchFile);
    assert!(!error.is_retryable());
    let cause = error.source().and_then(|cause| cause.downcast_ref());
    assert_eq!(cause.map(io::Error::kind), Some(io::ErrorKind::NotFound));
}

#[test]
fn interruption_is_retryable() {
    let sandbox = sandbox_with_tree();
    // The hook is a child of the program.
    let plan = format!(
        "[p]\nsources = [{:?}]\nbefore = 'kill -TERM $PPID; exec sleep 60'\n",
        sandbox.path("tree")
    );
    fs::write(sandbox.home().join("plans.toml"), plan).expect("writes");
    assert_codes(&sandbox, &[("run p", "interrupted")]);
    assert!(ErrorCode::Interrupted.is_retryable());
}

#[test]
fn error_of_the_library_has_no_password() {
    let sandbox = Sandbox::new();
    let socket = sandbox.path("no-socket").display().to_string();
    for address in [
        format!("host={socket} user=ada password=hunter2 dbname=shop"),
        format!("mysql://ada:hunter2@localhost/shop?no-defaults=1&socket={socket}"),
    ] {
        let source = Source::server(&address).expect("is an address");
        let error = failed_export(&sandbox, source.clone());
        assert_eq!(error.code(), ErrorCode::DatabaseUnreachable, "{error}");
        let cause = error.source().expect("has a source");
        let shown = format!("{source:?} {error} {error:?} {cause} {cause:?}");
        assert!(!shown.contains("hunter2"), "{shown}");
    }
}
