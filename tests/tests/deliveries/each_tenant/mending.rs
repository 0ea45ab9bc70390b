//! Tests that a round repairs failures where it can, and records the others in the roster.

use std::{
    fs::{self, File},
    net::TcpListener,
    os::unix::fs::FileExt,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use holders::copies::{Options, Settings};
use souverain_tests::program::{CommandOutput, noise};
use store::Store;

use super::{Ran, Service, TENANTS};

const FILES: [&str; 2] = ["--files", "uploads/{id}/**"];

impl Service {
    /// Returns the cause that the roster has for each tenant, or an empty text.
    fn causes(&self) -> [String; 3] {
        let list = ["tenant", "list", "--json", "--tenants", "tenants"];
        let listed = self.sandbox.run(&list).objects();
        TENANTS.map(|name| {
            let tenant = listed.iter().find(|one| one["name"] == name);
            let cause = &tenant.expect("is listed")["delivery"]["cause"];
            cause.as_str().unwrap_or_default().to_owned()
        })
    }

    fn run_for_acme(&self) -> Ran {
        self.run(&["--only", "acme"])
    }

    /// Changes some bytes in each large block of `acme`.
    fn rot(&self) {
        let home = self.sandbox.path("tenants/acme");
        let store = Store::open_read(&home, "test").expect("opens");
        let blocks = store.stored_blocks(None).expect("lists");
        let large = Vec::from_iter(blocks.iter().filter(|block| block.size() > 100_000));
        assert!(large.len() > 1);
        for block in large {
            let pack = home.join(format!("packs/{:08}.car", block.pack()));
            let pack = File::options().write(true).open(pack).expect("opens");
            let offset = block.packed().end() - 100;
            pack.write_all_at(b"decay", offset).expect("writes");
        }
    }

    /// Returns a run that has descriptors for only one tenant at a time.
    fn cramped_run(&self) -> Command {
        let plain = self.sandbox.command(&["run", "nightly", "--json"]);
        let mut command = Command::new("sh");
        command.args(["-c", r#"ulimit -n 48 && exec "$@""#, "sh"]);
        command.arg(plain.get_program()).args(plain.get_args());
        let variables = plain.get_envs();
        let variables = variables.filter_map(|(name, value)| Some((name, value?)));
        command.env_clear().envs(variables);
        command.current_dir(self.sandbox.path(""));
        command
    }
}

#[test]
fn damage_that_a_reader_a_copy_or_a_check_meets_is_not_delivered_again() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    sandbox.write("uploads/1/video", noise(1, 3 << 20));
    service.plan(&FILES);
    sandbox.ok(&["plan", "set", "nightly", "--unset", "verify"]);
    service.run_for_acme().ended(0, &["delivered"]);
    let assert_mends = || {
        let ran = service.run_for_acme().ended(0, &["delivered"]);
        ran.assert_says("has a damaged block");
        service.as_tenant("acme", &["verify", "latest", "-i", "reader/identity.txt"]);
    };

    service.rot();
    let read = ["--home", "tenants/acme", "car", "export", "latest", "x.car"];
    sandbox.run(&read).exited(3, "does not match");
    assert_mends();

    service.rot();
    sandbox.ok(&["copy", "add", "disk", "./disk"]);
    sandbox.ok(&["plan", "set", "nightly", "copy.to=disk"]);
    assert_mends();

    service.rot();
    sandbox.ok(&["plan", "set", "nightly", "verify.sample=100%"]);
    assert_mends();
}

#[test]
fn holder_moves_for_all_tenants_but_one_with_its_own() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    let folders = |place: &str| fs::read_dir(sandbox.path(place)).expect("lists").count();
    let holders = |name| service.as_tenant(name, &["copy", "list"]);
    sandbox.ok(&["copy", "add", "vault", "./old"]);
    service.as_tenant("cora", &["copy", "add", "vault", "./own"]);
    service.plan(&["--copy-to", "vault", "--keep-last", "1"]);
    service.run(&[]).delivered_to_all();
    // Earlier versions have left no mark.
    fs::remove_file(sandbox.path("tenants/bolt/holders/vault/of-server")).expect("removes");

    sandbox.ok(&["copy", "remove", "vault"]);
    assert_eq!(
        TENANTS.map(|name| holders(name).is_empty()),
        [true, true, false]
    );
    service
        .run(&[])
        .ended(1, &["failed", "failed", "delivered"]);
    assert_eq!(service.causes(), ["holder", "holder", ""]);
    assert_eq!(TENANTS.map(|name| service.snapshots(name)), [2, 2, 1]);

    // The second time, the disk at that place is new.
    for _ in 0..2 {
        sandbox.ok(&["copy", "add", "vault", "./new"]);
        service.run(&[]).delivered_to_all();
        assert_eq!(["old", "new", "own"].map(folders), [3, 3, 1]);
        fs::remove_dir_all(sandbox.path("new")).expect("removes");
    }
}

#[test]
fn failed_delivery_leaves_the_quota_to_the_next_and_a_retry_ends_the_failure() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    store::quota::set(&sandbox.path("tenants/acme"), Some(4 << 20)).expect("sets");
    sandbox.write("uploads/1/video", noise(1, 7 << 20));
    service.plan(&FILES);
    service
        .run(&[])
        .ended(1, &["failed", "delivered", "delivered"]);
    assert_eq!(service.causes(), ["quota", "", ""]);
    sandbox.write("uploads/1/video", noise(2, 3 << 20));
    service.run_for_acme().ended(0, &["delivered"]);
    sandbox.ok(&["status"]);
}

#[test]
fn missing_uploads_forget_nothing_also_in_a_retry() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    sandbox.write("uploads/1/logo", "a");
    service.plan(&[FILES, ["--keep-last", "1"]].concat());
    service.run(&[]).delivered_to_all();
    fs::remove_dir_all(sandbox.path("uploads/1")).expect("removes");
    service.run(&[]).ended(1, &["delivered"; 3]);
    service.run_for_acme().ended(1, &["delivered"]);
    assert_eq!(service.causes(), ["incomplete"; 3]);
    assert_eq!(TENANTS.map(|name| service.snapshots(name)), [3, 2, 2]);
    sandbox.write("uploads/1/logo", "a");
    service.run(&[]).delivered_to_all();
    assert_eq!(service.snapshots("bolt"), 1);
}

#[test]
fn roster_has_the_cause_that_fails_all_tenants() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    let rename = |from, to| fs::rename(sandbox.path(from), sandbox.path(to)).expect("renames");
    let hook = format!("test -e '{}'", sandbox.path("ready").display());
    service.plan(&["--before", &hook]);
    service.run(&[]).ended(1, &[]);
    assert_eq!(service.causes(), ["hook"; 3]);
    rename("saas.sqlite", "ready");
    service.run(&[]).ended(1, &[]);
    assert_eq!(service.causes(), ["database"; 3]);
    fs::copy(sandbox.path("ready"), sandbox.path("saas.sqlite")).expect("copies");

    rename("tenants", "unmounted");
    fs::create_dir(sandbox.path("tenants")).expect("creates");
    let ran = service.run(&[]).ended(1, &["failed"; 3]);
    ran.assert_says("acme, bolt, cora");
    rename("unmounted", "tenants");
    service.run(&[]).delivered_to_all();
    assert_eq!(service.causes(), [""; 3]);
}

#[test]
fn single_worker_delivers_to_all_before_it_waits_for_a_silent_bucket() {
    let service = Service::new();
    service.plan(&[]);
    Ran::of(CommandOutput::run(&mut service.cramped_run())).delivered_to_all();

    let silent = TcpListener::bind("127.0.0.1:0").expect("binds");
    let bucket = Settings {
        name: "own".parse().expect("is a name"),
        address: "s3://silent/shop".parse().expect("is an address"),
        options: Options {
            gets_every_export: true,
            endpoint: Some(format!("http://{}", silent.local_addr().expect("is bound"))),
            ..Options::default()
        },
    };
    let home = service.sandbox.path("tenants/acme");
    bucket.save(&home).expect("saves");
    let mut command = service.cramped_run();
    command.envs(["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"].map(|name| (name, "made-up")));
    let mut run = command.stdout(Stdio::null()).spawn().expect("starts");
    silent.set_nonblocking(true).expect("sets");
    let deadline = Instant::now() + Duration::from_secs(100);
    let mut connection = silent.accept();
    while connection.is_err() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(20));
        connection = silent.accept();
    }
    run.kill().expect("kills");
    run.wait().expect("waits");
    connection.expect("the run asks the bucket");
    assert_eq!(TENANTS.map(|name| service.entries(name, "deliver")), [2; 3]);
}

#[test]
fn leaving_tenant_gets_a_new_last_delivery_for_a_damaged_one() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    sandbox.write("uploads/1/video", noise(1, 3 << 20));
    service.plan(&FILES);
    let leave = ["tenant", "leave", "acme", "--tenants", "tenants"];
    sandbox.run(&leave).exited(1, "no node");
    service.run_for_acme().ended(0, &["left"]);
    service.rot();
    service.run_for_acme().ended(0, &["delivered"]);
    service.run_for_acme().ended(0, &["left"]);

    service.rot();
    let verify = ["--home", "tenants/acme", "verify", "latest", "--keyless"];
    assert_eq!(sandbox.run(&verify).code, Some(3));
    sandbox.ok(&[&leave[..], &["--without-receipt"]].concat());
    assert_eq!(service.entries("acme", "deliver"), 3);
    sandbox.ok(&verify);
}
