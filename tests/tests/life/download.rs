//! A customer saves its copy by the link of a reminder.

use serde_json::{Value, json};

use super::{Life, invariants::restore, world::SERVER};

impl Life {
    pub(super) fn save_download(&self) {
        let customer = &self.model.customers[0];
        let token = self.world.ok(SERVER, "token create --scope portal");
        let body = json!({ "tenant_id": customer.id });
        let link = self.post(token.trim(), "api/v1/download-links", &body);
        let (_, secret) = member(&link, "url")
            .split_once("#download=")
            .expect("a fragment");
        let begun = self.post(secret, "portal/api/link/downloads", &json!({}));
        let path = format!("portal/api/link/downloads/{}/zip", member(&begun, "id"));
        self.request(member(&begun, "secret"), &path, "-o copy.zip");
        let source = format!("copy.zip -i {}/identity.txt", customer.nodes[0].home);
        let data = restore(&self.world, "nobody", &source);
        assert_eq!(
            data, customer.delivered,
            "green means arrived: in the download"
        );
    }

    fn post(&self, secret: &str, path: &str, body: &Value) -> Value {
        self.request(secret, path, &format!("-d '{body}' -o answer.json"));
        serde_json::from_str(&self.world.sandbox.read("answer.json")).expect("is JSON")
    }

    fn request(&self, secret: &str, path: &str, options: &str) {
        let port = self.world.ports[0];
        self.world
            .sandbox
            .write("header", format!("Authorization: Bearer {secret}"));
        self.world.shell(&format!(
            "curl -sSf --noproxy '*' -H @header {options} http://127.0.0.1:{port}/{path}"
        ));
    }
}

fn member<'a>(answer: &'a Value, name: &str) -> &'a str {
    answer[name].as_str().expect("is text")
}
