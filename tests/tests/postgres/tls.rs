//! TLS and logins, with the meaning that their parameters have in libpq.

use std::{fs, os::unix::fs::PermissionsExt};

use souverain_tests::{
    child,
    postgres::{Authority, Credentials, PostgresServer, Version},
    program::{CommandOutput, Sandbox},
};

use crate::postgres::SERVER;

const HBA: &str = "local all all trust
    hostssl all scram 127.0.0.1/32 scram-sha-256
    hostssl all certified 127.0.0.1/32 cert
    hostnossl all unencrypted 127.0.0.1/32 trust
    host all cleartext 127.0.0.1/32 password
    host all postgres 127.0.0.1/32 trust\n";
const SETUP: &str = "CREATE ROLE scram LOGIN PASSWORD 'sesame'; CREATE ROLE cleartext LOGIN PASSWORD 'sesame';
    CREATE ROLE certified LOGIN; CREATE ROLE unencrypted LOGIN; CREATE TABLE t AS SELECT generate_series(1, 50000) AS a;
    GRANT SELECT ON t TO PUBLIC";

struct Lab {
    server: PostgresServer,
    authority: Authority,
    sandbox: Sandbox,
}

impl Lab {
    fn start(version: Version) -> Self {
        let (server, authority) = (
            PostgresServer::start_version(version, ""),
            Authority::new("ca"),
        );
        server.psql(&server.create_database("shop"), SETUP);
        server.write_file("pg_hba.conf", HBA);
        server.serve_tls(
            &authority.issue("db", &["*.db.test", "127.0.0.1"]),
            &authority,
        );
        let sandbox = Sandbox::new();
        sandbox.write("ca.crt", authority.pem());
        Self {
            server,
            authority,
            sandbox,
        }
    }

    /// Returns a connection string. Its address is always that of the server, whatever `host` it names.
    fn address(&self, parameters: &str) -> String {
        let port = self.server.port();
        format!("hostaddr=127.0.0.1 port={port} dbname=shop user=postgres {parameters}")
    }

    fn run(&self, variables: &[(&str, &str)], args: &[&str]) -> CommandOutput {
        let path = self.server.search_path().into_string().expect("plain");
        let common = [("PATH", &*path), ("PGPASSWORD", "sesame")];
        let ran = self.sandbox.run_with(&[&common, variables].concat(), args);
        assert!(!ran.stderr.contains("sesame"), "{ran:#?}");
        ran
    }

    fn export(&self, parameters: &str) -> CommandOutput {
        self.run(&[], &["export", &self.address(parameters)])
    }

    fn write_key(&self, name: &str, key: &str) {
        self.sandbox.write(name, key);
        fs::set_permissions(self.sandbox.path(name), PermissionsExt::from_mode(0o600))
            .expect("chmod");
    }

    fn openssl(&self, line: &str) {
        let mut command = child::command("openssl");
        let ran = command
            .args(line.split(' '))
            .current_dir(self.sandbox.path(""))
            .output();
        CommandOutput::of(ran.expect("runs")).succeeded();
    }

    fn serve_files(&self, certificates: &[&str], key: &str) {
        let read = |name: &&str| self.sandbox.read(name);
        let (certificate, key) = (certificates.iter().map(read).collect(), read(&key));
        self.server
            .serve_tls(&Credentials { certificate, key }, &self.authority);
    }
}

#[test]
fn each_mode_connects_as_in_libpq() {
    let lab = Lab::start(Version::Debian);
    for parameters in [
        "user=scram",
        "user=scram sslmode=allow",
        "user=unencrypted",
        "user=scram sslmode=require channel_binding=require require_auth=scram-sha-256",
        "user=scram sslmode=require ssl_max_protocol_version=TLSv1.2",
        "host=other.test sslmode=verify-ca sslrootcert=ca.crt",
        "host=a.DB.test sslmode=verify-full sslrootcert=ca.crt",
        "sslmode=verify-full sslrootcert=ca.crt",
    ] {
        assert_eq!(lab.export(parameters).code, Some(0), "{parameters}");
    }
    let system = [("SSL_CERT_FILE", "ca.crt"), ("PGSSLROOTCERT", "system")];
    lab.run(&system, &["export", &lab.address("")]).succeeded();

    lab.sandbox.write("other.crt", Authority::new("ca").pem());
    for (parameters, cause) in [
        ("user=scram sslmode=disable", "no pg_hba.conf entry"),
        ("user=unencrypted sslmode=require", "no pg_hba.conf entry"),
        ("sslmode=verify-full", "needs a root certificate"),
        (
            "sslmode=require sslrootcert=other.crt",
            "not signed by a trusted",
        ),
        ("sslrootcert=system", "not signed by a trusted"),
        ("sslrootcert=absent.crt sslmode=verify-ca", "absent.crt"),
        (
            "host=a.b.db.test sslmode=verify-full sslrootcert=ca.crt",
            "it is for: *.db.test, 127.0.0.1",
        ),
        (
            "host=db sslmode=verify-full sslrootcert=ca.crt",
            "does not match the host",
        ),
        (
            "channel_binding=require",
            "channel_binding (PGCHANNELBINDING) is required",
        ),
        (
            "user=cleartext require_auth=scram-sha-256",
            "method of login: password",
        ),
        ("require_auth=!none", "method of login: none"),
        ("sslcertmode=require", "no client certificate"),
        ("gssencmode=require", "GSSAPI"),
    ] {
        lab.export(parameters).failed(1, cause);
    }
    let expired = lab.authority.issue_expired("127.0.0.1");
    lab.server.serve_tls(&expired, &lab.authority);
    lab.export("sslmode=verify-full sslrootcert=ca.crt")
        .failed(1, "has expired");
    assert_eq!(lab.sandbox.snapshot_cids().len(), 9);
}

#[test]
fn security_settings_never_fall_back_to_clear_text() {
    SERVER.create_database("no_tls");
    let (url, sandbox) = (SERVER.tcp_url("no_tls"), Sandbox::new());
    for (variable, value, cause) in [
        ("PGSSLMODE", "require", "does not support TLS"),
        ("PGREQUIRESSL", "1", "does not support TLS"),
        ("PGSSLROOTCERT", "system", "does not support TLS"),
        ("PGGSSENCMODE", "require", "GSSAPI"),
        ("PGCHANNELBINDING", "require", "does not offer it"),
        ("PGREQUIREAUTH", "scram-sha-256", "method of login: none"),
    ] {
        sandbox
            .run_with(&[(variable, value)], &["export", &url])
            .failed(1, cause);
    }
    let peer = [("PGREQUIREPEER", "somebody")];
    sandbox
        .run_with(&peer, &["export", &SERVER.url("no_tls")])
        .failed(1, "names somebody");
}

#[test]
fn takes_client_certificates_and_those_of_the_manual_of_postgres() {
    let lab = Lab::start(Version::Debian);
    let client = lab.authority.issue("certified", &[]);
    lab.sandbox.write("client.crt", &client.certificate);
    lab.write_key("client.key", &client.key);
    lab.export("user=certified sslmode=require")
        .failed(1, "requires a valid client certificate");
    let certified = "user=certified sslmode=require sslcert=client.crt";
    lab.export(&format!(
        "{certified} sslkey=client.key sslcertmode=require"
    ))
    .succeeded();
    lab.openssl("pkcs8 -topk8 -in client.key -out locked.key -passout pass:sesame");
    lab.export(&format!("{certified} sslkey=locked.key"))
        .failed(1, "sslpassword");
    lab.export(&format!("{certified} sslkey=locked.key sslpassword=sesame"))
        .succeeded();

    // The certificate is its own authority, and has its name only in the subject.
    let new = "-new -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256";
    lab.openssl(&format!(
        "req {new} -x509 -subj /CN=own.test -out own.crt -keyout own.key"
    ));
    lab.serve_files(&["own.crt"], "own.key");
    let full = "user=scram sslmode=verify-full channel_binding=require";
    lab.export(&format!("{full} host=own.test sslrootcert=own.crt"))
        .succeeded();
    lab.export(&format!("{full} host=own.test sslrootcert=ca.crt"))
        .failed(1, "not signed by a trusted");

    // Without extensions, OpenSSL issues version 1. Such a certificate cannot issue another one.
    for (name, issuer) in [("old", "own"), ("forged", "old")] {
        lab.openssl(&format!(
            "req {new} -subj /CN={name}.test -out {name}.csr -keyout {name}.key"
        ));
        lab.openssl(&format!(
            "x509 -req -in {name}.csr -CA {issuer}.crt -CAkey {issuer}.key -out {name}.crt"
        ));
    }
    lab.serve_files(&["old.crt"], "old.key");
    lab.export(&format!("{full} host=old.test sslrootcert=own.crt"))
        .succeeded();
    lab.export(&format!("{full} host=own.test sslrootcert=own.crt"))
        .failed(1, "it is for: old.test");
    lab.serve_files(&["forged.crt", "old.crt"], "forged.key");
    lab.export(&format!("{full} host=forged.test sslrootcert=own.crt"))
        .failed(1, "not signed by a trusted");
}

#[test]
fn follows_lists_of_revoked_certificates() {
    let lab = Lab::start(Version::Debian);
    let new = "-new -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256";
    lab.openssl(&format!(
        "req {new} -x509 -subj /CN=root -out root.crt -keyout root.key"
    ));
    for (name, issuer) in [("middle", "root"), ("db.test", "middle")] {
        let extension = match name {
            "middle" => "basicConstraints=CA:TRUE",
            _ => "basicConstraints=CA:FALSE -addext subjectAltName=DNS:db.test",
        };
        lab.openssl(&format!(
            "req {new} -subj /CN={name} -CA {issuer}.crt -CAkey {issuer}.key -addext {extension} -out {name}.crt -keyout {name}.key"
        ));
    }
    lab.serve_files(&["db.test.crt"], "db.test.key");
    let join = |names: [&str; 2], to: &str| {
        let text = names.map(|name| lab.sandbox.read(name));
        lab.sandbox.write(to, text.concat());
    };
    join(["middle.crt", "root.crt"], "bundle.crt");
    // Without a counter, OpenSSL writes lists of version 1.
    let settings = "[ca]\ndefault_ca = own\n[own]\ndatabase = index\ndefault_md = sha256\ndefault_crl_days = 2\n";
    lab.sandbox.write("ca.cnf", settings);
    lab.sandbox.write("index", "");
    let authority = |name: &str, action: &str| {
        lab.openssl(&format!(
            "ca -config ca.cnf -cert {name}.crt -keyfile {name}.key {action}"
        ))
    };
    let export = |lists: &str| {
        lab.export(&format!(
            "host=db.test sslmode=verify-full sslrootcert=bundle.crt sslcrl={lists}"
        ))
    };
    authority("middle", "-gencrl -out middle.crl");
    authority("root", "-gencrl -out root.crl");
    join(["middle.crl", "root.crl"], "all.crl");
    export("all.crl").succeeded();
    export("middle.crl").failed(1, "cannot be checked for revocation");
    authority("root", "-revoke middle.crt");
    authority("root", "-gencrl -out root.crl");
    join(["middle.crl", "root.crl"], "all.crl");
    export("all.crl").failed(1, "is revoked");
    lab.export("sslmode=verify-ca sslrootcert=middle.crt")
        .failed(1, "is a root");

    // A timer runs in another directory.
    let relative = lab.address("host=db.test sslmode=verify-full sslrootcert=bundle.crt");
    lab.sandbox.ok(&["plan", "add", "p", &relative]);
    let elsewhere = lab
        .sandbox
        .command(&["run", "p"])
        .current_dir(lab.sandbox.home())
        .output();
    CommandOutput::of(elsewhere.expect("runs")).succeeded();
}

#[test]
fn exports_and_restores_version_18_over_direct_tls() {
    let lab = Lab::start(Version::Newest);
    let url = lab.server.url("shop");
    lab.server.psql(
        &url,
        "CREATE TABLE virtual (a int NOT NULL, b int GENERATED ALWAYS AS (a * 2)); INSERT INTO virtual VALUES (4);
         GRANT SELECT ON virtual TO scram; ALTER ROLE scram SET transaction_timeout = '1min'",
    );
    let secure = "user=scram sslmode=verify-full sslrootcert=ca.crt sslnegotiation=direct";
    lab.export(secure).succeeded();
    let copy = lab.server.create_database_with("copy", "OWNER scram");
    let into = lab.address(&format!("{secure} dbname=copy"));
    lab.run(&[], &["import", "latest", "--into", &into])
        .succeeded();
    let rows = "SELECT (SELECT sum(a) FROM t), (SELECT b FROM virtual)";
    assert_eq!(lab.server.psql(&copy, rows), "1250025000|8\n");

    // SASLprep changes the first password, refuses the second, and empties the third.
    for (iterations, password) in [(100_001, "\u{2168}a"), (1, "\u{2168}\u{7}"), (1, "\u{ad}")] {
        let sql =
            format!("SET scram_iterations = {iterations}; ALTER ROLE scram PASSWORD '{password}'");
        lab.server.psql(&url, &sql);
        lab.run(
            &[("PGPASSWORD", password)],
            &["export", &lab.address(secure)],
        )
        .succeeded();
    }
    lab.export(secure)
        .failed(1, "password authentication failed");
}
