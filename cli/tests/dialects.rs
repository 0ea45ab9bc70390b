//! CSV files as people save them.

use std::fs;

use serde_json::json;

use crate::souverain::Sandbox;

const ROWS: &str =
    "{\"nom\":\"Lefèvre\",\"prix\":\"12,50\"}\n{\"nom\":\"Ecran 24\\\"\",\"prix\":null}";
/// File with [`ROWS`], as Excel saves it in France.
const EXCEL: &[u8] =
    b"Liste des clients;;\r\n;;\r\nnom;prix;\r\nLef\xe8vre;12,50;\r\nEcran 24\";;\r\n\r\n";
const PEOPLE: &str = "Durand,c.durand@example.test\nMoreau,l.moreau@example.test\n";

fn sandbox(csv: &[u8]) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.write("t.csv", csv);
    sandbox
}

fn rows(sandbox: &Sandbox) -> String {
    sandbox.ok(&["dump", "latest", "t", "--format", "jsonl"])
}

#[test]
fn says_and_records_what_it_has_detected() {
    let sandbox = sandbox(EXCEL);
    let said = sandbox.run(&["export", "csv:t.csv"]).succeeded().stderr;
    let dialect = "separator ';', encoding windows-1252, 2 lines skipped above the table, 1 empty line left out, 1 empty column left out";
    assert!(said.contains(dialect), "{said}");
    assert!(
        said.contains("Warning: t.csv: the text above line 3 looks like a title"),
        "{said}"
    );
    assert_eq!(rows(&sandbox), ROWS);
    assert!(
        sandbox
            .ok(&["show", "latest"])
            .contains("skipped: Liste des clients;;\n")
    );
    let shown = sandbox.run(&["show", "latest", "--json"]).objects();
    assert_eq!(
        shown[0]["sources"][0]["dialect"]["skipped"],
        json!(["Liste des clients;;", ";;"])
    );

    let confirmed = sandbox
        .run(&["export", "csv:t.csv", "--skip-lines", "2", "--json"])
        .objects();
    let types: Vec<_> = confirmed.iter().map(|object| &object["type"]).collect();
    assert_eq!(types, ["dialect", "exported"]);
    assert_eq!(confirmed[0]["separator"], ";");
}

#[test]
fn a_plain_file_has_no_record() {
    let sandbox = sandbox("\u{feff}a,b\r\né,2\r\n".as_bytes());
    assert_eq!(
        sandbox
            .run(&["export", "csv:t.csv", "--json"])
            .objects()
            .len(),
        1
    );
    assert!(
        !sandbox
            .ok(&["show", "latest", "--json"])
            .contains("dialect")
    );
}

#[test]
fn a_workbook_gets_advice() {
    let sandbox = sandbox(b"PK\x03\x04\x14\0\x06\0\x08\0\0\0!\0");
    let _ = (sandbox.run(&["export", "csv:t.csv"]))
        .exited(1, "it is a workbook")
        .exited(1, "as \"CSV UTF-8\"");
    let _ = (sandbox.run(&["export", "t.csv", "--separator", ";"])).exited(2, "csv:FILE");
    let _ = (sandbox.run(&["export", "csv:t.csv", "--encoding", "ansi"])).exited(2, "windows-1252");
}

#[test]
fn no_row_passes_masking_as_names_of_columns() {
    let sandbox = sandbox(PEOPLE.as_bytes());
    sandbox
        .run(&["export", "csv:t.csv"])
        .failed(1, "pass `--no-header`");
    let refused = sandbox
        .run(&["anonymize", "csv:t.csv", "--draft"])
        .exited(1, "`--no-header`");
    assert!(!format!("{refused:?}").contains("durand"), "{refused:?}");

    let rules = b"[tables.t]\ncolumn_1 = 'hash'\ncolumn_2 = 'hash'\n";
    sandbox.write("rules.toml", rules);
    let mask = ["anonymize", "csv:t.csv", "--rules", "rules.toml"];
    sandbox.ok(&[&mask[..], &["--no-header"]].concat());
    let headless = rows(&sandbox);
    assert_eq!(headless.lines().count(), 2);
    assert!(!headless.to_lowercase().contains("durand"), "{headless}");

    // Neither line ends of CR nor a title hide a person from the rules.
    let saved = format!("Clients de Durand,\n,\ncolumn_1,column_2\n{PEOPLE}").replace('\n', "\r");
    sandbox.write("t.csv", saved.as_bytes());
    sandbox.ok(&mask);
    assert_eq!(rows(&sandbox), headless);
    assert!(!sandbox.ok(&["show", "latest", "--json"]).contains("Durand"));
}

#[test]
fn masking_refuses_a_doubtful_header_also_in_a_snapshot() {
    let sandbox = sandbox(b"C001;Xavo\nC002;Quirl\n");
    sandbox.ok(&["export", "csv:t.csv", "--header"]);
    let _ = (sandbox.run(&["anonymize", "latest", "--draft"]))
        .exited(1, "export the file again with `--no-header`");
    assert!(
        sandbox
            .ok(&["anonymize", "latest", "--draft", "--header"])
            .contains("C001")
    );

    sandbox.write("t.csv", b"Dossier de Xavo;Secret\nnom;ville\nRoux;Paris\n");
    let _ = (sandbox.run(&["anonymize", "csv:t.csv", "--draft"]))
        .exited(1, "`--skip-lines 1 --separator ';'`");
}

#[test]
fn a_plan_warns_once_of_another_dialect() {
    let sandbox = sandbox(b"nom,prix\nRoux,1\n");
    sandbox.ok(&["plan", "add", "p", "csv:t.csv"]);
    for (csv, warns) in [
        (&b"nom,prix\nRoux,1\n"[..], false),
        (b"nom,prix\nZo\xe9,1\n\n", false),
        (b"nom,prix\nRoux,1\n", false),
        ("nom,prix\nZoé,1\n".as_bytes(), true),
        (b"nom;prix\nRoux;1\n", true),
        (b"nom;prix\nRoux;2\n", false),
        (EXCEL, true),
    ] {
        sandbox.write("t.csv", csv);
        let ran = sandbox.run(&["run", "p"]).succeeded();
        assert_eq!(
            ran.stderr.contains("another dialect than in the last run"),
            warns,
            "{ran:?}"
        );
    }
    let record = fs::read_to_string(sandbox.home().join("plans/p.dialects")).expect("reads");
    assert!(!record.contains("Liste"), "{record}");
}

#[test]
fn a_plan_and_its_drill_use_the_options() {
    let sandbox = sandbox(b"a;b\nL\x8ea,1;2\n;\n");
    let plan = format!(
        "[p]\nsources = ['csv:{}']\n[p.export]\nseparator = ';'\nencoding = 'macintosh'\nskip-lines = 1\nno-header = true\n",
        sandbox.path("t.csv").display()
    );
    fs::write(sandbox.home().join("plans.toml"), plan).expect("writes");
    sandbox.ok(&["run", "p"]);
    let expected =
        "{\"column_1\":\"Léa,1\",\"column_2\":\"2\"}\n{\"column_1\":null,\"column_2\":null}";
    assert_eq!(rows(&sandbox), expected);

    sandbox.ok(&["car", "export", "latest", "copy.car"]);
    let identity = sandbox.home().join("identity.txt");
    let drill = [
        "drill",
        "latest",
        "--from",
        "copy.car",
        "--json",
        "-i",
        identity.to_str().expect("UTF-8"),
    ];
    let objects = sandbox.run(&drill).succeeded().objects();
    let result = objects
        .iter()
        .find(|object| object["sources"].is_array())
        .expect("a result");
    assert_eq!(
        result["sources"][0]["live"],
        json!({ "changed": 0, "only_snapshot": 0, "only_live": 0 })
    );
}
