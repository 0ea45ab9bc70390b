//! LibreOffice Calc, as a reader of workbooks.

use std::{collections::BTreeMap, fs, path::PathBuf};

use crate::child;

/// Saves each sheet as CSV in UTF-8, with the cells as they are shown, and with quotes around all texts.
const FILTER: &str = "csv:Text - txt - csv (StarCalc):44,34,76,1,,0,true,true,true,false,false,-1";

/// Opens workbooks, and returns each sheet as CSV under the name `FILE-SHEET`. Only cells with text have quotes.
#[must_use]
pub fn sheets(workbooks: &[PathBuf]) -> BTreeMap<String, String> {
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let out = scratch.path().join("out");
    // With a profile of its own, it does not pass the work to a LibreOffice that is already running.
    let profile = format!(
        "-env:UserInstallation=file://{}/profile",
        scratch.path().display()
    );
    let output = child::command("soffice")
        .args([&profile, "--headless", "--convert-to", FILTER, "--outdir"])
        .arg(&out)
        .args(workbooks)
        .env("HOME", scratch.path())
        .env("LC_ALL", "C.UTF-8")
        .output()
        .expect("LibreOffice is installed");
    assert!(output.status.success() && out.exists(), "{output:?}");
    let sheet = |entry: std::io::Result<fs::DirEntry>| {
        let path = entry.expect("reads").path();
        let name = path.file_stem().expect("a name").to_string_lossy();
        (name.into_owned(), fs::read_to_string(&path).expect("reads"))
    };
    fs::read_dir(out).expect("reads").map(sheet).collect()
}
