//! Answers of providers and proxies that are not the plain truth.

use std::{collections::BTreeSet, sync::Mutex};

use souverain_tests::{
    program::noise,
    s3_proxy::{Request, Response, error, line},
};

use super::Lab;

/// Size of an object that is read and written in parts.
const LARGE: usize = (8 << 20) + 5;

fn header<'a>(request: &'a Request, name: &str) -> &'a str {
    let value = request.headers().get(name);
    value.map_or("", |value| value.to_str().expect("ASCII"))
}

/// Returns the last part of the key.
fn name(request: &Request) -> &str {
    request.uri().path().rsplit('/').next().expect("a part")
}

fn set(answer: &mut Response, name: &'static str, value: &str) {
    answer
        .headers_mut()
        .insert(name, value.parse().expect("a value"));
}

fn rewritten(mut answer: Response, change: impl FnOnce(&str) -> String) -> Response {
    answer.headers_mut().remove("content-length");
    answer.map(|body| change(&String::from_utf8_lossy(&body)).into())
}

/// Returns a function that is true for the first request with each method and target.
fn first_time() -> impl Fn(&Request) -> bool {
    let seen = Mutex::new(BTreeSet::new());
    move |request| seen.lock().expect("no panic").insert(line(request))
}

#[test]
fn passing_errors_are_repeated_for_sources_targets_and_holders() {
    let lab = Lab::new("files-passing");
    let document = "<Error><Code>InternalError</Code></Error>";
    lab.put("up/document", document);
    lab.put("up/empty", "");
    for (status, code) in [
        (400, "RequestTimeout"),
        (403, "RequestThrottled"),
        (200, "InternalError"),
    ] {
        let is_first = first_time();
        lab.proxy.answer(move |request, forward| {
            let can_fail = request.method() != "HEAD" || name(request) == "empty";
            if can_fail && is_first(request) {
                error(status, code)
            } else {
                forward()
            }
        });
        lab.ok("export @/up --reread --skip-unreadable");
        lab.ok(&format!("import latest --into @/{code}"));
        assert_eq!(lab.get(&format!("{code}/document")), document.as_bytes());
        assert_eq!(lab.get(&format!("{code}/empty")), b"");
        lab.ok(&format!("copy add v{status} @/{status}"));
    }
    lab.proxy
        .refuse(&["/up/empty"], 400, "KMS.ThrottlingException");
    lab.run("export @/up --reread --skip-unreadable")
        .failed(1, "Throttling");

    lab.home.write("in/large", vec![7; LARGE]);
    lab.home.ok(&["export", "in"]);
    let cut = [
        "<?xml version=\"1.0\"?>\n ",
        "<CompleteMultipartUploadResult>",
    ];
    let failures = Mutex::new(cut.into_iter().chain([document]));
    lab.proxy.answer(move |request, forward| {
        let completes = request.method() == "POST" && line(request).contains("uploadId");
        let failure = completes.then(|| failures.lock().expect("no panic").next());
        failure
            .flatten()
            .map_or_else(forward, |body| Response::new(body.into()))
    });
    lab.ok("import latest --into @/parts");
    assert!(lab.get("parts/large") == vec![7; LARGE]);
}

#[test]
fn objects_arrive_as_stored_despite_compression_and_weak_etags() {
    let lab = Lab::new("files-rewritten");
    let names = ["no-etag", "packed", "strict", "unpacked", "weak"];
    for name in names {
        lab.put(&format!("up/{name}"), name);
    }
    lab.proxy.answer(|request, forward| {
        assert!(!header(request, "authorization").contains("accept-encoding"));
        let mut answer = forward();
        let Some(etag) = answer.headers_mut().remove("etag") else {
            return answer;
        };
        if name(request) != "no-etag" {
            set(
                &mut answer,
                "etag",
                &format!("W/{}", etag.to_str().expect("ASCII")),
            );
        }
        match (
            name(request),
            header(request, "accept-encoding").contains("gzip"),
        ) {
            ("strict", _) if !header(request, "if-match").is_empty() => {
                error(412, "PreconditionFailed")
            }
            ("packed", true) | ("unpacked", false) | ("never", _) if request.method() == "GET" => {
                *answer.status_mut() = hyper::StatusCode::OK;
                answer.headers_mut().remove("content-range");
                rewritten(answer, |_| "in another encoding".into())
            }
            _ => answer,
        }
    });
    let exported = lab.run("export @/up").succeeded();
    assert!(!exported.stderr.contains("Warning"), "{exported:?}");
    assert_eq!(
        Vec::from_iter(lab.restored("back").into_values()),
        names.map(str::as_bytes)
    );
    lab.ok("copy add vault @/copies");
    lab.home.ok(&["copy", "latest", "--to", "vault"]);
    lab.home.ok(&["copy", "test"]);

    lab.put("up/never", "stored");
    lab.run("export @/up").failed(1, "as it is stored");
}

#[test]
fn bytes_that_contradict_their_md5_are_read_again_and_reported() {
    let lab = Lab::new("files-md5");
    for name in ["always", "kms", "once"] {
        lab.put(&format!("up/{name}"), "100");
    }
    lab.put("up/large", vec![b'1'; LARGE]);
    let is_first = first_time();
    lab.proxy.answer(move |request, forward| {
        let mut answer = forward();
        let kind = if name(request) == "kms" {
            "aws:kms"
        } else {
            "AES256"
        };
        set(&mut answer, "x-amz-server-side-encryption", kind);
        let is_wrong = match name(request) {
            "always" | "kms" => true,
            "once" | "large" => is_first(request),
            _ => false,
        };
        if is_wrong {
            rewritten(answer, |text| text.replacen('1', "9", 1))
        } else {
            answer
        }
    });
    let exported = lab.run("export @/up").incomplete();
    exported.assert_stderr_has("./always did not match the MD5");
    exported.assert_stderr_has("./large did not match the MD5");
    exported.assert_stderr_has("once\" did not match the MD5 in its ETag until");
    assert!(!exported.stderr.contains("kms did not"), "{exported:?}");
    assert_eq!(lab.home.incomplete(&["dump", "latest", "once"]), "100");

    lab.proxy.forward_all();
    let exported = lab.run("export @/up").succeeded();
    assert!(!exported.stderr.contains("MD5"), "{exported:?}");
    let files = lab.restored("back");
    assert!(files["always"] == b"100" && files["large"] == vec![b'1'; LARGE]);
}

#[test]
fn object_that_is_archived_after_its_export_can_be_skipped() {
    let lab = Lab::new("files-archived");
    for (seed, name) in (1..).zip(["md5", "parts", "readable"]) {
        lab.put(&format!("up/{name}"), noise(seed, 9000));
        lab.put(&format!("up/{name}.gone"), noise(seed + 9, 90_000));
    }
    // Without an MD5, an export fetches only the ranges that it lacks.
    let answer = |archived: &'static [&'static str]| {
        lab.proxy.answer(move |request, forward| {
            if request.method() == "GET" && archived.contains(&name(request)) {
                return error(403, "InvalidObjectState");
            }
            let mut answer = forward();
            if line(request).contains("list-type") {
                return rewritten(answer, |page| {
                    let (first, rest) = page.split_once("</ETag>").expect("an object");
                    let rest = rest
                        .replace("</ETag>", "</Old>")
                        .replace("<ETag>", "<ETag>a-2</ETag><Old>");
                    format!("{first}</ETag>{rest}")
                });
            }
            if name(request) != "md5" {
                set(&mut answer, "etag", "a-2");
            }
            answer
        });
    };
    answer(&[]);
    lab.ok("export @/up");
    answer(&["md5", "parts"]);
    let night = "export @/up --exclude *.gone --accept-smaller --purge-deleted now";
    lab.run(night).failed(1, "--skip-unreadable");
    let skipped = lab.run(&format!("{night} --skip-unreadable")).incomplete();
    skipped.assert_stderr_has("./md5 cannot be read, and is left out");
    skipped.assert_stderr_has("./parts cannot be read, and is left out");
    assert!(lab.restored("back") == [("readable".into(), noise(3, 9000))].into());
}

#[test]
fn cut_listing_is_continued_or_refused() {
    let lab = Lab::new("files-cut");
    lab.ok("copy add vault @/copies");
    // Pages of two objects, without a token.
    let cut = |page: &str| match page.match_indices("<Contents>").nth(2) {
        Some((at, _)) => {
            let objects = &page[page.find("<Contents>").expect("an object")..at];
            format!("<ListBucketResult><IsTruncated>true</IsTruncated>{objects}</ListBucketResult>")
        }
        None => page.to_owned(),
    };
    lab.proxy
        .answer(move |request, forward| match line(request) {
            line if line.contains("?versions") => error(501, "NotImplemented"),
            line if line.contains("list-type") => rewritten(forward(), cut),
            _ => forward(),
        });
    let roots = ["a", "b", "c"].map(|name| {
        lab.put(&format!("up/{name}"), name);
        let root = lab.ok("export @/up");
        lab.home.ok(&["copy", &root, "--to", "vault"]);
        root
    });
    assert_eq!(lab.restored("back").len(), 3);
    let listed = lab.ok("list --from @/copies");
    assert!(roots.iter().all(|root| listed.contains(root)), "{listed}");

    let stuck = "<IsTruncated>true</IsTruncated><Contents><Key>up/a</Key><Size>1</Size></Contents>";
    for (root, reason) in [
        ("ListBucketResult", "the listing is incomplete"),
        ("ListVersionsResult", "the listing is incomplete"),
        ("html", "not a listing"),
    ] {
        lab.proxy
            .answer(move |_, _| Response::new(format!("<{root}>{stuck}</{root}>").into()));
        lab.run("list --from @/copies").failed(1, reason);
        lab.run("export @/up").failed(1, reason);
    }
}
