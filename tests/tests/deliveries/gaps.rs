//! A delivery that lacks a few files or the triggers replaces no complete one on the tenant's node.

use std::fs;

use souverain_tests::{mysql::Flavor, program::Sandbox};

use super::service::{Service, run, sync};

/// Replaces the plan, and returns a node with `--keep-last 1` that has a complete delivery.
fn subscribed(service: &Service, plan: &str) -> Sandbox {
    let operator = &service.operator;
    operator.write("uploads/1/scan.bin", "small");
    operator.write("uploads/all/terms", [7; 100_000]);
    operator.write("uploads/all/2024/02/news", "for all");
    operator.write("home/plans.toml", "");
    let add = format!("plan add nightly {plan} --each-tenant tenants.id --keep-last 1");
    run(operator, &add).succeeded();
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    service.deliver();
    sync(&acme);
    acme
}

fn assert_kept_until_accepted(acme: &Sandbox, gap: &str, night: impl Fn()) {
    let complete = acme.snapshot_cids().remove(0);
    for _night in 0..2 {
        night();
        run(acme, "sync").exited(4, gap);
        run(acme, "status").exited(1, "incomplete");
        assert!(acme.snapshot_cids().contains(&complete));
    }
    run(acme, "sync --accept-smaller").succeeded();
    night();
    let said = run(acme, "sync").succeeded().stderr;
    assert!(
        said.contains(gap) && !said.contains("--accept-smaller"),
        "{said}"
    );
    assert_eq!(acme.snapshot_cids().len(), 1);
}

#[test]
fn lost_folder_is_noticed_by_a_node_that_has_missed_the_first_night() {
    let service = Service::start();
    let plan = "sqlite:app.db --files uploads/{id}/** --shared-files uploads/all/**";
    let acme = subscribed(&service, plan);
    fs::remove_dir_all(service.operator.path("uploads/1")).expect("removes");
    service.deliver();
    assert_kept_until_accepted(&acme, "has been gone since", || service.deliver());
}

#[test]
fn tenant_is_told_of_withheld_files() {
    let service = Service::start();
    let plan = "sqlite:app.db --shared-files uploads/all/** --shared-files uploads/{id}/**";
    let acme = subscribed(&service, plan);
    let plans = service.operator.read("home/plans.toml");
    (service.operator).write("home/plans.toml", plans.replace("shared-files", "files"));
    assert_kept_until_accepted(&acme, "some files are left out", || {
        run(&service.operator, "run nightly").exited(1, "`--shared-files`");
    });
}

#[test]
fn tenant_is_told_of_hidden_triggers() {
    let database = Flavor::Mariadb.shared().database();
    database.execute("CREATE TABLE tenants (id int PRIMARY KEY); INSERT INTO tenants VALUES (1)");
    let service = Service::start();
    let url = database.url_with_rights("SELECT, SHOW VIEW, TRIGGER, EVENT, EXECUTE");
    let acme = subscribed(&service, &url);
    let name = database.query("SELECT DATABASE()");
    let pattern = name.replace('_', "\\_");
    database.execute(format!("REVOKE TRIGGER ON `{pattern}`.* FROM `{name}`"));
    assert_kept_until_accepted(&acme, "(TRIGGER)", || {
        run(&service.operator, "run nightly").exited(1, "(TRIGGER)");
    });
}

#[test]
fn delivery_without_files_goes_once_a_later_one_has_them() {
    let service = Service::start();
    let operator = &service.operator;
    let acme = subscribed(&service, "sqlite:app.db --files uploads/{id}/**");
    fs::rename(operator.path("uploads/1"), operator.path("away")).expect("renames");
    run(operator, "run nightly");
    run(&acme, "sync").exited(4, "--accept-smaller");
    assert_eq!(acme.snapshot_cids().len(), 2);
    fs::rename(operator.path("away"), operator.path("uploads/1")).expect("renames");
    service.deliver();
    sync(&acme);
    assert_eq!(acme.snapshot_cids().len(), 1);
    let hosted = run(operator, "--home tenants/acme list").succeeded().stdout;
    assert_eq!(hosted.lines().count(), 1, "{hosted}");
}

#[test]
fn replaced_folder_shows_in_the_status_and_the_operator_accepts_only_for_itself() {
    let service = Service::start();
    let operator = &service.operator;
    let upload = |name: &str| {
        for number in 0..6 {
            operator.write(&format!("uploads/1/{name}{number}"), "small");
        }
    };
    upload("old");
    let acme = subscribed(&service, "sqlite:app.db --files uploads/{id}/**");
    fs::remove_dir_all(operator.path("uploads/1")).expect("removes");
    upload("new");
    run(operator, "run nightly").exited(0, "--accept-smaller");
    run(operator, "status").failed(1, "bring the files back");
    run(operator, "run nightly --only acme --accept-smaller").succeeded();
    run(operator, "status").succeeded();
    assert_kept_until_accepted(&acme, "has been gone since", || service.deliver());
}

#[test]
fn new_upload_does_not_end_the_loss_of_a_folder() {
    let service = Service::start();
    let operator = &service.operator;
    operator.write("uploads/1/second", "small");
    operator.write("uploads/2/other", "small");
    let acme = subscribed(&service, "sqlite:app.db --files uploads/{id}/**");
    let complete = acme.snapshot_cids().remove(0);
    fs::remove_dir_all(operator.path("uploads/1")).expect("removes");
    run(operator, "run nightly");
    operator.write("uploads/1/new", [7; 100_000]);
    assert_kept_until_accepted(&acme, "has been gone since", || service.deliver());
    let hosted = || run(operator, "--home tenants/acme list").succeeded().stdout;
    assert!(hosted().contains(&complete));
    run(operator, "run nightly --accept-smaller").succeeded();
    service.deliver();
    assert_eq!(hosted().lines().count(), 1);
}

#[test]
fn emptied_files_are_a_loss_also_beside_a_survivor_and_after_a_move() {
    let service = Service::start();
    let operator = &service.operator;
    let fill = |tree: &str, content: &str| {
        for number in 0..6 {
            operator.write(&format!("{tree}/1/{number}"), content);
        }
    };
    let relocate = |old: &str, new: &str| {
        fs::create_dir_all(operator.path(new)).expect("creates");
        fs::rename(operator.path(old), operator.path(new)).expect("renames");
        let plans = operator.read("home/plans.toml");
        operator.write("home/plans.toml", plans.replace(old, new));
        service.deliver();
    };
    fill("uploads", "small");
    let acme = subscribed(&service, "sqlite:app.db --files uploads/{id}/**");
    relocate("uploads", "second/uploads");
    run(operator, "status").succeeded();
    sync(&acme);

    fill("second/uploads", "");
    relocate("second/uploads", "third/uploads");
    run(operator, "status").failed(1, "bring the files back");
    assert_kept_until_accepted(&acme, "has been gone since", || service.deliver());
    run(operator, "run nightly --accept-smaller").succeeded();
    relocate("third/uploads", "fourth/uploads");
    run(operator, "status").succeeded();
}

#[test]
fn renamed_directory_is_no_loss() {
    let service = Service::start();
    let operator = &service.operator;
    for number in 0..6 {
        operator.write(&format!("uploads/1/docs/{number}"), "small");
    }
    let acme = subscribed(&service, "sqlite:app.db --files uploads/{id}/**");
    fs::rename(
        operator.path("uploads/1/docs"),
        operator.path("uploads/1/papers"),
    )
    .expect("renames");
    service.deliver();
    run(operator, "status").succeeded();
    sync(&acme);
    assert_eq!(acme.snapshot_cids().len(), 1);
}

#[test]
fn server_keeps_the_delivery_before_each_partial_loss() {
    let service = Service::start();
    let operator = &service.operator;
    let upload = |number: usize| operator.write(&format!("uploads/1/{number}"), "small");
    (0..16).for_each(upload);
    operator.write("uploads/1/film", [7; 1_000_000]);
    let _acme = subscribed(&service, "sqlite:app.db --files uploads/{id}/**");
    let hosted = || {
        let listed = run(operator, "--home tenants/acme list").succeeded().stdout;
        Vec::from_iter(listed.lines().map(str::to_owned))
    };
    let assert_spares = |first: &str, reason: &str| {
        let before = hosted();
        run(operator, first).exited(0, reason);
        run(operator, "run nightly").exited(0, "--only acme --accept-smaller");
        run(operator, "--home tenants/acme forget --keep-last 1 --yes").succeeded();
        run(operator, "status").succeeded();
        assert_eq!(hosted().split_last().expect("a delivery").1, before);
    };
    for number in 0..6 {
        fs::remove_file(operator.path(&format!("uploads/1/{number}"))).expect("removes");
    }
    // Nobody has seen this loss, so the option does not accept it.
    assert_spares("run nightly --accept-smaller", "are gone or cut short");
    operator.write("uploads/1/film", vec![7; 600_000]);
    assert_spares("run nightly", "are gone or cut short");
    operator.write("uploads/1/unrelated", vec![8; 600_000]);

    for (back, kept) in [(0..5, 3), (5..6, 2)] {
        back.for_each(upload);
        service.deliver();
        assert_eq!(hosted().len(), kept);
    }
    operator.write("tenants/acme/plans/nightly.spared", "[{");
    run(operator, "run nightly").exited(1, "nightly.spared");
    assert_eq!(hosted().len(), 3);
    run(operator, "run nightly --only acme --accept-smaller").succeeded();
    service.deliver();
    assert_eq!(hosted().len(), 1);
}

#[test]
fn only_ten_smaller_tenants_get_their_own_warnings() {
    let service = Service::start();
    let operator = &service.operator;
    let recipients = operator.read("home/recipients.txt");
    let key = recipients
        .lines()
        .find(|line| line.starts_with("age1"))
        .expect("a key");
    for id in 11..=22 {
        let rows = format!(
            "INSERT INTO tenants VALUES ({id}); INSERT INTO notes VALUES ({id}, {id}, hex(randomblob(9000)))"
        );
        operator.sqlite("app.db", &rows);
        operator.write(&format!("uploads/{id}/a"), "small");
        run(operator, &format!("tenant add t{id} --id {id} --to {key}")).succeeded();
    }
    service.deliver();
    operator.sqlite("app.db", "DELETE FROM notes");
    let said = run(operator, "run nightly").succeeded().stderr;
    assert_eq!(said.matches("Warning").count(), 11, "{said}");
    let (_, rest) = said.split_once("has shrunk too: ").expect("a summary");
    assert_eq!(rest.lines().next().expect("names").split(", ").count(), 2);
}

#[test]
fn only_the_plan_accepts_a_folder_that_vanishes_in_the_same_run() {
    let service = Service::start();
    let operator = &service.operator;
    let replace = |name: &str| {
        fs::remove_dir_all(operator.path("uploads/1")).expect("removes");
        for number in 0..6 {
            operator.write(&format!("uploads/1/{name}{number}"), "small");
        }
    };
    operator.write("uploads/1/scan.bin", "small");
    replace("first");
    let _acme = subscribed(&service, "sqlite:app.db --files uploads/{id}/**");
    replace("second");
    run(operator, "run nightly --accept-smaller").exited(0, "its old deliveries stay");
    run(operator, "status").failed(1, "bring the files back");

    let plans = operator.read("home/plans.toml");
    let lenient = plans.replace(
        "[nightly.export]",
        "[nightly.export]\naccept-smaller = true",
    );
    operator.write("home/plans.toml", lenient);
    replace("third");
    service.deliver();
    run(operator, "status").succeeded();
}

#[test]
fn lost_directory_does_not_hide_behind_files_of_the_same_names_and_sizes() {
    let service = Service::start();
    let operator = &service.operator;
    let upload = |directory: &str| {
        for number in 0..6 {
            operator.write(&format!("uploads/1/{directory}/{number}"), directory);
        }
    };
    upload("a");
    let _acme = subscribed(&service, "sqlite:app.db --files uploads/{id}/**");
    upload("b");
    service.deliver();
    fs::remove_dir_all(operator.path("uploads/1/a")).expect("removes");
    run(operator, "run nightly").exited(0, "are gone or cut short");
}
