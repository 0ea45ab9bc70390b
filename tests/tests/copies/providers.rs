//! Behaviour that providers of S3 document. A proxy adds what the real server lacks.

use std::{fs, ops::Deref};

use souverain_tests::{
    program::{CommandOutput, Sandbox, tree},
    s3_proxy::{S3Proxy, error, line},
};

use super::{
    bucket::{SERVER, versions},
    copies, copy, export, states,
};

/// Home with the holder `vault`, which it reaches through a proxy.
struct Proxied {
    home: Sandbox,
    proxy: S3Proxy,
    bucket: &'static str,
}

#[derive(PartialEq)]
enum Kind {
    Plain,
    Versioned,
    Lockable,
}

impl Deref for Proxied {
    type Target = Sandbox;

    fn deref(&self) -> &Sandbox {
        &self.home
    }
}

impl Proxied {
    /// Does not add the holder yet.
    fn new(bucket: &'static str, kind: &Kind) -> Self {
        SERVER.create_bucket(bucket, *kind == Kind::Lockable);
        let (home, proxy) = (Sandbox::new(), S3Proxy::start(SERVER.address()));
        let this = Self {
            home,
            proxy,
            bucket,
        };
        if *kind == Kind::Versioned {
            this.keep_versions();
        }
        this
    }

    /// Adds the holder, and copies two snapshots that share their large file.
    fn with_copies(&self, options: &[&str]) -> [String; 2] {
        let added = self.add(options).succeeded();
        assert!(!added.stderr.contains("Warning"), "{added:?}");
        [(1, 100_000), (2, 100)].map(|(number, len)| {
            let cid = export(self, number, len);
            copy(self, &cid, "vault");
            cid
        })
    }

    fn keep_versions(&self) {
        let body = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        let path = format!("/{}?versioning=", self.bucket);
        assert_eq!(SERVER.request("PUT", &path, &[], body).0, 200);
    }

    fn add(&self, options: &[&str]) -> CommandOutput {
        self.run_on_bucket(self, &["copy", "add", "vault"], options)
    }

    fn recover(&self, on: &Sandbox, options: &[&str]) -> CommandOutput {
        let identity = self.home().join("identity.txt");
        let command = ["recover", "-i", identity.to_str().expect("UTF-8"), "--from"];
        self.run_on_bucket(on, &command, options)
    }

    /// Asserts that `latest` has the files of the last export, and returns the warnings.
    fn recovers_latest(&self) -> String {
        let bare = Sandbox::empty();
        let recovered = self.recover(&bare, &["--into", "restored"]).succeeded();
        assert_eq!(tree(&bare.path("restored")), tree(&self.path("data")));
        recovered.stderr
    }

    fn run_on_bucket(&self, on: &Sandbox, command: &[&str], options: &[&str]) -> CommandOutput {
        let (address, endpoint) = (format!("s3://{}", self.bucket), self.proxy.endpoint());
        let credentials = SERVER.credentials();
        let credentials = credentials.to_str().expect("UTF-8");
        let access = [
            &address,
            "--endpoint",
            &endpoint,
            "--credentials",
            credentials,
        ];
        on.run(&[command, &access, options].concat())
    }

    /// Returns the key of each version that contains a text.
    fn keys(&self, text: &str) -> Vec<String> {
        let keys = versions(self.bucket).into_iter().map(|(key, _)| key);
        keys.filter(|key| key.contains(text)).collect()
    }

    fn send(&self, method: &str, key: &str, body: &[u8]) {
        let (status, _) = SERVER.request(method, &format!("/{}/{key}", self.bucket), &[], body);
        assert!(status < 300, "{method} {key}: {status}");
    }

    fn forget_all(&self, cids: &[String]) -> String {
        let cids = Vec::from_iter(cids.iter().map(String::as_str));
        let forget = [&["forget", "--all", "--yes"], &cids[..]].concat();
        self.run(&forget).succeeded().stderr
    }
}

#[test]
fn nightly_copy_needs_six_requests() {
    for (bucket, kind, options) in [
        ("nightly", Kind::Versioned, &[][..]),
        (
            "nightly-locked",
            Kind::Lockable,
            &["--keep-at-least", "30d"],
        ),
    ] {
        let home = Proxied::new(bucket, &kind);
        home.with_copies(options);
        let cid = export(&home, 3, 100);
        drop(home.proxy.take_requests());
        copy(&home, &cid, "vault");
        let requests = home.proxy.take_requests();
        assert_eq!(requests.len(), 6, "{requests:?}");
    }
}

#[test]
fn archived_files_are_reported_and_sent_again() {
    let home = Proxied::new("archived", &Kind::Plain);
    let [_, new] = home.with_copies(&[]);
    home.proxy
        .refuse(&["GET ", &new], 403, "InvalidObjectState");
    assert!(
        home.recovers_latest()
            .contains(&format!("{new}.json: the file is archived"))
    );

    let archived = home.keys(".car");
    home.proxy.answer(move |request, forward| {
        let is_archived = archived.iter().any(|key| line(request).contains(key));
        match request.method() == "GET" && is_archived {
            true => error(403, "InvalidObjectState"),
            false => forward(),
        }
    });
    home.recover(&Sandbox::empty(), &["--into", "restored"])
        .failed(3, ".car: the file is archived");
    let drill = home.run(&["drill", "latest", "--from", "vault"]);
    assert!(
        drill.code != Some(0) && format!("{drill:?}").contains("is archived"),
        "{drill:?}"
    );
    let test = home.run(&["copy", "test"]).failed(3, "complete again");
    assert!(test.stdout.contains("is archived"), "{test:?}");
    home.recovers_latest();
}

#[test]
fn unreadable_snapshot_prevents_latest_unless_the_bucket_dates_it_earlier() {
    let home = Proxied::new("undated", &Kind::Plain);
    home.add(&[]).succeeded();
    let old = export(&home, 1, 1000);
    copy(&home, &old, "vault");
    // This makes the next copy independent of the first.
    home.send("DELETE", &home.keys(".car")[0], b"");
    copy(&home, &export(&home, 2, 1000), "vault");
    home.proxy.refuse(&["GET ", &old], 403, "AccessDenied");
    let bare = Sandbox::empty();
    home.recover(&bare, &["--into", "restored"])
        .failed(1, &format!("{old}.json cannot be read"));
    home.proxy.answer(move |request, forward| {
        if line(request).contains(&old) {
            return error(403, "InvalidObjectState");
        }
        // The length stays the same.
        forward().map(|body| match line(request).contains("versions") {
            true => String::from_utf8_lossy(&body)
                .replace("<LastModified>20", "<LastModified>19")
                .into(),
            false => body,
        })
    });
    assert!(home.recovers_latest().contains("is archived"));
}

#[test]
fn recover_tries_other_versions_and_says_if_it_cannot() {
    let home = Proxied::new("hidden", &Kind::Versioned);
    let [_, new] = home.with_copies(&[]);
    let files = [home.keys(".car"), home.keys(".json")].concat();
    home.proxy
        .refuse(&["GET ", "versionId="], 403, "AccessDenied");
    assert!(!home.recovers_latest().contains("Warning"));
    assert!(
        home.add(&[])
            .succeeded()
            .stderr
            .contains("s3:GetObjectVersion")
    );

    for key in &files {
        home.send("PUT", key, b"garbage");
    }
    home.proxy.forward_all();
    assert!(
        home.recovers_latest()
            .contains(&format!("{new}.json is damaged"))
    );
    home.ok(&["drill", "latest", "--from", "vault"]);
    for key in &files {
        home.send("DELETE", key, b"");
    }
    for (request, permission, code) in [
        ("versionId=", "s3:GetObjectVersion", 3),
        ("?versions", "s3:ListBucketVersions", 1),
    ] {
        home.proxy.refuse(&["GET ", request], 403, "AccessDenied");
        let failed = home
            .recover(&Sandbox::empty(), &[])
            .failed(code, permission);
        assert!(!failed.stderr.contains("found no snapshot"), "{failed:?}");
    }
    assert!(
        home.add(&[])
            .succeeded()
            .stderr
            .contains("s3:ListBucketVersions")
    );
}

#[test]
fn forget_deletes_the_versions_of_this_node_and_no_others() {
    let home = Proxied::new("versioned", &Kind::Plain);
    let [first, second] = home.with_copies(&[]);
    home.keep_versions();
    // The first answer to each upload gets lost, so the program repeats it.
    home.proxy.answer(|request, forward| {
        if request.method() == "PUT" {
            forward();
        }
        forward()
    });
    let third = export(&home, 3, 1000);
    copy(&home, &third, "vault");
    home.proxy.forward_all();
    let record = home.keys(&third).remove(0);
    home.send("PUT", &record, b"of somebody else");
    home.run(&["copy", "test"]).failed(3, "complete again");
    home.ok(&["copy", "test"]);
    assert_eq!(home.keys(&third).len(), 4);

    home.forget_all(&[first, second, third]);
    assert_eq!(home.keys(".car"), [""; 0]);
    assert_eq!(home.keys(".json"), [record.as_str()]);
    let left = SERVER.request("GET", &format!("/versioned/{record}"), &[], b"");
    assert_eq!(left.1, b"of somebody else");
    let (_, listing) = SERVER.request("GET", "/versioned?versions=", &[], b"");
    let listing = String::from_utf8_lossy(&listing);
    assert_eq!(home.keys("README").len(), 1, "{listing}");
    assert!(!listing.contains("<DeleteMarker>"), "{listing}");
}

#[test]
fn forget_says_if_it_can_only_hide_the_versions() {
    let home = Proxied::new("undeletable", &Kind::Versioned);
    let cids = home.with_copies(&[]);
    home.proxy
        .refuse(&["DELETE ", "versionId="], 403, "AccessDenied");
    assert!(
        home.add(&[])
            .succeeded()
            .stderr
            .contains("s3:DeleteObjectVersion")
    );
    assert!(home.forget_all(&cids).contains("s3:DeleteObjectVersion"));
    let (_, current) = SERVER.request("GET", "/undeletable?list-type=2", &[], b"");
    assert!(!String::from_utf8_lossy(&current).contains(".car"));
    assert_eq!(copies(&home).len(), 0);
}

#[test]
fn uploads_and_locks_have_a_signed_md5() {
    let home = Proxied::new("retained", &Kind::Lockable);
    let rule = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
        <Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    assert_eq!(
        SERVER
            .request("PUT", "/retained?object-lock=", &[], rule.as_bytes())
            .0,
        200
    );
    // The server checks the value.
    home.proxy.answer(|request, forward| {
        let signed = request.headers()["authorization"].to_str().expect("text");
        match request.method() == "PUT" && !signed.contains("content-md5") {
            true => error(400, "InvalidRequest"),
            false => forward(),
        }
    });
    assert!(
        home.add(&[])
            .succeeded()
            .stderr
            .contains("locks each new file")
    );
    let [old, new] = [1, 2].map(|number| export(&home, number, 1000));
    copy(&home, &old, "vault");
    home.forget_all(&[old]);
    assert!(copies(&home)[0]["kept_until"].is_string());
    home.add(&["--keep-at-least", "30d"]).succeeded();
    copy(&home, &new, "vault");
    home.recovers_latest();
}

#[test]
fn copy_add_tests_that_a_lock_can_be_extended() {
    let home = Proxied::new("unextended", &Kind::Lockable);
    let locked = ["--keep-at-least", "30d"];
    home.proxy
        .refuse(&["PUT ", "?retention"], 403, "AccessDenied");
    home.add(&locked).failed(1, "cannot extend the lock");
    home.proxy.answer(|request, forward| {
        match request.method() == "PUT" && line(request).contains("?retention") {
            true => error(200, ""),
            false => forward(),
        }
    });
    home.add(&locked).failed(1, "does not extend object locks");
    home.proxy
        .refuse(&["GET ", "versionId="], 403, "AccessDenied");
    home.add(&locked).failed(1, "s3:GetObjectVersion");
    assert_eq!(home.ok(&["copy", "list"]), "");
}

/// Cloudflare R2 names a version for each upload, and refuses every request about versions.
#[test]
fn works_where_versions_are_named_but_refused() {
    let home = Proxied::new("versionless", &Kind::Plain);
    home.proxy.answer(|request, forward| {
        if line(request).contains("versionId=") || line(request).contains("?versions") {
            return error(501, "NotImplemented");
        }
        let mut response = forward();
        let version = "7e64f1".parse().expect("a value");
        response.headers_mut().insert("x-amz-version-id", version);
        response
    });
    let cids = home.with_copies(&[]);
    home.ok(&["copy", "test", "--all"]);
    home.ok(&["drill", "latest", "--from", "vault"]);
    home.recovers_latest();
    assert!(!home.forget_all(&cids).contains("versions"));
    assert_eq!(home.keys("/").len(), 1);
}

#[test]
fn lost_permission_to_read_is_no_damage() {
    let home = Proxied::new("unread", &Kind::Plain);
    home.with_copies(&[]);
    home.proxy.refuse(&["GET /unread/"], 403, "AccessDenied");
    home.run(&["copy", "test"]).failed(1, "s3:GetObject");
    assert_eq!(states(&home), ["unconfirmed"; 2]);
}

#[test]
fn wrong_region_leads_to_the_right_one() {
    let home = Proxied::new("elsewhere", &Kind::Plain);
    for (status, code) in [
        (301, "PermanentRedirect"),
        (400, "AuthorizationHeaderMalformed"),
    ] {
        home.proxy.answer(move |_, _| {
            let mut response = error(status, code);
            let region = "eu-west-3".parse().expect("a value");
            response.headers_mut().insert("x-amz-bucket-region", region);
            response
        });
        home.add(&[]).failed(1, "--region eu-west-3");
        home.recover(&Sandbox::empty(), &[])
            .failed(1, "--region eu-west-3");
    }
}

#[test]
fn holder_keeps_the_profile_with_which_it_was_added() {
    SERVER.create_bucket("profiled", false);
    let home = Sandbox::new();
    fs::create_dir(home.path(".aws")).expect("a directory");
    let keys = fs::read_to_string(SERVER.credentials()).expect("credentials");
    let wrong = "[default]\naws_access_key_id = a\naws_secret_access_key = b";
    home.write(".aws/credentials", format!("{wrong}\n[backup]\n{keys}"));
    let mut add = home.command(&[
        "copy",
        "add",
        "vault",
        "s3://profiled",
        "--endpoint",
        &SERVER.endpoint(),
    ]);
    CommandOutput::of(add.env("AWS_PROFILE", "backup").output().expect("runs")).succeeded();
    copy(&home, &export(&home, 1, 1000), "vault");
    assert_eq!(states(&home), ["copied"]);
}

#[test]
fn wrong_credentials_are_no_missing_right_and_no_damage() {
    let home = Proxied::new("rotated", &Kind::Plain);
    for code in ["InvalidAccessKeyId", "SignatureDoesNotMatch"] {
        home.proxy.answer(move |_, _| error(403, code));
        home.add(&[]).failed(1, "the credentials are wrong");
        home.recover(&Sandbox::empty(), &[])
            .failed(1, "the credentials are wrong");
    }
}
