//! Downloads that resume, and the files that a reader needs beside a snapshot.

use std::fs;

use super::{Host, text};

impl Host {
    /// Runs curl for a path of the API with more arguments, and returns the status and the headers in lower case.
    pub(super) fn curl(&self, token: &str, path: &str, arguments: &str) -> String {
        self.write("header", &format!("Authorization: Bearer {token}"));
        let url = self.url(&format!("/api/v1/{path}"));
        let head = self.shell(&format!(
            "curl -sS --noproxy '*' -H @header -D - {arguments} '{url}'"
        ));
        head.to_lowercase()
    }

    fn bytes(&self, name: &str) -> Vec<u8> {
        fs::read(self.path(name)).expect("reads")
    }
}

/// Exports 12 MB that do not compress, and returns the path of the download and the file of `car export`.
fn exported(host: &Host) -> (String, Vec<u8>) {
    let mut noise = vec![0; 12_000_000];
    blake3::Hasher::new().finalize_xof().fill(&mut noise);
    host.sandbox.write("a/noise", noise);
    let cid = text(&host.job("'export','sources':['~/a']", "done")["snapshot"]);
    host.in_home("a", &format!("car export {cid} whole.car"));
    (
        format!("tenants/a/snapshots/{cid}/car"),
        host.bytes("whole.car"),
    )
}

#[test]
fn download_resumes_at_any_byte_and_each_transfer_is_logged() {
    let host = Host::new(&["a"], "");
    let (path, whole) = exported(&host);
    let (token, size) = (host.token("a", "download"), whole.len());
    let curl = |arguments: &str| host.curl(&token, &path, arguments);
    let head = curl("-o got");
    assert!(host.bytes("got") == whole);
    for line in [
        " 200 ",
        "accept-ranges: bytes",
        &format!("content-length: {size}\r"),
    ] {
        assert!(head.contains(line), "{head}");
    }
    let etag = head.lines().find_map(|line| line.strip_prefix("etag: "));
    let etag = etag.expect(&head);

    host.sandbox.write("got", &whole[..5_000_001]);
    let resumed = curl(&format!("-C - -H 'If-Range: {etag}' -o got"));
    let range = format!("content-range: bytes 5000001-{}/{size}", size - 1);
    assert!(
        resumed.contains(" 206 ") && resumed.contains(&range),
        "{resumed}"
    );
    assert!(host.bytes("got") == whole);
    for (range, bytes) in [
        ("0-0", 0..1),
        ("58-61", 58..62),
        ("1000-7000000", 1000..7_000_001),
        ("-3", size - 3..size),
    ] {
        assert!(curl(&format!("-r {range} -o got")).contains(" 206 "));
        assert!(host.bytes("got") == whole[bytes], "{range}");
    }
    assert!(curl("-r 5- -H 'If-Range: \"other\"' -o got").contains(" 200 "));
    assert!(host.bytes("got") == whole);

    // These send no byte of the file.
    let beyond = curl(&format!("-r {size}- -o got"));
    assert!(
        beyond.contains(" 416 ") && beyond.contains(&format!("bytes */{size}")),
        "{beyond}"
    );
    assert!(curl("-I -o got").contains(&format!("content-length: {size}\r")));
    assert_eq!(host.in_home("a", "log show --action serve").len(), 7);
}

#[test]
fn resumed_download_reads_no_segment_that_it_skips() {
    let host = Host::new(&["a"], "");
    let (path, whole) = exported(&host);
    let pack = host.shell("ls -S tenants/a/packs/*.car | head -n 1");
    let (mut packed, place) = (host.bytes(pack.trim()), 1_000_000);
    let sample = &whole[place..place + 32];
    let at = packed.windows(32).position(|bytes| bytes == sample);
    packed[at.expect("the pack has the block")] ^= 1;
    fs::write(host.path(pack.trim()), packed).expect("writes");

    host.curl(&host.admin, &path, "-r 11000000- -o end");
    assert!(host.bytes("end") == whole[11_000_000..]);
    let url = host.url(&format!("/api/v1/{path}"));
    host.shell(&format!(
        "if curl -s --noproxy '*' -H @header -o got {url}; then exit 1; fi"
    ));
}

#[test]
fn bundle_verifies_with_the_key_of_the_log_and_discloses_no_source() {
    let host = Host::new(&["a"], "");
    host.job("'export','sources':['~/a']", "done");
    let token = host.token("a", "log");
    let head = host.curl(&token, "tenants/a/log/bundle", "-o log.car");
    let key = text(&host.call_as(&token, "GET tenants/a/log/key").ok()["vkey"]);
    assert!(
        head.contains(&format!("souverain-log-key: {}", key.to_lowercase())),
        "{head}"
    );
    host.in_home("a", "log bundle own.car");
    // Each has its own time.
    assert_eq!(host.bytes("log.car").len(), host.bytes("own.car").len());
    assert!(!String::from_utf8_lossy(&host.bytes("log.car")).contains(&host.path("a")));
    host.cli(&format!("log verify log.car --vkey {key}"));
    host.call_as(
        &host.token("a", "read download"),
        "GET tenants/a/log/bundle",
    )
    .refused(403, "log");
}

#[test]
fn tenant_gets_only_the_erasures_of_its_own_home() {
    let host = Host::new(&["a", "b"], "");
    host.sandbox.sqlite(
        "a/shop.db",
        "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT); INSERT INTO users VALUES (7, 'alice@example.org')",
    );
    host.in_home("a", "subject map sqlite:a/shop.db");
    host.in_home("a", "subject erase alice@example.org --yes");
    host.in_home("a", "subject erasures own.txt");
    let list = host.call_as(&host.token("a", "download"), "GET tenants/a/erasures");
    assert_eq!(
        (list.status, list.body),
        (200, host.sandbox.read("own.txt"))
    );
    host.call_as(&host.token("b", "download"), "GET tenants/b/erasures")
        .refused(404, "no erasures");
    host.call_as(&host.token("a", "read"), "GET tenants/a/erasures")
        .refused(403, "download");
}
