//! Variables for proxies, certificates and encryption.

use std::{
    fs,
    io::{self, BufRead, BufReader, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    thread,
};

use crossbeam_channel::{Receiver, bounded};
use rcgen::{BasicConstraints, IsCa};
use souverain_tests::{
    loopback::Trap,
    relay::Relay,
    s3_proxy::{Response, error, line},
};

use super::{Lab, SERVER};

/// Starts a proxy that leads each `CONNECT` to `target`. Returns its address and the heads of its requests.
fn tunnel(target: SocketAddr) -> (SocketAddr, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("binds");
    let address = listener.local_addr().expect("an address");
    let (sender, heads) = bounded(100);
    thread::spawn(move || -> io::Result<()> {
        loop {
            let (mut client, _) = listener.accept()?;
            let lines = BufReader::new(&client).lines().map_while(Result::ok);
            let _ = sender.try_send(lines.take_while(|line| !line.is_empty()).collect());
            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
            let server = TcpStream::connect(target)?;
            for (mut from, mut to) in [(client.try_clone()?, server.try_clone()?), (server, client)]
            {
                thread::spawn(move || io::copy(&mut from, &mut to));
            }
        }
    });
    (address, heads)
}

#[test]
fn buckets_take_proxies_and_their_exceptions() {
    let lab = Lab::new("files-proxied");
    lab.put("up/a", "1");
    let trap = Trap::start();
    let unused = format!("http://{}", trap.address);
    let server = Relay::tls(SERVER.address());
    lab.home
        .write("ca.pem", server.certificate.as_ref().expect("has TLS"));
    let (proxy, heads) = tunnel(server.address);
    let proxy = format!("me:p%40ss@{proxy}");
    let variables = [
        ("https_proxy", &*proxy),
        ("HTTPS_PROXY", &unused),
        ("HTTP_PROXY", &unused),
        ("AWS_CA_BUNDLE", "ca.pem"),
    ];
    let behind = format!("https://localhost:{}", trap.address.port());
    for command in [
        "export @/up",
        "import latest --into @/new",
        "copy add vault @/copies",
    ] {
        lab.run_at(&behind, &variables, command).succeeded();
    }
    let head = heads.try_recv().expect("a request");
    assert!(head.contains("Basic bWU6cEBzcw=="), "{head}");

    lab.run_at(
        &unused,
        &[("HTTP_PROXY", &lab.proxy.endpoint())],
        "export @/up",
    )
    .succeeded();
    let direct = SERVER.address().to_string();
    for exception in [("NO_PROXY", &*direct), ("http_proxy", "")] {
        lab.run_at(
            &SERVER.endpoint(),
            &[("HTTP_PROXY", &unused), exception],
            "export @/up",
        )
        .succeeded();
    }
    let socks = format!("socks5://me:hunter2@{}", trap.address);
    let refused = lab.run_at(&behind, &[("HTTPS_PROXY", &socks)], "export @/up");
    assert!(
        !refused
            .failed(1, "HTTPS_PROXY is not")
            .stderr
            .contains("hunter2")
    );
    trap.assert_unused();
}

#[test]
fn bundle_takes_the_place_of_the_certificates_of_the_system() {
    let lab = Lab::new("files-bundle");
    lab.put("up/a", "1");
    let [good, expired] = [4000, 2000].map(|year| {
        let server = Relay::tls_with(SERVER.address(), |certificate| {
            certificate.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            certificate.not_after = rcgen::date_time_ymd(year, 1, 1);
        });
        lab.home.write(
            &format!("{year}.pem"),
            server.certificate.as_ref().expect("has TLS"),
        );
        server
    });
    lab.home.write("empty.pem", "");
    let export = |host: &str, server: &Relay, bundle: &str| {
        let variables = [("AWS_CA_BUNDLE", bundle), ("SSL_CERT_FILE", "4000.pem")];
        lab.run_at(
            &format!("https://{host}:{}", server.address.port()),
            &variables,
            "export @/up",
        )
    };
    export("localhost", &good, "4000.pem").succeeded();
    export("localhost", &good, "missing.pem").failed(1, "AWS_CA_BUNDLE");
    export("localhost", &good, "empty.pem").failed(1, "no certificate");
    export("localhost", &good, "2000.pem").failed(1, "invalid peer certificate");
    export("127.0.0.1", &good, "4000.pem").failed(1, "not valid for name");
    export("localhost", &expired, "2000.pem").failed(1, "expired");
}

#[test]
fn restores_and_exports_use_the_encryption_of_the_variables() {
    let lab = Lab::new("files-encrypted");
    lab.home.write("in/small", "text");
    lab.home.write("in/large", vec![7; (8 << 20) + 1]);
    lab.home.ok(&["export", "in"]);
    let endpoint = lab.proxy.endpoint();
    // SeaweedFS has no service for keys here. As S3 does, the proxy refuses these headers for parts.
    lab.proxy.answer(|request, forward| {
        let found = ["", "-aws-kms-key-id"].map(|suffix| {
            let value = request
                .headers()
                .get(format!("x-amz-server-side-encryption{suffix}"));
            value.map_or("", |value| value.to_str().expect("ASCII"))
        });
        let body = match (
            request.method() == "GET",
            line(request).contains("uploadId"),
            found,
        ) {
            (true, _, ["", ""]) => return forward(),
            (false, false, ["aws:kms", "alias/shop"]) => "<Result><UploadId>1</UploadId></Result>",
            (false, true, ["", ""]) => "<CompleteMultipartUploadResult/>",
            _ => return error(403, "AccessDenied"),
        };
        let mut answer = Response::new(body.into());
        answer.headers_mut().insert("etag", 1.into());
        answer
    });
    let import = "import latest --into @/up";
    lab.run(import).failed(1, "denied");
    let kms = [
        ("AWS_SERVER_SIDE_ENCRYPTION", "aws:kms"),
        ("AWS_SSE_KMS_KEY_ID", "alias/shop"),
    ];
    lab.run_at(&endpoint, &kms, import).succeeded();
    lab.run_at(&endpoint, &[(kms[0].0, "kms")], import)
        .failed(1, "AWS_SERVER_SIDE_ENCRYPTION must be");

    lab.proxy.forward_all();
    let key = data_encoding::BASE64.encode(&[9; 32]);
    let keys = fs::read_to_string(SERVER.credentials()).expect("reads");
    let mut variables = Vec::from_iter(keys.lines().filter_map(|line| line.split_once('=')));
    variables.extend([
        (kms[0].0, "sse-c"),
        ("AWS_SSE_CUSTOMER_KEY_BASE64", &key),
        ("AWS_ENDPOINT_URL", &endpoint),
    ]);
    let folder = "s3://files-encrypted/up";
    lab.home
        .run_with(&variables, &["import", "latest", "--into", folder])
        .succeeded();
    assert_ne!(
        SERVER
            .request("GET", "/files-encrypted/up/small", &[], b"")
            .0,
        200
    );
    lab.put("up/plain", "open");
    lab.home.write("in/plain", "open");
    let exported = lab
        .home
        .run_with(&variables, &["export", folder])
        .succeeded();
    assert!(!exported.stderr.contains("MD5"), "{exported:?}");
    assert!(lab.restored("back") == lab.files("in"));
}
