//! A damaged or edited file gets an error with its line, and changes nothing.

use souverain_tests::program::Sandbox;

use super::{SHOP, database, dump, export, import, jq, run, shop};
use crate::postgres::SERVER;

/// Returns the number of the first line that contains a text.
fn line_of(text: &str, part: &str) -> usize {
    1 + text
        .lines()
        .position(|line| line.contains(part))
        .expect(part)
}

#[test]
fn names_the_line_of_each_edit() {
    let sandbox = shop();
    export(&sandbox, "sqlite:shop.db", "shop.json");
    sandbox.sqlite(
        "kept.db",
        "CREATE TABLE kept (a); INSERT INTO kept VALUES (1)",
    );
    let (text, before) = (sandbox.read("shop.json"), dump(&sandbox, "kept.db"));
    let row = "{\"id\":11,\"tenant_id\":2,\"total\":20,\"note\":\"pears\"},\n";
    for (old, new, code, problem) in [
        (
            "\"pears\"",
            "\"peers\"",
            3,
            "the rows of \"orders\" changed after the export",
        ),
        (row, "", 3, "there are 2 instead of 3"),
        (
            "\"total\":20",
            "\"total\":21",
            3,
            "changed after the export",
        ),
        (
            "CREATE INDEX by_tenant",
            "CREATE INDEX by_client",
            3,
            "the sql of \"shop\" changed",
        ),
        (
            "\"created\":\"2",
            "\"created\":\"3",
            3,
            "the members of the file changed",
        ),
        (
            "\"primary\":[\"id\"]",
            "\"primary\":[\"name\"]",
            3,
            "the members of the file changed",
        ),
        ("\"pears\"", "pears", 1, "expected a value"),
        ("\"pears\"", "\"pears", 1, "a string does not end"),
        ("\"pears\"", "\"\\ud800\"", 1, "invalid escape"),
        ("\"pears\"", "[1]", 1, "the value of \"note\" must be"),
        (
            "\"pears\"",
            "{\"$blob\":\"0\"}",
            1,
            "pairs of hexadecimal digits",
        ),
        (
            ",\"note\":\"pears\"",
            "",
            1,
            "the row has no value for \"note\"",
        ),
        (
            "\"note\":\"pears\"",
            "\"notes\":1",
            1,
            "no column \"notes\"",
        ),
        ("\"note\":\"pears\"", "\"id\":1", 1, "has \"id\" twice"),
        ("\"version\":1", "\"version\":2", 1, "of a later version"),
        (
            "\"engine\":\"sqlite\"",
            "\"engine\":\"future\"",
            1,
            "of a later version",
        ),
        (
            "\"tables\":[",
            "\"tabels\":[",
            1,
            "expected the member `tables`",
        ),
    ] {
        sandbox.write("edited.json", text.replacen(old, new, 1));
        let line = line_of(&text, old.trim_end());
        let ran = run(
            &sandbox,
            "import --input edited.json --into sqlite:kept.db --replace --yes",
        );
        ran.failed(code, problem)
            .assert_stderr_has(&format!("edited.json: line {line}: "));
    }
    let pretty = jq(&sandbox, &["."], "shop.json").replace("\"note\": \"pears\"", "\"note\": true");
    sandbox.write("pretty.json", &pretty);
    let line = format!("line {}: the value of", line_of(&pretty, "\"note\": true"));
    let _ = import(&sandbox, "pretty.json", "sqlite:new.db").failed(1, &line);
    let mut latin = text.clone().into_bytes();
    latin[text.find('è').expect("an accent")] = 0xff;
    sandbox.write("latin.json", latin);
    let line = format!("line {}: the text is not UTF-8", line_of(&text, "è"));
    let _ = import(&sandbox, "latin.json", "sqlite:new.db").failed(1, &line);
    sandbox.write("twice.json", text.repeat(2));
    let line = format!("line {}: the file goes on", text.lines().count() + 1);
    let _ = import(&sandbox, "twice.json", "sqlite:new.db").failed(1, &line);
    sandbox.write(
        "fewer.json",
        jq(&sandbox, &["del(.tables[1])"], "shop.json"),
    );
    let _ = import(&sandbox, "fewer.json", "sqlite:new.db")
        .failed(3, "the members of the file changed");
    assert_eq!(dump(&sandbox, "kept.db"), before);
    assert!(!sandbox.path("new.db").exists());
}

#[test]
fn refuses_a_file_that_ends_in_any_line() {
    let sandbox = shop();
    export(&sandbox, "sqlite:shop.db", "shop.json");
    let text = sandbox.read("shop.json");
    let ends = text.trim_end().match_indices('\n').map(|(at, _)| at);
    for (end, line) in ends.zip(1..) {
        // The cut is alternately after the line and within it.
        sandbox.write("cut.json", &text.as_bytes()[..end + 1 - line % 2 * 2]);
        let problem = format!("line {line}: the file ends too early");
        let _ = import(&sandbox, "cut.json", "sqlite:new.db").failed(1, &problem);
    }
    assert!(!sandbox.path("new.db").exists());
}

#[test]
fn accepts_line_ends_of_windows_and_any_order_in_rows() {
    let sandbox = shop();
    export(&sandbox, "sqlite:shop.db", "shop.json");
    let reversed = ".tables[].rows[] |= (to_entries | reverse | from_entries)";
    let text = jq(&sandbox, &[reversed], "shop.json").replace('\n', "\r\n");
    sandbox.write("saved.json", format!("\u{feff}{text}"));
    sandbox.ok(&["import", "saved.json", "--into", "sqlite:new.db"]);
    assert_eq!(dump(&sandbox, "new.db"), dump(&sandbox, "shop.db"));
}

#[test]
fn trusts_only_unedited_files_of_this_home() {
    let (sandbox, other) = (Sandbox::new(), Sandbox::new());
    let (source, target) = (database("trust", SHOP), database("trust_back", ""));
    export(&sandbox, &source, "shop.json");
    let file = sandbox.path("shop.json");
    let _ = import(&other, &file.to_string_lossy(), &target).failed(1, "the rights of a superuser");
    let filter = "del(.. | .check?) | (.tables[].rows[] | select(.id == 10)).total = 7";
    sandbox.write("edited.json", jq(&sandbox, &[filter], "shop.json"));
    let edited = ["import", "--input", "edited.json", "--into", &target];
    sandbox
        .run(&edited)
        .failed(3, "is missing")
        .assert_stderr_has("--accept-edits");
    let accepted = [&edited[..], &["--accept-edits"]].concat();
    let _ = sandbox
        .run(&accepted)
        .failed(1, "the rights of a superuser");
    assert_eq!(SERVER.psql(&target, "SELECT to_regclass('orders')"), "\n");
    let ran = sandbox.run(&[&accepted[..], &["--trust-snapshot"]].concat());
    ran.succeeded().assert_stderr_has("Warning: line");
    assert_eq!(
        SERVER.psql(&target, "SELECT sum(total) FROM orders"),
        "27.00\n"
    );
}
