//! Uploads as frameworks keep them.

use std::fs;

use super::Service;
use crate::deliveries::service::run;

const EXPORT: &str = "export sqlite:saas.sqlite --tenant tenants.id=1 --shared versions";

/// Returns a service that hosts only acme. Its row in `docs` has the id 7, and that of bolt has the id 8.
fn with_docs(own: &str, other: &str) -> Service {
    let service = Service::without_tenants();
    let sql = format!(
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO tenants VALUES (1, 'acme'), (2, 'bolt');
        CREATE TABLE versions (version INT);
        CREATE TABLE docs (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, file TEXT);
        INSERT INTO docs VALUES (7, 1, '{own}'), (8, 2, '{other}'), (9, 1, '')"
    );
    service.sandbox.sqlite("saas.sqlite", &sql);
    service.add("acme", "1");
    service
}

/// Returns the paths in the export of acme, and its warnings.
fn export(service: &Service, options: &str) -> (String, String) {
    let output = run(&service.sandbox, &format!("{EXPORT} {options}"))
        .complete_unless(&["missing-file", "disputed-file"]);
    (
        service.sandbox.ok(&["ls", output.stdout.trim()]),
        output.stderr,
    )
}

#[test]
fn drafted_patterns_deliver_each_layout() {
    // `@` is the name of the tenant, `#` the id of its row, and `^` the first letters of its name as two folders.
    let layouts: [(&str, &[&str]); 8] = [
        ("plain/@.pdf", &["plain/@.pdf"]),
        (
            "@0123456789abcdef",
            &[
                "^/@0123456789abcdef",
                "va/ri/variants/@0123456789abcdef/small",
            ],
        ),
        ("p.jpg", &["rows/#/p.jpg", "rows/#/conversions/thumb.jpg"]),
        ("q.jpg", &["clip/000/000/00#/original/q.jpg"]),
        (
            r#"[{"id": "list/@-1", "name": "x"}, {"id": "list/@-2"}]"#,
            &["list/@-1", "list/@-2"],
        ),
        ("https://cdn.example/m/web/@%20a.png?v=1", &["web/@ a.png"]),
        ("file://pub/@.png", &["pub/@.png"]),
        ("", &["homes/@/deep/logo"]),
    ];
    let service = with_docs("", "");
    let sandbox = &service.sandbox;
    let mut files = vec![("operator/report.pdf".to_owned(), false)];
    for (number, (value, paths)) in layouts.into_iter().enumerate() {
        let mut sql = format!(
            "CREATE TABLE t{number}_files (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, key TEXT);"
        );
        for (tenant, name, id, shards) in [(1, "acme", "7", "ac/me"), (2, "bolt", "8", "bo/lt")] {
            let fill = |text: &str| {
                text.replace('@', name)
                    .replace('#', id)
                    .replace('^', shards)
            };
            sql += &format!(
                "INSERT INTO t{number}_files VALUES ({id}, {tenant}, '{}'), (1{id}, {tenant}, '');",
                fill(value)
            );
            files.extend(paths.iter().map(|path| (fill(path), tenant == 1)));
        }
        sandbox.sqlite("saas.sqlite", &sql);
    }
    for (path, _) in &files {
        sandbox.write(&format!("up/{path}"), "x");
    }
    let map = run(sandbox, &format!("{EXPORT} up --draft"))
        .succeeded()
        .stdout;
    assert!(map.contains("operator/report.pdf"), "{map}");
    sandbox.write("map.toml", &map);
    service.plan(&["--map", "map.toml"]);
    service.run(&[]).ended(0, &["delivered"]);
    let content = service.content("tenants/acme");
    for (path, is_own) in files {
        assert_eq!(
            content.contains(&format!("/up/{path} ")),
            is_own,
            "{path}: {map}"
        );
    }
}

#[test]
fn no_pattern_begins_in_the_folder_of_another_tenant() {
    let service = with_docs("heads/main", "heads/next");
    let sandbox = &service.sandbox;
    // The database does not have the names of the folders in `git`.
    for folder in ["git/north", "git/south", "named/Acme", "named/Bolt"] {
        for file in ["main", "next"] {
            sandbox.write(&format!("{folder}/web/heads/{file}"), folder);
        }
    }

    for folder in ["git", "named"] {
        let draft = run(sandbox, &format!("{EXPORT} {folder} --draft")).succeeded();
        let mut lines = draft.stdout.lines().filter(|line| !line.starts_with('#'));
        assert!(
            !lines.any(|line| line.contains("{docs.file}")),
            "{draft:#?}"
        );
    }

    let (paths, warnings) = export(&service, "--files named/Bolt/web/{docs.file}");
    assert!(!paths.contains("main"), "{paths}");
    assert!(warnings.contains("folder of another tenant"), "{warnings}");
    let (paths, _) = export(&service, "--files named/Acme/web/{docs.file}");
    assert!(paths.contains("main"), "{paths}");
}

#[test]
fn value_of_a_row_reaches_no_file_of_another_tenant() {
    let service = with_docs("", "in/bolt");
    let sandbox = &service.sandbox;
    sandbox.write("up/in/bolt/deep/secret", "x");
    sandbox.sqlite(
        "saas.sqlite",
        r#"INSERT INTO docs (tenant_id, file) SELECT 1, value
        FROM json_each('[".", "/", "..", "*", "**", "up", "in", "in/", "in/bolt", "in//bolt", "in/bolt/deep", "secret", "x/../in"]')"#,
    );
    let (listed, said) = export(
        &service,
        "--files up/{docs.file}/** --files up/**/{docs.file}",
    );
    assert!(
        !listed.contains("secret") && said.contains("to others too"),
        "{listed}{said}"
    );
    run(sandbox, &format!("{EXPORT} --files up/{{docs.id}}*"))
        .failed(2, "between a column and a wildcard");
}

#[test]
fn withheld_column_selects_no_file() {
    let service = with_docs("secret", "");
    service.sandbox.write("up/secret", "x");
    service.sandbox.write(
        "maps/map.toml",
        "withhold = ['docs.file']\nuploads = ['../up/{docs.file}']",
    );
    assert!(!export(&service, "--map maps/map.toml").0.contains("secret"));
    service
        .sandbox
        .write("maps/map.toml", "uploads = ['../up/{docs.file}']");
    assert!(export(&service, "--map maps/map.toml").0.contains("secret"));
}

#[test]
fn missing_paths_are_named_to_both_sides() {
    let service = with_docs("linked/a", "");
    let sandbox = &service.sandbox;
    sandbox.write("up/9/a", "x");
    std::os::unix::fs::symlink("9", sandbox.path("up/linked")).expect("links");
    let (_, said) = export(&service, "--files up/{docs.file} --files up/{docs.id}/**");
    assert!(
        said.contains(
            r#"up: 2, such as "7/" (docs id=7), "linked/a" (docs id=7; "linked" is a symbolic link"#
        ),
        "{said}"
    );
    run(sandbox, "import latest --into out/").exited(4, "linked/a");
}

#[test]
fn source_keeps_its_name_without_its_namesake() {
    let service = with_docs("", "");
    service.sandbox.write("a/up/2/x", "x");
    service.sandbox.write("b/up/1/logo", "x");
    service.plan(&["--files", "a/up/{id}/**", "--files", "b/up/{id}/**"]);
    service.run(&[]).ended(0, &["delivered"]);
    assert!(service.content("tenants/acme").contains("up-2/1/logo"));
}

#[test]
fn deleted_upload_is_forgotten_and_a_migration_stops_no_delivery() {
    let service = with_docs("a", "");
    let sandbox = &service.sandbox;
    sandbox.write("up/a", "x");
    sandbox.write("map.toml", "uploads = ['up/{docs.file}']");
    service.plan(&["--map", "map.toml", "--keep-last", "1"]);
    service.run(&[]).ended(0, &["delivered"]);
    sandbox.sqlite("saas.sqlite", "DELETE FROM docs");
    service
        .run(&[])
        .ended(0, &["delivered"])
        .assert_says("--only acme --accept-smaller");
    assert_eq!(service.snapshots("acme"), 2);
    service
        .run(&["--only", "acme", "--accept-smaller"])
        .ended(0, &["delivered"]);
    assert_eq!(service.snapshots("acme"), 1);
    fs::remove_dir_all(sandbox.path("up")).expect("removes");
    for (migration, code) in [
        ("ALTER TABLE docs RENAME file TO path", 1),
        ("DROP TABLE docs", 0),
    ] {
        sandbox.sqlite("saas.sqlite", migration);
        service
            .run(&[])
            .ended(code, &["delivered"])
            .assert_says("selects no files");
    }
}

#[test]
fn new_ids_move_or_refuse_the_paths_that_others_have() {
    let service = with_docs("1/a", "2/b");
    let sandbox = &service.sandbox;
    sandbox.write("up/1/a", "x");
    export(&service, "--files up/{docs.file}");
    let import =
        "import latest --into sqlite:saas.sqlite --tenant tenants.id=1 --shared versions --new-ids";
    run(sandbox, import).exited(1, "docs.file names \"1/a\"");
    sandbox.write(
        "map.toml",
        "uploads = ['up/{docs.file}', 'up/{tenants.name}/**']",
    );
    run(sandbox, &format!("{import} --map map.toml")).exited(1, "names \"up/acme/\"");
    sandbox.write("map.toml", "uploads = ['up/{docs.file}']");
    run(sandbox, &format!("{import} --map map.toml")).exited(4, "into up/tenant-3");
    let paths = sandbox.sqlite("saas.sqlite", "SELECT group_concat(file) FROM docs");
    assert_eq!(paths.trim(), "1/a,2/b,,tenant-3/1/a,");
}
