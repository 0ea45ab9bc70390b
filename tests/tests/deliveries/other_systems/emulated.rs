//! The programs for Windows and for ARM against a server on this machine.

use std::{
    fs,
    os::unix::fs::symlink,
    path::Path,
    process::Stdio,
    thread,
    time::{Duration, Instant},
};

use souverain_tests::{
    child,
    namespace::isolated,
    postgres::PostgresServer,
    program::{CommandOutput, Sandbox, noise},
    running::RunningAgent,
};

use super::{
    add_hard_names, contents,
    machine::{Kind, Machine, cross},
    tables,
};
use crate::deliveries::service::{Service, run};

const NOTES: &str = "SELECT group_concat(text, ' ') FROM notes";

#[test]
#[ignore = "long: builds the program for Windows"]
fn node_under_wine_outlives_kills_a_missed_night_and_the_server() {
    isolated(
        || Kind::Windows.build(),
        || live(&Machine::new(Kind::Windows)),
    );
}

#[test]
#[ignore = "long: builds the program for ARM"]
fn node_under_qemu_outlives_kills_a_missed_night_and_the_server() {
    isolated(|| Kind::Arm.build(), || live(&Machine::new(Kind::Arm)));
}

#[test]
#[ignore = "long: builds the program for Windows"]
fn program_under_wine_judges_the_vectors_as_on_linux() {
    isolated(
        || Kind::Windows.build(),
        || judge_vectors(&Machine::new(Kind::Windows)),
    );
}

#[test]
#[ignore = "long: builds the program for ARM"]
fn program_under_qemu_judges_the_vectors_as_on_linux() {
    isolated(
        || Kind::Arm.build(),
        || judge_vectors(&Machine::new(Kind::Arm)),
    );
}

#[test]
#[ignore = "long: builds the program for Windows"]
fn home_from_linux_opens_under_wine_and_gets_a_timer() {
    isolated(
        || Kind::Windows.build(),
        || {
            let service = Service::start();
            let machine = Machine::new(Kind::Windows);
            let on_linux = service.acme();
            on_linux.ok(&["subscribe", "--into", "live"]);
            service.deliver();
            on_linux.ok(&["sync"]);
            fs::rename(on_linux.home(), machine.files.path("copied")).expect("moves");
            service.add_note("awl");
            service.deliver();
            machine
                .run("--home copied sync")
                .exited(1, "one of another operating system");
            machine.ok(&format!(
                "--home copied subscribe --not-into {} --into here",
                on_linux.path("live").display()
            ));
            machine.ok("--home copied sync");
            assert!(
                machine
                    .ok("--home copied dump latest notes --format csv")
                    .contains("awl")
            );
            machine.ok("--home copied verify --all");
            machine.ok("--home copied log verify");

            assert!(
                machine
                    .ok("--home copied subscribe --install --dry-run")
                    .contains("<StartWhenAvailable>")
            );
            assert!(
                machine
                    .ok("--home copied subscribe --install")
                    .contains("Task Scheduler")
            );
            assert!(
                machine
                    .ok("--home copied subscribe --cancel")
                    .contains("removed the timer")
            );
            machine
                .run("serve")
                .exited(1, "`souverain serve` needs Linux");
        },
    );
}

#[test]
#[ignore = "long: builds the program for Windows"]
fn program_under_wine_pulls_and_migrates() {
    isolated(
        || Kind::Windows.build(),
        || {
            let machine = Machine::new(Kind::Windows);
            let source = Sandbox::new();
            source.sqlite(
                "app.db",
                "CREATE TABLE notes (text); INSERT INTO notes VALUES ('anvil')",
            );
            machine
                .files
                .write("key.txt", source.read("home/identity.txt"));
            let cid = source.ok(&["export", "sqlite:app.db", "--quiet"]);
            source.ok(&["share", &cid, "--with", "public"]);
            let agent = RunningAgent::start(&source, &[]);
            for home in ["first", "second"] {
                machine.ok(&format!("--home {home} init"));
            }
            machine.ok(&format!("--home first pull {cid} --peer {}", agent.tcp()));
            machine.ok(&format!("--home first verify {cid} -i key.txt"));
            machine.ok(&format!(
                "--home second migrate {cid} --peer {} -i key.txt --into moved.db",
                agent.tcp()
            ));
            assert_eq!(machine.files.sqlite("moved.db", NOTES).trim_end(), "anvil");

            // A renamed file differs from the snapshot.
            for (name, code) in [("sub/\u{e9}.txt", 0), ("a:b", 3)] {
                source.write(&format!("tree/{name}"), name);
                let car = machine
                    .files
                    .path(&format!("{code}.car"))
                    .display()
                    .to_string();
                source.ok(&["export", "tree", "--car", &car]);
                let moved = machine.run(&format!(
                    "--home second migrate {code}.car -i key.txt --into tree{code}"
                ));
                assert_eq!(moved.code, Some(code), "{moved:?}");
            }
        },
    );
}

#[test]
#[ignore = "long: builds the program for Windows"]
fn live_copy_under_wine_follows_in_postgres() {
    isolated(
        || Kind::Windows.build(),
        || {
            let service = Service::start();
            let machine = Machine::new(Kind::Windows);
            let server = PostgresServer::start();
            let url = server.create_database("reports");
            machine.files.write(
                "ticket",
                run(&service.operator, "tenant invite acme --id 1")
                    .succeeded()
                    .stdout,
            );
            machine.ok(&format!(
                "subscribe ticket --into {}",
                server.tcp_url("reports")
            ));
            for (note, count) in [("awl", "3"), ("adze", "4")] {
                service.add_note(note);
                service.deliver();
                machine.ok("sync");
                assert_eq!(
                    server.psql(&url, "SELECT count(*) FROM notes").trim_end(),
                    count
                );
            }
            let other = server.create_database("other");
            let migrate = format!(
                "migrate latest --source app --into {}",
                server.tcp_url("other")
            );
            machine.run(&migrate).exited(1, "pg_dump is not installed");
            let tables = "SELECT count(*) FROM pg_tables WHERE schemaname = 'public'";
            assert_eq!(server.psql(&other, tables).trim_end(), "0");
        },
    );
}

#[test]
#[ignore = "long: builds tests for Windows"]
fn tests_of_the_crate_system_pass_under_wine() {
    isolated(
        || Kind::Windows.build(),
        || {
            let machine = Machine::new(Kind::Windows);
            CommandOutput::run(cross().arg("test-system").arg(machine.prefix())).succeeded();
        },
    );
}

#[test]
#[ignore = "long: compiles the program for macOS"]
fn program_compiles_for_macos() {
    CommandOutput::run(cross().arg("check-macos")).succeeded();
}

fn live(machine: &Machine) {
    let mut service = Service::start();
    let files = &machine.files;
    let mut names = add_hard_names(&service.operator);
    symlink("../../secret", service.operator.path("uploads/1/hard/link")).expect("links");
    if machine.kind == Kind::Windows {
        names.insert("../../secret".to_owned());
    }
    // As `>` of Windows PowerShell writes it.
    let ticket = run(&service.operator, "tenant invite acme --id 1")
        .succeeded()
        .stdout;
    let ticket = format!("\u{feff}{}", ticket.replace('\n', "\r\n"));
    files.write(
        "ticket.txt",
        Vec::from_iter(ticket.encode_utf16().flat_map(u16::to_le_bytes)),
    );
    machine.ok("subscribe ticket.txt --into sqlite:copy.db");
    machine.ok("subscribe --into live --format csv");

    let began = Instant::now();
    service.deliver();
    machine.ok("sync");
    let whole = began.elapsed();
    let mut expected = "anvil axe".to_owned();
    for (seed, note) in [(2, "awl"), (3, "adze"), (4, "auger")] {
        service.add_note(note);
        service
            .operator
            .write("uploads/1/scan.bin", noise(seed, 3 << 20));
        service.deliver();
        for part in [12, 8, 6, 4, 3] {
            let mut syncing = machine.command("sync");
            let mut syncing = syncing
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .expect("starts");
            thread::sleep(whole / part);
            syncing.kill().and_then(|()| syncing.wait()).expect("ends");
        }
        machine.ok("sync");
        expected = format!("{expected} {note}");
        assert_eq!(files.sqlite("copy.db", NOTES).trim_end(), expected);
        assert!(
            fs::read(files.path("live/nightly/uploads/1/scan.bin")).expect("reads")
                == noise(seed, 3 << 20)
        );
    }
    assert_eq!(contents(&files.path("live/nightly/uploads/1/hard")), names);
    assert_eq!(tables(&files.path("live/nightly/app")), 6);
    assert_eq!(service.periods(), ["confirmed"; 4]);

    let agent = RunningAgent::run(&mut machine.command("agent run"));
    service.add_note("bit");
    service.deliver();
    let began = Instant::now();
    while !fs::read_to_string(files.path("live/nightly/app/notes.csv"))
        .is_ok_and(|rows| rows.contains("bit"))
    {
        assert!(
            began.elapsed() < Duration::from_secs(300),
            "{}",
            agent.stderr()
        );
        thread::sleep(Duration::from_millis(200));
    }
    assert_eq!(machine.ok("list --quiet").lines().count(), 5);
    machine.ok("agent status");
    drop(agent);
    machine.ok("sync");
    machine.ok("status");

    service.server = None;
    CommandOutput::run(machine.command("status").envs(child::false_clock("+2d")))
        .exited(1, "has not arrived");
    assert!(machine.ok("diff latest~1 latest").contains("notes"));
    assert!(machine.ok("ls latest").contains("README"));
    machine.ok("verify --all");
    machine.ok("log deliveries");
    machine.ok("reader reader.html");
    // A restore that has renamed files says so with its exit code.
    let restored = machine.run("import latest --into restored");
    assert_eq!(
        restored.code,
        Some(if machine.kind == Kind::Windows { 3 } else { 0 }),
        "{restored:?}"
    );
    if machine.kind == Kind::Arm {
        fs::remove_file(files.path("restored/uploads/1/hard/link")).expect("it is there");
    }
    assert_eq!(contents(&files.path("restored/uploads/1/hard")), names);
    assert_eq!(
        files.sqlite("restored/app.sqlite", NOTES).trim_end(),
        format!("{expected} bit")
    );
    machine.ok("import latest --into app=sqlite:restored/app.sqlite --replace --yes");
    machine.ok("import latest --into app=plain --format csv");
    assert_eq!(tables(&files.path("plain")), 6);
}

/// Compares the exit codes and the results with those of the program for this machine, which the other tests hold against the vectors.
fn judge_vectors(machine: &Machine) {
    let vectors = Path::new(env!("CARGO_MANIFEST_DIR")).join("vectors");
    let native = Sandbox::empty();
    for sandbox in [&native, &machine.files] {
        let mut copy = child::command("cp");
        CommandOutput::run(copy.arg("-r").arg(&vectors).arg(sandbox.path("v"))).succeeded();
    }
    let compare = |line: &str, is_valid: bool| {
        let [found, expected] =
            [machine.run(line), run(&native, line)].map(|output| (output.code, output.stdout));
        assert_eq!(found, expected, "{line}");
        assert_eq!(found.0 == Some(0), is_valid, "{line}");
    };
    let mut invalid = 0;
    for format in ["snapshot", "snapshot-1"] {
        let key = format!("-i v/{format}/identity.txt");
        for command in ["verify", "ls"] {
            compare(
                &format!("{command} v/{format}/snapshot.car {key} --json"),
                true,
            );
        }
        for entry in fs::read_dir(vectors.join(format).join("negative")).expect("lists") {
            let name = entry.expect("lists").file_name().display().to_string();
            if Path::new(&name).extension() == Some("car".as_ref()) {
                compare(&format!("verify v/{format}/negative/{name} {key}"), false);
                invalid += 1;
            }
        }
    }
    assert!(invalid > 15);
    let values = fs::read_to_string(vectors.join("rounds/values.txt")).expect("reads");
    for (log, key) in values
        .lines()
        .take(2)
        .filter_map(|line| line.split_once(' '))
    {
        compare(&format!("log verify v/rounds/{log}.car --vkey {key}"), true);
    }
}
