//! Nodes on other systems, and on disks with their limits.

mod emulated;
mod exfat;
mod machine;

use std::{collections::BTreeSet, fs, path::Path};

use souverain_tests::program::Sandbox;

/// Names that Windows refuses, or takes for another one of the list. Each file contains its name.
const HARD_NAMES: [&str; 14] = [
    // The substitute of `a:b`.
    "A_B~9F48B7E8",
    "CON",
    "con.a.b",
    "a:b",
    r"..\..\..\out",
    "end.",
    "end",
    "README",
    "readme",
    "Dir/a",
    "dir/a",
    "\u{e9}",
    "e\u{301}",
    "what?",
];

/// Gives the first tenant files and tables with such names. Returns the contents of the files.
fn add_hard_names(operator: &Sandbox) -> BTreeSet<String> {
    let long = format!("{0}/{0}/{0}", "long".repeat(30));
    let names = BTreeSet::from_iter(HARD_NAMES.map(str::to_owned).into_iter().chain([long]));
    for name in &names {
        operator.write(&format!("uploads/1/hard/{name}"), name);
    }
    for table in ["aux", r"..\up", "\u{c9}t", "\u{e9}t"] {
        let columns = "id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants";
        operator.sqlite(
            "app.db",
            &format!(r#"CREATE TABLE "{table}" ({columns}); INSERT INTO "{table}" VALUES (1, 1)"#),
        );
    }
    operator.ok(&["plan", "accept", "nightly", "--yes"]);
    names
}

/// Returns the contents of the files below a directory.
fn contents(directory: &Path) -> BTreeSet<String> {
    let entries = fs::read_dir(directory).expect("lists");
    let paths = entries.map(|entry| entry.expect("lists").path());
    let of_path = |path: std::path::PathBuf| match path.is_dir() {
        true => contents(&path),
        false => BTreeSet::from([fs::read_to_string(path).expect("reads")]),
    };
    paths.flat_map(of_path).collect()
}

/// Counts the files of tables in a folder.
fn tables(directory: &Path) -> usize {
    let entries = fs::read_dir(directory).expect("lists").flatten();
    entries
        .filter(|entry| entry.path().extension() == Some("csv".as_ref()))
        .count()
}
