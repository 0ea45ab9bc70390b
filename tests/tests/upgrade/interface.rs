//! The program still has each command, option, exit code, JSON field, key of settings and route of the last release.

use std::{collections::HashSet, fs};

use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox, program},
};

use super::repository;

/// Takes more than five seconds, because it runs about 350 commands.
#[test]
fn offers_everything_that_a_release_offered() {
    let homes = repository().join("tests/homes");
    let mut list = child::command("python3");
    let listed = list.arg(homes.join("interface.py")).arg(program()).output();
    let today = CommandOutput::of(listed.expect("Python runs")).succeeded();
    // A field that was null in a release can have any type.
    let fields = today
        .stdout
        .lines()
        .filter_map(|line| Some(line.rsplit_once(" is ")?.0));
    let today: HashSet<&str> = today.stdout.lines().chain(fields).collect();
    let mut releases = 0;
    for file in fs::read_dir(homes).expect("a folder") {
        let path = file.expect("an entry").path();
        if path.extension().is_some_and(|ending| ending == "interface") {
            let offered = fs::read_to_string(&path).expect("reads");
            let gone: Vec<_> = offered
                .lines()
                .filter(|line| !today.contains(line) && !is_hidden_option(line))
                // The warning of that command had asked for what is now its default.
                .filter(|line| !line.starts_with("json souverain recipients add: warning."))
                .collect();
            assert!(gone.is_empty(), "gone since {}: {gone:#?}", path.display());
            releases += 1;
        }
    }
    assert_eq!(releases, 1);
}

/// Returns true if a line names an option that the program still takes. An option leaves the help when another one replaces it.
fn is_hidden_option(line: &str) -> bool {
    let Some(option) = line.strip_prefix("option souverain ") else {
        return false;
    };
    let words = Vec::from_iter(option.split(' ').filter(|word| *word != "VALUE"));
    let help = Sandbox::empty().run(&[&words[..], &["--help"]].concat());
    if option.ends_with(" VALUE") {
        help.stderr.contains("a value is required")
    } else {
        help.code == Some(0)
    }
}

#[test]
fn tells_a_hidden_option_from_a_removed_one() {
    for (option, is_hidden) in [
        ("car export --logged", true),
        ("car export --logged VALUE", false),
        ("export --commit-every VALUE", true),
        ("export --commit-every", false),
        ("export --gone", false),
        ("export --gone VALUE", false),
    ] {
        let line = format!("option souverain {option}");
        assert_eq!(is_hidden_option(&line), is_hidden, "{option}");
    }
}

/// The first release did not ask. A script that deletes data must say so.
#[test]
fn replace_still_requires_yes() {
    let sandbox = Sandbox::new();
    for folder in ["files", "target"] {
        fs::create_dir(sandbox.path(folder)).expect("creates");
        fs::write(sandbox.path(folder).join("name"), folder).expect("writes");
    }
    let cid = sandbox.ok(&["export", "files"]);
    let import = ["import", &cid, "--into", "target", "--replace"];
    sandbox.run(&import).failed(1, "--yes");
    let content = || sandbox.read("target/name");
    assert_eq!(content(), "target");
    sandbox.ok(&[&import[..], &["--yes"]].concat());
    assert_eq!(content(), "files");
}
