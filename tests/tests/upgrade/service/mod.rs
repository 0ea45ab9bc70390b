//! The program continues the service that `tests/homes/make-service` has archived.

mod deliveries;
mod erasures;
mod formats;
mod server;

use std::{fs, process::Command, time::UNIX_EPOCH};

use serde_json::Value;
use souverain_tests::{
    program::{CommandOutput, Sandbox},
    running::RunningAgent,
    web::{Answer, curl},
};

use super::{OldHome, repository};

/// Time between the end of the archived service and the start of a test, by the clock of the program.
/// After exactly an hour, the server would not yet delete the expired token.
const PAUSE_S: i64 = 3660;
/// Text files that name the folder of the service. Its other files name it only in records of the past.
const FILES_WITH_PATHS: [&str; 5] = [
    "tenants/.server",
    "home/serve/last-start.toml",
    "home/plans/nightly.tenants",
    "home/plans.toml",
    "home/subjects/app.toml",
];

/// An unpacked archive, in a new folder and with a false clock.
struct OldService {
    files: Sandbox,
    folder: String,
    old_folder: String,
    clock_offset: String,
}

/// Today's server in the home of an [`OldService`].
struct Server<'a> {
    service: &'a OldService,
    process: RunningAgent,
}

impl OldService {
    /// Returns the service of each release.
    fn all() -> Vec<Self> {
        let files = fs::read_dir(repository().join("tests/homes")).expect("a folder");
        let services: Vec<_> = files
            .filter_map(|file| file.expect("an entry").file_name().into_string().ok())
            .filter(|name| name.ends_with(".service.tar.zst"))
            .map(|name| Self::unpack(name.trim_end_matches(".tar.zst")))
            .collect();
        assert!(!services.is_empty());
        services
    }

    fn unpack(name: &str) -> Self {
        let OldHome(files) = OldHome::unpack(name);
        let old_folder = files.read("expected/folder").trim().to_owned();
        let folder = files
            .path("")
            .canonicalize()
            .expect("exists")
            .display()
            .to_string();
        for file in FILES_WITH_PATHS {
            files.write(file, files.read(file).replace(&old_folder, &folder));
        }
        let ended: i64 = files.read("expected/time").trim().parse().expect("seconds");
        let now = UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
        let clock_offset = format!("{:+}", ended + PAUSE_S - now.cast_signed());
        Self {
            files,
            folder,
            old_folder,
            clock_offset,
        }
    }

    fn command(&self, line: &str) -> Command {
        let words = Vec::from_iter(line.split(' '));
        let mut command = self.files.command_at(&self.clock_offset, &words);
        command.env("NO_FAKE_STAT", "1");
        command
    }

    fn run(&self, line: &str) -> CommandOutput {
        CommandOutput::run(&mut self.command(line))
    }

    fn ok(&self, line: &str) -> String {
        self.run(line).succeeded().stdout
    }

    fn expected(&self, name: &str) -> String {
        self.files
            .read(&format!("expected/{name}"))
            .trim()
            .to_owned()
    }

    fn expected_json(&self, name: &str) -> Value {
        serde_json::from_str(&self.expected(name)).expect("JSON")
    }

    /// Asserts that a command prints all that it printed in the release.
    fn assert_prints(&self, line: &str, file: &str) {
        let parse = |line| serde_json::from_str::<Value>(line).expect("JSON");
        let printed = self.expected(file);
        let old: Value = printed.lines().map(parse).collect();
        let new = self.run(&format!("{line} --json")).succeeded().objects();
        assert_includes(&self.with_old_paths(&new.into()), &old, line);
    }

    fn with_old_paths(&self, value: &Value) -> Value {
        let text = value.to_string().replace(&self.folder, &self.old_folder);
        serde_json::from_str(&text).expect("JSON")
    }

    /// Returns one column of the table that a `dump` command names.
    fn column(&self, dump: &str, name: &str) -> Vec<Value> {
        let rows = self.run(&format!("{dump} --format jsonl")).succeeded();
        rows.objects().iter().map(|row| row[name].clone()).collect()
    }

    /// Starts the server on new ports. Subscribers need `--address`, because the test does not hold the stored ones.
    fn serve(&self) -> Server<'_> {
        // The archive is a copy, so its tokens wait.
        self.ok("tenant confirm-restore default --yes");
        Server {
            service: self,
            process: RunningAgent::run(&mut self.command("serve")),
        }
    }
}

impl Server<'_> {
    /// Sends a request with a token of the archive, and with options of `curl`.
    fn request(&self, token: &str, route: &str, options: &[&str]) -> Answer {
        let secret = self.service.files.read(&format!("tokens/{token}"));
        let header = format!("Authorization: Bearer {}", secret.trim());
        let url = self.process.url(&format!("/api/v1/{route}"));
        curl(&url, &[&["-H", &header], options].concat())
    }

    fn json(&self, token: &str, route: &str, options: &[&str]) -> Value {
        let answer = self.request(token, route, options);
        let body = String::from_utf8_lossy(&answer.body);
        assert_eq!(answer.status / 100, 2, "{route}: {body}");
        serde_json::from_str(&body).expect("JSON")
    }

    /// Starts a job, and waits until it has succeeded.
    fn job(&self, token: &str, route: &str, body: &str) {
        let job = self.json(token, route, &["-d", body]);
        let route = format!("jobs/{}", job["id"].as_str().expect("an id"));
        self.request(token, &format!("{route}/events"), &[]);
        let job = self.json(token, &route, &[]);
        assert_eq!(job["state"], "done", "{job:#}");
    }
}

/// Asserts that `new` is `old`, except for additional members of objects.
fn assert_includes(new: &Value, old: &Value, place: &str) {
    match (new, old) {
        (Value::Object(_), Value::Object(members)) => {
            for (name, member) in members {
                assert_includes(&new[name], member, &format!("{place}.{name}"));
            }
        }
        (Value::Array(new), Value::Array(old)) if new.len() == old.len() => {
            for (index, (new, old)) in new.iter().zip(old).enumerate() {
                assert_includes(new, old, &format!("{place}[{index}]"));
            }
        }
        _ => assert_eq!(new, old, "{place}"),
    }
}
