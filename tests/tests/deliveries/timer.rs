//! The timer of a subscriber, and its notices. Scripts that record their arguments take the places of `systemctl` and `notify-send`.

use std::{fs, os::unix::fs::PermissionsExt};

use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox, tree},
};

use super::service::{Service, notes, run};

const UNITS: &str = ".config/systemd/user";

/// Runs the program at a false time. The scripts fail if the file `broken` exists.
fn on_desktop(tenant: &Sandbox, time: &str, line: &str) -> CommandOutput {
    for name in ["systemctl", "notify-send"] {
        let script =
            format!("#!/bin/sh\necho \"$*\" >> \"$HOME/{name}\"\n[ ! -e \"$HOME/broken\" ]\n");
        let path = format!("bin/{name}");
        tenant.write(&path, script);
        fs::set_permissions(tenant.path(&path), fs::Permissions::from_mode(0o700)).expect("sets");
    }
    let mut command = tenant.command_at(time, &Vec::from_iter(line.split(' ')));
    CommandOutput::run(command.env("PATH", tenant.path("bin")))
}

fn now(tenant: &Sandbox, line: &str) -> CommandOutput {
    on_desktop(tenant, "+0", line)
}

fn units(tenant: &Sandbox) -> Vec<String> {
    let entries = fs::read_dir(tenant.path(UNITS))
        .into_iter()
        .flatten()
        .flatten();
    let mut names =
        Vec::from_iter(entries.map(|entry| format!("{UNITS}/{}", entry.file_name().display())));
    names.sort();
    names
}

fn invited(service: &Service, invitation: &str) -> Sandbox {
    let tenant = Sandbox::empty();
    tenant.write(
        "ticket",
        run(&service.operator, &format!("tenant invite {invitation}"))
            .succeeded()
            .stdout,
    );
    tenant
}

#[test]
fn command_of_the_timer_gets_deliveries_and_shows_a_notice_twice_a_day_while_one_is_overdue() {
    let mut service = Service::start();
    let tenant = invited(&service, "acme --id 1");
    now(&tenant, "subscribe ticket --install").succeeded();
    assert!(
        tenant
            .read("systemctl")
            .contains("--user enable --now souverain-sync-")
    );
    let unit = tenant.read(&units(&tenant)[0]);
    let start = unit
        .lines()
        .find_map(|line| line.strip_prefix("ExecStart="));
    let (_, line) = start
        .and_then(|line| line.split_once(' '))
        .expect("a command");

    service.deliver();
    now(&tenant, line).succeeded();
    assert_eq!(notes(&tenant, "latest"), "anvil axe");
    service.server = None;
    assert_eq!(now(&tenant, line).code, Some(1));
    assert!(!tenant.path("notify-send").exists(), "nothing is overdue");

    tenant.write("broken", "");
    on_desktop(&tenant, "+47h", line).exited(1, "cannot show a notice");
    fs::remove_file(tenant.path("broken")).expect("deletes");
    for (time, count) in [("+48h", 2), ("+49h", 2), ("+61h", 3)] {
        on_desktop(&tenant, time, line).exited(1, "has not arrived");
        let notices = tenant.read("notify-send");
        assert_eq!(
            notices
                .matches("Souverain a delivery for acme was due")
                .count(),
            count,
            "{notices}"
        );
    }
}

#[test]
fn timer_shows_a_notice_for_lost_rows_and_a_foreign_identity() {
    let service = Service::start();
    let tenant = invited(&service, "acme --id 1");
    now(&tenant, "subscribe ticket").succeeded();
    let night = |sql: &str| {
        service.operator.sqlite("app.db", sql);
        service.deliver();
    };
    let notice = |code| {
        tenant.write("notify-send", "");
        now(&tenant, "sync --notify").exited(code, "");
        tenant.read("notify-send")
    };
    let add = "INSERT INTO notes (tenant_id, text) SELECT 1, 'awl' FROM generate_series(1, 40)";
    night(&format!("{add}; {add}"));
    assert_eq!(notice(0), "");
    night("DELETE FROM notes WHERE tenant_id = 1");
    assert!(notice(1).contains("the table notes"));
    assert_eq!(notice(1), "");
    night(&format!("{add}; {add}"));
    assert!(notice(0).contains("lost data of notes"));
    now(&tenant, "sync --accept-smaller").succeeded();
    assert_eq!(notice(0), "");

    let foreign = Sandbox::new().read("home/identity.txt");
    tenant.write("home/identity.txt", foreign);
    assert!(notice(0).contains("opens no delivery"));
    assert_eq!(notice(0), "");
}

#[test]
fn dry_runs_change_nothing_and_the_last_cancel_removes_the_timer() {
    let service = Service::start();
    let tenant = invited(&service, "acme --id 1");
    let dry = now(&tenant, "subscribe ticket --install --dry-run").succeeded();
    assert!(dry.stdout.contains("Persistent=true"), "{dry:?}");
    assert!(!tenant.home().exists() && units(&tenant).is_empty());

    now(&tenant, "subscribe ticket --install").succeeded();
    service.subscribe(&tenant, "birch --id 2");
    now(&tenant, "subscribe --install").succeeded();
    assert_eq!(units(&tenant).len(), 2);
    now(&tenant, "subscribe --cancel --name birch").succeeded();
    let before = tree(&tenant.path(UNITS));
    assert_eq!(
        before
            .keys()
            .filter(|path| path.extension().is_some())
            .count(),
        2
    );
    let dry = now(&tenant, "subscribe --cancel --dry-run").succeeded();
    assert!(
        dry.stdout.contains("would end") && dry.stdout.contains("would remove"),
        "{dry:?}"
    );
    assert_eq!(tree(&tenant.path(UNITS)), before);

    now(&tenant, "subscribe --install --cancel").succeeded();
    assert!(units(&tenant).is_empty());
    now(&tenant, "subscribe --install --cancel").exited(1, "has no timer");
    now(&tenant, "subscribe --install").succeeded();
    now(&tenant, "subscribe --cancel").succeeded();
    assert!(units(&tenant).is_empty());
    assert_eq!(tenant.read("systemctl").matches("disable --now").count(), 2);
    now(&tenant, "subscribe --install").exited(1, "has no subscription");
}

#[test]
fn timer_that_cannot_be_installed_fails_and_files_of_others_stay() {
    let service = Service::start();
    let tenant = invited(&service, "acme --id 1");
    tenant.write("broken", "");
    now(&tenant, "subscribe ticket --install").exited(1, "sync --notify >/dev/null");
    assert!(units(&tenant).is_empty());
    fs::remove_file(tenant.path("broken")).expect("deletes");

    now(&tenant, "subscribe --install").succeeded();
    let service_unit = &units(&tenant)[0];
    tenant.write(service_unit, "[Service]\n");
    now(&tenant, "subscribe --install").exited(1, "was not written for this home");
    now(&tenant, "subscribe --cancel").succeeded();
    assert_eq!(tenant.read(service_unit), "[Service]\n");
}

#[test]
fn systemd_accepts_the_units() {
    let service = Service::start();
    let tenant = invited(&service, "acme --id 1");
    now(&tenant, "--home 50%'$x subscribe ticket --install").succeeded();
    let mut verify = child::command("systemd-analyze");
    verify
        .arg("verify")
        .args(units(&tenant).iter().map(|unit| tenant.path(unit)));
    let output = CommandOutput::run(&mut verify).succeeded();
    assert!(!output.stderr.contains("souverain-sync-"), "{output:?}");
}
