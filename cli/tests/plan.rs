//! `souverain plan`: adds, changes, removes, lists and checks plans, and installs their timers.

use std::{fs, os::unix::fs::PermissionsExt};

use souverain_tests::loopback::Trap;

use crate::souverain::{CommandOutput, Sandbox, sandbox_with_tree};

fn plans(sandbox: &Sandbox) -> String {
    fs::read_to_string(sandbox.home().join("plans.toml")).expect("reads")
}

#[test]
fn adds_plan_with_options_of_other_commands() {
    let sandbox = sandbox_with_tree();
    let add = [
        "plan",
        "add",
        "nightly",
        "tree",
        "sqlite:shop.sqlite",
        "--tag",
        "office",
        "--pad",
        "--level",
        "9",
        "--keep-daily",
        "7",
        "--car",
        "copy.car",
        "--pin-service",
        "home",
        "--after",
        "echo \"$SOUVERAIN_OUTCOME\"",
    ];
    let ran = sandbox
        .run(&[&add[..], &["--dry-run"]].concat())
        .succeeded();
    assert!(!sandbox.home().join("plans.toml").exists());
    sandbox.run(&add).succeeded();
    let root = sandbox.path("").display().to_string();
    let root = root.trim_end_matches('/');
    let expected = format!(
        "[nightly]\n\
         sources = [\"{root}/tree\", \"sqlite:{root}/shop.sqlite\"]\n\
         max-age = \"26h\"\n\
         car = \"{root}/copy.car\"\n\
         after = \"echo \\\"$SOUVERAIN_OUTCOME\\\"\"\n\n\
         [nightly.export]\nlevel = 9\npad = true\ntag = [\"office\"]\n\n\
         [nightly.verify]\nsample = \"5%\"\n\n\
         [nightly.pin]\npin-service = \"home\"\n\n\
         [nightly.forget]\nkeep-daily = 7\nunpin = true\n"
    );
    let sorted = |text: &str| {
        let mut lines: Vec<_> = text.lines().map(str::to_owned).collect();
        lines.sort();
        lines
    };
    assert_eq!(sorted(&plans(&sandbox)), sorted(&expected));
    assert_eq!(ran.stdout, plans(&sandbox));
    // Comments stay.
    let path = sandbox.home().join("plans.toml");
    fs::write(&path, format!("# mine\n{}", plans(&sandbox))).expect("writes");
    let missing = sandbox.path("missing");
    sandbox.ok(&["plan", "add", "hourly", &missing.to_string_lossy()]);
    assert!(plans(&sandbox).starts_with("# mine\n[nightly]"));
    let listed = sandbox.ok(&["plan", "list"]);
    let names: Vec<_> = listed.lines().map(|line| line.split(' ').next()).collect();
    assert_eq!(names, [Some("nightly"), Some("hourly")]);
    sandbox
        .run(&["plan", "add", "hourly", "tree"])
        .exited(1, "there is already a plan hourly");
}

#[test]
fn refuses_invalid_plans_and_secrets() {
    let sandbox = sandbox_with_tree();
    sandbox
        .run(&["plan", "add", "a b", "tree"])
        .exited(2, "cannot be the name of a plan");
    let trap = Trap::start();
    let url = format!("postgres://me:hunter2@{}/shop", trap.address);
    let ran = sandbox.run(&["plan", "add", "x", &url]);
    trap.assert_unused();
    assert!(!ran.stderr.contains("hunter2"), "{ran:?}");
    ran.exited(2, "password of a URL").exited(2, "~/.pgpass");
    assert!(!sandbox.home().join("plans.toml").exists());
    fs::write(
        sandbox.home().join("plans.toml"),
        "[nightly]\nsources = ['/x']\nretension = 7\n",
    )
    .expect("writes");
    for args in [
        &["run", "nightly"][..],
        &["plan", "list"],
        &["status"],
        &["plan", "add", "x", "tree"],
    ] {
        sandbox
            .run(args)
            .exited(2, "plans.toml, line 3: unknown key `retension`");
    }
}

#[test]
fn add_refuses_standard_input_and_warns_of_missing_sources() {
    let sandbox = sandbox_with_tree();
    sandbox
        .run(&["plan", "add", "x", "-"])
        .exited(2, "a plan cannot export standard input");
    assert!(!sandbox.home().join("plans.toml").exists());
    let ran = sandbox.run(&["plan", "add", "x", "tree", "csv:absent.csv"]);
    let ran = ran.succeeded();
    let absent = sandbox.path("absent.csv").display().to_string();
    assert!(ran.stdout.contains(&format!("\"csv:{absent}\"")), "{ran:?}");
    let warning = format!("Warning: {absent} does not exist");
    assert!(ran.stderr.contains(&warning), "{ran:?}");
    assert_eq!(ran.stderr.matches("Warning").count(), 1, "{ran:?}");
}

#[test]
fn check_opens_sources() {
    let sandbox = sandbox_with_tree();
    sandbox.ok(&["plan", "add", "good", "tree"]);
    assert_eq!(sandbox.ok(&["plan", "check"]), "good  valid");
    sandbox.ok(&["plan", "add", "bad", "absent"]);
    sandbox.run(&["plan", "check"]).exited(1, "cannot read");
    sandbox.ok(&["plan", "check", "good"]);
    sandbox
        .run(&["plan", "check", "god"])
        .exited(1, "did you mean `good`?");
}

/// Runs the program with a `systemctl` that records its arguments, and fails if `works` is false.
fn with_systemctl(sandbox: &Sandbox, works: bool, args: &[&str]) -> CommandOutput {
    let bin = sandbox.path("bin");
    fs::create_dir_all(&bin).expect("creates");
    let exit = if works { 0 } else { 1 };
    let calls = sandbox.path("calls").display().to_string();
    let systemctl = bin.join("systemctl");
    fs::write(
        &systemctl,
        format!("#!/bin/sh\necho \"$*\" >> '{calls}'\nexit {exit}\n"),
    )
    .expect("writes");
    fs::set_permissions(&systemctl, fs::Permissions::from_mode(0o700)).expect("sets");
    let path = std::env::var("PATH").expect("is set");
    let mut command = sandbox.command(args);
    command.env("PATH", format!("{}:{path}", bin.display()));
    CommandOutput::of(command.output().expect("runs"))
}

#[test]
fn timer_installs_and_removes_only_its_own_units() {
    let sandbox = sandbox_with_tree();
    sandbox.ok(&["plan", "add", "nightly", "tree"]);
    let install = ["plan", "timer", "nightly", "--at", "03:15"];
    let units = sandbox.path(".config/systemd/user");
    let dry = with_systemctl(&sandbox, true, &[&install[..], &["--dry-run"]].concat()).succeeded();
    assert!(dry.stdout.contains("Persistent=true"), "{dry:?}");
    assert!(!units.exists());

    with_systemctl(&sandbox, true, &install).succeeded();
    let read = |name: &str| fs::read_to_string(units.join(name)).expect("reads");
    let service = read("souverain-nightly.service");
    let home = fs::canonicalize(sandbox.home()).expect("exists");
    let command = format!("--home {} run nightly\n", home.display());
    assert!(
        service.contains("ExecStart=/") && service.contains(&command),
        "{service}"
    );
    assert!(
        read("souverain-nightly.timer").contains("OnCalendar=*-*-* 03:15:00\nPersistent=true\n")
    );
    let calls = sandbox.read("calls");
    assert!(
        calls.ends_with("--user daemon-reload\n--user enable --now souverain-nightly.timer\n"),
        "{calls}"
    );
    // Another time replaces the unit.
    with_systemctl(
        &sandbox,
        true,
        &["plan", "timer", "nightly", "--at", "4:00"],
    )
    .succeeded();
    assert!(read("souverain-nightly.timer").contains(" 04:00:00\n"));
    let edited = format!("{service}Nice=10\n");
    fs::write(units.join("souverain-nightly.service"), &edited).expect("writes");
    with_systemctl(&sandbox, true, &install).exited(1, "was edited");
    assert_eq!(read("souverain-nightly.service"), edited);

    with_systemctl(&sandbox, true, &["plan", "timer", "nightly", "--remove"]).succeeded();
    assert!(!units.join("souverain-nightly.service").exists());
    let foreign = units.join("souverain-nightly.timer");
    fs::write(&foreign, "[Timer]\n").expect("writes");
    for args in [&install[..], &["plan", "timer", "nightly", "--remove"]] {
        with_systemctl(&sandbox, true, args).exited(1, "was not written by this program");
    }
    assert_eq!(fs::read_to_string(&foreign).expect("reads"), "[Timer]\n");
}

#[test]
fn timer_refuses_a_name_that_systemd_refuses() {
    let sandbox = sandbox_with_tree();
    sandbox.ok(&["plan", "add", "a%b", "tree"]);
    let install = ["plan", "timer", "a%b", "--at", "03:15"];
    with_systemctl(&sandbox, true, &install).exited(1, "or pass `--cron`");
    sandbox.ok(&[&install[..], &["--cron"]].concat());
}

#[test]
fn timer_prints_line_for_cron_without_systemd() {
    let sandbox = sandbox_with_tree();
    sandbox.ok(&["plan", "add", "nightly", "tree"]);
    let install = ["plan", "timer", "nightly", "--at", "03:15"];
    let without = with_systemctl(&sandbox, false, &install).succeeded();
    assert!(without.stdout.starts_with("15 3 * * * /"), "{without:?}");
    assert!(
        without.stdout.ends_with(" run nightly -q >/dev/null\n"),
        "{without:?}"
    );
    let chosen = with_systemctl(&sandbox, true, &[&install[..], &["--cron"]].concat());
    assert_eq!(chosen.succeeded().stdout, without.stdout);
    assert!(!sandbox.path(".config").exists());
    sandbox
        .run(&["plan", "timer", "nightly", "--at", "25:00"])
        .exited(2, "not a time of day");
}

#[test]
fn plans_can_be_added_at_the_same_time() {
    let sandbox = sandbox_with_tree();
    let names: Vec<String> = (0..6).map(|n| format!("p{n}")).collect();
    std::thread::scope(|scope| {
        for name in &names {
            scope.spawn(|| sandbox.ok(&["plan", "add", name, "tree"]));
        }
    });
    let listed = sandbox.ok(&["plan", "list"]);
    assert!(names.iter().all(|name| listed.contains(name)), "{listed}");
}

#[test]
fn adds_plans_to_a_linked_file() {
    let sandbox = sandbox_with_tree();
    sandbox.write("mine.toml", "");
    std::os::unix::fs::symlink("../mine.toml", sandbox.home().join("plans.toml")).expect("links");
    sandbox.ok(&["plan", "add", "nightly", "tree"]);
    assert!(sandbox.read("mine.toml").starts_with("[nightly]"));
}

/// Two plans, as a person writes them.
const WRITTEN: &str = "# Plans of the office\n\n\
    # Every night\n[a]\nsources = '/x'\nmax_age   = '26h' # for the monitor\n\
    # before = 'stop'\nafter = 'start'\nverify.sample = '5%'\nexport = { pad = true, level = 9 }\n\n\
    [a.pin]\npin-service = 'far'\n\n\
    # Every hour\n[b]\nsources = [ '/y' ]\n";

fn write_plans(sandbox: &Sandbox, text: &str) {
    fs::write(sandbox.home().join("plans.toml"), text).expect("writes");
}

#[test]
fn set_changes_only_the_named_keys() {
    let sandbox = sandbox_with_tree();
    let sources = format!("[\"{}\", \"/z\"]", sandbox.path("tree").display());
    for (args, old, new) in [
        (&["max-age=2d"][..], "'26h'", "\"2d\""),
        (&["sources=tree", "sources=/z"], "'/x'", &sources),
        (&["export.level=5"], "level = 9", "level = 5"),
        (&["export.pad=false"], "pad = true", "pad = false"),
        (
            &["forget.keep_daily=7"],
            "'far'\n",
            "'far'\n\n[a.forget]\nkeep-daily = 7\n",
        ),
        (&["pin.wait=1m"], "'far'\n", "'far'\nwait = \"1m\"\n"),
        (&["--unset", "after"], "after = 'start'\n", ""),
        (&["--unset", "export.pad"], "pad = true, ", ""),
        (&["--unset", "pin"], "[a.pin]\npin-service = 'far'\n\n", ""),
    ] {
        write_plans(&sandbox, WRITTEN);
        let set = [&["plan", "set", "a"], args].concat();
        let announced = sandbox.ok(&[&set[..], &["--dry-run"]].concat());
        assert_eq!(plans(&sandbox), WRITTEN);
        assert_eq!(sandbox.ok(&set), announced);
        assert_eq!(plans(&sandbox), WRITTEN.replace(old, new), "{args:?}");
    }
    // The plan still verifies.
    let changed = sandbox.ok(&["plan", "set", "a", "--unset", "verify.sample"]);
    assert!(
        changed.contains("[a.verify]") && !changed.contains("sample"),
        "{changed}"
    );
}

#[test]
fn set_and_remove_keep_the_byte_order_mark_and_the_line_ends() {
    let sandbox = sandbox_with_tree();
    let from_windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    write_plans(&sandbox, &from_windows(WRITTEN));
    sandbox.ok(&["plan", "set", "a", "export.level=5"]);
    let changed = WRITTEN.replace("level = 9", "level = 5");
    assert_eq!(plans(&sandbox), from_windows(&changed));
    sandbox.ok(&["plan", "remove", "b", "--yes"]);
    let (kept, _) = changed
        .split_once("\n# Every hour")
        .expect("has the comment");
    assert_eq!(plans(&sandbox), from_windows(kept));
}

#[test]
fn set_writes_nothing_unless_all_settings_are_valid() {
    let sandbox = sandbox_with_tree();
    write_plans(&sandbox, WRITTEN);
    for (setting, code, message) in [
        ("export.level=20", 2, "invalid value '20'"),
        ("export.levl=3", 2, "did you mean `level`?"),
        ("exprt.level=3", 2, "did you mean `export`?"),
        ("keep-daily=3", 2, "did you mean `forget.keep-daily`?"),
        ("accept-warnings=", 2, "would accept all warnings"),
        ("accept-warnings=smaller,dialect", 2, "for each code"),
        ("export.to=age1x", 2, "recipient"),
        ("export.pad=yes", 2, "must be true or false"),
        ("export.dry-run=true", 2, "unknown key"),
        ("forget.keep-daily=0", 2, "at least 1 snapshot"),
        ("verify.repair=true", 2, "cannot be used with '--sample'"),
        ("schedule=often", 2, "the schedule is invalid"),
        (
            "before=PGPASSWORD=hunter2 psql",
            2,
            "cannot contain a secret",
        ),
        ("copy.to=vault", 2, "there is no holder vault"),
        ("hunter2", 2, "write KEY=VALUE"),
        ("--unset=sources", 2, "has no sources"),
        ("--unset=drill.every", 2, "has no setting `drill.every`"),
    ] {
        let ran = sandbox.run(&["plan", "set", "a", "max-age=2d", setting]);
        assert!(!ran.stderr.contains("hunter2"), "{ran:?}");
        ran.exited(code, message);
        assert_eq!(plans(&sandbox), WRITTEN, "{setting}");
    }
    sandbox
        .run(&["plan", "set", "c", "max-age=2d"])
        .exited(1, "there is no plan c");
}

#[test]
fn set_and_remove_repair_a_file_with_invalid_plans() {
    let sandbox = sandbox_with_tree();
    write_plans(
        &sandbox,
        "[a]\nsources = '/x'\nretension = 7\n\n['../node']\n",
    );
    let outside = sandbox.home().join("node.json");
    fs::create_dir(sandbox.home().join("plans")).expect("creates");
    fs::write(&outside, "mine").expect("writes");
    sandbox.ok(&["plan", "set", "a", "--unset", "retension"]);
    sandbox.ok(&["plan", "remove", "../node", "--yes"]);
    assert_eq!(plans(&sandbox), "[a]\nsources = '/x'\n");
    assert!(outside.exists());
}

#[test]
fn remove_keeps_other_plans_and_their_comments() {
    let sandbox = sandbox_with_tree();
    write_plans(&sandbox, WRITTEN);
    let announced = sandbox.ok(&["plan", "remove", "a", "--dry-run"]);
    sandbox
        .run(&["plan", "remove", "a"])
        .exited(1, "add `--yes`");
    assert_eq!(plans(&sandbox), WRITTEN);
    assert_eq!(sandbox.ok(&["plan", "remove", "a", "--yes"]), announced);
    assert_eq!(
        plans(&sandbox),
        "# Plans of the office\n\n# Every hour\n[b]\nsources = [ '/y' ]\n"
    );
    assert_eq!(
        plans(&sandbox),
        WRITTEN.replace(&format!("{announced}\n\n"), "")
    );
    sandbox
        .run(&["plan", "remove", "a", "--yes"])
        .exited(1, "there is no plan a");
}

#[test]
fn remove_deletes_the_timer_and_the_last_result_but_no_snapshot() {
    let sandbox = sandbox_with_tree();
    sandbox.ok(&["plan", "add", "nightly", "tree", "--after", "false"]);
    sandbox.run(&["run", "nightly"]).exited(1, "`after`");
    let install = ["plan", "timer", "nightly", "--at", "03:15"];
    with_systemctl(&sandbox, true, &install).succeeded();
    let snapshots = sandbox.ok(&["list"]);
    let timer = sandbox.path(".config/systemd/user/souverain-nightly.timer");
    let files = [
        timer.with_extension("service"),
        timer.clone(),
        sandbox.home().join("plans/nightly.json"),
    ];
    for (option, verb, stay) in [
        ("--dry-run", "would delete", true),
        ("--yes", "deleted", false),
    ] {
        let ran =
            with_systemctl(&sandbox, true, &["plan", "remove", "nightly", option]).succeeded();
        for file in &files {
            assert!(
                ran.stderr.contains(&format!("{verb} {}\n", file.display())),
                "{ran:?}"
            );
            assert_eq!(file.exists(), stay);
        }
        let calls = sandbox.read("calls");
        assert_eq!(
            calls.contains("disable --now souverain-nightly.timer"),
            !stay
        );
    }
    assert_eq!(sandbox.ok(&["list"]), snapshots);

    // A new plan of this name has no failed run.
    sandbox.ok(&["plan", "add", "nightly", "tree"]);
    sandbox.ok(&["status"]);
    with_systemctl(&sandbox, true, &install).succeeded();
    let remove = ["plan", "remove", "nightly", "--yes"];
    with_systemctl(&sandbox, false, &remove).exited(1, "the plan is removed, but not its timer");
    sandbox.ok(&["plan", "add", "nightly", "tree"]);
    fs::write(&timer, "[Timer]\n").expect("writes");
    with_systemctl(&sandbox, true, &remove).succeeded();
    assert!(timer.exists());
}

#[test]
fn accepts_the_url_of_kubo_unless_it_has_a_password() {
    let (sandbox, trap) = (sandbox_with_tree(), Trap::start());
    let backend = format!("kubo=http://{}", trap.address);
    let added = sandbox.ok(&["plan", "add", "a", "tree", "--backend", &backend]);
    assert!(added.ends_with(&format!("[a.pin]\nbackend = \"{backend}\"")));
    let secret = format!("pin.backend=kubo=http://me:hunter2@{}", trap.address);
    let ran = sandbox.run(&["plan", "set", "a", &secret]);
    assert!(!ran.stderr.contains("hunter2"), "{ran:?}");
    ran.exited(2, "password of a URL");
    trap.assert_unused();
}

#[test]
fn failed_run_names_the_code_that_set_can_accept() {
    let sandbox = sandbox_with_tree();
    sandbox.ok(&["plan", "add", "a", "tree", "--exclude", "absent"]);
    let ran = sandbox.run(&["run", "a"]);
    ran.exited(1, "its code (unused-pattern)");
    sandbox.ok(&["plan", "set", "a", "accept-warnings=unused-pattern"]);
    sandbox.ok(&["run", "a"]);
    let ran = sandbox.run(&["plan", "set", "a", "accept-warnings=smaller"]);
    ran.exited(0, "an empty source can replace all good snapshots");
}
