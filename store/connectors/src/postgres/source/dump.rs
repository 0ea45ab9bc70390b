//! Exports the schema: `pg_dump` reads it once, and `pg_restore` writes its sections as SQL.

use std::{
    borrow::Cow,
    env::consts::EXE_SUFFIX,
    io::{Read, Write},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
};

use snapshot::source::SourceError;

use super::{door::Door, error::failed, relay};
use crate::{
    fault::Fault,
    postgres::{charset::Charset, client::Client, failure::Failure},
};

/// Maximum size of a section of the schema in bytes of SQL.
const SCRIPT_SIZE_MAX: u64 = 64 << 20;
/// Maximum size of the archive, which has both sections, and statements that drop their objects.
const ARCHIVE_SIZE_MAX: u64 = 4 * SCRIPT_SIZE_MAX;
/// Maximum number of bytes to keep from the error output of a program.
const ERROR_TEXT_SIZE_MAX: u64 = 4 << 10;
/// Options that leave out what belongs to a server.
const PORTABLE: [&str; 4] = [
    "--no-tablespaces",
    "--no-publications",
    "--no-subscriptions",
    "--no-security-labels",
];
/// Directories in which distributions install each major version.
const INSTALLATIONS: [(&str, &str); 2] = [("/usr/lib/postgresql", ""), ("/usr", "pgsql-")];

const NOT_INSTALLED: &str = "pg_dump is not installed, or has no pg_restore beside it";

/// Schema as plain SQL, without the settings and psql commands of `pg_dump`.
pub(super) struct Schema {
    /// Types, tables, functions and views.
    pub(super) pre_data: String,
    /// Indexes, constraints, triggers and rules.
    pub(super) post_data: String,
    /// The whole schema, with owners and privileges.
    pub(super) with_grants: String,
}

/// Directory with a `pg_dump` and a `pg_restore` that support the version of the server.
#[derive(Debug)]
pub(super) struct Dumper {
    directory: PathBuf,
}

/// Fails if no schema can be read on this machine, whatever the version of the server.
pub(in crate::postgres) fn require_programs() -> Result<(), SourceError> {
    if !candidates().is_empty() {
        return Ok(());
    }
    let hint = "install PostgreSQL's client programs, or add their directory to PATH";
    let failure = Failure::new(NOT_INSTALLED, hint);
    Err(failed("cannot read the schema of a PostgreSQL database")(
        failure.with_fault(Fault::MissingProgram),
    ))
}

impl Dumper {
    /// Finds the oldest `pg_dump` that is not older than the server. Its output can be loaded into the same
    /// or a later server version.
    pub(super) fn find(server_major: u32) -> Result<Self, Failure> {
        let mut found = Vec::new();
        for directory in candidates() {
            match major_version(&directory) {
                // No other is better, and asking a wrapper for its version is slow.
                Some(major) if major == server_major => return Ok(Self { directory }),
                major => found.extend(major.map(|major| (major, directory))),
            }
        }
        found.sort_by_key(|(major, _)| *major);
        let newest = found.last().map(|(major, _)| *major);
        let hint = format!(
            "install PostgreSQL's client programs (Debian: postgresql-client-{server_major}), or add their directory to PATH"
        );
        found
            .into_iter()
            .find(|(major, _)| *major >= server_major)
            .map(|(_, directory)| Self { directory })
            .ok_or_else(|| match newest {
                None => Failure::new(NOT_INSTALLED, hint).with_fault(Fault::MissingProgram),
                Some(newest) => Failure::new(
                    format!("pg_dump {newest} is older than the server, which is {server_major}"),
                    hint,
                )
                .with_fault(Fault::MissingProgram),
            })
    }

    /// Returns the schema that the transaction of `client` sees.
    pub(super) fn run(&self, client: &mut Client) -> Result<Schema, Failure> {
        let archive = self.archive(client)?;
        let charset: &Charset = client.charset();
        let section = |options: &[&str]| {
            let mut command = self.command("pg_restore");
            command.arg("--file=-").args(options);
            let sql = capture(command, &archive, SCRIPT_SIZE_MAX)?;
            Ok::<_, Failure>(strip_settings(&with_unix_lines(&charset.decode(&sql))))
        };
        thread::scope(|scope| {
            let [pre_data, post_data] = ["--section=pre-data", "--section=post-data"]
                .map(|part| scope.spawn(move || section(&[part, "--no-owner", "--no-privileges"])));
            Ok(Schema {
                with_grants: section(&["--schema-only", "--no-comments"])?,
                pre_data: pre_data.join().expect("it does not panic")?,
                post_data: post_data.join().expect("it does not panic")?,
            })
        })
    }

    fn archive(&self, client: &mut Client) -> Result<Vec<u8>, Failure> {
        let (door, mut command) = (Door::open()?, self.command("pg_dump"));
        command
            .args([
                "--format=custom",
                "--compress=0",
                "--no-password",
                "--no-blobs",
            ])
            .args(["--section=pre-data", "--section=post-data"]);
        door.direct(&mut command)?;
        thread::scope(|scope| {
            let program = scope.spawn(|| capture(command, b"", ARCHIVE_SIZE_MAX));
            let served = relay::serve(&door, client, &|| program.is_finished());
            drop(door);
            let archive = program.join().expect("it does not panic");
            // The error of the server has a code and a hint.
            let served = served?;
            archive.or_else(|failure| served.and(Err(failure)))
        })
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(self.directory.join(program));
        crate::state_database::withhold(&mut command);
        for (name, _) in std::env::vars_os() {
            if name.as_encoded_bytes().starts_with(b"PG") {
                command.env_remove(name);
            }
        }
        command.env("LC_ALL", "C").args(PORTABLE);
        command
    }
}

/// Returns the directories of installed versions, and those in PATH, that have both programs. The former come first, because
/// Debian's `/usr/bin/pg_dump` is a wrapper that chooses a version by other rules.
fn candidates() -> Vec<PathBuf> {
    let mut found = Vec::new();
    let of_windows =
        std::env::var_os("ProgramFiles").map(|all| (Path::new(&all).join("PostgreSQL"), ""));
    let places = INSTALLATIONS.map(|(parent, prefix)| (PathBuf::from(parent), prefix));
    let places = places.into_iter().chain(of_windows);
    // On Windows, `/usr` is not absolute, and any user can create it.
    for (parent, prefix) in places.filter(|(parent, _)| parent.is_absolute()) {
        let entries = std::fs::read_dir(parent).into_iter().flatten().flatten();
        let versions =
            entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix));
        found.extend(versions.map(|entry| entry.path().join("bin")));
    }
    let path = std::env::var_os("PATH").unwrap_or_default();
    found.extend(std::env::split_paths(&path).flat_map(std::path::absolute));
    let programs = ["pg_dump", "pg_restore"].map(|name| format!("{name}{EXE_SUFFIX}"));
    found.retain(|directory| programs.iter().all(|name| directory.join(name).is_file()));
    found
}

fn major_version(directory: &Path) -> Option<u32> {
    let mut command = Command::new(directory.join("pg_dump"));
    crate::state_database::withhold(&mut command);
    let text = String::from_utf8(command.arg("--version").output().ok()?.stdout).ok()?;
    let version = text.split_once(") ")?.1;
    let digits = version.bytes().take_while(u8::is_ascii_digit).count();
    version[..digits].parse().ok()
}

/// Child process that is killed when dropped.
struct RunningProcess(Child);

impl Drop for RunningProcess {
    fn drop(&mut self) {
        // Both fail only if the process has already ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs a program, and returns at most `limit` bytes of output.
fn capture(mut command: Command, input: &[u8], limit: u64) -> Result<Vec<u8>, Failure> {
    let name = Path::new(command.get_program())
        .file_name()
        .unwrap_or_default();
    let name = name.to_string_lossy().into_owned();
    let broken = |error| Failure::plain(format!("cannot run {name}: {error}"));
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let child = command.stderr(Stdio::piped()).spawn().map_err(broken)?;
    thread::scope(|scope| {
        let mut running = RunningProcess(child);
        let mut stdin = running.0.stdin.take().expect("it is piped");
        let stdout = running.0.stdout.take().expect("it is piped");
        let mut stderr = running.0.stderr.take().expect("it is piped");
        // A program that does not read all of its input says why in its exit code.
        scope.spawn(move || stdin.write_all(input).is_ok());
        let error_text = scope.spawn(move || {
            let mut text = Vec::new();
            let kept = (stderr.by_ref().take(ERROR_TEXT_SIZE_MAX)).read_to_end(&mut text);
            // Read the rest too: otherwise the program would block on a full pipe.
            kept.and_then(|_| std::io::copy(&mut stderr, &mut std::io::sink()))
                .map(|_| text)
        });
        let mut output = Vec::new();
        stdout
            .take(limit + 1)
            .read_to_end(&mut output)
            .map_err(broken)?;
        if output.len() as u64 > limit {
            let message = format!("the schema is larger than {limit} bytes");
            return Err(Failure::plain(message));
        }
        if running.0.wait().map_err(broken)?.success() {
            return Ok(output);
        }
        let error_text = error_text.join().expect("reading does not panic");
        let error_text = String::from_utf8_lossy(&error_text.map_err(broken)?).into_owned();
        let error_text = error_text.trim().replace('\n', "; ");
        Err(Failure::plain(format!("{name} failed: {error_text}")))
    })
}

/// Takes back the carriage return that `pg_restore` of Windows writes before each line feed, also inside of strings.
fn with_unix_lines(text: &str) -> Cow<'_, str> {
    if text.starts_with("--\r\n") {
        return text.replace("\r\n", "\n").into();
    }
    text.into()
}

/// Removes everything that `pg_restore` writes around the schema: settings, which our scripts set themselves,
/// and the psql commands `\restrict` and `\unrestrict`.
fn strip_settings(text: &str) -> String {
    let Some(start) = text.find("\n--\n-- Name: ") else {
        return String::new();
    };
    // This setting belongs to the first table.
    let is_method = |line: &&str| {
        line.starts_with("SET default_table_access_method = ") && !line.ends_with(" heap;")
    };
    let method = text[..start].lines().find(is_method);
    let method = method.map(|line| format!("{line}\n\n")).unwrap_or_default();
    let body = &text[start + 1..];
    method
        + match body.rsplit_once("\n\\unrestrict ") {
            Some((body, key)) if key.trim().bytes().all(|b| b.is_ascii_alphanumeric()) => body,
            _ => body,
        }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_the_carriage_returns_of_a_schema_on_each_system() {
        let dump = "--\nCOMMENT ON TABLE t IS 'a\r\nb\nc\r';\n";
        assert_eq!(with_unix_lines(dump), dump);
        assert_eq!(with_unix_lines(&dump.replace('\n', "\r\n")), dump);
    }

    #[test]
    fn cuts_off_settings_and_psql_commands() {
        let body = "--\n-- Name: t; Type: TABLE\n--\n\nCREATE TABLE t (a text DEFAULT 'a\n\\unrestrict x');\n";
        let dump = format!(
            "--\n-- Dump\n--\n\n\\restrict aB1\n\nSET a = 1;\n\n{body}\n--\n\n\\unrestrict aB1\n\n"
        );
        assert_eq!(strip_settings(&dump), format!("{body}\n--\n"));
        assert_eq!(strip_settings(&format!("SET a = 1;\n\n{body}")), body);
        assert_eq!(
            strip_settings("\\restrict a\nSET a = 1;\n\\unrestrict a\n"),
            ""
        );
    }
}
