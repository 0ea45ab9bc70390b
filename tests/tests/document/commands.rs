//! Options, output and log entries of the two commands.

use std::{fs, os::unix::fs::PermissionsExt};

use souverain_tests::program::{Sandbox, of_type, pipe, tree};

use super::{SHOP, database, dump, export, import, jq, rows, run, shop};
use crate::postgres::SERVER;

#[test]
fn writes_a_private_file_and_warns_and_logs() {
    let sandbox = shop();
    let ran = run(
        &sandbox,
        "export sqlite:shop.db --format json --output shop.json --json",
    )
    .succeeded();
    let [result] = &of_type(&ran.objects(), "exported_file")[..] else {
        panic!("{}", ran.stdout)
    };
    assert!((ran.stdout.clone() + &ran.stderr).contains("shop.json is not encrypted"));
    let file = fs::metadata(sandbox.path("shop.json")).expect("exists");
    assert_eq!(file.permissions().mode() & 0o777, 0o600);
    assert_eq!(
        [&result["tables"], &result["rows"], &result["bytes"]],
        [2, 5, file.len()]
    );
    assert!(
        sandbox
            .read("shop.json")
            .contains("\n{\"id\":10,\"tenant_id\":1,\"total\":1.5,\"note\":\"apples\"},\n")
    );
    import(&sandbox, "shop.json", "sqlite:new.db").succeeded();
    let log = sandbox.ok(&["log", "show", "--details", "--json"]);
    let id = result["id"].as_str().expect("an id");
    let entries: Vec<_> = log.lines().filter(|entry| entry.contains(id)).collect();
    assert!(
        entries[0].contains("\"export\"") && entries[0].contains("shop.json"),
        "{log}"
    );
    assert!(entries[1].contains("\"import\""), "{log}");
    assert!(sandbox.snapshot_cids().is_empty());
}

#[test]
fn leaves_no_file_unless_it_succeeds() {
    let sandbox = shop();
    sandbox.write("out/old.json", "old");
    sandbox.write("bad.jsonl", "{\"a\":1}\n".repeat(100_000) + "{");
    let before = tree(&sandbox.path("out"));
    for (arguments, code, problem) in [
        ("sqlite:shop.db --output out/old.json", 1, "already exists"),
        ("jsonl:bad.jsonl --output out/a", 1, "line 100001"),
        ("sqlite:missing.db --output out/a", 1, "missing.db"),
        ("out --output out/a", 2, "has no tables"),
        (
            "sqlite:shop.db jsonl:bad.jsonl --output out/a",
            2,
            "takes one source",
        ),
        (
            "sqlite:shop.db --output out/a --passphrase",
            2,
            "--passphrase",
        ),
        ("sqlite:shop.db --output out/a --car out/b", 2, "--car"),
        (
            "sqlite:shop.db --output out/a --tenant tenants.id=1 --files x/{id}",
            2,
            "--files",
        ),
        ("sqlite:shop.db --format json", 2, "--output"),
        ("--from latest", 2, "--tenant"),
    ] {
        let _ = run(&sandbox, &format!("export {arguments}")).exited(code, problem);
    }
    let _ = run(&sandbox, "plan add p sqlite:shop.db --output out/a").exited(2, "--output");
    let ran = run(&sandbox, "export sqlite:shop.db --output out/a --dry-run").succeeded();
    assert!(ran.stdout.contains("tables: 2, rows: 5"), "{}", ran.stdout);
    assert_eq!(tree(&sandbox.path("out")), before);
}

#[test]
fn works_in_a_pipe_and_without_a_home() {
    let (sandbox, homeless) = (shop(), Sandbox::empty());
    let ran = run(&sandbox, "export sqlite:shop.db --output -").succeeded();
    ran.assert_stderr_has("the output is not encrypted");
    let mut command = homeless.command(&["import", "--input", "-", "--into", "sqlite:new.db"]);
    pipe(&mut command, ran.stdout.as_bytes());
    assert_eq!(dump(&homeless, "new.db"), dump(&sandbox, "shop.db"));
    let ran = run(&homeless, "export sqlite:new.db --output a.json").succeeded();
    ran.assert_stderr_has("no log has this export");
}

#[test]
fn exports_a_tenant_some_tables_or_a_snapshot() {
    let sandbox = shop();
    let server = database("parts", SHOP);
    for (source, schema) in [("sqlite:shop.db", ""), (&*server, "public.")] {
        let snapshot = sandbox.ok(&["export", source]);
        for (number, (arguments, ids)) in [
            (vec![source, "--tenant", "tenants.id=1"], "[[10,12],[1]]"),
            (vec![source, "--table", "tenants"], "[[1,2]]"),
            (
                vec!["--from", &snapshot, "--tenant", "tenants.id=2"],
                "[[11],[2]]",
            ),
            (vec!["--from", &snapshot], "[[10,11,12],[1,2]]"),
        ]
        .into_iter()
        .enumerate()
        {
            let file = format!("{schema}{number}.json");
            sandbox.ok(&[&["export", "--output", &file], &arguments[..]].concat());
            let found = jq(
                &sandbox,
                &["-c", ".tables | sort_by(.name) | map([.rows[].id])"],
                &file,
            );
            assert_eq!(found.trim_end(), ids, "{arguments:?}");
        }
    }
    let target = database("parts_back", "");
    import(&sandbox, "public.2.json", &target)
        .succeeded()
        .assert_stderr_has("only a part of");
    assert_eq!(SERVER.psql(&target, "SELECT total FROM orders"), "20.00\n");
    import(&sandbox, "3.json", "sqlite:whole.db").succeeded();
    assert_eq!(dump(&sandbox, "whole.db"), dump(&sandbox, "shop.db"));
    assert_eq!(
        rows(&sandbox, "0.json", "tenants"),
        "{\"id\":1,\"name\":\"first\"}\n"
    );
}

#[test]
fn takes_the_options_of_every_import() {
    let sandbox = shop();
    export(&sandbox, "sqlite:shop.db", "shop.json");
    let ran = run(
        &sandbox,
        "import --input shop.json --into sqlite:new.db --dry-run",
    )
    .succeeded();
    assert!(
        ran.stdout.contains("would restore shop/orders"),
        "{}",
        ran.stdout
    );
    assert!(!sandbox.path("new.db").exists());
    let ran = run(
        &sandbox,
        "import --input shop.json --into - --stream tenants --format csv",
    );
    assert_eq!(ran.succeeded().stdout, "id,name\n1,first\n2,second\n");
    let _ = import(&sandbox, "shop.json", "sqlite:shop.db").failed(1, "is not empty");
    sandbox.write("out/shop.json", sandbox.read("shop.json"));
    let ran = run(
        &sandbox,
        "import --input out/shop.json --into out --format csv --replace --yes",
    );
    let _ = ran.failed(1, "shop.json");
    run(&sandbox, "export sqlite:shop.db --car shop.car").succeeded();
    import(&sandbox, "shop.car", "sqlite:car.db").succeeded();
    assert_eq!(dump(&sandbox, "car.db"), dump(&sandbox, "shop.db"));
    sandbox.write("other.json", "[{\"a\":1}]");
    for (arguments, code, problem) in [
        (
            "--input other.json",
            1,
            "line 1: the file does not begin with",
        ),
        ("--input missing.json", 1, "cannot read missing.json"),
        ("--input shop.car --accept-edits", 2, "cannot have edits"),
        ("latest --input shop.json", 2, "cannot be used with"),
        ("--dry-run", 2, "required"),
    ] {
        let _ = run(
            &sandbox,
            &format!("import --into sqlite:new.db {arguments}"),
        )
        .exited(code, problem);
    }
}
