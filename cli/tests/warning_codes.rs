//! `docs/warnings.md` lists the code of every warning, and no others.

use std::{collections::BTreeSet, fs, path::Path};

/// Adds the codes in the calls of `warn` and `caution` below a path, without those in unit tests.
fn collect(path: &Path, codes: &mut BTreeSet<String>) {
    if let Ok(entries) = fs::read_dir(path) {
        return entries.for_each(|entry| collect(&entry.expect("reads").path(), codes));
    }
    if path.extension() != Some("rs".as_ref()) || path.ends_with("tests.rs") {
        return;
    }
    let text = fs::read_to_string(path).expect("reads");
    let text = text.split("\nmod tests {").next().unwrap_or_default();
    let calls = [".warn(", ".caution("].map(|call| text.split(call).skip(1));
    for arguments in calls.into_iter().flatten() {
        let first = arguments.split(',').next().unwrap_or_default().trim();
        if first.starts_with('"') {
            codes.insert(first.trim_matches('"').to_owned());
        } else {
            let is_passed_on = first == "code" || first.ends_with(".kind.code()");
            assert!(
                is_passed_on,
                "{}: write the code in the call: {first}",
                path.display()
            );
        }
    }
}

#[test]
fn page_lists_every_code() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let read = |file: &str| fs::read_to_string(root.join(file)).expect(file);
    let mut codes = BTreeSet::new();
    for sources in [
        "cli/src",
        "agent/common/src",
        "agent/operator/src",
        "agent/subscriber/src",
        "agent/operations/src",
        "agent/serve/src",
    ] {
        collect(&root.join(sources), &mut codes);
    }
    let kinds = read("protocol/src/manifest/warning.rs");
    let of_sources = kinds.split(" => \"").skip(1);
    codes.extend(of_sources.filter_map(|rest| Some(rest.split_once('"')?.0.to_owned())));

    // A round adds this one to the warnings of a tenant whose session has ended.
    let batch = read("agent/operator/src/run/deliver/batch.rs");
    let missed = batch.split("CHANGE_MISSED: &str = \"").skip(1);
    codes.extend(missed.filter_map(|rest| Some(rest.split_once('"')?.0.to_owned())));

    let page = read("docs/warnings.md");
    let rows = page.split("\n| `").skip(1);
    let listed: BTreeSet<_> = rows
        .filter_map(|row| Some(row.split_once('`')?.0.to_owned()))
        .collect();
    let differing: Vec<_> = codes.symmetric_difference(&listed).collect();
    assert!(
        differing.is_empty(),
        "the page and the code differ in {differing:?}"
    );
}
