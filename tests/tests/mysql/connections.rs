//! Logins, TLS, and servers with strict settings.

use std::{
    io::{Read, Write},
    net::TcpListener,
};

use souverain_tests::{
    mysql::{Flavor, MysqlServer},
    postgres::Authority,
    program::{CommandOutput, Sandbox},
};

use super::{exported, import};

/// Takes some seconds, because it starts two servers. All checks share them.
#[test]
fn works_with_the_settings_of_a_managed_server() {
    let (sandbox, authority) = (Sandbox::new(), Authority::new("provider"));
    sandbox.write("ca.pem", authority.pem());
    sandbox.write("trusted/ca.pem", authority.pem());
    sandbox.write("trusted/README", "notes");
    sandbox.write("trusted/none/README", "notes");
    sandbox.write("other.pem", Authority::new("other").pem());
    for name in ["server", "client"] {
        let issued = authority.issue(name, &["localhost"]);
        sandbox.write(&format!("{name}.pem"), issued.certificate + &issued.key);
    }
    let [ca, cert, key] = [("ca", "ca"), ("cert", "server"), ("key", "server")]
        .map(|(option, file)| format!("--ssl-{option}={}.pem", sandbox.path(file).display()));
    for flavor in Flavor::ALL {
        let options = [
            &ca,
            &cert,
            &key,
            "--max-allowed-packet=1M",
            "--local-infile=0",
            "--log-bin=log",
            "--sql-mode=ANSI,TRADITIONAL,NO_BACKSLASH_ESCAPES",
        ];
        let server = MysqlServer::start(flavor, &options);
        check_logins(&sandbox, &server);
        check_long_rows(&server);
    }
}

fn check_logins(sandbox: &Sandbox, server: &MysqlServer) {
    server.create_database("shop").execute(
        "CREATE TABLE t (a int); INSERT INTO t VALUES (1), (2); CREATE USER app IDENTIFIED BY 'pä#ss'; CREATE USER card IDENTIFIED BY 'pä#ss' REQUIRE X509;
         GRANT SELECT, SHOW VIEW, TRIGGER, EVENT, EXECUTE ON shop.* TO app, card; SET GLOBAL read_only=1, sql_select_limit=1",
    );
    sandbox.write(
        "my.cnf",
        format!(
            "[client]\nuser=app\npassword='pä#ss'\nport={}\nprotocol=tcp\n",
            server.port()
        ),
    );
    let export = |host: &str, parameters: &str| {
        // This empties the cache of passwords.
        server.query("FLUSH PRIVILEGES");
        sandbox.run(&[
            "export",
            &format!("mysql://{host}/shop?defaults-file=my.cnf&{parameters}"),
        ])
    };
    let socket = format!("socket={}", server.socket().display());
    for parameters in [
        "ssl-mode=DISABLED",
        &socket,
        "ssl-mode=VERIFY_IDENTITY&ssl-ca=ca.pem",
        "ssl-capath=trusted",
        "user=card&ssl-cert=client.pem",
    ] {
        assert!(
            !export("localhost", parameters)
                .succeeded()
                .stderr
                .contains("lacks")
        );
    }
    assert_eq!(
        sandbox.ok(&["dump", "latest", "t", "--format", "jsonl"]),
        "{\"a\":1}\n{\"a\":2}"
    );
    for (parameters, cause) in [
        ("ssl-ca=other.pem", "not signed by a trusted authority"),
        (
            "ssl-mode=VERIFY_IDENTITY&ssl-ca=ca.pem",
            "does not match the host name",
        ),
        ("ssl-capath=trusted/none", "no readable file"),
        ("ssl-ca=ca.pem&ssl-crlpath=trusted", "no readable file"),
        ("user=card", "Access denied"),
        ("password=hunter2", "Access denied"),
    ] {
        assert!(
            !export("127.0.0.1", parameters)
                .failed(1, cause)
                .stderr
                .contains("hunter2")
        );
    }
    server.query("SET GLOBAL read_only=0, sql_select_limit=DEFAULT");
}

fn check_long_rows(server: &MysqlServer) {
    let (source, target) = (server.flavor().shared().database(), server.database());
    let sandbox = exported(
        &source,
        "CREATE TABLE t (b longblob, t longtext CHARSET latin1); INSERT INTO t VALUES ('', ''), (repeat(X'00FF', 400000), repeat('é''', 300000)), ('a', 'b')",
    );
    import(&sandbox, &target.url(), &[]).succeeded();
    let sums = "SELECT md5(b), md5(t) FROM t";
    let before = source.query(sums);
    assert_eq!(target.query(sums), before);
    // This row needs several packets in both directions.
    source.execute("INSERT INTO t VALUES (repeat('b', 9000000), repeat('t', 9000000))");
    sandbox.ok(&["export", &source.url()]);
    import(&sandbox, &target.url(), &["--replace", "--yes"]).failed(1, "raise max_allowed_packet");
    assert_eq!(target.query(sums), before);
    let roomy = source.server.database();
    import(&sandbox, &roomy.url(), &[]).succeeded();
    assert_eq!(roomy.query(sums), source.query(sums));
}

/// No real server asks for a file in answer to `SET`.
#[test]
fn a_server_gets_no_file() {
    let (sandbox, listener) = (
        Sandbox::new(),
        TcpListener::bind("127.0.0.1:0").expect("binds"),
    );
    sandbox.write("private", "content");
    let url = format!(
        "mysql://me@{}/d?no-defaults=1",
        listener.local_addr().expect("bound")
    );
    let export = sandbox.spawn(&["export", &url]);
    let (mut socket, _) = listener.accept().expect("connects");
    let greeting = [
        &b"\x0a8.4.0\0"[..],
        &[1; 13],
        &[0xff, 0xf7],
        &[0; 16],
        &[1; 13],
    ]
    .concat();
    let mut answers = Vec::new();
    for (number, body) in [(0, &greeting[..]), (2, &[0; 7]), (1, b"\xfbprivate")] {
        socket
            .write_all(&[&[body.len() as u8, 0, 0, number], body].concat())
            .expect("writes");
        answers.push(socket.read(&mut [0; 4096]).expect("reads"));
    }
    assert_eq!(answers[2], 0);
    CommandOutput::of(export.wait_with_output().expect("ends")).failed(1, "asks for a file");
}

#[test]
fn refusals_of_the_server_have_codes() {
    let sandbox = Sandbox::new();
    let missing = Flavor::Mysql.shared().named("never_created");
    for (url, code) in [
        (missing.url_as("no_such_user"), "login-refused"),
        (missing.url(), "no-such-database"),
    ] {
        let objects = sandbox.run(&["export", &url, "--json"]).objects();
        assert_eq!(
            objects.last().expect("an error")["code"],
            code,
            "{objects:?}"
        );
    }
}
