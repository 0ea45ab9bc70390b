//! Files that a pattern gives to several tenants.

use super::{EACH, Service};
use crate::deliveries::service::run;

#[test]
fn wildcard_that_reaches_the_files_of_another_tenant_is_refused() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    // The tenant 12 is deleted.
    for file in [
        "flat/1-a",
        "flat/12-a",
        "months/1/2/a",
        "nested/2/1/a",
        "years/inv-1-2021-1-a",
        "years/2021/1/1-a",
    ] {
        sandbox.write(&format!("files/{file}"), "x");
    }
    let whole = sandbox.ok(&["export", "sqlite:saas.sqlite", "files"]);
    for source in ["sqlite:saas.sqlite", &format!("--from {whole}")] {
        let export = |pattern: &str| {
            run(
                sandbox,
                &format!(
                    "export {source} --tenant tenants.id=1 --shared versions --files files/{pattern}"
                ),
            )
        };
        for (pattern, rival) in [
            ("flat/{id}*", "12"),
            ("months/**/{id}/**", "2"),
            ("nested/*/{id}/** --files files/nested/{id}/**", "2"),
        ] {
            export(pattern).failed(2, &format!("also to a tenant with the id {rival:?}"));
        }
        for (pattern, has_other) in [
            ("flat/{id}-*", false),
            ("years/*-{id}-*", false),
            ("years/**/{id}/**", false),
            ("flat/{id}* --shared-files files/flat/12-a", true),
        ] {
            let listed = sandbox.ok(&["ls", export(pattern).succeeded().stdout.trim()]);
            assert!(listed.contains("1-a"), "{listed}");
            assert_eq!(listed.contains("12-a"), has_other, "{listed}");
        }
    }
    service.plan(&["--files", "files/flat/{id}*"]);
    service
        .run(&[])
        .ended(1, &["failed", "delivered", "delivered"]);
}

#[test]
fn file_that_rows_of_two_tenants_name_is_left_out_unless_it_is_shared() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    let sql = "ALTER TABLE users ADD photo TEXT; UPDATE users SET photo = iif(id = 'cora-user', 'own', 'both')";
    sandbox.sqlite("saas.sqlite", sql);
    sandbox.write("photos/own", "x");
    sandbox.write("photos/both", "x");
    service.plan(&["--files", "photos/{users.photo}"]);
    let ran = service.run(&[]).ended(1, &["delivered"; 3]);
    ran.assert_says("gives them to others too: 1");
    ran.assert_says("disputed-file");
    ran.assert_says("plan set nightly export.shared-files=");
    assert!(!service.content("tenants/acme").contains("photos/both"));
    assert!(service.content("tenants/cora").contains("photos/own"));
    run(sandbox, "plan set nightly export.shared-files=photos/both").succeeded();
    service.run(&[]).delivered_to_all();
    assert!(service.content("tenants/acme").contains("photos/both"));
}

#[test]
fn pattern_without_a_tenant_is_refused_and_selects_nothing_in_a_saved_plan() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    sandbox.write("up/1/a", "x");
    sandbox.write("up/invoice-72.pdf", "x");
    service.plan(&["--shared-files", "up/**", "--keep-last", "1"]);
    service.run(&[]).delivered_to_all();
    let single = "sqlite:saas.sqlite --tenant tenants.id=1 --shared versions --files";
    let options = format!(
        "sqlite:saas.sqlite --tenants tenants {} --files up/**",
        EACH.join(" ")
    );
    for command in [
        format!("export {options}"),
        format!("plan add other {options}"),
        "plan set nightly export.files=up/**".to_owned(),
        format!("export {single} up/**"),
        format!("export {single} up/2/**"),
        format!("plan add single {single} up/**"),
    ] {
        run(sandbox, &command).failed(2, "names no tenant");
    }
    let earlier = sandbox
        .read("home/plans.toml")
        .replace("shared-files", "files");
    sandbox.write("home/plans.toml", earlier);
    run(sandbox, "plan set nightly max-age=2d").succeeded();
    run(
        sandbox,
        "plan set nightly export.files=up/** export.files=up/{id}/**",
    )
    .succeeded();
    run(sandbox, "plan check").exited(2, "`--shared-files`");
    service
        .run(&[])
        .ended(1, &["delivered"; 3])
        .assert_says("`--shared-files`");
    assert_eq!(service.snapshots("acme"), 2);

    let content = service.content("tenants/acme");
    assert!(
        content.contains("up/1/a ") && !content.contains("invoice-72"),
        "{content}"
    );
    let own = run(sandbox, &format!("export {single} up/1/**")).succeeded();
    assert_eq!(sandbox.ok(&["dump", own.stdout.trim(), "a"]), "x");
}

#[test]
fn folder_that_vanishes_for_one_tenant_gives_a_warning() {
    for more in [&[][..], &["--shared-files", "up/terms"][..]] {
        let service = Service::new();
        let sandbox = &service.sandbox;
        sandbox.write("up/1/a", "x");
        sandbox.write("up/2/b", "x");
        sandbox.write("up/terms", "x".repeat(100_000));
        service.plan(&[&["--files", "up/{id}/**"][..], more].concat());
        service.run(&[]).delivered_to_all();
        std::fs::remove_dir_all(sandbox.path("up/2")).expect("removes");
        let ran = service.run(&[]).delivered_to_all();
        ran.assert_says("tenant bolt: all its files in");
        let said = ran.output.stdout + &ran.output.stderr;
        assert_eq!(said.matches("are gone").count(), 1, "{said}");
    }
}

#[test]
fn check_fails_if_no_run_would_find_a_file() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    sandbox.write("up/1/a", "x");
    service.plan(&["--files", "up/t{id}/**"]);
    run(sandbox, "plan check nightly").exited(1, "each run would fail");
    run(sandbox, "plan set nightly accept-warnings=unused-pattern").succeeded();
    run(sandbox, "plan check nightly").exited(0, "matches no file");
}

#[test]
fn server_keeps_the_complete_delivery_until_missing_files_are_accepted() {
    for loss in ["gone", "emptied"] {
        let service = Service::new();
        let sandbox = &service.sandbox;
        sandbox.write("up/1/deep/a", "x");
        sandbox.write("up/all/2/news", "x");
        sandbox.write("up/all/terms", "x".repeat(100_000));
        service.plan(&[
            "--files",
            "up/{id}/**",
            "--shared-files",
            "up/all/**",
            "--keep-last",
            "1",
        ]);
        service.run(&[]).delivered_to_all();
        if loss == "gone" {
            std::fs::remove_dir_all(sandbox.path("up/1")).expect("removes");
        } else {
            std::fs::remove_file(sandbox.path("up/1/deep/a")).expect("removes");
        }
        for count in [2, 3] {
            let ran = service.run(&[]).delivered_to_all();
            ran.assert_says("its old deliveries stay");
            assert_eq!(
                ["acme", "bolt"].map(|name| service.snapshots(name)),
                [count, 1],
                "{loss}"
            );
        }
        service.run(&["--accept-smaller"]).delivered_to_all();
        service.run(&[]).delivered_to_all();
        assert_eq!(service.snapshots("acme"), 1, "{loss}");
    }
}

#[test]
fn hint_ends_the_failure_of_a_tenant_that_has_no_files_left() {
    for is_folder_gone in [true, false] {
        let service = Service::new();
        let sandbox = &service.sandbox;
        for number in 0..6 {
            sandbox.write(&format!("up/1/{number}"), "x");
        }
        sandbox.write("up/2/a", "x");
        service.plan(&["--files", "up/{id}/**", "--keep-last", "1"]);
        service.run(&[]).delivered_to_all();
        std::fs::remove_dir_all(sandbox.path("up/1")).expect("removes");
        if !is_folder_gone {
            std::fs::create_dir(sandbox.path("up/1")).expect("creates");
        }
        service.run(&[]).delivered_to_all();
        run(sandbox, "status").failed(1, "--only NAME --accept-smaller");
        run(sandbox, "run nightly --only acme");
        run(sandbox, "status").failed(1, "Hint");
        assert_eq!(service.snapshots("acme"), 3);

        run(sandbox, "run nightly --only acme --accept-smaller").succeeded();
        run(sandbox, "status").succeeded();
        let retried = run(sandbox, "run nightly --only acme").succeeded();
        assert!(!retried.stderr.contains("Warning"), "{retried:#?}");
        assert_eq!(service.snapshots("acme"), 1);
    }
}

#[test]
fn check_names_a_pattern_that_fits_two_tenants_before_the_first_one() {
    let service = Service::without_tenants();
    let sandbox = &service.sandbox;
    sandbox.sqlite("saas.sqlite", super::DATABASE);
    sandbox.write("up/1-acme/a", "x");
    service.plan(&["--files", "up/{id}*/**"]);
    run(sandbox, "plan check nightly").succeeded();
    sandbox.sqlite("saas.sqlite", "INSERT INTO tenants VALUES (12, 'lark')");
    sandbox.write("up/12-lark/b", "x");
    run(sandbox, "plan check nightly").exited(2, "also to a tenant with the id");
}
