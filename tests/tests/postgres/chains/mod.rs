//! Compares our verdicts on chains of certificates with those of `psql`.

mod issuing;

use std::{collections::BTreeMap, fs, time::SystemTime};

use issuing::Issuer;
use postgres::Client;
use souverain_tests::{
    federation::wait_until,
    postgres::PostgresServer,
    program::{CommandOutput, Sandbox},
};

/// Only a client that accepts the certificate hears this, which saves an export.
const ACCEPTED: &str = "database \"absent\" does not exist";

/// Takes some seconds, because it starts both clients for each chain.
#[test]
fn accepts_the_same_chains_as_psql() {
    let server = PostgresServer::start();
    server.write_file("postgresql.auto.conf", "ssl = on\n");
    let mut admin = server.connect(&server.url("postgres"));
    let sandbox = Sandbox::new();
    let lines = include_str!("cases.txt").lines();
    let mut wrong = Vec::new();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let fields: Vec<_> = line.split('|').map(str::trim).collect();
        let [name, changes, verdict] = fields[..].try_into().expect(line);
        let address = prepare(&server, &sandbox, changes);
        reload(&mut admin);

        let ours = sandbox.run(&["export", &address]).stderr;
        let mut psql = server.tool("psql");
        psql.current_dir(sandbox.path(""))
            .env("HOME", sandbox.path(""));
        let theirs = CommandOutput::run(psql.args(["-X", "-d", &address])).stderr;
        let exception = verdict.strip_prefix("only we: ");
        let expected = match exception.unwrap_or(verdict) {
            "ok" => ACCEPTED,
            error => error,
        };
        let agrees = if expected == ACCEPTED {
            theirs.contains(ACCEPTED)
        } else {
            theirs.contains("SSL error") || theirs.contains("does not match host name")
        };
        if !(ours.contains(expected) && (agrees || exception.is_some())) {
            wrong.push(format!("{name}: expected {verdict}\n{ours}{theirs}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    // The server keeps its previous certificate if it cannot use a new one.
    let log = fs::read_to_string(server.data_directory().join("../log")).expect("a log");
    assert!(!log.contains("was not reloaded"), "{log}");
}

/// Writes the files of both sides, and returns the connection string.
fn prepare(server: &PostgresServer, sandbox: &Sandbox, text: &str) -> String {
    let mut changes = BTreeMap::from([("send", "server middle"), ("trust", "root"), ("with", "")]);
    let mut lists = Vec::new();
    for change in text.split_terminator("; ") {
        match change.split_once(' ').expect(change) {
            ("list", settings) => lists.push(settings),
            (name, settings) => changes.extend([(name, settings)]),
        }
    }
    let issuer = Issuer {
        sandbox,
        changes: &changes,
    };
    let join = |names: &str| -> String {
        let all = names.split(' ').map(|name| issuer.certificate(name));
        all.map(|issued| sandbox.read(&issued.certificate))
            .collect()
    };
    server.write_file("server.crt", &join(changes["send"]));
    server.write_file(
        "server.key",
        &sandbox.read(&issuer.certificate("server").key),
    );
    sandbox.write("roots", join(changes["trust"]));

    let lists: Vec<_> = (lists.iter())
        .map(|list| sandbox.read(&issuer.list(list)))
        .collect();
    sandbox.write("revoked", lists.concat());
    let revoked = if lists.is_empty() { "''" } else { "revoked" };
    if changes["with"].contains("sslcrldir") {
        drop(fs::remove_dir_all(sandbox.path("lists")));
        sandbox.write("lists/README", "notes");
        sandbox.write("lists/old/README", "notes");
        for (number, list) in lists.iter().enumerate() {
            sandbox.write(&format!("lists/{number}.crl"), list);
        }
        issuer.openssl("rehash lists");
    }
    format!(
        "host=db.test hostaddr=127.0.0.1 port={} user=postgres dbname=absent gssencmode=disable \
         sslmode=verify-full sslrootcert=roots sslcrl={revoked} {}",
        server.port(),
        changes["with"]
    )
}

/// Once the server has told a session to reload, it accepts no connection before it has read the certificate.
fn reload(admin: &mut Client) {
    let mut time = |sql: &str| -> SystemTime { admin.query_one(sql, &[]).expect(sql).get(0) };
    let before = time("SELECT pg_conf_load_time(), pg_reload_conf()");
    wait_until("the server reloads", || {
        (time("SELECT pg_conf_load_time()") != before).then_some(())
    });
}
