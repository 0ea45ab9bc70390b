//! Tables for spreadsheets: workbooks, and the warning about formulas in CSV.

use std::{
    fs::{self, File},
    path::PathBuf,
};

use souverain_tests::{child, libreoffice, python};

use crate::{
    import::on_a_terminal,
    souverain::{CommandOutput, Sandbox, damage_block_of},
};

const FORMULAS: &str = "nom,tel\n=1+1,+33 6 39 98 00 01\n";

const SHOP: &str = "
    CREATE TABLE kinds(id INTEGER PRIMARY KEY, v, day DATE, ok BOOLEAN);
    INSERT INTO kinds(v, day, ok) VALUES ('=1+1', '2024-02-29', 1), ('007', '1900-02-28', 0), (1.5, '2024-02-29 23:59:59.125', 2),
        (999999999999999, 'soon', NULL), (9223372036854775807, NULL, NULL), (9e999, NULL, NULL), (x'00ff', NULL, NULL),
        (' <a> & https://a.test ' || char(1) || '😀_x000D_x2_b', NULL, NULL), ('', NULL, NULL), ('a' || char(10) || 'b', NULL, NULL);
    CREATE TABLE long(id INTEGER PRIMARY KEY, body, last);
    INSERT INTO long VALUES (1, printf('%.32766c😀%.32767c', 'a', 'b'), 'end');
    CREATE TABLE \"a/b\"(id INTEGER PRIMARY KEY); CREATE TABLE \"A?B\"(id INTEGER PRIMARY KEY);
    CREATE TABLE History(id INTEGER PRIMARY KEY);";

/// Creates a home with a snapshot of some files, and of a SQLite database `shop` unless `sql` is empty.
fn exported(files: &[(&str, &str)], sql: &str) -> Sandbox {
    let sandbox = Sandbox::new();
    let mut export = vec!["export".to_owned()];
    for (name, content) in files {
        sandbox.write(name, content);
        export.push(format!(
            "{}:{name}",
            name.rsplit('.').next().expect("an extension")
        ));
    }
    if !sql.is_empty() {
        let database = sandbox.path("shop.sqlite");
        let made = child::command("sqlite3").arg(database).arg(sql).status();
        assert!(made.expect("runs").success());
        export.push("sqlite:shop.sqlite".to_owned());
    }
    sandbox.ok(&export.iter().map(String::as_str).collect::<Vec<_>>());
    sandbox
}

fn run(sandbox: &Sandbox, line: &str) -> CommandOutput {
    sandbox.run(&line.split(' ').collect::<Vec<_>>())
}

/// Runs a command with its standard output in a file, and with no directory for temporary files.
fn redirect(sandbox: &Sandbox, line: &str, file: &str) -> PathBuf {
    let (args, path): (Vec<_>, _) = (line.split(' ').collect(), sandbox.path(file));
    let mut command = sandbox.command(&args);
    command.env("TMPDIR", sandbox.path("missing"));
    let output = command
        .stdout(File::create(&path).expect("creates"))
        .output();
    let _ = CommandOutput::of(output.expect("runs")).succeeded();
    path
}

fn script(sandbox: &Sandbox, script: &str, arguments: &[&str]) -> String {
    let directory = sandbox.path(".");
    python::run(&directory, &directory, script, arguments)
}

#[test]
fn libreoffice_shows_the_values_of_all_kinds_of_sources() {
    let typed =
        "id,zip,total,born,iban\n1,75001,12.50,1984-05-16,1234567890123456789\n2,01000,-3,,1\n";
    let events = "{\"n\":1.10,\"ok\":true,\"more\":[1]}\n{\"n\":1e400,\"more\":\"5\"}\n";
    let files = [
        ("formula.csv", FORMULAS),
        ("typed.csv", typed),
        ("events.jsonl", events),
    ];
    let sandbox = exported(&files, SHOP);
    let ran = run(&sandbox, "import latest --into out --format xlsx").succeeded();
    ran.assert_stderr_has("after the last column: 1 cell in column \"body\" of long");
    assert!(
        ran.stderr.contains("the sheet \"Tables\" lists") && !ran.stderr.contains("formulas"),
        "{ran:#?}"
    );
    let names = ["formula", "typed", "events", "shop"];
    let mut workbooks = names
        .map(|name| sandbox.path(&format!("out/{name}/{name}.xlsx")))
        .to_vec();
    workbooks.push(redirect(
        &sandbox,
        "dump latest shop/kinds --format xlsx",
        "one.xlsx",
    ));
    let sheets = libreoffice::sheets(&workbooks);
    assert_eq!(
        sheets["formula-formula"],
        "\"nom\",\"tel\"\n\"=1+1\",\"+33 6 39 98 00 01\"\n"
    );
    let rows = |sheet: &str| sheets[sheet].split_once('\n').expect("a header").1;
    assert_eq!(
        rows("typed-typed"),
        "1,\"75001\",12.50,1984-05-16,\"1234567890123456789\"\n2,\"01000\",-3,,\"1\"\n"
    );
    assert_eq!(
        rows("events-events"),
        "1.10,TRUE,\"[1]\"\n\"1e400\",,\"5\"\n"
    );
    assert_eq!(
        rows("shop-kinds"),
        "1,\"=1+1\",2024-02-29,TRUE\n2,\"007\",\"1900-02-28\",FALSE\n3,1.5,2024-02-29 23:59:59.125,2\n\
         4,999999999999999,\"soon\",\n5,\"9223372036854775807\",,\n6,\"Infinity\",,\n7,\"\\x00ff\",,\n\
         8,\" <a> & https://a.test \u{1}😀_x000D_x2_b\",,\n9,,,\n10,\"a\nb\",,\n"
    );
    assert_eq!(sheets["one-kinds"], sheets["shop-kinds"]);
    let (a, b) = ("a".repeat(32_766), "b".repeat(32_765));
    let long = format!("1,\"{a}\",\"end\",\"column B, continued:\",\"😀{b}\",\"bb\"\n");
    assert!(rows("shop-long") == long);
    for line in [
        "\"History_\",\"History\",1,0",
        " (2)\",",
        "\"kinds\",\"kinds\",1,10",
    ] {
        assert!(
            rows("shop-Tables").contains(line),
            "{}",
            rows("shop-Tables")
        );
    }
    assert_eq!(sheets.len(), 10, "{:?}", sheets.keys());
}

#[test]
fn writes_the_same_workbook_to_a_directory_and_to_standard_output() {
    let sandbox = exported(&[], SHOP);
    let _ = run(&sandbox, "import latest --into out --format xlsx").succeeded();
    let expected = fs::read(sandbox.path("out/shop.xlsx")).expect("reads");
    for line in [
        "dump latest --format xlsx",
        "import latest --into - --format xlsx",
    ] {
        assert!(
            fs::read(redirect(&sandbox, line, "all.xlsx")).expect("reads") == expected,
            "{line}"
        );
    }
    assert_eq!(fs::read_dir(sandbox.path("out")).expect("reads").count(), 2);
}

#[test]
fn refuses_a_terminal_several_sources_and_too_many_columns() {
    let names: Vec<String> = (0..=1 << 14).map(|number| format!("c{number}")).collect();
    let wide = names.join(",") + "\n";
    let sandbox = exported(&[("formula.csv", FORMULAS), ("wide.csv", &wide)], "");
    let dump = ["dump", "latest", "--source", "formula", "--format", "xlsx"];
    let shown = on_a_terminal(&sandbox, &dump, "");
    assert!(
        shown.contains("cannot write a workbook to the terminal") && !shown.contains("PK"),
        "{shown}"
    );
    for (line, code, error) in [
        ("dump latest --format xlsx", 2, "`--source`: formula, wide"),
        ("dump latest --format csv", 2, "only one table"),
        (
            "dump latest --source wide --format xlsx",
            1,
            "table wide has 16385 columns",
        ),
        (
            "import latest --into out --format xlsx",
            1,
            "at most 16384 columns",
        ),
    ] {
        assert_eq!(run(&sandbox, line).exited(code, error).stdout, "");
    }
    assert!(!sandbox.path("out").exists());
}

/// Takes several seconds, because it writes more rows than a sheet has.
#[test]
fn rows_beyond_the_limit_go_to_a_further_sheet_in_little_memory() {
    const MEASURE: &str = r#"import resource, subprocess, sys, zipfile, re
with open("big.xlsx", "wb") as out:
    subprocess.run([sys.argv[1], "--home", "home", "dump", "latest", "--format", "xlsx"], stdout=out, check=True)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss < 128 << 10)
book = zipfile.ZipFile("big.xlsx")
print(*re.findall('sheet name="(.*?)"', book.read("xl/workbook.xml").decode()), sep=",")
for number in 1, 2:
    xml = book.read(f"xl/worksheets/sheet{number}.xml")
    print(xml.count(b"<row "), b">id<" in xml[:1000], re.findall(rb"<v>(\d+)", xml[-200:])[-1].decode())"#;
    let sql = "CREATE TABLE t(id INTEGER PRIMARY KEY); INSERT INTO t SELECT value FROM generate_series(1, 1048577)";
    let sandbox = exported(&[], sql);
    assert_eq!(
        script(&sandbox, MEASURE, &[env!("CARGO_BIN_EXE_souverain")]),
        "True\nt,t (2),Tables\n1048576 True 1048575\n3 True 1048577\n"
    );
}

#[test]
fn damaged_snapshot_gives_no_workbook_that_opens() {
    let sql = "CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t SELECT value, randomblob(1000) FROM generate_series(1, 3000)";
    let sandbox = exported(&[], sql);
    damage_block_of(&sandbox, "latest", &[]);
    let mut dump = sandbox.command(&["dump", "latest", "--format", "xlsx"]);
    let output = dump.output().expect("runs");
    assert_eq!(output.status.code(), Some(3));
    sandbox.write("cut.xlsx", output.stdout);
    let _ = run(
        &sandbox,
        "import latest --into out --format xlsx --skip-damaged",
    )
    .exited(3, "left out");
    let check = "import zipfile; print(zipfile.is_zipfile('cut.xlsx'), zipfile.ZipFile('out/shop.xlsx').testzip())";
    assert_eq!(script(&sandbox, check, &[]), "False None\n");
}

#[test]
fn csv_stays_exact_and_one_warning_names_its_formulas() {
    let sql = "CREATE TABLE t(id INTEGER PRIMARY KEY, \"@x\", v); INSERT INTO t VALUES (-1, -2.5, 'a;=1'), (2, '-3', char(9));
        CREATE TABLE clean(id INTEGER PRIMARY KEY, v); INSERT INTO clean VALUES (-1, 'a@b.test;-1,5')";
    let sandbox = exported(&[("formula.csv", FORMULAS)], sql);
    let cells = "1 cell in column \"nom\" of formula, 1 cell in column \"tel\" of formula; with `--format xlsx`";
    let dumped = run(&sandbox, "dump latest formula --format csv").succeeded();
    let imported = run(
        &sandbox,
        "import latest --source formula --into out --format csv",
    )
    .succeeded();
    assert_eq!(dumped.stdout, FORMULAS);
    assert_eq!(sandbox.read("out/formula.csv"), FORMULAS);
    for ran in [dumped, imported] {
        assert_eq!(ran.stderr.matches(cells).count(), 1, "{ran:#?}");
    }
    let ran = run(&sandbox, "dump latest t --format csv").succeeded();
    let cells = "formulas: 1 cell in column \"@x\" of t, 2 cells in column \"v\" of t;";
    assert!(ran.stderr.contains(cells), "{ran:#?}");
    for line in [
        "dump latest clean --format csv",
        "dump latest formula --format jsonl",
    ] {
        assert_eq!(run(&sandbox, line).succeeded().stderr, "", "{line}");
    }
}
