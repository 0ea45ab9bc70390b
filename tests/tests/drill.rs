//! Drills with PostgreSQL, and with peers and gateways as holders.

use std::{fs, path::Path};

use cid::Cid;
use protocol::{
    block::{raw_cid, sha256},
    car,
    recover::RECOVER_SH,
};
use serde_json::{Value, json};
use souverain_tests::{
    loopback::Trap,
    program::{CommandOutput, Sandbox},
    running::RunningAgent,
};

use crate::postgres::SERVER;

/// Runs a drill, which must leave no file behind. Returns its output, and its result.
fn drill(sandbox: &Sandbox, args: &[&str]) -> (CommandOutput, Value) {
    let scratch = sandbox.path("tmp");
    fs::create_dir_all(&scratch).expect("creates");
    let mut command = sandbox.command(&[&["drill", "--json"], args].concat());
    let trap = Trap::start();
    let port = trap.address.port().to_string();
    // None of them may reach the server of the drill, or its programs.
    if !args.contains(&"--against") {
        command.envs([
            ("PGHOST", "127.0.0.1"),
            ("PGPORT", port.as_str()),
            // With the port of the drill, a valid address would lead past the trap.
            ("PGHOSTADDR", "not an address"),
            ("PGSERVICE", "missing"),
            ("PGOPTIONS", "-c default_transaction_read_only=on"),
            ("PGSSLMODE", "require"),
            ("PGCONNECT_TIMEOUT", "never"),
        ]);
    }
    let output = CommandOutput::of(command.env("TMPDIR", &scratch).output().expect("runs"));
    trap.assert_unused();
    assert_eq!(fs::read_dir(&scratch).expect("reads").count(), 0);
    let result = output
        .objects()
        .into_iter()
        .find(|one| one["type"] == "drill");
    let result = result.unwrap_or_else(|| panic!("{output:#?}"));
    (output, result)
}

/// Takes more than five seconds, because it creates two PostgreSQL clusters.
#[test]
fn restores_postgres_sqlite_and_files_in_a_server_of_its_own() {
    let live = SERVER.create_database("drilled");
    SERVER.load(
        &live,
        Path::new(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/postgres/torture.sql"
        )),
    );
    let orders = "CREATE TABLE public.drilled_orders (id int PRIMARY KEY, item text);
        INSERT INTO public.drilled_orders VALUES (1, 'tea'), (2, 'milk')";
    SERVER.psql(&live, orders);
    let sandbox = Sandbox::new();
    sandbox.write("files/text", "text");
    let database = rusqlite::Connection::open(sandbox.path("app.db")).expect("opens");
    database
        .execute_batch("CREATE TABLE t (a); INSERT INTO t VALUES (1)")
        .expect("runs");
    sandbox.ok(&["export", &live, "sqlite:app.db", "files"]);
    SERVER.psql(
        &live,
        "UPDATE public.drilled_orders SET item = 'rice' WHERE id = 2",
    );

    let (output, result) = drill(
        &sandbox,
        &[
            "latest",
            "-i",
            "home/identity.txt",
            "--against",
            &live,
            "--check-sql",
            "drilled=SELECT item = 'milk' FROM public.drilled_orders WHERE id = 2",
            "--check",
            "psql -Xc 'DROP TABLE public.drilled_orders' && test -f app && test -f files/text",
        ],
    );
    let objects = output.succeeded().objects();
    assert_eq!(
        (&result["checks"], &result["percent_complete"]),
        (&json!([true, true]), &json!(100.0))
    );
    let named = objects
        .iter()
        .filter(|one| one["type"] == "drill_difference");
    let named: Vec<_> = named
        .map(|one| json!([one["stream"], one["change"], one["name"]]))
        .collect();
    assert_eq!(named, [json!(["public.drilled_orders", "changed", "id=2"])]);
    assert_eq!(result["connections"].as_array().map(Vec::len), Some(1));
    assert_eq!(
        SERVER.psql(&live, "SELECT item FROM public.drilled_orders WHERE id = 2"),
        "rice\n"
    );

    // Without the home that exported it, no superuser runs the SQL of a snapshot.
    let simple = SERVER.create_database("drilled simple");
    SERVER.psql(&simple, orders);
    let root = sandbox.ok(&["export", &simple]);
    sandbox.ok(&["car", "export", &root, "copy.car"]);
    let query = "SELECT current_setting('is_superuser') = 'off' AND count(*) = 2 FROM public.drilled_orders";
    let args = [
        &root,
        "--home",
        "none",
        "-i",
        "home/identity.txt",
        "--from",
        "copy.car",
        "--check-sql",
        query,
        "--check",
        "psql -Xc 'DROP TABLE public.drilled_orders'",
    ];
    drill(&sandbox, &args).0.succeeded();
}

#[test]
fn connects_only_to_holders_that_are_not_blocked() {
    let (holder, own) = (Sandbox::new(), Sandbox::new());
    holder.write("text", "text");
    let root = holder.ok(&["export", "text"]);
    let node = snapshot::home::Home::open(&own.home())
        .expect("opens")
        .peer_id()
        .to_string();
    holder.ok(&["share", &root, "--with", &node]);
    let agent = RunningAgent::start(&holder, &["--http", "127.0.0.1:0", "--gateway"]);
    let (peer, gateway) = (agent.tcp(), agent.url(""));
    let identity = holder.path("home/identity.txt").display().to_string();
    // Nothing must connect to this gateway.
    let trap = std::net::TcpListener::bind("127.0.0.1:0").expect("binds");
    let blocked = format!("http://{}", trap.local_addr().expect("is bound"));
    let args = [
        &root, "-i", &identity, "--from", peer, "--from", &blocked, "--block", &blocked,
    ];

    let (output, result) = drill(&own, &args);
    assert!(
        output.code == Some(1) && format!("{output:?}").contains("--as-node"),
        "{output:#?}"
    );
    assert_eq!(result["connections"], json!([peer]));
    let (_, result) = drill(&own, &[&args[..], &["--as-node"]].concat());
    assert_eq!(
        (&result["passed"], &result["from_home"]),
        (&json!(true), &json!(["node-key"]))
    );
    assert!(peer.ends_with(result["holders"][0]["holder"].as_str().expect("a peer")));

    let busy = holder.run(&["drill", &root, "--as-node"]);
    assert!(
        busy.code == Some(2) && busy.stderr.contains("stop the agent"),
        "{busy:#?}"
    );
    assert!(!holder.ok(&["log", "show", "--json"]).contains("\"drill\""));

    holder.ok(&["share", &root, "--with", "public"]);
    let more = ["--from", &gateway, "--block", peer];
    let (_, result) = drill(&Sandbox::empty(), &[&args[..], &more].concat());
    assert_eq!(
        (&result["passed"], &result["connections"]),
        (&json!(true), &json!([gateway]))
    );
    assert!(result["holders"][0]["bytes"].as_u64() > Some(20_000));
    trap.set_nonblocking(true).expect("sets");
    assert!(trap.accept().is_err());
    agent.stop();
    let copies = snapshot::home::Home::open(&holder.home()).expect("opens");
    let copies = tlog::copies(&copies, &[root.parse().expect("a CID")].into()).expect("reads");
    assert!(
        copies
            .iter()
            .any(|copy| copy.holder.as_ref() == Some(&node)),
        "{copies:?}"
    );
}

#[test]
fn runs_the_changed_script_of_a_snapshot_only_if_it_is_trusted() {
    let sandbox = Sandbox::new();
    sandbox.write("text", "text");
    let root: Cid = sandbox.ok(&["export", "text"]).parse().expect("a CID");
    sandbox.ok(&["car", "export", "latest", "copy.car"]);
    let mut car = fs::read(sandbox.path("copy.car")).expect("reads");
    let mut reader = car::Reader::new(&car[..]).expect("a CAR");
    let mut directory = reader
        .next_unverified()
        .expect("reads")
        .expect("the root")
        .bytes;
    let replace = |bytes: &mut [u8], old: &[u8], new: &[u8]| {
        while let Some(at) = bytes.windows(old.len()).position(|found| found == old) {
            bytes[at..at + old.len()].copy_from_slice(new);
        }
    };
    let script = RECOVER_SH.replacen("# Restores all", "touch ~/mark #", 1);
    let digests = [RECOVER_SH, &script].map(|text| sha256(text.as_bytes()));
    replace(&mut directory, &digests[0], &digests[1]);
    replace(&mut car, RECOVER_SH.as_bytes(), script.as_bytes());
    replace(&mut car, &digests[0], &digests[1]);
    replace(&mut car, root.hash().digest(), &sha256(&directory));
    sandbox.write("forged.car", car);
    let forged = Cid::new_v1(root.codec(), *raw_cid(&sha256(&directory)).hash()).to_string();

    let (output, _) = drill(&sandbox, &[&forged, "--from", "forged.car"]);
    assert!(
        output.code == Some(1) && output.stdout.contains("--trust-snapshot"),
        "{output:#?}"
    );
    assert!(!sandbox.path("mark").exists());
    drill(
        &sandbox,
        &[&forged, "--from", "forged.car", "--trust-snapshot"],
    )
    .0
    .succeeded();
    assert!(sandbox.path("mark").exists());
}

#[test]
fn erases_persons_again_and_counts_their_rows() {
    let sandbox = Sandbox::new();
    let database = rusqlite::Connection::open(sandbox.path("app.db")).expect("opens");
    let fill = "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT);
        CREATE TABLE posts (id INTEGER PRIMARY KEY, user_id INT REFERENCES users, body TEXT);
        INSERT INTO users VALUES (1, 'canary@corp.test'), (2, 'bob@mail.test');
        INSERT INTO posts VALUES (1, 1, 'canary one'), (2, 1, 'canary two'), (3, 2, 'stays')";
    database.execute_batch(fill).expect("runs");
    let root = sandbox.ok(&["export", "sqlite:app.db"]);
    sandbox.ok(&["car", "export", &root, "copy.car"]);
    sandbox.ok(&["subject", "map", "sqlite:app.db"]);
    sandbox.ok(&["subject", "erase", "canary@corp.test", "--yes"]);
    sandbox.ok(&["subject", "erasures", "list"]);

    let check = ["--check", "grep -q stays app && ! grep -rq canary .."];
    let elsewhere = ["--home", "none", "--from", "copy.car", "--erasures", "list"];
    for options in [&[][..], &elsewhere] {
        let key = [
            &root,
            "-i",
            "home/identity.txt",
            "--against",
            "sqlite:app.db",
        ];
        let (output, result) = drill(&sandbox, &[&key[..], &check, options].concat());
        assert!(!output.succeeded().stdout.contains("canary"));
        assert_eq!(result["rows_erased_again"], 3);
        assert_eq!(result["sources"][0]["live"]["only_snapshot"], 0);
    }
}
