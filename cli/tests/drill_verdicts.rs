//! Cases in which a drill must not pass, must not be left out, or must not count as failed.

use std::{fs, io::Read, process::Stdio};

use protocol::log::entry::Action;
use serde_json::json;
use snapshot::home::Home;
use souverain_tests::child;
use tlog::clear_details::{ClearDetails, HOLDER};

use crate::{
    drill::{drill, exported, failure, last_entry, result},
    souverain::Sandbox,
};

fn shell(sandbox: &Sandbox, command: &str) -> bool {
    let mut shell = child::command("sh");
    shell.args(["-c", command]).current_dir(sandbox.path(""));
    shell.status().expect("runs").success()
}

fn logged_holders(sandbox: &Sandbox) -> Option<String> {
    let home = Home::open(&sandbox.home()).expect("opens");
    let details = ClearDetails::read(home.path()).expect("reads");
    let holders = tlog::pick_newest(&home, &Action::DRILL, |entry| {
        Some(details.value(entry, HOLDER).map(|text| text.to_string()))
    });
    holders.expect("reads").expect("an entry")
}

#[test]
fn is_due_after_a_failure_and_with_stricter_options() {
    let (sandbox, _) = exported(&[]);
    fs::create_dir(sandbox.path("cloud")).expect("creates");
    let is_due = |options: &[&str]| {
        let output = drill(&sandbox, &[&["latest", "--every", "30d"], options].concat());
        !output.stdout.contains("drill_not_due")
    };
    assert!(is_due(&[]) && !is_due(&[]));
    assert!(is_due(&["--check", "false"]));
    assert!(is_due(&[]));
    assert!(is_due(&["--block", "./cloud"]));
    assert!(!is_due(&["--block", "./cloud"]) && !is_due(&[]));
    // This drill fails before it knows the sources.
    assert!(is_due(&["--block", "home", "-i", "key.txt"]));
    assert!(is_due(&[]));
}

#[test]
fn takes_nothing_from_a_blocked_directory_and_logs_the_other_holders() {
    let (sandbox, root) = exported(&[]);
    sandbox.ok(&["get", &root, "cloud"]);
    assert!(shell(&sandbox, r#"cp -rs "$PWD/cloud" links"#));
    let args = ["latest", "-i", "key.txt", "--block", "home", "--from"];
    for more in [&["home/packs"][..], &["links", "--block", "./cloud"]] {
        let output = drill(&sandbox, &[&args[..], more].concat());
        assert_eq!(failure(&output, 1, "no holder is left"), ["fetch"]);
        assert_eq!(result(&output)["restriction"], "program");
        assert_eq!(logged_holders(&sandbox), None);
    }
    let output = drill(
        &sandbox,
        &[&args[..], &["links", "--check", "false"]].concat(),
    );
    assert_eq!(failure(&output, 1, "the check"), ["check"]);
    let links = sandbox.path("links").canonicalize().expect("exists");
    assert_eq!(logged_holders(&sandbox), Some(links.display().to_string()));
}

#[test]
fn fails_if_it_restores_nothing() {
    let (sandbox, _) = exported(&[]);
    sandbox.ok(&["export", "sqlite:shop.db", "--exclude-table", "*"]);
    let output = drill(&sandbox, &["latest"]);
    assert_eq!(failure(&output, 1, "proves nothing"), ["compare"]);
}

#[test]
fn refuses_an_unreadable_live_source_and_compares_those_that_are_not_named() {
    let (sandbox, _) = exported(&[]);
    for typo in ["sqlite:typo.db", "files=typo"] {
        sandbox
            .run(&["drill", "latest", "--against", typo])
            .exited(1, "cannot read the live source");
        assert_eq!(last_entry(&sandbox)["outcome"], "refused");
    }
    assert!(!sandbox.path("home/drills").exists() && !sandbox.path("typo.db").exists());
    for (against, expected) in [
        ("sqlite:shop.db", [true, true]),
        ("files=none", [false, true]),
    ] {
        let result = result(&drill(&sandbox, &["latest", "--against", against]).succeeded());
        let compared = [0, 1].map(|index| result["sources"][index]["live"].is_object());
        assert_eq!(compared, expected);
    }
}

#[test]
fn an_interruption_is_no_failure() {
    let (sandbox, _) = exported(&[]);
    assert!(shell(&sandbox, "mkfifo pipe"));
    let pipe = sandbox.path("pipe");
    let check = format!("exec >{pipe:?}; tail -f /dev/null");
    let mut command = sandbox.command(&["drill", "latest", "--scratch", "tmp", "--check", &check]);
    let mut child = command.stderr(Stdio::null()).spawn().expect("starts");
    let _pipe = fs::File::open(pipe).expect("opens");
    assert!(shell(&sandbox, &format!("kill -INT {}", child.id())));
    assert_eq!(child.wait().expect("ends").code(), Some(1));
    assert_eq!(last_entry(&sandbox)["outcome"], "refused");
    assert!(!sandbox.path("home/drills").exists());
}

#[test]
fn daemons_of_checks_end_with_them_where_a_pid_namespace_is_permitted() {
    let (sandbox, _) = exported(&[]);
    assert!(shell(&sandbox, "mkfifo leak"));
    let leak = sandbox.path("leak");
    let reader = std::thread::spawn({
        let leak = leak.clone();
        move || {
            let mut text = String::new();
            let read = fs::File::open(leak).and_then(|mut pipe| pipe.read_to_string(&mut text));
            read.map(|_| text).expect("reads")
        }
    });
    // The daemon waits until the drill has deleted the file that it holds open.
    let daemon = format!(
        "exec 3<files/one.txt 4>{leak:?}; echo >ready; while test -e files; do sleep 0.1; done; cat <&3 >&4"
    );
    let check = format!("mkfifo ready; setsid sh -c '{daemon}' & read -r _ <ready");
    let output = drill(&sandbox, &["latest", "--check", &check]).succeeded();
    assert_eq!(result(&output)["checks"], json!([true]));
    let is_permitted =
        result(&output)["restriction"] != "program" || shell(&sandbox, "unshare --pid --fork true");
    assert_eq!(reader.join().expect("ends").is_empty(), is_permitted);
}
