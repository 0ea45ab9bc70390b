//! The program continues with the homes of earlier releases, which `tests/homes/make` has archived.

mod deliveries;
mod format1;
mod format1_keys;
mod interface;
mod plans;
mod rounds;
mod service;
mod shared_state;
mod snapshots;

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde_json::Value;
use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox, program},
    skip,
};

/// An unpacked archive of `tests/homes`.
struct OldHome(Sandbox);

impl OldHome {
    fn unpack(name: &str) -> Self {
        let archive = repository().join(format!("tests/homes/{name}.tar.zst"));
        let sandbox = Sandbox::empty();
        let mut tar = child::command("tar");
        tar.args(["--no-same-owner", "--warning=no-timestamp", "-xpf"])
            .arg(archive);
        let status = tar.current_dir(sandbox.path("")).status();
        assert!(status.expect("tar runs").success());
        // An upgrade keeps the files of a server, but unpacked ones would count as a restored backup.
        let tenants = fs::read_dir(sandbox.path("tenants")).into_iter().flatten();
        let homes = tenants.map(|home| home.expect("an entry").path());
        for home in homes.chain([sandbox.path("home/delivery/rounds")]) {
            let record = home.join("log/own/created");
            if record.exists() {
                fs::remove_file(record).expect("removes");
            }
        }
        Self(sandbox)
    }

    /// Runs a script, which must succeed, with the files at their original place.
    fn shell(&self, script: &str) -> CommandOutput {
        let is_root = rustix::process::geteuid().is_root();
        // The new mount hides a program that is below /srv.
        let prepare = r#"exec 9< "$1"; mount --bind "$0" /srv; cd /srv; souverain() { /proc/self/fd/9 "$@"; }"#;
        let output = skip::unshare(if is_root { "-m" } else { "-rm" })
            .args(["sh", "-ec"])
            .arg(format!("{prepare}\n{script}"))
            .args([self.0.path(""), program()])
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .envs([("HOME", "/srv"), ("SOUVERAIN_HOME", "/srv/home")])
            .output();
        CommandOutput::of(output.expect("unshare runs")).succeeded()
    }

    fn expected(&self, name: &str) -> String {
        fs::read_to_string(self.0.path("expected").join(name)).expect("the archive has this file")
    }

    /// Asserts that a command prints all fields that it printed in the old release. It may print new ones.
    fn assert_same_json(&self, command: &str, file: &str) {
        // A stored bundle is older than its promise.
        let is_audit = command.contains("log deliveries");
        let end = if is_audit { "|| [ $? = 4 ]" } else { "" };
        let mut objects = self
            .shell(&format!("souverain {command} --json {end}"))
            .objects();
        objects.retain(|object| object["type"] != "error");
        let expected = self.expected(file);
        assert_eq!(objects.len(), expected.lines().count(), "{command}");
        for (line, object) in expected.lines().zip(objects) {
            let old: Value = serde_json::from_str(line).expect("JSON");
            for (field, value) in old.as_object().expect("an object") {
                assert_eq!(object.get(field), Some(value), "{command}: {field}");
            }
        }
    }
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns the home of each release in the changelog, and that of a later build. A missing archive fails the test.
fn old_homes() -> Vec<OldHome> {
    let changelog = fs::read_to_string(repository().join("CHANGELOG.md")).expect("reads");
    let mut homes: Vec<_> = changelog
        .lines()
        .filter_map(|line| line.strip_prefix("## ")?.split(' ').next())
        .filter(|version| version.starts_with(|c: char| c.is_ascii_digit()))
        .map(|version| match version {
            "0.2.0" => OldHome::unpack("0.2.0-cce07c1d"),
            version => OldHome::unpack(version),
        })
        .collect();
    assert!(!homes.is_empty());
    homes.push(OldHome::unpack("0.2.0-55f0600f"));
    homes
}

#[test]
fn lists_and_verifies_what_an_earlier_release_wrote() {
    for home in old_homes() {
        home.assert_same_json("list", "list.jsonl");
        home.assert_same_json("log show", "log.jsonl");
        home.assert_same_json("token list", "tokens.jsonl");
        assert_eq!(home.shell("souverain share erasable").stdout, "public\n");
        home.shell(
            "souverain verify --all
            souverain copy test --all
            souverain verify audit.json
            souverain log show --details
            souverain --home nowhere log verify proof.txt --vkey $(cat expected/vkey)",
        );
    }
}

#[test]
fn restores_snapshots_of_an_earlier_release() {
    for home in old_homes() {
        let restored = home.shell(
            "souverain import nightly --into restored >&2
            diff -r files restored/files
            souverain recover --from ./disk -i home/identity.txt --into recovered >&2
            diff -r files recovered/files
            souverain dump latest:files~1 contract.txt
            souverain dump erasable record.txt
            sqlite3 restored/shop.sqlite 'SELECT email FROM users'",
        );
        // The earlier release erased the second user after the export.
        assert_eq!(restored.stdout, "first draft\ndiagnosis\nann@corp.test\n");
    }
}

#[test]
fn continues_the_plan_the_log_and_the_pseudonyms_of_an_earlier_release() {
    for home in old_homes() {
        // The archives grow older, and a long gap would stop `forget` and fail `status`.
        let run = home
            .shell("souverain run nightly --accept-gap --purge-deleted 36500d --json")
            .objects();
        let exported = run.iter().find(|object| object["type"] == "exported");
        let reused = exported.and_then(|object| object["segments_reused"].as_u64());
        assert!(reused > Some(0), "{run:?}");

        let masked = home.shell(
            "souverain anonymize sqlite:shop.sqlite --rules rules.toml --tag again >&2
            souverain dump again users --format csv",
        );
        let (rows, expected) = (masked.stdout.lines(), home.expected("masked.csv"));
        assert!(rows.eq(expected.lines().take(2)), "{masked:?}");

        home.shell(
            "souverain forget --tag nightly --keep-last 1 --prune --yes
            souverain verify --all
            souverain copy test --all
            souverain status
            souverain log verify",
        );
        assert_eq!(
            home.shell("souverain log vkey").stdout,
            home.expected("vkey")
        );
    }
}

#[test]
fn rules_keep_the_last_stored_snapshot_with_a_table_that_is_then_emptied() {
    let kept = OldHome::unpack("0.2.0-55f0600f").shell(
        r#"sqlite3 shop.sqlite "DELETE FROM users; CREATE TABLE events AS SELECT value FROM generate_series(1, 100)"
        souverain plan set nightly forget.keep-last=1 >&2
        souverain run nightly"#,
    );
    assert!(kept.stdout.contains("before a loss in users"), "{kept:#?}");
}

#[test]
fn rules_keep_the_stored_snapshots_that_a_home_without_its_key_cannot_count() {
    let home = OldHome::unpack("0.2.0-55f0600f");
    let kept = home.shell(
        r#"sqlite3 shop.sqlite "DELETE FROM users; CREATE TABLE events AS SELECT value FROM generate_series(1, 100)"
        souverain plan set nightly forget.keep-last=1 >&2
        mv "$SOUVERAIN_HOME/identity.txt" offline.txt
        souverain run nightly"#,
    );
    assert!(kept.stdout.contains("rows not counted"), "{kept:#?}");

    let accepted = home.shell("souverain run nightly --accept-smaller");
    assert!(
        !accepted.stdout.contains("rows not counted"),
        "{accepted:#?}"
    );
}
