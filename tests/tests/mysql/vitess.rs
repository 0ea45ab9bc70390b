//! Vitess refuses some settings of a session. A relay makes a real server do the same.

use std::{
    io::{self, Read, Write},
    net::{Shutdown, TcpListener, TcpStream},
    thread,
};

use souverain_tests::{
    mysql::{Flavor, MysqlDatabase},
    program::Sandbox,
};

/// Returns the URL of a relay that makes the server refuse what Vitess refuses, and keep a time zone.
fn relayed(database: &MysqlDatabase<'_>, zone: &'static str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("binds");
    let address = listener.local_addr().expect("bound").to_string();
    let target = format!("127.0.0.1:{}", database.server.port());
    let url = database.url().replace(&target, &address) + "&ssl-mode=DISABLED";
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let server = TcpStream::connect(&target).expect("connects");
            thread::scope(|scope| {
                scope.spawn(|| {
                    io::copy(&mut &server, &mut &client)
                        .and_then(|_| client.shutdown(Shutdown::Both))
                });
                while forward(&client, &server, zone).is_ok() {}
                let _ = server.shutdown(Shutdown::Both);
            });
        }
    });
    url
}

fn forward(mut client: &TcpStream, mut server: &TcpStream, zone: &str) -> io::Result<()> {
    let mut header = [0; 4];
    client.read_exact(&mut header)?;
    let mut body = vec![0; u32::from_le_bytes(header) as usize & 0xff_ffff];
    client.read_exact(&mut body)?;
    if body.starts_with(b"\x03SET ") {
        body = String::from_utf8_lossy(&body)
            .replace(&u64::MAX.to_string(), "'too large'")
            .replace("binary", "unsupported")
            .replace(
                "time_zone='+00:00'",
                &format!("time_zone='{zone}', sql_select_limit=1"),
            )
            .into_bytes();
    }
    server.write_all(&[&body.len().to_le_bytes()[..3], &header[3..], &body].concat())
}

#[test]
fn exports_all_rows_with_a_signed_limit_unless_the_time_zone_is_ignored() {
    let sandbox = Sandbox::new();
    let source = Flavor::Mysql.shared().database();
    source.execute("CREATE TABLE t (a int); INSERT INTO t VALUES (1), (2)");
    sandbox.ok(&["export", &relayed(&source, "+00:00")]);
    assert_eq!(
        sandbox.ok(&["dump", "latest", "t", "--format", "jsonl"]),
        "{\"a\":1}\n{\"a\":2}"
    );
    sandbox
        .run(&["export", &relayed(&source, "+02:00")])
        .failed(1, "ignores `SET time_zone`");
}
