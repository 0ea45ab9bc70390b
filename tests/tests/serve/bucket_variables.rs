//! Clients that must not take the variables of the operator's buckets.

use souverain_tests::{
    http::{HttpServer, body, reply},
    loopback::Trap,
    relay::Relay,
    running::RunningAgent,
};

use super::Host;

#[test]
fn webhooks_and_gateways_take_no_proxy_and_no_bundle() {
    let inbox = HttpServer::start(|_| reply(200, body("")));
    let secure = Relay::tls(inbox.address);
    let host = Host::stopped(
        &[],
        &format!(
            "[alerts.hook]\ntype = 'webhook'\nurl = 'https://localhost:{}'\nsecret-file = 'secret'\nallow-private = true",
            secure.address.port()
        ),
    );
    host.write("home/secret", &format!("whsec_{}", "a".repeat(32)));
    let trap = Trap::start();
    let proxy = format!("http://{}", trap.address);
    let check = |server: &Relay, words: &[&str]| {
        host.write("ca.pem", server.certificate.as_ref().expect("has TLS"));
        let run = |roots| {
            let variables = [
                ("HTTPS_PROXY", &*proxy),
                ("HTTP_PROXY", &proxy),
                ("ALL_PROXY", &proxy),
                (roots, "ca.pem"),
            ];
            host.sandbox.run_with(&variables, words)
        };
        run("AWS_CA_BUNDLE").failed(1, "certificate");
        run("SSL_CERT_FILE").succeeded();
    };
    check(&secure, &["alert", "test"]);

    host.write("in/file", "text");
    let root = host.sandbox.ok(&["export", "in"]);
    host.sandbox.ok(&["share", &root, "--with", "public"]);
    let agent = RunningAgent::start(&host.sandbox, &["--http", "127.0.0.1:0", "--gateway"]);
    let address = agent.url("").split('/').nth(2).expect("a host").parse();
    let gateway = Relay::tls(address.expect("an address"));
    let url = format!("https://localhost:{}", gateway.address.port());
    host.cli("--home other init");
    check(
        &gateway,
        &["--home", "other", "pull", &root, "--gateway", &url],
    );
    trap.assert_unused();
}
