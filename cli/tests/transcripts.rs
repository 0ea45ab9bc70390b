//! Runs every `console` block of the documentation, and compares the output with the page.
//!
//! The blocks of a page share a shell and a new HOME. Numbers, CIDs and keys differ between runs, so only their
//! format is compared. A line `…` matches any number of lines. `BLESS=1 tests/run cli/tests:transcripts`
//! updates the pages.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
};

use souverain_tests::child;

const PAGE_WITH_BUCKET: &str = "docs/copies.md";
/// Replaces the temporary HOME in the pages.
const HOME: &str = "/home/me";
const MARK: char = '\u{1}';

/// A command in a page, and its expected output.
#[derive(Debug, PartialEq)]
struct Step {
    command: String,
    expected: Vec<String>,
    /// Index of the first line of the output in the page.
    line: usize,
}

fn steps(page: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    let (mut within, mut continued) = (false, false);
    for (number, line) in page.lines().enumerate() {
        if line.starts_with("```") {
            within = line == "```console";
            continued = false;
        } else if within {
            if let Some(command) = line.strip_prefix("$ ") {
                steps.push(Step {
                    command: command.to_owned(),
                    expected: Vec::new(),
                    line: number + 1,
                });
                continued = goes_on(line);
            } else {
                let step = steps.last_mut().expect("a block begins with a command");
                if continued {
                    step.command.push('\n');
                    step.command
                        .push_str(line.strip_prefix("> ").unwrap_or(line));
                    step.line = number + 1;
                    continued = goes_on(&step.command);
                } else {
                    step.expected.push(line.to_owned());
                }
            }
        }
    }
    steps
}

/// Returns true if the command continues on the next line: after a backslash, or inside single quotes.
fn goes_on(command: &str) -> bool {
    command.ends_with('\\') || command.matches('\'').count() % 2 == 1
}

/// Runs all commands in one shell, and returns the output lines of each.
fn run(steps: &[Step], home: &Path, variables: &[(&str, String)]) -> Vec<Vec<String>> {
    let mut script = String::new();
    for step in steps {
        let command = &step.command;
        script.push_str(&format!(
            "{command}\ncode=$?; printf '{MARK}'; (exit $code)\n"
        ));
    }
    let program = PathBuf::from(env!("CARGO_BIN_EXE_souverain"));
    let directory = program.parent().expect("in a directory").to_owned();
    let path = std::env::var_os("PATH").unwrap_or_default();
    let path = std::env::join_paths(std::iter::once(directory).chain(std::env::split_paths(&path)));
    let output = child::command("sh")
        .args(["-c", &format!("exec 2>&1\n{script}")])
        .env_clear()
        .env("PATH", path.expect("no colon in the path of the program"))
        .env("HOME", home)
        .envs(variables.iter().cloned())
        .env("TMPDIR", home)
        .current_dir(home)
        .stdin(Stdio::null())
        .output()
        .expect("runs");
    let text = String::from_utf8_lossy(&output.stdout).replace(&*home.to_string_lossy(), HOME);
    let program = fs::canonicalize(program).expect("the program exists");
    let text = text.replace(&*program.to_string_lossy(), "/usr/bin/souverain");
    let mut outputs: Vec<Vec<String>> = text
        .split(MARK)
        .map(|part| part.lines().map(str::to_owned).collect())
        .collect();
    let rest = outputs.pop().expect("what follows the last mark");
    assert!(rest.is_empty(), "{rest:?}");
    assert_eq!(outputs.len(), steps.len(), "{text}");
    outputs
}

/// Removes everything from a line that differs between runs.
fn shape(line: &str) -> String {
    line.split_whitespace()
        .map(word_shape)
        .collect::<Vec<_>>()
        .join(" ")
}

fn word_shape(word: &str) -> String {
    let word = without_keys(word);
    let unit = word.trim_matches(|c: char| !c.is_ascii_alphanumeric());
    if ["B", "KiB", "MiB", "GiB"].contains(&unit) {
        return word.replace(unit, "SIZE");
    }
    let mut out = String::new();
    let mut digits = false;
    for c in word.chars() {
        let digit = c.is_ascii_digit() || (digits && c == '.');
        if digit && !digits {
            out.push('N');
        } else if !digit {
            out.push(c);
        }
        digits = digit;
    }
    out
}

/// Replaces CIDs, keys and session ids in a word with placeholders.
pub(crate) fn without_keys(word: &str) -> String {
    const NAMED: [(&str, &str); 4] = [
        ("bafy", "CID"),
        ("bafk", "CID"),
        ("age1", "RECIPIENT"),
        ("12D3KooW", "PEER"),
    ];
    if word.starts_with("souverain/bafy") && word.contains('+') {
        return "VKEY".to_owned();
    }
    // Takes the first, because a key may contain the start of another kind by chance.
    let found = NAMED
        .iter()
        .filter_map(|(start, name)| Some((word.find(start)?, name)));
    if let Some((at, name)) = found.min() {
        let after = word[at..].trim_start_matches(|c: char| c.is_ascii_alphanumeric());
        return format!("{}{name}{}", without_keys(&word[..at]), without_keys(after));
    }
    let bare = word.trim_matches(|c: char| !c.is_ascii_alphanumeric());
    if bare.len() == 19 && bare.split('-').all(|group| group.len() == 4) {
        return word.replace(bare, "FINGERPRINT");
    }
    let is_session = |c: char| c.is_ascii_hexdigit() || c == '-';
    if word.len() == 36 && word.chars().all(is_session) {
        return "SESSION".to_owned();
    }
    word.to_owned()
}

/// Returns true if the output matches the expected lines.
fn matches(expected: &[String], found: &[String]) -> bool {
    let Some((first, rest)) = expected.split_first() else {
        return found.is_empty();
    };
    if first == "…" {
        return (0..=found.len()).any(|skipped| matches(rest, &found[skipped..]));
    }
    found
        .split_first()
        .is_some_and(|(line, others)| shape(first) == shape(line) && matches(rest, others))
}

/// Returns the page with the actual output.
fn blessed(page: &str, steps: &[Step], outputs: &[Vec<String>]) -> String {
    let lines: Vec<&str> = page.lines().collect();
    let (mut out, mut next) = (Vec::new(), 0);
    for (step, output) in steps.iter().zip(outputs) {
        out.extend(lines[next..step.line].iter().map(|&line| line.to_owned()));
        let same = matches(&step.expected, output);
        out.extend(if same { &step.expected } else { output }.iter().cloned());
        next = step.line + step.expected.len();
    }
    out.extend(lines[next..].iter().map(|&line| line.to_owned()));
    out.join("\n") + "\n"
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns the pages with transcripts at the top of the repository and below `docs`.
fn pages() -> Vec<String> {
    let top = fs::read_dir(repository()).expect("lists");
    let top = top.map(|entry| PathBuf::from(entry.expect("an entry").file_name()));
    let docs = souverain_tests::program::tree(&repository().join("docs")).into_keys();
    top.chain(docs.map(|page| Path::new("docs").join(page)))
        .map(|page| page.display().to_string())
        .filter(|page| page.ends_with(".md"))
        .filter(|page| !steps(&fs::read_to_string(repository().join(page)).expect(page)).is_empty())
        .collect()
}

fn check_page(page: &str, home: &Path, variables: &[(&str, String)]) {
    let file = repository().join(page);
    let text = fs::read_to_string(&file).expect(page);
    let steps = steps(&text);
    assert!(!steps.is_empty(), "{page} has no transcript");
    let outputs = run(&steps, home, variables);
    if std::env::var_os("BLESS").is_some() {
        return fs::write(&file, blessed(&text, &steps, &outputs)).expect("writes");
    }
    for (step, output) in steps.iter().zip(&outputs) {
        assert!(
            matches(&step.expected, output),
            "{page}: {}\nexpected:\n{}\nfound:\n{}",
            step.command,
            step.expected.join("\n"),
            output.join("\n")
        );
    }
}

#[test]
fn transcripts_in_pages_match_the_output() {
    let pages = pages();
    assert!(pages.iter().any(|page| page == "docs/fr/start.md"));
    for page in pages.iter().filter(|&page| page != PAGE_WITH_BUCKET) {
        let home = tempfile::tempdir().expect("a temporary directory");
        check_page(page, home.path(), &[]);
    }
}

#[test]
fn transcripts_with_a_bucket_match_the_output() {
    let server = souverain_tests::s3::S3::start();
    server.create_bucket("backups", true);
    let home = tempfile::tempdir().expect("a temporary directory");
    fs::copy(server.credentials(), home.path().join("s3.env")).expect("copies");
    check_page(
        PAGE_WITH_BUCKET,
        home.path(),
        &[("AWS_ENDPOINT_URL", server.endpoint())],
    );
}

#[test]
fn parses_and_updates_transcripts() {
    let page = "text\n```console\n$ a \\\n> b\none 12 KiB\n$ c\n```\n```sh\n$ not run\n```\n";
    let found = steps(page);
    let commands: Vec<_> = found.iter().map(|s| s.command.as_str()).collect();
    assert_eq!(commands, ["a \\\nb", "c"]);
    let lines = |text: &str| text.lines().map(str::to_owned).collect::<Vec<_>>();
    let same = [lines("one 7.5 MiB"), lines("")];
    assert_eq!(blessed(page, &found, &same), page);
    let other = [lines("two"), lines("three")];
    assert_eq!(
        blessed(page, &found, &other),
        page.replace("one 12 KiB", "two")
            .replace("$ c\n", "$ c\nthree\n")
    );
}

#[test]
fn shapes_ignore_only_values_that_vary() {
    let lines = |text: &str| text.lines().map(str::to_owned).collect::<Vec<_>>();
    assert!(matches(
        &lines("cid bafyabc, 12.5 KiB\n…\nend"),
        &lines("cid bafyxyz, 3 MiB\nmore\nmore\nend")
    ));
    assert!(matches(
        &lines(r#"{"cid":"bafyabc","bytes":12}"#),
        &lines(r#"{"cid":"bafyxyz","bytes":3456}"#)
    ));
    assert!(matches(
        &lines("session 01a2077d-14fd-7631-b41d-d56746fdda46"),
        &lines("session 01a2077d-0679-713a-9e13-8bdc7d0ee356")
    ));
    assert!(matches(
        &lines("by 12D3KooWL5W6 for age1qq7"),
        &lines("by 12D3KooWLvbafyTWage1x for age1qbafkq")
    ));
    assert!(!matches(&lines("cid bafyabc"), &lines("cid none")));
    assert!(!matches(&lines("a"), &lines("a\nb")));
    assert!(!matches(&lines("a\nb"), &lines("a")));
}
