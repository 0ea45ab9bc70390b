//! The audit finds planted faults, and the commands that it names fix them.

mod checks;
mod copies;
mod lab;
mod long_log;
mod results;

use std::fs;

use serde_json::Value;
use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox, program},
};

/// Values for the words in capitals in the commands of a fix.
const PLACEHOLDERS: [(&str, &str); 8] = [
    ("PERSON_OF_REQUEST_1", "a@example.org"),
    ("OFFLINE_COPY", "offline/identity.txt"),
    ("OFFLINE_DIRECTORY", "offline"),
    ("IDENTITY", "offline/identity.txt"),
    ("OPERATOR", "Lumen"),
    ("CONTROLLING_COUNTRY", "FR"),
    ("COUNTRY", "FR"),
    ("NAME", "Keller"),
];

struct Findings(Vec<Value>);

impl Findings {
    fn of(sandbox: &Sandbox) -> Self {
        Self::parse(&sandbox.run(&["audit", "--json"]))
    }

    fn parse(ran: &CommandOutput) -> Self {
        let findings = ran
            .objects()
            .into_iter()
            .filter(|object| object["check"].is_string());
        let findings = Self(findings.collect());
        assert!(!findings.0.is_empty(), "{ran:#?}");
        assert_eq!(
            ran.code,
            Some(i32::from(!findings.failures().is_empty())),
            "{ran:#?}"
        );
        for finding in findings
            .0
            .iter()
            .filter(|finding| finding["status"] == "fail")
        {
            assert!(
                ["evidence", "fix", "criteria"]
                    .iter()
                    .all(|list| !finding[list][0].is_null()),
                "{finding}"
            );
        }
        // A brace is a value that the catalogue names and the check does not give.
        let texts = findings.0.iter().map(|finding| {
            format!(
                "{} {} {}",
                finding["title"],
                finding["fix_note"],
                evidence(finding)
            )
        });
        assert_eq!(
            texts.filter(|text| text.contains('{')).collect::<Vec<_>>(),
            [""; 0]
        );
        findings
    }

    /// Returns the ids of the failed checks, worst first.
    fn failures(&self) -> Vec<&str> {
        let failed = self.0.iter().filter(|finding| finding["status"] == "fail");
        failed
            .filter_map(|finding| finding["check"].as_str())
            .collect()
    }

    /// Returns the only finding of a check that has this status.
    fn one(&self, check: &str, status: &str) -> &Value {
        let of_check: Vec<_> = self
            .0
            .iter()
            .filter(|finding| finding["check"] == check)
            .collect();
        let found: Vec<_> = of_check
            .iter()
            .filter(|finding| finding["status"] == status)
            .collect();
        assert_eq!(found.len(), 1, "{check} {status}: {of_check:#?}");
        found[0]
    }
}

fn evidence(finding: &Value) -> String {
    let lines = finding["evidence"].as_array().expect("a list").iter();
    lines
        .filter_map(|line| line["text"].as_str())
        .collect::<Vec<_>>()
        .join("\n")
}

fn shell(sandbox: &Sandbox, script: &str) -> CommandOutput {
    let directory = program()
        .parent()
        .expect("a directory")
        .display()
        .to_string();
    let mut command = child::command("sh");
    command
        .args(["-ec", script])
        .env(
            "PATH",
            format!("{directory}:{}", std::env::var("PATH").unwrap_or_default()),
        )
        .env("HOME", sandbox.path(""))
        .env("SOUVERAIN_HOME", sandbox.home())
        .current_dir(sandbox.path(""));
    CommandOutput::of(command.output().expect("runs"))
}

/// Runs the commands that a finding names.
fn fix(sandbox: &Sandbox, finding: &Value) {
    fs::create_dir_all(sandbox.path("offline")).expect("creates");
    for command in finding["fix"].as_array().expect("a list") {
        let command = command.as_str().expect("text").to_owned();
        let command = PLACEHOLDERS.iter().fold(command, |command, (word, value)| {
            command.replace(&format!(" {word}"), &format!(" {value}"))
        });
        let answer = if command.contains(" forget ") {
            " --yes"
        } else {
            ""
        };
        shell(sandbox, &format!("{command}{answer}")).succeeded();
    }
}

/// Checks that a check fails once with this evidence, and no longer after its fix.
fn assert_found_and_fixed(sandbox: &Sandbox, check: &str, expected: &[&str]) {
    let findings = Findings::of(sandbox);
    let finding = findings.one(check, "fail");
    for text in expected {
        assert!(evidence(finding).contains(text), "{text}: {finding:#}");
    }
    fix(sandbox, finding);
    let after = Findings::of(sandbox);
    assert!(
        !after.failures().contains(&check),
        "{:#}",
        after.one(check, "fail")
    );
}

fn declare(sandbox: &Sandbox, name: &str, country: &str, controlled_from: &str) {
    sandbox.ok(&[
        "audit",
        "place",
        name,
        "--operator",
        "Host",
        "--country",
        country,
        "--controlled-from",
        controlled_from,
    ]);
}

/// Returns a home in a declared place, and the CID of its only snapshot.
fn exported() -> (Sandbox, String) {
    let sandbox = Sandbox::new();
    declare(&sandbox, "home", "FR", "FR");
    let root = souverain_tests::federation::export(&sandbox, "contract");
    (sandbox, root)
}
