use secrecy::ExposeSecret;

use super::*;

/// Parses a URL with only this option file.
fn parse(url: &str, file: &[u8]) -> Result<Endpoint, Failure> {
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join("my.cnf"), file).unwrap();
    let url = format!(
        "{url}{}defaults-file=~/my.cnf",
        if url.contains('?') { '&' } else { '?' }
    );
    Endpoint::parse(&url, &|name| match name {
        "HOME" => Some(home.path().display().to_string()),
        "MYSQL_PWD" => Some("variable".to_owned()),
        _ => None,
    })
}

fn summary(url: &str, file: &[u8]) -> String {
    let found = parse(url, file).unwrap();
    format!(
        "{} {} {found} {:?}",
        found.user,
        found.password.expose_secret(),
        found.tls.mode
    )
}

#[test]
fn reads_urls_as_applications_write_them() {
    for (url, expected) in [
        ("mysql://me@DB/shop", "me variable db:3306/shop Preferred"),
        (
            "mariadb://me:p%2F@w@[::1]:7/a%20b",
            "me p/@w ::1:7/a b Preferred",
        ),
        (
            "mysql+pymysql://me:p@/d?unix_socket=/s&charset=utf8mb4",
            "me p /s:3306/d Preferred",
        ),
        (
            "mysql+mysqldb://me:p@h/d?ssl_ca=/ca",
            "me p h:3306/d VerifyCa",
        ),
        (
            "mysql2://me:p@h/d?ssl_verify_identity=true&ssl=1&pool=5",
            "me p h:3306/d VerifyIdentity",
        ),
        (
            "jdbc:mysql://h:1/d?user=me&password=p&useSSL=false&serverTimezone=UTC",
            "me p h:1/d Disabled",
        ),
        (
            "jdbc:mariadb://h/d?user=me&sslMode=verify-full",
            "me variable h:3306/d VerifyIdentity",
        ),
    ] {
        assert_eq!(summary(url, b""), expected);
        decode_all(url);
    }
}

#[test]
fn the_url_overrides_the_file_which_overrides_the_environment() {
    let file = b"\xef\xbb\xbf[mysqld]\r\nport=1\r\n[Client] # c\r\nuser = a\r\npassword=\"x#\\\\y\" # c\r\nhost=h\r\nskip-ssl\r\n";
    assert_eq!(summary("mysql:///d", file), "a x#\\y h:3306/d Disabled");
    assert_eq!(
        summary("mysql://b:p@i/d?ssl-ca=/ca", file),
        "b p i:3306/d VerifyCa"
    );
}

#[test]
fn errors_name_the_cause_but_no_password() {
    for (url, file, cause) in [
        ("mysql://me:sec/ret@h/d", "", "malformed"),
        ("mysql://me:secret/d", "", "malformed"),
        ("mysql://me:secret@h", "", "no database"),
        ("mysql://me:secret@h/d?ssl-mod=REQUIRED", "", "ssl-mod"),
        ("mysql://h/d?ssl-mode=secret", "", "invalid value"),
        (
            "mysql://h/d?trustCertificateKeyStorePassword=secret",
            "",
            "not supported",
        ),
        ("mysql://h/d", "password=secret", "line 1"),
    ] {
        let message = parse(url, file.as_bytes()).unwrap_err().to_string();
        assert!(
            message.contains(cause) && !message.contains("sec"),
            "{url}: {message}"
        );
    }
}
