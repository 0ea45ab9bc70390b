//! `anonymize` with letters, dates and numbers as people write them.

use std::fs;

use souverain_tests::program::{CommandOutput, Sandbox};

use super::run;

fn anonymize(sandbox: &Sandbox, source: &str, rules: &str) -> CommandOutput {
    sandbox.write("rules.toml", rules);
    sandbox.run(&["anonymize", source, "--rules", "rules.toml"])
}

/// Masks a CSV file with rules for its columns.
fn mask(sandbox: &Sandbox, csv: &str, rules: &str) -> CommandOutput {
    sandbox.write("t.csv", csv);
    anonymize(sandbox, "csv:t.csv", &format!("[tables.t]\n{rules}"))
}

/// Returns the values of a column in the copy that a command made.
fn column(sandbox: &Sandbox, made: &CommandOutput, name: &str) -> Vec<String> {
    assert_eq!(made.code, Some(0), "{made:#?}");
    let dump = sandbox.run(&["dump", made.stdout.trim(), "t", "--format", "jsonl"]);
    let text = |row: &serde_json::Value| {
        row[name]
            .as_str()
            .map_or_else(|| row[name].to_string(), str::to_owned)
    };
    dump.succeeded().objects().iter().map(text).collect()
}

#[test]
fn draft_masks_a_french_file_without_edits() {
    let sandbox = Sandbox::new();
    let mut csv = "Prénom,CP,Né(e) le,Tél.,Nom du produit,Montant,Latitude,x\n".to_owned();
    for row in 0..60 {
        let name = ["Hélène", "Zoé", "Jérôme"][row % 3];
        let day = 1 + row % 28;
        csv += &format!(
            "{name},6900{},{day:02}/05/1984,06\u{a0}39\u{a0}98\u{a0}00\u{a0}{row:02},Chaise {row},\"1 2{row:02} 000,50\",\"45,76{row:02}\",{day} mai 1950\n",
            row % 9
        );
    }
    sandbox.write("t.csv", &csv);
    let draft = sandbox.ok(&["anonymize", "csv:t.csv", "--draft"]);
    for rule in [
        r#""Prénom" = { rule = "fake", kind = "first_name" }"#,
        r#"CP = { rule = "generalize", prefix = 2 }  # postcode"#,
        r#""Né(e) le" = { rule = "generalize", interval = "year", format = "dmy" }"#,
        r#""Tél." = "permute"  # phone number"#,
        r#""Nom du produit" = "keep""#,
        r#"Montant = "keep""#,
        r#"Latitude = { rule = "generalize", interval = 1, decimal = "," }"#,
    ] {
        assert!(draft.contains(rule), "no {rule} in {draft}");
    }
    let made = anonymize(&sandbox, "csv:t.csv", &draft);
    for (name, value) in [
        ("Né(e) le", "01/01/1984"),
        ("Latitude", "45"),
        ("x", "1 janvier 1950"),
    ] {
        assert_eq!(column(&sandbox, &made, name), [value; 60]);
    }
    assert!(
        column(&sandbox, &made, "Prénom")
            .iter()
            .all(|name| name.is_ascii())
    );
}

#[test]
fn draft_knows_columns_without_telling_names_by_their_values() {
    let sandbox = Sandbox::new();
    let rows = "HELENE,Müller,DURAND Zoé,16-05-84,3 allée des Lilas\njérôme,Schäfer,Mme Xyz,03-04-75,12 Hauptstraße\n";
    sandbox.write("t.csv", format!("a,b,c,d,e\n{}", rows.repeat(20)));
    let draft = sandbox.ok(&["anonymize", "csv:t.csv", "--draft"]);
    let reasons = draft
        .lines()
        .filter_map(|line| line.split_once("  # ")?.1.split_once(':'));
    let categories: Vec<&str> = reasons.map(|(category, _)| category).collect();
    assert_eq!(
        categories,
        [
            "first name",
            "last name",
            "name",
            "date of birth",
            "address"
        ]
    );
}

#[test]
fn leak_check_ignores_accents_and_counts_each_occurrence_once() {
    let sandbox = Sandbox::new();
    let rules = "nom = { rule = 'fake', kind = 'name' }\nnote = 'keep'";
    let csv = "nom,note\nBérénice Lefèvre,rien\nJürgen Müller,appeler BERENICE LEFEVRE\nX,Jürgen Müller\nChloé,JUERGEN MUELLER\nY,vu CHLOE\n";
    mask(&sandbox, csv, rules).failed(3, "t.note: 4 of t.nom, first in row 2");
    let made = mask(&sandbox, csv, &rules.replace("'keep'", "'redact'"));
    assert_eq!(
        column(&sandbox, &made, "note"),
        ["rien", "appeler ***", "***", "***", "vu ***"]
    );

    let named = "nom,BERENICE LEFEVRE\nBérénice Lefèvre,1\n";
    mask(&sandbox, named, "nom = 'hash'\n'BERENICE LEFEVRE' = 'keep'")
        .failed(3, "its columns: 1 of t.nom");
}

#[test]
fn invented_name_may_be_a_real_one_without_its_accents() {
    let sandbox = Sandbox::new();
    let others: String = (0..3000).map(|row| format!("Personne {row}\n")).collect();
    let real = ["Andréas", "Stéfan", "Mónika", "Pétra", "Rénate", "Sabíne"];
    let csv = format!("name\n{}\n{others}", real.join("\n"));
    let made = mask(
        &sandbox,
        &csv,
        "name = { rule = 'fake', kind = 'first_name', language = 'de' }",
    );
    let fakes = column(&sandbox, &made, "name");
    assert!(
        fakes
            .iter()
            .any(|fake| ["Andreas", "Stefan", "Monika"].contains(&&**fake))
    );
}

#[test]
fn leak_check_reads_files_from_windows() {
    let sandbox = Sandbox::new();
    sandbox.write("t.csv", "nom\nBérénice\n");
    fs::create_dir(sandbox.path("files")).expect("creates");
    let utf16 = "\u{feff}pour Bérénice"
        .encode_utf16()
        .flat_map(u16::to_le_bytes);
    sandbox.write("files/a.txt", utf16.collect::<Vec<_>>());
    sandbox.write("files/b.txt", b"pour B\xc9R\xc9NICE");
    let cid = sandbox.ok(&["export", "csv:t.csv", "files"]);
    anonymize(&sandbox, &cid, "files = 'keep'\ntables.t.nom = 'hash'")
        .failed(3, "files: 2 of t.nom");
}

#[test]
fn value_gets_the_same_result_in_each_spelling() {
    let sandbox = Sandbox::new();
    let rules = "day = 'shift_date'\nsum = { rule = 'noise', percent = 10 }\n\
                 more = { rule = 'json', paths = { '$.day' = 'shift_date' } }";
    let results = |rows: [[&str; 2]; 2]| {
        let line =
            |[day, sum]: [&str; 2]| format!("{day},\"{sum}\",\"{{\"\"day\"\":\"\"{day}\"\"}}\"\n");
        let made = mask(
            &sandbox,
            &format!("day,sum,more\n{}", rows.map(line).concat()),
            rules,
        );
        ["day", "sum", "more"].map(|name| column(&sandbox, &made, name))
    };
    let [days, sums, _] = results([["1984-04-03", "1250.50"], ["1984-05-16", "2500.000"]]);
    let french = results([["03/04/1984", "1 250,50"], ["16/05/1984", "2 500,000"]]);
    assert_ne!(sums[1], "2500.000");
    for row in 0..2 {
        let day = days[row].rsplit('-').collect::<Vec<_>>().join("/");
        let sum = format!("{} {}", &sums[row][..1], sums[row][1..].replace('.', ","));
        let more = format!(r#"{{"day":"{day}"}}"#);
        assert_eq!(
            french.each_ref().map(|column| &column[row]),
            [&day, &sum, &more]
        );
    }
}

#[test]
fn ambiguous_value_names_the_option_that_settles_it() {
    let sandbox = Sandbox::new();
    for (value, interval, option, expected) in [
        ("03/04/1984", "'month'", "format = \"dmy\"", "01/04/1984"),
        ("\"1,250\"", "100", "decimal = \".\"", "1,200"),
    ] {
        let csv = format!("a\n{value}\n");
        let rule =
            |more: &str| format!("a = {{ rule = 'generalize', interval = {interval}{more} }}");
        let failed = mask(&sandbox, &csv, &rule("")).failed(1, option);
        assert!(!failed.stderr.contains("1984"), "{failed:?}");
        let made = mask(&sandbox, &csv, &rule(&format!(", {option}")));
        assert_eq!(column(&sandbox, &made, "a"), [expected]);
    }
    let made = mask(
        &sandbox,
        "a\n03/04/1984\n",
        "a = { rule = 'generalize', interval = 'year' }",
    );
    assert_eq!(column(&sandbox, &made, "a"), ["01/01/1984"]);
}

#[test]
fn integers_that_look_like_dates_are_no_unix_times() {
    let sandbox = Sandbox::new();
    let shift = |values: &str, rule: &str| {
        let csv = format!("a\n{}\n", values.replace(' ', "\n"));
        mask(
            &sandbox,
            &csv,
            &format!("a = {{ rule = 'shift_date'{rule} }}"),
        )
    };
    for values in ["16051984 03041990", "160584 030490", "1984", "19840516 0"] {
        shift(values, "").failed(1, "no Unix times");
    }
    let day = column(&sandbox, &shift("16/05/84", ", format = 'dmy'"), "a").remove(0);
    let compact = column(&sandbox, &shift("160584 0", ", format = 'dmy'"), "a");
    assert_eq!(compact, [day.replace('/', ""), "0".to_owned()]);
    let times = column(&sandbox, &shift("1700000000 0", ""), "a");
    let [time, zero] = [0, 1].map(|row| times[row].parse::<i64>().expect("is a number"));
    assert!(zero != 0 && time - zero == 1_700_000_000, "{times:?}");
}

#[test]
fn warns_if_each_point_could_separate_thousands() {
    let sandbox = Sandbox::new();
    for (option, warns, first) in [("", true, "0"), (", decimal = ','", false, "1.200")] {
        let rule = format!("a = {{ rule = 'generalize', interval = 100{option} }}");
        let made = mask(&sandbox, "a\n1.250\n2.500\n980\n", &rule);
        assert_eq!(made.stderr.contains("`decimal = "), warns, "{made:?}");
        assert_eq!(column(&sandbox, &made, "a")[0], first);
    }
}

#[test]
fn draft_reads_short_names_with_their_values() {
    let sandbox = Sandbox::new();
    sandbox.write("t.csv", "Geb.,Hausnr.\n16.05.2021,1\n03.04.2022,12a\n");
    let draft = sandbox.ok(&["anonymize", "csv:t.csv", "--draft"]);
    let made = anonymize(&sandbox, "csv:t.csv", &draft);
    assert_eq!(
        column(&sandbox, &made, "Geb."),
        ["01.01.2021", "01.01.2022"]
    );
    assert_eq!(column(&sandbox, &made, "Hausnr."), ["1", "1"]);
}

#[test]
fn refuses_a_person_as_the_header() {
    let sandbox = Sandbox::new();
    let csv = "Dupont;Marie\nMartin;Paul\nDurand;Léa\n";
    let rules = "[tables.t]\nDupont = 'hash'\nMarie = 'hash'";
    sandbox.write("t.csv", csv);
    sandbox.write("rules.toml", rules);
    let command = "anonymize csv:t.csv --rules rules.toml";
    run(&sandbox, command).failed(1, "name of a person");
    run(&sandbox, &format!("{command} --header")).succeeded();
    sandbox.write("t.csv", "Produit,France,Paris\nVis,2,3\n");
    run(&sandbox, "anonymize csv:t.csv --draft").succeeded();
}

#[test]
fn search_for_k_anonymity_reads_spelled_values_in_typed_columns_of_sqlite() {
    let sandbox = Sandbox::new();
    let sql = "CREATE TABLE t (born date, pay real); \
               INSERT INTO t VALUES ('5/16/1984', '1 250,50'), ('12/25/1984', '1 900,00'), ('3/4/1990', '2 100,10'), ('10/11/1990', '2 950,00')";
    sandbox.sqlite("t.db", sql);
    let rules = "tables.t.born = { rule = 'generalize', interval = ['month', 'year'] }\n\
                 tables.t.pay = { rule = 'generalize', interval = [100, 1000] }\n\
                 anonymity.t = { quasi-identifiers = ['born', 'pay'], k = 2 }";
    let made = anonymize(&sandbox, "sqlite:t.db", rules);
    assert_eq!(
        column(&sandbox, &made, "born"),
        ["1/1/1984", "1/1/1984", "1/1/1990", "1/1/1990"]
    );
    assert_eq!(
        column(&sandbox, &made, "pay"),
        ["1 000", "1 000", "2 000", "2 000"]
    );
}

#[test]
fn refuses_column_names_that_are_identifiers_without_showing_them() {
    let sandbox = Sandbox::new();
    sandbox.write(
        "t.csv",
        "Durand,c.durand@exemple.test\nMoreau,l.moreau@exemple.test\n",
    );
    sandbox.write(
        "t.jsonl",
        "{\"n\":1}\n{\"n\":2,\"c.durand@exemple.test\":3}\n",
    );
    for (source, remedy) in [
        ("csv:t.csv --header", "--no-header"),
        ("jsonl:t.jsonl", "keys of the objects"),
    ] {
        sandbox.write("rules.toml", "");
        for option in ["--draft", "--rules rules.toml"] {
            let failed = run(&sandbox, &format!("anonymize {source} {option}"));
            assert!(
                failed.code != Some(0) && failed.stdout.is_empty(),
                "{failed:?}"
            );
            assert!(
                failed.stderr.contains("column 2") && failed.stderr.contains(remedy),
                "{failed:?}"
            );
            assert!(
                !failed.stderr.to_lowercase().contains("durand"),
                "{failed:?}"
            );
        }
    }
    assert!(!sandbox.ok(&["log", "show", "--details"]).contains("durand"));

    let draft = run(&sandbox, "anonymize csv:t.csv --no-header --draft").succeeded();
    sandbox.write("rules.toml", &draft.stdout);
    let made = run(
        &sandbox,
        "anonymize csv:t.csv --no-header --rules rules.toml",
    );
    assert_ne!(column(&sandbox, &made, "column_1"), ["Durand", "Moreau"]);
    let emails = column(&sandbox, &made, "column_2");
    assert!(emails.len() == 2 && emails.iter().all(|email| email.ends_with("@example.org")));
}
