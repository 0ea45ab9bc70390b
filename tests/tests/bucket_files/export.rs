//! Exports of a bucket.

use std::sync::atomic::{AtomicBool, Ordering};

use souverain_tests::{
    loopback,
    program::noise,
    s3_proxy::{error, line},
};

use super::{Lab, SERVER};

/// Size of an object that needs several requests to be read, and to be written.
const LARGE: usize = (9 << 20) + 5;

#[test]
fn objects_come_back_with_their_types_and_metadata() {
    let lab = Lab::new("files-round");
    let headers = [
        ("content-type", "image/png"),
        ("cache-control", "max-age=60"),
        ("x-amz-meta-owner", "ada lovelace"),
    ];
    let large = noise(1, LARGE);
    lab.put_with("up/a/logo.png", &headers, b"logo");
    lab.put_with("up/large", &headers, &large);
    lab.put("up/a-b/caf%C3%A9%20%2B%2541", "odd");
    lab.put("up/empty", "");
    lab.put("upper", "outside");
    lab.ok("export @/up --dry-run");
    assert!(lab.home.snapshot_cids().is_empty());
    lab.ok("export @/up/");
    assert_eq!(lab.home.ok(&["dump", "latest", "a/logo.png"]), "logo");
    let files = lab.restored("back");
    let names = ["a-b/café +%41", "a/logo.png", "empty", "large"];
    assert_eq!(Vec::from_iter(files.keys()), names);
    assert!(files["large"] == large);

    lab.ok("import latest --into @/direct");
    lab.ok("migrate latest --into @/migrated");
    // The attributes survive a directory.
    lab.home.ok(&["export", "back"]);
    lab.ok("import latest --into @/indirect");
    for prefix in ["direct", "migrated", "indirect"] {
        let expected = names.map(|name| format!("{prefix}/{name}"));
        assert_eq!(lab.keys(&format!("{prefix}/")), expected);
        assert!(lab.get(&format!("{prefix}/large")) == large);
        for (name, value) in headers {
            for key in ["a/logo.png", "large"] {
                let found = lab.head(&format!("{prefix}/{key}"));
                assert!(found.contains(&format!("{name}: {value}\r")), "{found}");
            }
        }
    }
}

#[test]
fn only_changed_objects_are_read_again() {
    let lab = Lab::new("files-again");
    for number in 0..40 {
        lab.home
            .write(&format!("in/{}/{number}", number % 3), [b'x'; 9]);
    }
    lab.home.ok(&["export", "in"]);
    lab.ok("import latest --into @/up");
    let first = lab.ok("export @/up");
    assert_eq!(lab.fetched().len(), 40);
    lab.ok("export @/up");
    let requests = lab.proxy.take_requests();
    let is_listing = |line: &String| line.contains("list-type=2");
    assert!(requests.iter().all(is_listing), "{requests:?}");

    lab.put("up/1/7", [b'y'; 9]);
    let last = lab.ok("export @/up");
    assert_eq!(lab.fetched(), ["up/1/7"]);
    let diff = lab.home.ok(&["diff", &first, &last]);
    assert!(diff.contains("1/7") && !diff.contains("1/4"), "{diff}");
    let files = lab.restored("back");
    assert_eq!((files.len(), &files["1/7"][..]), (40, &[b'y'; 9][..]));
    lab.ok("export @/up --reread");
    assert_eq!(lab.fetched().len(), 40);
}

#[test]
fn excluded_objects_and_own_copies_are_not_read() {
    let lab = Lab::new("files-chosen");
    for key in ["keep", "a.log", "tmp/x", "deep/y", "cache/z"] {
        lab.put(key, "x");
    }
    lab.put("big", [0; 2000]);
    let tag = "Signature: 8a477f597d28d172789f06886806bc55";
    lab.put("cache/CACHEDIR.TAG", tag);
    lab.ok("copy add vault @/copies");
    lab.home.write("list", "keep\r\nmissing\r\n");
    let listed = lab.run("export @ --files-from list").incomplete();
    listed.assert_stderr_has("./missing is in the list of files");
    lab.home.ok(&["copy", "latest", "--to", "vault"]);
    assert_eq!(Vec::from_iter(lab.restored("listed").keys()), ["keep"]);

    let rules =
        "--exclude *.log --exclude tmp/ --exclude @/deep --exclude-larger-than 1K --exclude-caches";
    let exported = lab.run(&format!("export @ {rules}")).succeeded();
    exported.assert_stderr_has("holds the copies of this node");
    let files = lab.restored("back");
    assert_eq!(Vec::from_iter(files.keys()), ["cache/CACHEDIR.TAG", "keep"]);
    let copies = lab.keys("copies/");
    let folder = copies[0].split('/').nth(1).expect("the folder of the node");
    lab.run(&format!("export @/copies/{folder}"))
        .failed(1, "holds the copies of this node");
    lab.run("import latest --into @ --replace --yes")
        .failed(1, "would delete the copies of this node");
    assert_eq!(lab.keys("copies/"), copies);
}

#[test]
fn objects_that_change_after_the_listing_are_read_anew_or_reported() {
    let lab = Lab::new("files-moving");
    for key in ["up/changed", "up/gone", "up/same"] {
        lab.put(key, "old");
    }
    lab.put("up/torn", noise(1, LARGE));
    let is_listed = AtomicBool::new(false);
    lab.proxy.answer(move |request, forward| {
        let range = request.headers().get("range");
        if range.is_some_and(|range| range.as_bytes().starts_with(b"bytes=8")) {
            return error(412, "PreconditionFailed");
        }
        if range.is_some() && !is_listed.swap(true, Ordering::Relaxed) {
            SERVER.request("PUT", "/files-moving/up/changed", &[], b"much newer");
            SERVER.request("DELETE", "/files-moving/up/gone", &[], b"");
        }
        forward()
    });
    let exported = lab.run("export @/up").incomplete();
    exported.assert_stderr_has("./gone vanished before it was read");
    exported.assert_stderr_has("./torn changed while it was read, and has zeros from byte 8388608");
    let files = lab.restored("back");
    assert_eq!(Vec::from_iter(files.keys()), ["changed", "same", "torn"]);
    assert_eq!(files["changed"], b"much newer");

    lab.proxy.forward_all();
    lab.ok("export @/up");
    assert!(lab.restored("whole")["torn"] == noise(1, LARGE));
}

#[test]
fn refusals_name_their_cause_and_leave_no_snapshot() {
    let lab = Lab::new("files-refused");
    lab.put("up/open", "1");
    lab.put("up/secret", "2");
    lab.run("export @/u").failed(1, "there are no objects");
    lab.run("export @//up").failed(1, "not the address");
    let closed = format!("http://{}", loopback::closed());
    let words = ["export", "s3://key:hunter2@b", "--endpoint", &closed];
    let output = lab.home.run(&words).failed(1, "not the address");
    assert!(!output.stderr.contains("hunter2"));
    lab.proxy.refuse(&["list-type"], 403, "AccessDenied");
    lab.run("export @/up").failed(1, "s3:ListBucket");
    // No option turns a failing server into missing files.
    lab.proxy.refuse(&["/up/secret"], 503, "SlowDown");
    lab.run("export @/up --skip-unreadable").failed(1, "503");
    lab.proxy.refuse(&["/up/secret"], 403, "AccessDenied");
    lab.run("export @/up").failed(1, "s3:GetObject");
    assert!(lab.home.snapshot_cids().is_empty());

    let skipped = lab.run("export @/up --skip-unreadable").incomplete();
    skipped.assert_stderr_has("./secret cannot be read, and is left out");
    lab.run("import latest --into @/up --replace --yes")
        .failed(1, "would delete \"secret\"");
    assert_eq!(lab.get("up/secret"), b"2");

    let has_failed = AtomicBool::new(false);
    lab.proxy.answer(move |request, forward| {
        match line(request).contains("/up/secret") && !has_failed.swap(true, Ordering::Relaxed) {
            true => error(500, "InternalError"),
            false => forward(),
        }
    });
    lab.ok("export @/up");
    assert_eq!(lab.restored("back")["secret"], b"2");
}

#[test]
fn drill_compares_with_the_live_bucket() {
    let lab = Lab::new("files-drill");
    for key in ["up/same", "up/d/changed", "up/gone"] {
        lab.put(key, "old");
    }
    lab.ok("export @/up");
    lab.put("up/d/changed", "new");
    lab.put("up/added", "new");
    SERVER.request("DELETE", "/files-drill/up/gone", &[], b"");
    let endpoint = lab.proxy.endpoint();
    let variables = [
        ("AWS_ACCESS_KEY_ID", "full"),
        ("AWS_SECRET_ACCESS_KEY", "full-s3cret"),
        ("AWS_ENDPOINT_URL", &endpoint),
    ];
    let drill = lab.home.run_with(&variables, &["drill", "latest"]);
    let drill = drill.succeeded();
    let text = drill.stdout + &drill.stderr;
    for name in ["d/changed", "added", "gone"] {
        assert!(text.contains(name), "{text}");
    }
}
