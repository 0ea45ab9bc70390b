//! The HTTP gateway, with requests from `curl`, Kubo and attackers.

use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    os::unix::fs::FileExt,
    time::{Duration, Instant},
};

use cid::Cid;
use protocol::{block::check, car::Reader};
use souverain_tests::{
    kubo::Kubo,
    packs, part,
    program::{Sandbox, noise, note, tree},
    running::RunningAgent,
    web::{Answer, ScriptedServer, curl},
};

const RAW: &str = "application/vnd.ipld.raw";
const CAR: &str = "application/vnd.ipld.car";
/// Maximum resident memory of an attacked node, in KiB.
const MEMORY_KIB_MAX: u64 = 256 << 10;
/// Maximum time for anything that should not wait.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Creates a home with an exported directory of `mib` MiB.
fn source(mib: usize) -> (Sandbox, String) {
    let sandbox = Sandbox::new();
    sandbox.write("tree/noise", noise(11, mib << 20));
    let root = sandbox.ok(&["export", "tree"]);
    (sandbox, root)
}

fn serve(sandbox: &Sandbox) -> RunningAgent {
    RunningAgent::start(sandbox, &["--http", "127.0.0.1:0", "--gateway"])
}

/// Returns the CIDs of all blocks in a CAR, after checking them.
fn cids(car: &[u8]) -> Vec<Cid> {
    let mut reader = Reader::new(car).expect("a CAR");
    let mut found = Vec::new();
    while let Some(block) = reader.next_unverified().expect("a whole block") {
        found.push(*block.verify().expect("undamaged").cid());
    }
    found
}

#[test]
fn serves_blocks_and_cars_of_the_store() {
    let (source, root) = source(3);
    source.ok(&["share", &root, "--with", "public"]);
    let server = serve(&source);
    let ask = |target: &str| curl(&server.url(target), &[]);

    let car = ask(&format!("/ipfs/{root}?format=car"));
    assert_eq!((car.status, car.exit), (200, 0));
    let all = cids(&car.body);
    assert_eq!(all[0].to_string(), root, "the root comes first");
    for cid in &all {
        let raw = ask(&format!("/ipfs/{cid}?format=raw"));
        assert_eq!((raw.status, raw.exit), (200, 0));
        check(cid, &raw.body).expect("what its CID says");
        assert_eq!(raw.header("content-length"), raw.body.len().to_string());
    }
    let folder = ask(&format!("/ipfs/{root}?format=car&dag-scope=entity"));
    assert_eq!(cids(&folder.body).len(), 1, "a directory without its files");
    let file = ask(&format!("/ipfs/{root}/manifest.age?format=car"));
    let way = cids(&file.body);
    assert_eq!((way[0].to_string(), way.len()), (root.clone(), 2));
    let absent = ask(&format!("/ipfs/{root}/nothing?format=car"));
    assert_eq!(absent.status, 404);

    // Another home can import the CAR, and the snapshot is complete.
    let target = Sandbox::new();
    target.write("got.car", &car.body);
    assert_eq!(target.ok(&["car", "import", "got.car"]), root);
    target.ok(&["verify", &root, "--keyless"]);
    server.stop();
}

#[test]
fn kubo_imports_the_car_of_the_gateway() {
    let (source, root) = source(8);
    source.ok(&["share", &root, "--with", "public"]);
    let server = serve(&source);
    let car = source.path("got.car");
    let answer = curl(
        &server.url(&format!("/ipfs/{root}")),
        &["-H", "Accept: application/vnd.ipld.car"],
    );
    assert_eq!((answer.status, answer.exit), (200, 0));
    fs::write(&car, answer.body).expect("writes");
    let kubo = Kubo::start();
    let imported = kubo.ok(&["dag", "import", "--stats", car.to_str().expect("UTF-8")]);
    assert!(imported.contains(&root), "{imported}");
    let place = source.path("folder");
    kubo.ok(&["get", "-o", place.to_str().expect("UTF-8"), &root]);
    source.ok(&["get", &root, "own"]);
    assert_eq!(tree(&place), tree(&source.path("own")));
    server.stop();
}

/// Kubo finds the gateway through a delegated router, probes it, and requests each block over HTTP.
#[test]
fn kubo_fetches_blocks_over_http() {
    let (source, root) = source(8);
    source.ok(&["share", &root, "--with", "public"]);
    let server = serve(&source);
    let peer = server.tcp().rsplit('/').next().expect("an id").to_owned();
    let port = server
        .url("")
        .rsplit(':')
        .next()
        .expect("a port")
        .to_owned();
    let provider = serde_json::json!({ "Providers": [{
        "Schema": "peer",
        "ID": peer,
        "Addrs": [format!("/ip4/127.0.0.1/tcp/{port}/http")],
        "Protocols": ["transport-ipfs-gateway-http"],
    }]});
    let router = ScriptedServer::start(move |asked| {
        let head = "Content-Type: application/json\r\n";
        match asked.target.starts_with("/routing/v1/providers/") {
            true => asked.answer("200 OK", head, provider.to_string().as_bytes()),
            false => asked.answer("404 Not Found", "", b""),
        }
        true
    });
    let kubo = Kubo::configured(&[
        ("HTTPRetrieval.Enabled", "true"),
        ("Routing.DelegatedRouters", &format!("[\"{}\"]", router.url)),
        ("Routing.Type", r#""delegated""#),
    ]);
    kubo.ok(&["pin", "add", "--progress=false", &root]);
    assert_eq!(kubo.ok(&["swarm", "peers"]), "");
    let place = source.path("folder");
    kubo.ok(&[
        "--offline",
        "get",
        "-o",
        place.to_str().expect("UTF-8"),
        &root,
    ]);
    source.ok(&["get", &root, "own"]);
    assert_eq!(tree(&place), tree(&source.path("own")));
    server.stop();
}

#[test]
fn upload_limit_covers_http() {
    let (source, root) = source(8);
    source.ok(&["share", &root, "--with", "public"]);
    let limit = ["--limit-upload", "4MiB"];
    let http = ["--http", "127.0.0.1:0", "--gateway"];
    let server = RunningAgent::start(&source, &[&http[..], &limit].concat());
    // 8 MiB at 4 MiB/s, minus the initial burst and one block, which are not delayed.
    let least = Duration::from_secs_f64((8.0 - 1.0 - 1.0) / 4.0);

    let began = Instant::now();
    let car = curl(&server.url(&format!("/ipfs/{root}?format=car")), &[]);
    assert_eq!((car.status, car.exit), (200, 0));
    assert!(began.elapsed() >= least, "{:?}", began.elapsed());
    assert_eq!(cids(&car.body)[0].to_string(), root);

    let target = Sandbox::new();
    let began = Instant::now();
    target.ok(&["pull", &root, "--gateway", &server.url("")]);
    assert!(began.elapsed() >= least, "{:?}", began.elapsed());
    target.ok(&["verify", &root, "--keyless"]);
    server.stop();

    // With a limit of 0, the gateway refuses blocks instead of waiting forever.
    let none = RunningAgent::start(&source, &[&http[..], &["--limit-upload", "0"]].concat());
    let block = curl(&none.url(&format!("/ipfs/{root}?format=raw")), &[]);
    assert_eq!((block.status, block.header("retry-after")), (503, "1"));
    let probe = curl(&none.url("/ipfs/bafkqaaa?format=raw"), &[]);
    assert_eq!(probe.status, 200);
    none.stop();
}

#[test]
fn formats_are_negotiated() {
    let (source, root) = source(1);
    source.ok(&["share", &root, "--with", "public"]);
    let server = serve(&source);
    let probe = "bafkqaaa";
    let path = format!("/ipfs/{root}");
    let cases: &[(&str, &str, u16, &str)] = &[
        ("?format=raw", "", 200, RAW),
        ("?format=car", "", 200, CAR),
        ("?format=car", RAW, 200, CAR),
        ("?format=raw&filename=x", "*/*", 200, RAW),
        ("", RAW, 200, RAW),
        ("", CAR, 200, CAR),
        (
            "",
            "application/vnd.ipld.car; version=1; order=dfs; dups=n",
            200,
            CAR,
        ),
        ("", "text/html, application/vnd.ipld.raw;q=0.1", 200, RAW),
        ("", "", 400, ""),
        ("", "text/html", 406, ""),
        ("", "application/vnd.ipld.car;version=2", 406, ""),
        ("", "application/vnd.ipld.car;dups=y", 406, ""),
        ("?format=tar", RAW, 406, ""),
        ("?format=ipns-record", "", 406, ""),
        ("?format=car&car-order=other", "", 400, ""),
        ("?format=car&dag-scope=most", "", 400, ""),
        ("?format=car&entity-bytes=x", "", 400, ""),
        ("/manifest.age?format=raw", "", 400, ""),
        ("/..?format=car", "", 400, ""),
    ];
    for (rest, accept, status, media) in cases {
        let accept = format!("Accept: {accept}");
        // `curl` omits a header with an empty value.
        let accept = accept.trim_end();
        for method in ["GET", "HEAD"] {
            let method: &[&str] = if method == "HEAD" { &["--head"] } else { &[] };
            let url = server.url(&format!("{path}{rest}"));
            let answer = curl(&url, &[method, &["-H", accept]].concat());
            assert_eq!(
                answer.status, *status,
                "{rest} {accept} {method:?} {answer:?}"
            );
            assert_eq!(answer.header("x-content-type-options"), "nosniff");
            if *status == 200 {
                assert_eq!(answer.header("access-control-allow-origin"), "*");
            }
            assert!(
                answer.header("content-type").starts_with(media),
                "{answer:?}"
            );
            if *status == 200 {
                assert!(answer.header("cache-control").contains("immutable"));
                assert!(
                    answer
                        .header("content-disposition")
                        .starts_with("attachment")
                );
                assert_eq!(
                    answer.header("content-location").is_empty(),
                    rest.contains("format=")
                );
                let known = format!("If-None-Match: {}", answer.header("etag"));
                let again = curl(&url, &["-H", accept, "-H", &known]);
                assert_eq!((again.status, again.body.len()), (304, 0), "{again:?}");
            }
        }
    }
    let ask = |target: &str, args: &[&str]| curl(&server.url(target), args);
    let raw = ask(&format!("/ipfs/{probe}?format=raw"), &[]);
    assert_eq!((raw.status, raw.body.len(), raw.exit), (200, 0, 0));
    let car = ask(&format!("/ipfs/{probe}?format=car"), &[]);
    assert_eq!((car.status, cids(&car.body)), (200, vec![]));
    assert_eq!(ask(&format!("/ipns/{probe}?format=raw"), &[]).status, 501);
    assert_eq!(ask("/", &[]).status, 404);
    assert_eq!(ask(&path, &["-X", "POST"]).status, 405);
    let preflight = ask(&path, &["-X", "OPTIONS"]);
    assert_eq!(preflight.status, 204);
    assert_eq!(preflight.header("access-control-allow-origin"), "*");
    assert!(
        preflight
            .header("access-control-allow-headers")
            .contains("Cache-Control")
    );
    assert_eq!(raw.header("access-control-expose-headers"), "*");
    let body = ask(&format!("{path}?format=raw"), &["-X", "GET", "-d", "x"]);
    assert_eq!(body.status, 400);
    let old = ask(&format!("{path}?format=car"), &["--http1.0"]);
    assert_eq!(old.status, 505, "its end could not be told from a cut");
    let long = format!("{path}?format=raw&x={}", "y".repeat(5000));
    assert_eq!(ask(&long, &[]).status, 414);
    let big = format!("X-Big: {}", "y".repeat(20_000));
    assert_eq!(
        ask(&format!("{path}?format=raw"), &["-H", &big]).status,
        431
    );
    server.stop();
}

#[test]
fn private_and_missing_blocks_get_the_same_answer() {
    let (source, root) = source(1);
    let server = serve(&source);
    let absent = "bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi";
    let answers = |cid: &str| -> Vec<String> {
        let ask = |rest: &str, args: &[&str]| {
            let mut answer: Answer = curl(&server.url(&format!("/ipfs/{cid}{rest}")), args);
            answer.headers.remove("date");
            // For HEAD, `curl` writes the header to the body, with the current time.
            let text = String::from_utf8_lossy(&answer.body).into_owned();
            let timeless = text
                .split_inclusive('\n')
                .filter(|l| !l.starts_with("date: "));
            answer.body = timeless.collect::<String>().into_bytes();
            format!("{answer:?}")
        };
        let etag = format!("If-None-Match: \"{cid}.raw\"");
        vec![
            ask("?format=raw", &[]),
            ask("?format=raw", &["--head"]),
            ask("?format=raw", &["-H", &etag]),
            ask("?format=raw", &["-H", "If-None-Match: *"]),
            ask("?format=raw", &["-H", "Cache-Control: only-if-cached"]),
            ask("?format=car", &[]),
            ask("?format=car&dag-scope=block", &["--head"]),
            ask("/manifest.age?format=car", &[]),
        ]
    };
    let not_there = answers(absent);
    assert!(not_there[0].contains("status: 404"), "{}", not_there[0]);
    assert!(not_there[4].contains("status: 412"), "{}", not_there[4]);
    assert_eq!(answers(&root), not_there);
    let friend = "12D3KooWMReLDEqLd1tLfot2iGV8p7tQxKfLrQYAzrgizYKL1NSp";
    source.ok(&["share", &root, "--with", friend]);
    assert_eq!(answers(&root), not_there, "it is for one peer");
    source.ok(&["share", &root, "--with", "public"]);
    assert_eq!(
        curl(&server.url(&format!("/ipfs/{root}?format=raw")), &[]).status,
        200
    );
    source.ok(&["share", &root, "--without", "public"]);
    assert_eq!(answers(&root), not_there, "it was taken back");
    server.stop();
}

#[test]
fn car_ends_early_at_a_damaged_block() {
    let (source, root) = source(6);
    source.ok(&["share", &root, "--with", "public"]);
    let blocks = packs::blocks(&source.home());
    let large = blocks.iter().max_by_key(|place| place.len).expect("blocks");
    let pack = fs::File::options()
        .write(true)
        .open(&large.pack)
        .expect("opens");
    pack.write_all_at(b"damage", large.offset + large.len / 2)
        .expect("writes");
    let server = serve(&source);
    let car = curl(&server.url(&format!("/ipfs/{root}?format=car")), &[]);
    assert_eq!((car.status, car.exit), (200, 18), "it is cut off");
    let raw = curl(&server.url(&format!("/ipfs/{}?format=raw", large.cid)), &[]);
    assert_eq!(raw.status, 500);
    let head = curl(&server.url(&format!("/ipfs/{root}?format=raw")), &[]);
    assert_eq!(head.status, 200, "others are served");
    let printed = server.stop();
    assert!(printed.contains("damaged"), "{printed}");
}

#[test]
fn serves_honest_clients_during_floods_and_slow_requests() {
    let mib = part::size(32, 64);
    let (source, root) = source(mib);
    source.ok(&["share", &root, "--with", "public"]);
    let server = serve(&source);
    let address = server.url("").trim_start_matches("http://").to_owned();
    let car = server.url(&format!("/ipfs/{root}?format=car"));
    let calm = Instant::now();
    assert_eq!(curl(&car, &[]).exit, 0);
    let calm = calm.elapsed();

    // Unfinished requests: more than the server accepts at once.
    let mut heads: Vec<TcpStream> = Vec::new();
    for _ in 0..600 {
        let mut stream = TcpStream::connect(&address).expect("connects");
        // The server may have closed the connection to make room for a later one.
        let _ = stream.write_all(b"GET /ipfs/");
        heads.push(stream);
    }
    let began = Instant::now();
    let answer = curl(&car, &[]);
    assert_eq!((answer.status, answer.exit), (200, 0));
    assert_eq!(cids(&answer.body)[0].to_string(), root);
    note(format_args!(
        "a CAR of {mib} MiB: {calm:?} alone, {:?} beside heads that do not end",
        began.elapsed()
    ));
    drop(heads);

    // Requests for CARs that are never read use up the limit of their own address, but not of others.
    let mut unread: Vec<TcpStream> = Vec::new();
    while curl(&car, &["--head"]).status == 200 {
        assert!(unread.len() < 100, "one address has no limit");
        let mut stream = TcpStream::connect(&address).expect("connects");
        let request = format!("GET /ipfs/{root}?format=car HTTP/1.1\r\nHost: x\r\n\r\n");
        stream.write_all(request.as_bytes()).expect("writes");
        // The first bytes show that the server has accepted the request.
        let mut first = [0; 12];
        stream.read_exact(&mut first).expect("an answer");
        unread.push(stream);
    }
    let full = curl(&car, &[]);
    assert_eq!((full.status, full.header("retry-after")), (503, "1"));
    let raw = curl(&server.url(&format!("/ipfs/{root}?format=raw")), &[]);
    assert_eq!(raw.status, 200, "blocks are served meanwhile");
    let other = curl(&car, &["--interface", "127.0.0.2"]);
    assert_eq!((other.status, other.exit), (200, 0));
    assert_eq!(cids(&other.body)[0].to_string(), root);
    let memory = server.memory_kib();
    note(format_args!(
        "{} CARs that were not read; {memory} KiB",
        unread.len()
    ));
    assert!(memory < MEMORY_KIB_MAX, "{memory} KiB");
    drop(unread);
    let began = Instant::now();
    while curl(&car, &["--head"]).status != 200 {
        assert!(began.elapsed() < TIMEOUT, "their places are lost");
    }
    server.stop();
}
