//! Restores into a bucket.

use std::{fs, os::unix::fs::FileExt};

use souverain_tests::{
    program::{noise, of_type},
    s3_proxy::line,
};

use super::{Lab, SERVER};

#[test]
fn existing_objects_need_merge_or_replace_which_stays_below_its_prefix() {
    let lab = Lab::new("files-existing");
    for key in ["up/a", "up/old/b", "up-2/c", "upper"] {
        lab.put(key, "old");
    }
    lab.home.write("in/a", "new");
    lab.home.write("in/d/e", "new");
    lab.home.ok(&["export", "in"]);
    let before = lab.keys("");
    lab.run("import latest --into @/up")
        .failed(1, "s3://files-existing/up is not empty");
    let would = lab.run("import latest --into @/up --replace --dry-run --json");
    let would = of_type(&would.succeeded().objects(), "would_delete");
    assert_eq!(
        (&would[0]["files"], &would[0]["bytes"]),
        (&2.into(), &6.into())
    );
    let asked = lab.run("import latest --into @/up --replace");
    assert_ne!(asked.code, Some(0));
    asked.assert_stderr_has("2 files (6 B) in s3://files-existing/up");
    assert_eq!((lab.keys(""), lab.get("up/a")), (before, b"old".into()));

    lab.ok("import latest --into @/up --merge");
    assert_eq!(lab.keys("up/"), ["up/a", "up/d/e", "up/old/b"]);
    assert_eq!(lab.get("up/a"), b"new");
    lab.ok("import latest --into @/up --replace --yes");
    assert_eq!(lab.keys(""), ["up-2/c", "up/a", "up/d/e", "upper"]);

    lab.home.sqlite("shop.db", "CREATE TABLE t (a)");
    lab.home.ok(&["export", "sqlite:shop.db"]);
    lab.run("import latest --into @/db")
        .failed(1, "takes only files");
}

#[test]
fn links_and_holes_become_what_a_bucket_can_hold() {
    let lab = Lab::new("files-kinds");
    let long = "n".repeat(150);
    lab.home.write("in/a", "content");
    lab.home.write(&format!("in/{long}"), "long");
    fs::hard_link(lab.home.path("in/a"), lab.home.path("in/b")).expect("links");
    fs::create_dir(lab.home.path("in/empty")).expect("creates");
    let sparse = fs::File::create(lab.home.path("in/sparse")).expect("creates");
    sparse.write_all_at(b"x", 1 << 20).expect("writes");
    sparse.set_len(2 << 20).expect("grows");
    lab.home.ok(&["export", "in"]);
    lab.ok("migrate latest --into @/up");
    lab.ok("export @/up");
    assert!(lab.restored("back") == lab.files("in"));
    assert!(lab.home.path("back/empty").is_dir());

    std::os::unix::fs::symlink("a", lab.home.path("in/link")).expect("links");
    lab.home.ok(&["export", "in"]);
    lab.run("import latest --into @/linked")
        .exited(3, "./link is a symbolic link, and is left out");
    let expected = ["a", "b", &long, "sparse"].map(|name| format!("linked/{name}"));
    assert_eq!(lab.keys("linked/"), expected);
}

#[test]
fn failure_says_what_stays_and_deletes_nothing() {
    let lab = Lab::new("files-failing");
    lab.put("up/old", "old");
    lab.home.write("in/a", "new");
    lab.home.write("in/large", noise(1, 9 << 20));
    lab.home.ok(&["export", "in"]);
    lab.proxy.refuse(&["partNumber=2"], 403, "AccessDenied");
    let failed = lab.run("import latest --into @/up --replace --yes");
    let failed = failed.failed(1, "s3:PutObject");
    failed.assert_stderr_has("stay; objects written: up to 1, deleted: up to 0");
    assert_eq!(lab.keys(""), ["up/a", "up/old"]);
    let uploads = String::from_utf8(lab.request("GET", "?uploads=")).expect("XML");
    assert!(!uploads.contains("<Upload>"), "{uploads}");

    lab.proxy.forward_all();
    lab.ok("import latest --into @/up --replace --yes");
    assert_eq!(lab.keys(""), ["up/a", "up/large"]);
}

#[test]
fn migrate_notices_an_object_that_differs() {
    let lab = Lab::new("files-differing");
    lab.home.write("in/a", "sent");
    lab.home.ok(&["export", "in"]);
    lab.proxy.answer(|request, forward| {
        let answer = forward();
        if line(request).starts_with("PUT") {
            SERVER.request("PUT", "/files-differing/up/a", &[], b"else");
        }
        answer
    });
    lab.run("migrate latest --into @/up")
        .failed(3, "differ from the snapshot");
}
