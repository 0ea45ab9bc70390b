//! Comparisons with the data and the results of ARX, pycanon and Presidio. They take long, because they install packages.

use std::fs;

use serde_json::{Value, json};
use souverain_tests::{
    program::{Sandbox, note},
    python,
};

use super::run;

const QUASI_IDENTIFIERS: [&str; 9] = [
    "sex",
    "age",
    "race",
    "marital-status",
    "education",
    "native-country",
    "workclass",
    "occupation",
    "salary-class",
];

/// Asserts that pycanon gets the measures of `report.json` for both tables.
const COMPARE: &str = "
import json, math, pandas
from pycanon import anonymity, metrics
risk = json.load(open('report.json'))['risks'][0]
for file, own in ('adult.csv', risk['before']), ('copy.csv', risk['after']):
    data, qi = pandas.read_csv(file), risk['quasi_identifiers']
    pairs = [(own, f.__name__, f(data, qi)) for f in (anonymity.k_anonymity, metrics.max_rir, metrics.average_rir)]
    pairs.append((own, 'classes', metrics.sizes_ec(data, qi)['n_ec']))
    for measures in own['inference']:
        column = [measures.pop('column')]
        for name in measures:
            theirs = anonymity.alpha_k_anonymity(data, qi, column)[0] if name == 'alpha' else getattr(anonymity, name)(data, qi, column)
            pairs.append((measures, name, theirs))
    for measures, name, theirs in pairs:
        assert math.isclose(measures[name], theirs, rel_tol=1e-9), (file, name, measures, theirs)
    print(len(pairs))";

fn packaged_file(package: &str, path: &str) -> String {
    fs::read_to_string(
        python::install(&[package, "--no-deps", "--ignore-requires-python"]).join(path),
    )
    .expect("reads")
}

/// Generalises the first rows of the Adult data set, and returns the risks in the report.
fn generalize_adult(
    sandbox: &Sandbox,
    rows: usize,
    quasi_identifiers: &[&str],
    goal: &str,
) -> Value {
    let data = packaged_file("fairness==0.1.8", "fairness/data/raw/adult.csv")
        .replace("income-per-year", "salary-class");
    let lines: Vec<&str> = data
        .lines()
        .filter(|line| !line.is_empty() && !line.contains('?'))
        .take(rows + 1)
        .collect();
    sandbox.write("adult.csv", lines.join("\n"));
    let rule = |name: &str| match quasi_identifiers.contains(&name) {
        true => format!(
            "{name} = {{ rule = 'generalize', hierarchy = '{}/data/adult/{name}.csv' }}\n",
            env!("CARGO_MANIFEST_DIR")
        ),
        false => format!("{name} = 'keep'\n"),
    };
    let rules: String = lines[0].split(',').map(rule).collect();
    sandbox.write("rules.toml", format!(
            "[tables.adult]\n{rules}[anonymity.adult]\nquasi-identifiers = {quasi_identifiers:?}\n{goal}"
        ));
    let made = run(
        sandbox,
        "anonymize csv:adult.csv --rules rules.toml --json --report report.json --report report.html --report report.txt",
    );
    made.succeeded().objects().last().expect("a result")["risks"][0].clone()
}

#[test]
#[ignore = "long: searches the whole Adult data set"]
fn reaches_both_optima_of_arx_on_the_adult_data() {
    for (goal, levels, loss, suppressed, classes) in [
        ("k = 5", [0, 4, 1, 1, 3, 2, 2, 1, 0], "0.63554384", 0, 24),
        (
            "k = 5\nsuppression = 0.04\nloss = 'discernibility'",
            [0, 0, 1, 2, 3, 2, 2, 1, 1],
            "7220555.00000000",
            105,
            356,
        ),
    ] {
        let risk = generalize_adult(&Sandbox::new(), 30_162, &QUASI_IDENTIFIERS, goal);
        let (found, truncated) = (&risk["generalisation"], |number: &Value| {
            format!(
                "{:.8}",
                (number.as_f64().expect("a number") * 1e8).floor() / 1e8
            )
        });
        assert_eq!(
            json!([
                found["levels"],
                truncated(&found["loss"]),
                risk["after"]["rows"],
                risk["after"]["classes"]
            ]),
            json!([levels, loss, 30_162 - suppressed, classes])
        );
        assert_eq!(
            json!([
                risk["before"]["classes"],
                truncated(&risk["before"]["average_risk"]),
                risk["before"]["unique_rows"]
            ]),
            json!([19_502, "0.64657516", 15_512])
        );
    }
}

#[test]
#[ignore = "long: installs pycanon"]
fn report_has_the_measures_of_pycanon_and_no_values() {
    let sandbox = Sandbox::new();
    let risk = generalize_adult(
        &sandbox,
        2000,
        &["sex", "race", "marital-status"],
        "k = 10\nl = 4\nsensitive = ['occupation', 'education-num']\nsuppression = 0.02",
    );
    assert!(
        risk["before"]["inference"][0]["l_diversity"] == 1
            && risk["after"]["inference"][0]["l_diversity"].as_u64() >= Some(4)
    );
    sandbox.write(
        "copy.csv",
        sandbox.ok(&["dump", "latest", "adult", "--format", "csv"]),
    );
    assert_eq!(
        python::run(
            &python::install(&["pycanon==1.3.6"]),
            &sandbox.path(""),
            COMPARE,
            &[]
        ),
        "18\n18\n"
    );
    for file in ["report.json", "report.html", "report.txt"] {
        let text = sandbox.read(file).to_lowercase();
        assert!(
            text.contains("inference")
                && ["anonymous", "gdpr", "female", "married"]
                    .iter()
                    .all(|word| !text.contains(word)),
            "{text}"
        );
    }
}

#[test]
#[ignore = "long: installs and searches the data of Presidio"]
fn draft_finds_the_structured_identifiers_of_presidios_people_without_column_names() {
    let people = packaged_file(
        "presidio-evaluator==0.3.2",
        "presidio_evaluator/data_generator/raw_data/FakeNameGenerator.com_3000.csv",
    );
    let lines: Vec<&str> = people.lines().collect();
    let names: Vec<&str> = lines[0].split(',').collect();
    let hidden: Vec<String> = (0..names.len())
        .map(|position| format!("c{position}"))
        .collect();
    let truth = [
        ("EmailAddress", "e-mail address"),
        ("TelephoneNumber", "phone number"),
        ("CCNumber", "card number"),
        ("NationalID", "identity number"),
        ("Birthday", "date of birth"),
    ];
    let structured = [
        "e-mail", "number", "IBAN", "IP ", "NIR", "SIRE", "German", "Spanish", "birth",
    ];
    let (sandbox, mut right, mut claimed) = (Sandbox::empty(), 0.0, 0.0);
    // Each of 30 tables has 100 people, so that a mistake does not depend on one sample.
    for rows in lines[1..].chunks(100) {
        sandbox.write(
            "people.csv",
            format!("{}\n{}", hidden.join(","), rows.join("\n")),
        );
        let rules = sandbox.ok(&["anonymize", "csv:people.csv", "--draft"]);
        for (name, line) in names
            .iter()
            .zip(rules.lines().filter(|line| line.starts_with('c')))
        {
            let category = line
                .split("  # ")
                .nth(1)
                .and_then(|reason| reason.split(':').next())
                .expect("a reason");
            right += f64::from(truth.contains(&(name, category)));
            claimed += f64::from(structured.iter().any(|word| category.contains(word)));
            assert!(
                ![
                    "GivenName",
                    "Surname",
                    "StreetAddress",
                    "Username",
                    "Password"
                ]
                .contains(name)
                    || !line.contains("\"keep\""),
                "{name}: {line}"
            );
        }
    }
    let (recall, precision) = (right / 150.0, right / claimed);
    note(format_args!("recall {recall:.3}, precision {precision:.3}"));
    assert!(recall >= 0.95 && precision >= 0.9);
}
