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
        "acme/2/1-a",
        "others/deep/tenant-3/a",
        "years/inv-1-2021-1-a",
        "years/2021/1/1-a",
        "up/1/a",
        "up/2/a",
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
            ("up/*", "2"),
            ("up/*/a", "2"),
            ("up/**/a", "2"),
            ("nested/**", "2"),
            ("others/**", "3"),
        ] {
            export(pattern).failed(2, &format!("also to a tenant with the id {rival:?}"));
        }
        for (pattern, has_other) in [
            ("flat/{id}-*", false),
            ("years/*-{id}-*", false),
            ("years/**/{id}/**", false),
            ("acme/**", false),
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
fn pattern_without_a_tenant_is_refused_unless_the_plan_has_it_already() {
    let service = Service::new();
    let sandbox = &service.sandbox;
    sandbox.write("up/1/a", "x");
    sandbox.write("up/2/b", "x");
    service.plan(&["--shared-files", "up/**"]);
    let options = format!(
        "sqlite:saas.sqlite --tenants tenants {} --files up/**",
        EACH.join(" ")
    );
    for command in [
        format!("export {options}"),
        format!("plan add other {options}"),
        "plan set nightly export.files=up/**".to_owned(),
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
    service
        .run(&[])
        .ended(0, &["delivered"; 3])
        .assert_says("names no tenant");
}
