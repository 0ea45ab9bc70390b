//! A transaction keeps its locks while this process reads the files of the database.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    ops::ControlFlow,
    path::Path,
    process::{Command, Stdio},
};

use snapshot::source::SourceError;
use souverain_connectors::{SourceOptions, open_database, open_source};
use tables::database::{Database, Scan};

use crate::flow::{database, read_source, try_export};

const ROWS: &str = "CREATE TABLE t (a);
    INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000) SELECT hex(randomblob(50)) FROM n";
const DELETE: &str = "DELETE FROM t; PRAGMA wal_checkpoint(TRUNCATE)";

/// Returns a command for another process. The locks of this process do not stop its own connections.
fn sqlite3(path: &Path) -> Command {
    let mut command = Command::new("sqlite3");
    command.args(["-batch", "-init", "/dev/null"]).arg(path);
    command
}

fn begin(path: &Path) -> Result<Box<dyn Database>, SourceError> {
    open_database(format!("sqlite:{}", path.display()).as_ref())
}

fn count_rows(database: &mut dyn Database) -> Result<usize, SourceError> {
    let mut count = 0;
    database.read_rows(Scan::all(0), &mut |_| {
        count += 1;
        ControlFlow::Continue(())
    })?;
    Ok(count)
}

#[test]
fn transaction_outlasts_an_export_of_its_files_under_any_name() {
    for (mode, folder) in [
        ("WAL", "app"),
        ("WAL", "links"),
        ("DELETE", "app"),
        ("DELETE", "links"),
    ] {
        let directory = tempfile::tempdir().expect("a directory");
        let [app, links] = ["app", "links"].map(|name| directory.path().join(name));
        [&app, &links]
            .map(fs::create_dir)
            .into_iter()
            .for_each(|made| made.expect("creates"));
        let path = app.join("shop.db");
        drop(database(
            &path,
            &format!("PRAGMA journal_mode={mode}; {ROWS}"),
        ));
        let mut reader = begin(&path).expect("opens");
        for (number, file) in fs::read_dir(&app).expect("lists").enumerate() {
            let file = file.expect("an entry").path();
            fs::hard_link(file, links.join(number.to_string())).expect("links");
        }
        // The end of a second connection must not end the protection of the first.
        let second = begin(&path).expect("opens");
        let folder = directory.path().join(folder);
        let mut files = open_source(folder.as_ref(), 0, &SourceOptions::default()).expect("opens");
        read_source(&mut *files).expect("reads");
        drop((files, second));

        let writer = sqlite3(&path).arg(DELETE).output().expect("runs");
        assert!(writer.status.success(), "{writer:?}");
        assert_eq!(count_rows(&mut *reader).expect("reads"), 1000, "{mode}");
        drop(reader);
        assert!(
            sqlite3(&path)
                .arg(DELETE)
                .output()
                .expect("runs")
                .status
                .success()
        );
    }
}

#[test]
fn refuses_a_name_without_the_log_of_the_application() {
    let directory = tempfile::tempdir().expect("a directory");
    let [path, link] = ["shop.db", "link.db"].map(|name| directory.path().join(name));
    drop(database(&path, &format!("PRAGMA journal_mode=WAL; {ROWS}")));
    fs::hard_link(&path, &link).expect("links");
    let is_refusal =
        |error: SourceError| error.hint().is_some_and(|hint| hint.contains("hard link"));

    let mut application = sqlite3(&path);
    application.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut application = application.spawn().expect("starts");
    let input = application.stdin.as_mut().expect("piped");
    writeln!(input, "INSERT INTO t VALUES ('only in the log'); SELECT 1;").expect("writes");
    let mut output = BufReader::new(application.stdout.take().expect("piped"));
    output.read_line(&mut String::new()).expect("answers");
    assert!(try_export(&link).is_err_and(is_refusal));
    assert_eq!(
        try_export(&path).expect("reads").streams[1].meta.rows,
        Some(1001)
    );
    application.wait().expect("ends");

    // The application can also start later.
    let mut reader = begin(&link).expect("nobody else uses it");
    assert_eq!(count_rows(&mut *reader).expect("reads"), 1001);
    assert!(begin(&path).is_err_and(is_refusal));
    sqlite3(&path).arg(DELETE).output().expect("runs");
    assert!(count_rows(&mut *reader).is_err_and(is_refusal));
}
