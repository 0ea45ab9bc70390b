//! Links to the portal, and what their sessions can and cannot do.

mod access;
mod copies;
mod deliveries;
mod keys;
mod round;

use serde_json::Value;

use super::{Answer, Host, text};

/// Session in the portal.
struct Portal<'a> {
    host: &'a Host,
    secret: String,
}

/// Returns a running server whose plan `nightly` delivers to the tenants 1 and 2.
fn start(config: &str) -> Host {
    let mut host = Host::delivering(config);
    host.restart();
    host
}

/// Returns the secret in the answer to a request for a link.
fn secret_of(link: Answer) -> String {
    let url = text(&link.ok()["url"]);
    url.split_once("#link=").expect("a fragment").1.to_owned()
}

impl<'a> Portal<'a> {
    /// Logs in to the tenant with an id, whose name is `tenant-ID`.
    fn open(host: &'a Host, id: u32) -> Self {
        let link = host.call(&format!("POST portal-links {{'tenant_id':'{id}'}}"));
        Self::by_link(host, &secret_of(link))
    }

    fn by_link(host: &'a Host, link: &str) -> Self {
        let secret = text(&host.call_as(link, "POST /portal/api/login").ok()["secret"]);
        Self { host, secret }
    }

    fn call(&self, call: &str) -> Answer {
        let call = call.replacen(' ', " /portal/api/", 1);
        self.host.call_as(&self.secret, &call)
    }

    fn overview(&self) -> Value {
        self.call("GET overview").ok()
    }

    /// Sends the public part of the key in a file, which is made if it is missing.
    fn add_key(&self, file: &str) -> Answer {
        let script = format!("test -e {file} || age-keygen -o {file}; age-keygen -y {file}");
        let key = self.host.shell(&script);
        self.call(&format!("POST keys {{'recipient':'{}'}}", key.trim()))
    }

    /// Answers the challenge for a pending request with the key in a file, as `docs/delivery-protocol.md` says.
    fn solve(&self, fingerprint: &str, file: &str) -> Answer {
        let task = self.call(&format!("GET requests/{fingerprint}/challenge"));
        let task = task.ok();
        let (subscription, challenge) = (text(&task["subscription"]), text(&task["challenge"]));
        let solution = self.host.shell(&format!(
            "{{ echo souverain/challenge/v1; echo {subscription} | base64 -d; echo {challenge} | base64 -d | age -d -i {file} || true; }} \
             | openssl dgst -sha256 -binary | base64"
        ));
        let body = format!("{{'solution':'{}'}}", solution.trim());
        self.call(&format!("POST requests/{fingerprint}/solution {body}"))
    }

    /// Saves the newest delivery as a file, and returns its CID.
    fn save_newest(&self, file: &str) -> String {
        let overview = self.overview();
        let (tenant, cid) = (
            text(&overview["tenant"]),
            text(&overview["periods"][0]["snapshot"]),
        );
        self.save(&format!("tenants/{tenant}/snapshots/{cid}/car"), file);
        cid
    }

    fn save(&self, path: &str, file: &str) {
        let header = format!("Authorization: Bearer {}", self.secret);
        self.host.write("header", &header);
        let url = self.host.url(&format!("/portal/api/{path}"));
        (self.host).shell(&format!(
            "curl -sSf --noproxy '*' -H @header {url} -o {file}"
        ));
    }
}

/// Returns the items in the orders of a saved delivery, or `None` if the key does not open it.
fn orders(host: &Host, car: &str, key: &str) -> Option<String> {
    let file = format!("{car}-{key}.db");
    host.run(&format!(
        "--home elsewhere import {car} -i {key} --into sqlite:{file}"
    ));
    let query = || host.sandbox.sqlite(&file, "SELECT item FROM orders");
    (host.sandbox.path(&file).exists()).then(|| query().trim_end().to_owned())
}
