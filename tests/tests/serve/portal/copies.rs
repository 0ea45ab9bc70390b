//! The download of a tenant, its date, and reminders.

use std::thread;

use serde_json::{Value, json};
use souverain_tests::running::RunningAgent;

use super::{Host, Portal, orders, secret_of, start, text};

/// Download that has begun.
struct Download<'a> {
    host: &'a Host,
    secret: String,
    path: String,
    size: u64,
}

impl<'a> Download<'a> {
    fn begin(host: &'a Host, secret: &str, route: &str, body: &str) -> Self {
        let begun = host
            .call_as(secret, &format!("POST /portal/api/{route} {body}"))
            .ok();
        Self {
            host,
            secret: begun["secret"].as_str().unwrap_or(secret).to_owned(),
            path: format!("/portal/api/{route}/{}/zip", text(&begun["id"])),
            size: begun["size"].as_u64().expect("a size"),
        }
    }

    fn by_link(host: &'a Host, link: &str) -> Self {
        Self::begin(host, link, "link/downloads", "")
    }

    fn of(portal: &Portal<'a>, cid: &str) -> Self {
        Self::begin(
            portal.host,
            &portal.secret,
            "downloads",
            &format!("{{'snapshot':'{cid}'}}"),
        )
    }

    fn status(&self, method: &str) -> u16 {
        self.host
            .call_as(&self.secret, &format!("{method} {}", self.path))
            .status
    }

    /// Saves a range as a file, and returns the status.
    fn save(&self, range: &str, file: &str) -> String {
        self.host
            .write("header", &format!("Authorization: Bearer {}", self.secret));
        let url = self.host.url(&self.path);
        self.host.shell(&format!(
            "curl -sS --noproxy '*' -H @header -r {range} -w '%{{http_code}}' {url} -o {file}"
        ))
    }
}

/// Returns a server that has delivered to `tenant-1`, whose key is the file `key`.
fn delivered() -> Host {
    let host = start("");
    Portal::open(&host, 1).add_key("key").ok();
    host.cli("run nightly");
    host
}

fn newest(portal: &Portal<'_>) -> String {
    text(&portal.overview()["periods"][0]["snapshot"])
}

fn link(host: &Host, token: &str) -> String {
    let url = text(
        &host
            .call_as(token, "POST download-links {'tenant_id':'1'}")
            .ok()["url"],
    );
    url.split_once("/portal#download=")
        .expect("a fragment")
        .1
        .to_owned()
}

fn offer(host: &Host, link: &str) -> u16 {
    host.call_as(link, "GET /portal/api/link/offer").status
}

fn last_download(host: &Host) -> Value {
    host.call("GET tenants/tenant-1").ok()["last_download"].take()
}

fn reminded(host: &Host, query: &str) -> Value {
    let page = host.call(&format!("GET reminders{query}")).ok();
    crate::serve::column(page["items"].as_array().expect("a list"), "tenant_id")
}

fn restart_at(host: &mut Host, offset: &str) {
    host.server = None;
    host.server = Some(RunningAgent::run(
        &mut host.sandbox.command_at(offset, &["serve"]),
    ));
}

#[test]
fn download_resumes_and_counts_only_at_its_end() {
    let host = delivered();
    let portal = Portal::open(&host, 1);
    let other = Portal::open(&host, 2);
    let cid = portal.save_newest("opened.car");
    host.call(&format!("GET tenants/tenant-1/snapshots/{cid}/car"))
        .ok();
    let body = format!("{{'snapshot':'{cid}','by_operator':true}}");
    assert_eq!(
        Download::begin(&host, &portal.secret, "downloads", &body).status("GET"),
        200
    );
    other
        .call(&format!("POST downloads {body}"))
        .refused(404, "no such snapshot");

    let download = Download::of(&portal, &cid);
    host.call_as(&other.secret, &format!("GET {}", download.path))
        .refused(410, "has ended");
    assert_eq!(download.save("-1", "gap"), "416");
    // The server has sent more of the delivery than has arrived.
    let size = download.size;
    download.save(&format!("0-{}", size - 2001), "first");
    download.save(&format!("{}-{}", size - 3000, size - 2), "second");
    assert_eq!(last_download(&host), Value::Null);
    assert_eq!(portal.overview()["unsaved"], json!(["nightly"]));
    assert_eq!(reminded(&host, "?limit=1"), json!(["1"]));
    assert_eq!(reminded(&host, "?cursor=tenant-1"), json!(["2"]));
    let own = host
        .call_as(&host.token("tenant-2", "portal"), "GET reminders")
        .ok();
    assert!(!own.to_string().contains("tenant-1"), "{own}");

    download.save("-1", "last");
    let names = host.shell("head -c -1000 first | cat - second last > copy.zip; python3 -m zipfile -e copy.zip . ; python3 -m zipfile -l copy.zip");
    let names: Vec<_> = names
        .lines()
        .skip(1)
        .filter_map(|line| line.split(' ').next())
        .collect();
    assert_eq!(
        names,
        [
            "README.txt",
            "LISEZMOI.txt",
            "reader.html",
            "log.car",
            "log-key.txt",
            "delivery.car"
        ]
    );
    assert_eq!(host.sandbox.read("last"), "\0");
    assert_eq!(
        orders(&host, "delivery.car", "key").as_deref(),
        Some("anvil")
    );
    host.cli(&format!(
        "log deliveries log.car --vkey {}",
        host.sandbox.read("log-key.txt")
    ));
    let time = text(&last_download(&host));
    assert_eq!(portal.overview()["last_download"], time);
    assert!(
        host.cli("tenant list")
            .contains(&format!("last download: {time}"))
    );
    assert_eq!(reminded(&host, ""), json!(["2"]));

    host.write("tenants/tenant-1/delivery/lacked-erasures", &cid);
    portal
        .call(&format!("POST downloads {body}"))
        .refused(503, "lost erasures");
}

#[test]
fn download_link_gives_one_whole_download_and_nothing_else() {
    let mut host = delivered();
    host.cli("tenant add birch --id 2");
    for (body, status, reason) in [
        ("'tenant_id':'1','expires_in':'169h'", 422, "at most 7d"),
        ("'tenant_id':'2'", 409, "no delivery"),
        ("'tenant_id':'3'", 404, "no such tenant"),
    ] {
        host.call(&format!("POST download-links {{{body}}}"))
            .refused(status, reason);
    }
    let secret = link(&host, &host.admin);
    let unused = link(&host, &host.admin);
    for call in [
        "POST /portal/api/login",
        "GET /portal/api/overview",
        "POST /portal/api/keys",
        "GET reminders",
    ] {
        assert_eq!(host.call_as(&secret, call).status, 401, "{call}");
    }
    let broken = Download::by_link(&host, &secret);
    assert_eq!(broken.status("HEAD"), 200);
    assert_eq!(
        broken.save(&format!("0-{}", broken.size - 2), "broken"),
        "206"
    );
    assert!(
        !host
            .server
            .as_ref()
            .expect("runs")
            .stderr()
            .contains(&secret)
    );
    host.write("secret", &secret);
    assert_eq!(host.shell("grep -rlsFf secret home tenants || true"), "");

    assert_eq!(offer(&host, &secret), 401);
    let secret = broken.secret;
    let abandoned = Download::by_link(&host, &link(&host, &host.admin)).secret;
    restart_at(&mut host, "+23h");
    let again = Download::by_link(&host, &secret);
    let statuses = thread::scope(|scope| {
        let tries = [(); 2].map(|()| scope.spawn(|| again.status("GET")));
        tries.map(|one| one.join().expect("answers"))
    });
    assert!(
        matches!(statuses, [200, 401 | 410 | 429] | [401 | 410 | 429, 200]),
        "{statuses:?}"
    );
    assert_eq!(offer(&host, &again.secret), 401);
    restart_at(&mut host, "+6d");
    assert_eq!(
        [offer(&host, &abandoned), offer(&host, &unused)],
        [401, 200]
    );
    restart_at(&mut host, "+169h");
    assert_eq!(offer(&host, &unused), 401);

    let application = host.call("POST tokens {'scopes':['portal']}").ok();
    let revoked = link(&host, &text(&application["secret"]));
    host.call(&format!(
        "DELETE tokens/{}",
        text(&application["token"]["id"])
    ))
    .ok();
    assert_eq!(offer(&host, &revoked), 401);
}

#[test]
fn date_survives_a_recovery_but_not_its_tenant() {
    let mut host = start("");
    host.cli("copy add vault ./vault");
    host.cli("plan set nightly copy.to=vault");
    Portal::open(&host, 1).add_key("key").ok();
    host.cli("run nightly");
    let used = link(&host, &host.admin);
    let unused = link(&host, &host.admin);
    assert_eq!(reminded(&host, ""), json!(["1"]));
    assert_eq!(Download::by_link(&host, &used).status("GET"), 200);
    let time = text(&last_download(&host));
    host.server = None;
    host.shell("mv home old-home; mv tenants old-tenants");
    host.cli("recover -i old-home/identity.txt --new-home --tenants tenants --from ./vault");
    host.cli("tenant confirm-restore --yes");
    host.restart();
    assert_eq!(last_download(&host), time);
    assert_eq!([offer(&host, &used), offer(&host, &unused)], [401, 200]);

    host.server = None;
    host.cli("tenant remove tenant-1 --yes");
    host.cli("tenant add tenant-1 --id 2");
    host.restart();
    assert_eq!(last_download(&host), Value::Null);
    assert_eq!(offer(&host, &unused), 401);
}

#[test]
fn copy_is_as_old_as_its_delivery_and_each_plan_needs_one() {
    let mut host = start("");
    Portal::open(&host, 1).add_key("key").ok();
    host.subscribe("node", &host.invite("tenant-2 --id 2"))
        .succeeded();
    host.cli("run nightly");
    host.cli("--home node sync");
    assert_eq!(reminded(&host, ""), json!(["1"]));

    let old = newest(&Portal::open(&host, 1));
    restart_at(&mut host, "+40d");
    let run = |plan| crate::serve::succeed(&mut host.sandbox.command_at("+40d", &["run", plan]));
    let portal = Portal::open(&host, 1);

    run("nightly");
    assert_eq!(Download::of(&portal, &old).status("GET"), 200);
    assert_eq!(reminded(&host, ""), json!(["1", "2"]));
    assert_eq!(reminded(&host, "?older_than=50d"), json!([]));
    assert_eq!(Download::of(&portal, &newest(&portal)).status("GET"), 200);
    assert_eq!(reminded(&host, ""), json!(["2"]));

    host.cli("plan add second sqlite:shop.db --each-tenant tenants.id");
    run("second");
    assert_eq!(portal.overview()["unsaved"], json!(["second"]));
}

#[test]
fn copy_that_only_a_lost_key_opens_is_none() {
    let host = delivered();
    let portal = Portal::open(&host, 1);
    assert_eq!(Download::of(&portal, &newest(&portal)).status("GET"), 200);
    assert_eq!(reminded(&host, ""), json!([]));

    let lost = host.fingerprints("tenant-1", "active").concat();
    let new = text(&portal.add_key("new").ok()["fingerprint"]);
    host.cli(&format!("tenant confirm tenant-1 {new}"));
    host.cli(&format!("tenant revoke tenant-1 {lost}"));
    let overview = portal.overview();
    assert_eq!(overview["needs_delivery"], true);
    assert_eq!(overview["copy"], Value::Null);
    assert_eq!(reminded(&host, ""), json!(["1"]));
    host.call("POST download-links {'tenant_id':'1'}")
        .refused(409, "no delivery");

    host.cli("run nightly");
    assert_eq!(portal.overview()["needs_delivery"], false);
    assert_eq!(Download::of(&portal, &newest(&portal)).status("GET"), 200);
    assert_eq!(reminded(&host, ""), json!([]));
}

#[test]
fn link_takes_a_company_and_only_a_web_address() {
    let host = start("");
    let link =
        |members: &str| host.call(&format!("POST portal-links {{'tenant_id':'1',{members}}}"));
    for url in [
        "javascript:alert(1)",
        "data:text/html,x",
        "//example.org",
        "/back",
        "https://a:b@example.org",
    ] {
        link(&format!("'return_url':'{url}'")).refused(422, "HTTPS URL");
    }
    for name in [" ", "two\\nlines", &"x".repeat(101)] {
        link(&format!("'company':'{name}'")).refused(422, "one line");
    }
    assert!(!host.sandbox.path("tenants/tenant-1").exists());
    let secret = secret_of(link(
        "'company':'<b>Été','return_url':'https://example.org/a b'",
    ));
    assert_eq!(
        Portal::by_link(&host, &secret).overview()["application"],
        json!({ "company": "<b>Été", "return_url": "https://example.org/a%20b" })
    );
}

#[test]
fn token_of_a_backup_waits_for_the_confirmation_of_the_restore() {
    let mut host = delivered();
    let application = host.call("POST tokens {'scopes':['portal']}").ok();
    let secret = text(&application["secret"]);
    host.server = None;
    host.shell("mkdir backup && cp -a home tenants backup");
    let revoke = format!("token revoke {}", text(&application["token"]["id"]));
    host.cli(&revoke);
    host.shell("rm -r home tenants && mv backup/* .");

    host.restart();
    for token in [&secret, &host.admin] {
        host.call_as(token, "GET reminders")
            .refused(401, "was restored");
    }
    host.cli(&revoke);
    host.cli("tenant confirm-restore --yes");
    host.call("GET reminders").ok();
    assert_eq!(host.call_as(&secret, "GET reminders").status, 401);
}
