//! Buckets as holders, on a real S3 server.

use std::{fs, path::Path, sync::LazyLock};

use holders::copies::{Address, Environment, Options, Settings, packs::Finder};
use snapshot::{clock, progress::Progress};
use souverain_tests::{
    federation::wait_until,
    program::{Sandbox, noise},
    s3::S3,
};

use super::{copies, copy, export, later, restore, states};

pub(crate) static SERVER: LazyLock<S3> = LazyLock::new(S3::start);

pub(super) fn options() -> Options {
    Options {
        credentials: Some(SERVER.credentials()),
        endpoint: Some(SERVER.endpoint()),
        ..Options::default()
    }
}

fn add_arguments(address: &str, credentials: &Path, more: &[&str]) -> Vec<String> {
    let (endpoint, credentials) = (SERVER.endpoint(), credentials.to_string_lossy());
    let words = [
        "copy",
        "add",
        "vault",
        address,
        "--endpoint",
        &endpoint,
        "--credentials",
        &credentials,
    ];
    words.iter().chain(more).map(ToString::to_string).collect()
}

fn with_bucket(address: &str, more: &[&str]) -> Sandbox {
    let home = Sandbox::new();
    home.ok(&add_arguments(address, &SERVER.credentials(), more));
    home
}

/// Returns the key and the id of each version in a bucket.
pub(super) fn versions(bucket: &str) -> Vec<(String, String)> {
    let (_, body) = SERVER.request("GET", &format!("/{bucket}?versions="), &[], b"");
    let body = String::from_utf8(body).expect("XML");
    let version = |text: &str| (element(text, "Key"), element(text, "VersionId"));
    body.split("<Version>").skip(1).map(version).collect()
}

fn element(text: &str, name: &str) -> String {
    let rest = text.split_once(&format!("<{name}>")).expect(name).1;
    rest.split('<').next().expect("a text").to_owned()
}

#[test]
fn attacker_with_the_home_and_its_credentials_destroys_no_locked_copy() {
    SERVER.create_bucket("attacked", true);
    let home = with_bucket("s3://attacked/shop", &["--keep-at-least", "30d"]);
    let cids = [1, 2].map(|number| export(&home, number, 200_000));
    for cid in &cids {
        copy(&home, cid, "vault");
    }
    home.ok(&["forget", &cids[0], &cids[1], "--all", "--yes", "--prune"]);
    later(60, &home, &["prune"]).succeeded();
    for (index, (key, id)) in versions("attacked").iter().enumerate() {
        let path = format!("/attacked/{key}");
        let bypass = [("x-amz-bypass-governance-retention", "true")];
        assert_eq!(
            SERVER
                .request("DELETE", &format!("{path}?versionId={id}"), &bypass, b"")
                .0,
            403
        );
        let forged = br#"{"v":1,"since":"2001-01-01T00:00:00Z","packs":[]}"#;
        assert_eq!(SERVER.request("PUT", &path, &[], forged).0, 200);
        if index % 2 == 0 {
            assert_eq!(SERVER.request("DELETE", &path, &[], b"").0, 204);
        }
    }
    restore("s3://attacked/shop", &options(), &[&cids[0], &cids[1]]).expect("the locked versions");
}

#[test]
fn new_copy_extends_the_locks_of_the_old_packs_that_it_uses() {
    SERVER.create_bucket("extended", true);
    let home = with_bucket("s3://extended", &[]);
    copy(&home, &export(&home, 1, 200_000), "vault");
    home.ok(&[
        "copy",
        "add",
        "vault",
        "s3://extended",
        "--keep-at-least",
        "30d",
    ]);
    assert!(copy(&home, &export(&home, 2, 100), "vault") < 100_000);
    let packs: Vec<_> = versions("extended")
        .into_iter()
        .filter(|(key, _)| key.ends_with(".car"))
        .collect();
    assert_eq!(packs.len(), 2);
    for (key, id) in packs {
        let (_, body) = SERVER.request(
            "GET",
            &format!("/extended/{key}?retention=&versionId={id}"),
            &[],
            b"",
        );
        let until = element(&String::from_utf8_lossy(&body), "RetainUntilDate");
        assert!(
            clock::now()
                .duration_until(until.parse().expect("a time"))
                .as_hours()
                > 30 * 24
        );
    }
    home.ok(&["copy", "test"]);
    assert!(
        copies(&home)
            .iter()
            .all(|copy| copy["kept_until"].is_string())
    );
}

/// Takes some seconds, because the clock of the server cannot be changed.
#[test]
fn prune_deletes_all_versions_after_their_locks_have_ended() {
    SERVER.create_bucket("expiring", true);
    let home = with_bucket("s3://expiring", &[]);
    let cid = export(&home, 1, 1000);
    let mut settings = Settings::list(&home.home()).expect("settings").remove(0);
    settings.options.keep_at_least = "8s".parse().ok();
    settings.save(&home.home()).expect("saves");
    copy(&home, &cid, "vault");
    home.ok(&["forget", &cid, "--all", "--yes"]);
    wait_until("the locks end", || {
        home.ok(&["prune"]);
        copies(&home).is_empty().then_some(())
    });
    assert!(
        versions("expiring")
            .iter()
            .all(|(key, _)| key.ends_with("README.txt"))
    );
}

#[test]
fn refuses_a_minimum_time_that_the_bucket_does_not_enforce() {
    SERVER.create_bucket("unlocked", false);
    let add = add_arguments(
        "s3://unlocked",
        &SERVER.credentials(),
        &["--keep-at-least", "30d"],
    );
    Sandbox::new()
        .run(&add)
        .failed(1, "does not enforce object locks");
}

#[test]
fn wrong_clock_fails_the_copy_and_says_why() {
    SERVER.create_bucket("skewed", true);
    let home = with_bucket("s3://skewed", &["--keep-at-least", "30d"]);
    let cid = export(&home, 1, 1000);
    later(1, &home, &["copy", &cid, "--to", "vault"]).failed(1, "the clock of the bucket differs");
    assert_eq!(states(&home), ["failed"]);
}

#[test]
fn works_without_the_permission_to_list() {
    SERVER.create_bucket("unlisted", false);
    let home = Sandbox::new();
    let added = home
        .run(&add_arguments(
            "s3://unlisted",
            &SERVER.credentials_without_list(),
            &[],
        ))
        .succeeded();
    added.assert_stderr_has("cannot list the bucket");
    let old = export(&home, 1, 200_000);
    copy(&home, &old, "vault");
    let (_, listing) = SERVER.request("GET", "/unlisted?list-type=2", &[], b"");
    let listing = String::from_utf8(listing).expect("XML");
    let mut keys = listing
        .split("<Contents>")
        .skip(1)
        .map(|file| element(file, "Key"));
    let pack = keys.find(|key| key.ends_with(".car")).expect("a pack");
    SERVER.request("DELETE", &format!("/unlisted/{pack}"), &[], b"");
    home.run(&["copy", "test"]).failed(3, "lost or damaged");
    let new = export(&home, 2, 100);
    assert!(copy(&home, &new, "vault") < 100_000);
    home.ok(&["forget", &old, "--yes"]);
    restore("s3://unlisted", &options(), &[&new]).expect("a complete copy");
    let folder: Address = format!(
        "s3://unlisted/{}",
        pack.split('/').next().expect("a folder")
    )
    .parse()
    .expect("an address");
    let options = Options {
        credentials: Some(SERVER.credentials_without_list()),
        ..options()
    };
    let mut finder = Finder::open(
        &folder,
        &options,
        &Environment::default(),
        &Progress::default(),
    )
    .expect("opens");
    assert_eq!(
        finder
            .snapshots(Some(&new.parse().expect("a CID")))
            .expect("a record")
            .len(),
        1
    );
}

#[test]
fn two_nodes_and_foreign_files_share_a_bucket() {
    SERVER.create_bucket("shared", false);
    let [one, two] = [(); 2].map(|()| with_bucket("s3://shared/all", &[]));
    let cid = export(&one, 1, 200_000);
    one.ok(&["car", "export", &cid, &two.path("a.car").to_string_lossy()]);
    two.ok(&["car", "import", "a.car"]);
    let folder = Settings::list(&one.home())
        .expect("settings")
        .remove(0)
        .options
        .folder
        .expect("a folder");
    let foreign = [
        "all/holiday.jpg".to_owned(),
        format!("all/{folder}/packs/{}.car", "0".repeat(32)),
        format!("all/{folder}/snapshots/notes.json"),
        format!("all/other/snapshots/{cid}.json"),
    ];
    for key in &foreign {
        assert_eq!(
            SERVER
                .request("PUT", &format!("/shared/{key}"), &[], &noise(1, 100))
                .0,
            200
        );
    }
    for child in [&one, &two].map(|home| home.spawn(&["copy", &cid, "--to", "vault"])) {
        assert!(child.wait_with_output().expect("ends").status.success());
    }
    one.ok(&["forget", &cid, "--all", "--yes"]);
    two.ok(&["copy", "test", "--all"]);
    restore("s3://shared/all", &options(), &[&cid]).expect("the copy of the other node");
    for key in &foreign {
        assert_eq!(
            SERVER.request("GET", &format!("/shared/{key}"), &[], b"").0,
            200
        );
    }
}

#[test]
fn credentials_stay_out_of_errors_and_of_the_home() {
    use std::os::unix::fs::PermissionsExt;
    SERVER.create_bucket("private", false);
    let home = Sandbox::new();
    let file = home.path("s3.env");
    fs::write(
        &file,
        "AWS_ACCESS_KEY_ID=nobody\nAWS_SECRET_ACCESS_KEY=hunter2\n",
    )
    .expect("a file");
    for (mode, text) in [
        (0o644, "other users have access"),
        (0o600, "the access is denied"),
    ] {
        fs::set_permissions(&file, PermissionsExt::from_mode(mode)).expect("a mode");
        let failed = home
            .run(&add_arguments("s3://private", &file, &["-vv"]))
            .failed(1, text);
        assert!(!failed.stderr.contains("hunter2"), "{failed:?}");
    }
    let variables = fs::read_to_string(SERVER.credentials()).expect("credentials");
    let variables: Vec<_> = variables
        .lines()
        .filter_map(|line| line.split_once('='))
        .collect();
    let mut add = home.command(&["copy", "add", "vault", "s3://private"]);
    add.envs(variables.clone())
        .env("AWS_ENDPOINT_URL", SERVER.endpoint());
    assert!(add.output().expect("runs").status.success());
    let settings =
        fs::read_to_string(home.home().join("holders/vault/holder.json")).expect("settings");
    assert!(
        settings.contains(&SERVER.endpoint()) && !settings.contains(variables[1].1),
        "{settings}"
    );
}

#[test]
fn bare_machine_recovers_from_a_bucket() {
    SERVER.create_bucket("burned", true);
    let home = with_bucket("s3://burned/shop", &["--keep-at-least", "1d"]);
    let cid = export(&home, 1, 100_000);
    copy(&home, &cid, "vault");
    let (bare, endpoint) = (Sandbox::empty(), SERVER.endpoint());
    let files = [home.home().join("identity.txt"), SERVER.credentials()];
    let [identity, credentials] = files.each_ref().map(|path| path.to_str().expect("UTF-8"));
    let recover = |more: &[&str]| {
        let from = ["recover", "--from", "s3://burned/shop", "-i", identity];
        let access = ["--endpoint", &endpoint, "--credentials", credentials];
        bare.ok(&[&from[..], &access, more].concat())
    };
    assert!(recover(&[]).starts_with(&cid));
    assert!(recover(&["--into", "restored", "--cache", "cache"]).contains("\nrestored "));
    recover(&["--new-home"]);
    bare.ok(&["verify", &cid]);
    assert_eq!(states(&bare), ["copied"]);
}

#[test]
fn forged_date_in_a_record_does_not_count_as_a_lock() {
    SERVER.create_bucket("forged", true);
    let home = with_bucket("s3://forged", &["--keep-at-least", "1d"]);
    copy(&home, &export(&home, 1, 1000), "vault");
    home.ok(&["copy", "remove", "vault"]);
    let (record, _) = versions("forged")
        .into_iter()
        .find(|(key, _)| key.ends_with(".json"))
        .expect("a record");
    let path = format!("/forged/{record}");
    let text = String::from_utf8(SERVER.request("GET", &path, &[], b"").1).expect("JSON");
    SERVER.request(
        "PUT",
        &path,
        &[],
        text.replace(r#"until":"20"#, r#"until":"29"#).as_bytes(),
    );
    home.ok(&add_arguments(
        "s3://forged",
        &SERVER.credentials(),
        &["--keep-at-least", "30d"],
    ));
    home.ok(&["copy", "test"]);
    let (pack, id) = versions("forged")
        .into_iter()
        .find(|(key, _)| key.ends_with(".car"))
        .expect("a pack");
    let (_, body) = SERVER.request(
        "GET",
        &format!("/forged/{pack}?retention=&versionId={id}"),
        &[],
        b"",
    );
    let until = element(&String::from_utf8_lossy(&body), "RetainUntilDate");
    assert!(
        clock::now()
            .duration_until(until.parse().expect("a time"))
            .as_hours()
            > 30 * 24
    );
    assert_eq!(copies(&home)[0]["kept_until"], until);
}
