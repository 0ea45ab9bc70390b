//! Makes certificates and lists with `openssl ca`, which unlike `rcgen` writes version 1 and every extension.

use std::collections::BTreeMap;

use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox},
};

const CONFIGURATION: &str = "[ca]\ndefault_ca=own\n[own]\ndatabase=index\nserial=serial\nnew_certs_dir=.\npolicy=any\n\
    default_md=sha256\n[any]\n[shop]\nO=shop\n[extensions]\n";
const ROOT: &str = "key=root subject=/CN=root basicConstraints=critical,CA:TRUE";
const MIDDLE: &str = "key=middle subject=/CN=middle basicConstraints=critical,CA:TRUE by=root";
const SERVER: &str = "key=server subject=/CN=db.test subjectAltName=DNS:db.test by=middle";

/// Files are named by a hash of their settings, so cases share them.
pub(super) struct Issuer<'a> {
    pub(super) sandbox: &'a Sandbox,
    /// Settings by the name of their certificate.
    pub(super) changes: &'a BTreeMap<&'a str, &'a str>,
}

/// Names of files. That of a certificate is its serial number.
pub(super) struct Issued {
    pub(super) certificate: String,
    pub(super) key: String,
}

type Settings<'a> = BTreeMap<&'a str, &'a str>;

impl Issuer<'_> {
    pub(super) fn certificate(&self, name: &str) -> Issued {
        let usual = match name.trim_end_matches(char::is_numeric) {
            "root" => ROOT,
            "middle" => MIDDLE,
            "server" => SERVER,
            other => panic!("unknown certificate {other}"),
        };
        let changed = self.changes.get(name).unwrap_or(&"");
        let text = format!("subjectKeyIdentifier=hash hash=sha256 {usual} {changed}");
        let mut settings = parse(&text);
        let [key, subject, hash] = ["key", "subject", "hash"].map(|s| settings.remove(s).expect(s));
        let key = self.key(key);
        let signer = match settings.remove("by") {
            Some(issuer) => self.signer(issuer),
            None => format!("-selfsign -keyfile {key}"),
        };
        let [start, end] = dates(&mut settings);
        let mut line = format!(
            "{signer} -batch -notext -preserveDN -in {key}.csr -subj {subject} -md {hash} -startdate {start} -enddate {end}"
        );
        if settings.remove("v1").is_none() {
            line += " -extensions extensions";
        }
        Issued {
            certificate: self.sign(name, &line, &settings, ""),
            key,
        }
    }

    /// Returns the file of a list of revoked certificates.
    pub(super) fn list(&self, text: &str) -> String {
        let (issuer, text) = text.split_once(' ').unwrap_or((text, ""));
        let mut settings = parse(text);
        let index = settings.remove("revokes").map(|name| {
            let serial = self.certificate(name).certificate;
            format!("R\t491231000000Z\t200101000000Z\t{serial}\tunknown\t/CN=any\n")
        });
        let [start, end] = dates(&mut settings);
        let signer = self.signer(issuer);
        let mut line = format!("{signer} -gencrl -crl_lastupdate {start} -crl_nextupdate {end}");
        if !settings.is_empty() {
            line += " -crlexts extensions";
        }
        self.sign("list", &line, &settings, &index.unwrap_or_default())
    }

    pub(super) fn openssl(&self, line: &str) {
        let mut command = child::command("openssl");
        command.current_dir(self.sandbox.path(""));
        CommandOutput::run(command.args(line.split(' '))).succeeded();
    }

    fn signer(&self, name: &str) -> String {
        let Issued { certificate, key } = self.certificate(name);
        format!("-cert {certificate} -keyfile {key}")
    }

    fn key(&self, name: &str) -> String {
        let kind = match name {
            "rsa" => "rsa:2048",
            "ed25519" => name,
            "p384" => "ec -pkeyopt ec_paramgen_curve:P-384",
            _ => "ec -pkeyopt ec_paramgen_curve:P-256",
        };
        let file = format!("{name}.key");
        if !self.sandbox.path(&file).exists() {
            self.openssl(&format!(
                "req -new -nodes -newkey {kind} -subj /CN=any -keyout {file} -out {file}.csr"
            ));
        }
        file
    }

    fn sign(&self, name: &str, line: &str, extensions: &Settings<'_>, index: &str) -> String {
        let lines: Vec<_> = extensions.iter().map(|(k, v)| format!("{k}={v}")).collect();
        let configuration = format!("{CONFIGURATION}{}\n", lines.join("\n"));
        let hash = blake3::hash([name, line, &configuration, index].concat().as_bytes());
        let file = format!("1{}", hash.to_hex()[..15].to_uppercase());
        if !self.sandbox.path(&file).exists() {
            self.sandbox.write("ca.cnf", configuration);
            self.sandbox.write("index", index);
            self.sandbox.write("serial", format!("{file}\n"));
            self.openssl(&format!("ca -config ca.cnf {line} -out {file}"));
        }
        file
    }
}

fn parse(text: &str) -> Settings<'_> {
    let mut settings = Settings::new();
    for word in text.split_whitespace() {
        match word.split_once('=').unwrap_or((word, "yes")) {
            (name, "") => settings.remove(name),
            (name, value) => settings.insert(name, value),
        };
    }
    settings
}

fn dates(settings: &mut Settings<'_>) -> [String; 2] {
    let years = match settings.remove("dates") {
        None => [2020, 2200],
        Some("earlier") => [2019, 2200],
        Some("past") => [2010, 2011],
        Some("future") => [2199, 2200],
        Some(other) => panic!("unknown dates {other}"),
    };
    years.map(|year| format!("{year}0101000000Z"))
}
