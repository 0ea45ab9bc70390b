//! Use cases that delete, called as a library: without the checks of the argument parser.

use std::{fs, time::Duration};

use operations::{
    Session, Silent, export,
    forget::{self, Loss},
    home, init, plan, recipients, restore,
    session::SessionOptions,
};

use crate::souverain::Sandbox;

/// Returns a home that the library has created, with three snapshots.
fn three_snapshots() -> (Sandbox, Session, [String; 3]) {
    let sandbox = Sandbox::empty();
    let mut options = SessionOptions::default();
    options.home = Some(sandbox.home());
    options.wait_time = Some(Duration::ZERO);
    let session = Session::new(options, Silent);
    init::run(&session, &init::Options::default()).expect("creates a home");
    fs::create_dir(sandbox.path("files")).expect("creates");
    let roots = ["a", "b", "c"].map(|name| {
        fs::write(sandbox.path("files").join(name), name).expect("writes");
        sandbox.ok(&["export", "files"])
    });
    (sandbox, session, roots)
}

fn keep_last(count: u32) -> forget::Options {
    let mut options = forget::Options::default();
    options.rules.keep_last = Some(count);
    options
}

fn listed(sandbox: &Sandbox) -> Vec<String> {
    let objects = sandbox.objects(&["list", "--json"]);
    let cids = objects.iter().filter_map(|object| object["cid"].as_str());
    cids.map(str::to_owned).collect()
}

#[test]
fn forget_applies_its_plan_even_after_another_export() {
    let (sandbox, session, roots) = three_snapshots();
    let options = keep_last(1);
    let planned = forget::prepare(&session, &options, &mut |_| Ok(())).expect("prepares");
    let (count, keys) = (2, None);
    assert_eq!(planned.loss(), Some(Loss::Snapshots { count, keys }));
    assert_eq!(listed(&sandbox), roots);

    sandbox.write("files/d", "d");
    let later = sandbox.ok(&["export", "files"]);
    planned.apply(&mut |_| Ok(())).expect("forgets");
    assert_eq!(listed(&sandbox), [&*roots[2], &later]);
}

#[test]
fn options_that_the_parser_refuses_change_nothing() {
    let (sandbox, session, roots) = three_snapshots();
    let named = |name: &str, mut options: forget::Options| {
        options.snapshots = vec![name.parse().expect("a snapshot")];
        options.all = true;
        options
    };
    for options in [
        keep_last(0),
        named(&roots[0], keep_last(3)),
        named("latest", forget::Options::default()),
        named(&roots[0][..14], forget::Options::default()),
    ] {
        let result = forget::run(&session, &options, &mut |_| Ok(()));
        assert!(result.is_err_and(|error| error.is_usage()), "{options:?}");
    }

    sandbox.ok(&["init", "--home", "friend"]);
    let friend = sandbox.path("friend/recipients.txt").display().to_string();
    let mut isolate_all = recipients::AddOptions::default();
    isolate_all.change.all = vec![friend];
    isolate_all.isolate = true;
    let result = recipients::add(&session, &isolate_all, &mut |_| Ok(()));
    assert!(result.is_err_and(|error| error.is_usage()));
    assert_eq!(listed(&sandbox), roots);
}

#[test]
fn session_moves_the_home_that_it_uses() {
    let (sandbox, session, roots) = three_snapshots();
    session.open_home().expect("opens");
    let options = home::Options::new(sandbox.path("moved"));
    home::run(&session, &options, &mut |_| Ok(())).expect("moves");
    assert!(sandbox.home().is_symlink());
    assert_eq!(listed(&sandbox), roots);
}

#[test]
fn restore_writes_and_logs_only_when_it_is_applied() {
    let (sandbox, session, roots) = three_snapshots();
    let imports = || {
        let entries = sandbox.run(&["log", "show", "--json"]).objects();
        let imports = entries.iter().filter(|entry| entry["action"] == "import");
        imports
            .map(|entry| entry["outcome"].clone())
            .collect::<Vec<_>>()
    };
    let mut options =
        restore::Options::new(roots[0].parse().expect("a CID"), sandbox.path("files"));
    options.settings.replace.replace = true;
    drop(restore::prepare(&session, &options).expect("prepares"));
    let planned = restore::prepare(&session, &options).expect("prepares");
    assert_eq!(planned.preview().deletions[0].files, 3);
    assert!(sandbox.path("files/c").exists() && imports().is_empty());

    // Another use case does not take the log entry of the restore.
    forget::run(&session, &keep_last(2), &mut |_| Ok(())).expect("forgets");
    planned.apply().expect("restores");
    assert!(sandbox.path("files/a").exists() && !sandbox.path("files/c").exists());
    assert_eq!(imports(), ["ok"]);
}

#[test]
fn restore_neither_applies_a_dry_run_nor_replaces_a_target_with_one_file() {
    let (sandbox, session, roots) = three_snapshots();
    let mut options =
        restore::Options::new(roots[0].parse().expect("a CID"), sandbox.path("files"));
    (options.settings.replace.replace, options.settings.dry_run) = (true, true);
    let planned = restore::prepare(&session, &options).expect("prepares");
    assert!(planned.apply().is_err_and(|error| error.is_usage()));

    options.settings.dry_run = false;
    options.settings.paths = vec![restore::PathPattern::new("a".as_ref()).expect("a pattern")];
    assert!(restore::prepare(&session, &options).is_err_and(|error| error.is_usage()));
    assert!(sandbox.path("files/c").exists());
}

#[test]
fn restore_into_a_directory_goes_to_no_writer() {
    let (sandbox, session, roots) = three_snapshots();
    let options = restore::Options::new(roots[0].parse().expect("a CID"), sandbox.path("out"));
    let planned = restore::prepare(&session, &options).expect("prepares");
    let result = planned.write_to(&|_| panic!("the writer is opened"));
    assert!(result.is_err_and(|error| error.is_usage()));
    let entries = sandbox.run(&["log", "show", "--json"]).objects();
    let import = entries.iter().find(|entry| entry["action"] == "import");
    assert_eq!(import.expect("is logged")["outcome"], "refused");
}

#[test]
fn export_repeats_no_key_that_is_given_as_a_source() {
    let (sandbox, session, _) = three_snapshots();
    let identity = fs::read_to_string(sandbox.path("home/identity.txt")).expect("reads");
    let key = identity.lines().find(|line| line.starts_with("AGE-"));
    let options = export::Options::new([key.expect("has a key")]);
    let error = format!(
        "{:?}",
        export::run(&session, &options, &mut |_| Ok(())).err()
    );
    assert!(
        error.contains("secret key") && !error.contains("AGE-"),
        "{error}"
    );
    assert!(!sandbox.ok(&["log", "show", "--details"]).contains("AGE-"));
}

#[test]
fn whole_database_enters_a_hosted_home_only_with_consent() {
    let server = Sandbox::new();
    server.sqlite(
        "app.db",
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2)",
    );
    let add = "tenant add acme --id 1 --to home/recipients.txt --tenants tenants";
    server.ok(&Vec::from_iter(add.split(' ')));
    let session = Session::open(server.path("tenants/acme"), Silent).expect("opens");
    let source = format!("sqlite:{}", server.path("app.db").display());

    let mut options = export::Options::new([source.as_str()]);
    let refused = export::run(&session, &options, &mut |_| Ok(())).expect_err("is refused");
    assert!(refused.message().contains("whole database"), "{refused}");
    options.tenant.rows.whole_database = true;
    export::run(&session, &options, &mut |_| Ok(())).expect("exports");

    let mut settings = vec![plan::Setting::new(None, "sources", vec![source])];
    let add = |settings: &[plan::Setting]| plan::prepare_add(&session, "all", settings)?.apply();
    assert!(add(&settings).is_err_and(|error| error.is_usage()));
    settings.push(plan::Setting::flag(None, "whole-database"));
    add(&settings).expect("adds the plan");
}
