//! The help pages match the committed ones. `BLESS=1 tests/run cli/tests:help` updates them.

use std::{fs, path::Path, sync::LazyLock};

use crate::souverain::souverain;

/// Subcommands of all help pages.
const PAGES: &[&str] = &[
    "",
    "init",
    "export",
    "anonymize",
    "pseudonyms",
    "pseudonyms list",
    "pseudonyms destroy",
    "subject",
    "subject map",
    "subject export",
    "subject erase",
    "subject erasures",
    "subject requests",
    "subject requests add",
    "subject requests close",
    "subject requests extend",
    "run",
    "plan",
    "plan accept",
    "plan add",
    "plan set",
    "plan remove",
    "plan list",
    "plan check",
    "plan timer",
    "status",
    "subscribe",
    "sync",
    "copy",
    "copy add",
    "copy list",
    "copy remove",
    "copy test",
    "home",
    "home move",
    "home file",
    "list",
    "show",
    "ls",
    "find",
    "dump",
    "mount",
    "diff",
    "reader",
    "get",
    "verify",
    "import",
    "recover",
    "car",
    "car export",
    "car import",
    "recipients",
    "recipients list",
    "recipients add",
    "recipients remove",
    "pull",
    "audit",
    "audit show",
    "audit place",
    "audit state",
    "audit deleted",
    "audit backup",
    "audit key",
    "forget",
    "prune",
    "stats",
    "share",
    "group",
    "peer",
    "peer invite",
    "peer add",
    "peer list",
    "peer remove",
    "peer copies",
    "peer drop",
    "peer unfreeze",
    "pin",
    "pin add",
    "pin list",
    "pin remove",
    "pin service",
    "pin service add",
    "pin service list",
    "pin service remove",
    "agent",
    "agent run",
    "agent status",
    "log",
    "log show",
    "log verify",
    "log prove",
    "log publish",
    "log archive",
    "log bundle",
    "log deliveries",
    "log follow",
    "log fork",
    "log forget",
    "log checkpoint",
    "log vkey",
    "log policy",
    "log cosign",
    "log key",
    "log key rotate",
    "log key recover",
    "log auditor",
    "log auditor list",
    "log auditor add",
    "log auditor remove",
    "serve",
    "serve login",
    "serve check",
    "serve install",
    "serve print",
    "tenant",
    "tenant add",
    "tenant invite",
    "tenant confirm",
    "tenant revoke",
    "tenant list",
    "tenant set",
    "tenant suspend",
    "tenant resume",
    "tenant confirm-restore",
    "tenant register",
    "tenant leave",
    "tenant remove",
    "token",
    "token create",
    "token list",
    "token revoke",
    "alert",
    "alert test",
    "quickstart",
    "completions",
    "man",
    "migrate",
    "drill",
];

/// The subcommands with their pages, which all tests share.
static PRINTED: LazyLock<Vec<(&str, String)>> =
    LazyLock::new(|| PAGES.iter().map(|&words| (words, page(words))).collect());

fn page(words: &str) -> String {
    let output = souverain()
        .args(words.split_whitespace())
        .arg("--help")
        .output()
        .expect("runs");
    assert!(output.status.success(), "{words}");
    assert!(output.stderr.is_empty(), "{words}");
    String::from_utf8(output.stdout).expect("UTF-8")
}

fn file_of(words: &str) -> String {
    let name = match words {
        "" => "souverain".to_owned(),
        words => words.replace(' ', "-"),
    };
    format!("{}/tests/help/{name}.txt", env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn help_pages_match_committed_ones() {
    let mut differing = Vec::new();
    for (words, page) in PRINTED.iter() {
        let file = file_of(words);
        if std::env::var_os("BLESS").is_some() {
            let directory = Path::new(&file).parent().expect("in a directory");
            fs::create_dir_all(directory).expect("creates");
            fs::write(&file, page).expect("writes");
        } else if fs::read_to_string(&file).ok().as_ref() != Some(page) {
            differing.push((file, page));
        }
    }
    assert!(differing.is_empty(), "{differing:#?}");
}

#[test]
fn every_command_has_a_help_page() {
    // The first page does not list `pin`, which `copy` has replaced.
    let mut found = vec!["pin".to_owned()];
    let is_list = |heading: &str| {
        heading == "Commands:"
            || heading.starts_with("Commands to ")
            || heading.ends_with(" commands:")
    };
    for (words, page) in PRINTED.iter() {
        let verbs = page
            .split("\n\n")
            .filter_map(|section| section.split_once('\n'))
            .filter(|(heading, _)| is_list(heading))
            .flat_map(|(_, list)| list.lines())
            .filter_map(|line| line.split_whitespace().next())
            .filter(|verb| *verb != "help");
        for verb in verbs {
            found.push(format!("{words} {verb}").trim_start().to_owned());
        }
    }
    found.sort();
    let mut pages: Vec<_> = PAGES.iter().skip(1).map(|s| (*s).to_owned()).collect();
    pages.sort();
    assert_eq!(found, pages);
}

#[test]
fn no_option_takes_a_secret_as_value() {
    for (words, page) in PRINTED.iter() {
        for secret in ["--password ", "--key ", "--secret ", "--passphrase <"] {
            assert!(!page.contains(secret), "{words}: {secret}");
        }
    }
}
