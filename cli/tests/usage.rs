//! Behaviour that all commands share: exit codes, errors as text and as JSON, `--quiet`, and closed pipes.

use std::process::Stdio;

use souverain_tests::loopback::Trap;

use crate::souverain::{CommandOutput, Sandbox, souverain};

#[test]
fn commands_of_other_backup_programs_are_explained() {
    let sandbox = Sandbox::empty();
    for (given, command) in [
        ("backup", "export"),
        ("restore", "import"),
        ("snapshots", "list"),
        ("check", "verify"),
    ] {
        let hint = format!("Hint: use `souverain {command}`");
        sandbox.run(&[given, "latest"]).exited(2, &hint);
    }
}

#[test]
fn invalid_command_line_exits_with_2() {
    let trap = Trap::start();
    let oracle = format!("oracle://{}/d", trap.address);
    let cases: &[&[&str]] = &[
        &[],
        &["nonsense"],
        &["export"],
        &["export", ".", "--level", "0"],
        &["export", ".", "--mode", "public"],
        &["export", ".", "--to", "age1x", "--passphrase"],
        &["verify"],
        &["verify", "x.car", "--sample", "5"],
        &["verify", "x.car", "--sample", "0%"],
        &["verify", "x.car", "--keyless", "--identity", "x"],
        &["import", "x.car"],
        &["import", "x.car", "--into", "d", "--merge", "--replace"],
        &["init", "--recipient-only"],
        &["show", "x.car", "-q", "-v"],
        &["get", "short", "d"],
        &["show", ""],
        &["get", "bafybeig", ""],
        &["export", &oracle],
        &["export", "parquet:x"],
        &["export", ""],
        &["export", "sqlite:"],
        &["export", ".", "--to", "age1x"],
        &["init", "--recipient-only", "--to", "age1x"],
        &["import", "made.car", "--into", ""],
        &["import", "made.car", "--into", "sqlite:"],
        &["import", "made.car", "--into", &oracle],
        &["recipients", "add", "bafybeig", "age1x"],
    ];
    let sandbox = Sandbox::new();
    std::fs::create_dir(sandbox.path("tree")).expect("creates");
    sandbox.ok(&["export", "tree", "--car", "made.car"]);
    let cid = sandbox.ok(&["export", "tree"]);
    for args in cases {
        let fresh = args.first() == Some(&"init");
        let home = if fresh { "another" } else { "home" };
        let args: Vec<_> = args
            .iter()
            .map(|&arg| if arg == "bafybeig" { &cid[..] } else { arg })
            .collect();
        let mut command = sandbox.command(&args);
        let ran = command.env("SOUVERAIN_HOME", sandbox.path(home)).output();
        let ran = CommandOutput::of(ran.expect("runs"));
        assert_eq!(ran.code, Some(2), "{ran:?}");
        assert!(ran.stdout.is_empty(), "{ran:?}");
        assert!(
            ran.stderr.starts_with("Error: ") || args.is_empty(),
            "{ran:?}"
        );
    }
    trap.assert_unused();
}

#[test]
fn usage_error_does_not_list_the_home_as_required() {
    let sandbox = Sandbox::empty();
    let mut command = sandbox.command(&["export"]);
    let output = command.env("SOUVERAIN_HOME", sandbox.path("home")).output();
    let ran = CommandOutput::of(output.expect("runs"));
    ran.assert_stderr_has("Usage: souverain export");
    assert!(!ran.stderr.contains("--home"), "{ran:?}");
}

#[test]
fn error_for_a_car_file_instead_of_a_cid_suggests_import() {
    let migrate = ["migrate", "move.car", "--into", "out"];
    Sandbox::empty()
        .run(&migrate)
        .exited(2, "souverain car import FILE");
}

#[test]
fn usage_error_is_one_json_object_on_stdout() {
    let ran = Sandbox::empty().run(&["export", "--json"]);
    assert_eq!(ran.code, Some(2));
    assert!(ran.stderr.is_empty(), "{ran:?}");
    let [error] = &ran.objects()[..] else {
        panic!("{ran:?}")
    };
    assert_eq!(error["v"], 1);
    assert_eq!(error["type"], "error");
    assert_eq!(error["exit"], 2);
    let text = error["error"].as_str().unwrap_or_default();
    assert!(!text.is_empty() && !text.contains('\n'), "{text}");
    let hint = error["hint"].as_str().unwrap_or_default();
    assert!(hint.contains("Usage: souverain export"), "{hint}");
    assert!(error["causes"].is_array());
}

#[test]
fn closed_pipe_prints_no_error() {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    let output = souverain()
        .args(["completions", "bash"])
        .stdout(writer)
        .stderr(Stdio::piped())
        .output()
        .expect("runs");
    assert_eq!(output.status.code(), Some(1));
    assert!(output.stderr.is_empty(), "{output:?}");
}

#[test]
fn invalid_log_filter_is_a_usage_error() {
    let output = souverain()
        .args(["man"])
        .env("SOUVERAIN_LOG", "a=b=c")
        .output()
        .expect("runs");
    assert_eq!(output.status.code(), Some(2));
}

#[test]
fn error_without_home_variable_suggests_the_option() {
    let output = souverain().arg("list").output().expect("runs");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    assert!(stderr.contains("Hint: pass `--home DIR`"), "{stderr}");
}

#[test]
fn every_command_rejects_files_that_are_not_cars() {
    let sandbox = Sandbox::new();
    sandbox.write("empty.car", "");
    sandbox.write("junk.car", [0x5b; 3000]);
    for file in ["empty.car", "junk.car"] {
        for args in [
            &["verify", file][..],
            &["verify", file, "--keyless"],
            &["show", file],
            &["import", file, "--into", "out"],
            &["car", "import", file],
        ] {
            sandbox.run(args).exited(3, "Hint: ");
        }
    }
}
