//! Keys that are no paths. SeaweedFS cannot store them, so the proxy answers as S3 does.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use souverain_tests::s3_proxy::{Request, Response};

use super::Lab;

type Objects = BTreeMap<String, Vec<u8>>;

/// Number of objects in a page of a listing.
const PAGE_LEN: usize = 4;

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into()
}

fn list(objects: &Objects, query: &str) -> String {
    let value = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name));
    let prefix = decode(value("prefix=").expect("a prefix"));
    let start = value("continuation-token=").map_or(0, |token| token.parse().expect("a number"));
    let found = objects.iter().filter(|(key, _)| key.starts_with(&prefix));
    let end = start + PAGE_LEN;
    let is_truncated = found.clone().count() > end;
    let page = found.take(end).skip(start).map(|(key, data)| {
        let (key, size) = (utf8_percent_encode(key, NON_ALPHANUMERIC), data.len());
        let etag = blake3::hash(data);
        format!("<Contents><Key>{key}</Key><Size>{size}</Size><ETag>{etag}</ETag></Contents>")
    });
    format!(
        "<ListBucketResult><EncodingType>url</EncodingType><IsTruncated>{is_truncated}</IsTruncated>\
         <NextContinuationToken>{end}</NextContinuationToken>{}</ListBucketResult>",
        page.collect::<String>()
    )
}

fn answer(objects: &mut Objects, request: &Request) -> Response {
    let path = request.uri().path().strip_prefix("/files-keys/");
    let response = hyper::Response::builder();
    let (response, body) = match (request.method().as_str(), path.map(decode)) {
        ("GET", None) => {
            let query = request.uri().query().expect("a query");
            (response, list(objects, query).into())
        }
        ("GET" | "HEAD", Some(key)) => {
            let data = objects[&key].clone();
            let response = response.header("etag", blake3::hash(&data).to_string());
            (response.header("content-length", data.len()), data)
        }
        ("PUT", Some(key)) => {
            objects.insert(key, request.body().to_vec());
            (response, Vec::new())
        }
        other => panic!("{other:?}"),
    };
    response.body(body.into()).expect("valid headers")
}

#[test]
fn every_key_gets_a_safe_path_and_comes_back() {
    let lab = Lab::new("files-keys");
    let long = "é".repeat(300);
    let keys = [
        "",
        "a",
        "a/b",
        "a//b",
        "/lead",
        "end/",
        "a\nb\u{1}",
        "nul\0",
        " ",
        "%~",
        "a\\b?#+",
        &long,
    ];
    let stored = |key: &str| (format!("up/{key}"), format!("<{key}>").into_bytes());
    let mut objects = Objects::from(keys.map(stored));
    objects.insert("up/marker/".into(), Vec::new());
    let mut expected = objects.clone();
    objects.extend([stored("../x")]);
    let objects = Arc::new(Mutex::new(objects));
    let shared = objects.clone();
    (lab.proxy).answer(move |request, _| answer(&mut shared.lock().expect("no panic"), request));

    lab.ok("export @/up");
    let files = lab.restored("back");
    assert_eq!(files.len(), keys.len() + 1);
    assert_eq!(files["a/%~/b"], b"<a//b>");
    let imported = lab.run("import latest --into @/new/up").succeeded();
    imported.assert_stderr_has("have a part `.` or `..`");
    let dotted = files.keys().find(|path| path.starts_with("..%~"));
    expected.insert(format!("up/{}", dotted.expect("renamed")), b"<../x>".into());
    let found = objects.lock().expect("no panic").clone();
    let new = |(key, data): (String, Vec<u8>)| Some((key.strip_prefix("new/")?.to_owned(), data));
    assert_eq!(
        Objects::from_iter(found.into_iter().filter_map(new)),
        expected
    );
    lab.run("import latest --into @/up --replace --yes")
        .failed(1, "cannot delete \"../x\"");
}
