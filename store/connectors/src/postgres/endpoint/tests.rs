use secrecy::ExposeSecret;

use super::*;
use crate::postgres::client::TlsMode;

fn parse(address: &str) -> Endpoint {
    parse_with(address, &[]).expect(address)
}

fn parse_with(address: &str, variables: &[(&str, &str)]) -> Result<Endpoint, Failure> {
    Endpoint::parse(address, &|name| {
        let found = variables.iter().find(|(known, _)| *known == name);
        found.map(|(_, value)| (*value).to_owned())
    })
}

fn password(endpoint: &Endpoint) -> String {
    let password = endpoint.password(&endpoint.hosts[0]).expect("given");
    password.expose_secret().to_owned()
}

#[test]
fn reads_urls_as_libpq_does() {
    let e =
        parse("postgres://me:s%3Acret@db.example:6543/my%20shop?sslmode=require&connect_timeout=5");
    assert_eq!(e.to_string(), "me@db.example:6543/my shop");
    assert_eq!(e.identity(), b"postgres\0db.example:6543/my shop");
    assert_eq!(e.tls.mode, TlsMode::Require);
    assert_eq!(password(&e), "s:cret");
    assert!(!format!("{e:?}").contains("s:cret"));
    for (url, shown) in [
        ("postgresql://u@%2Frun%2Fpg:1/d", "u@/run/pg:1/d"),
        ("postgresql:///d?host=/run/pg&user=u", "u@/run/pg:5432/d"),
        ("postgres://u:a?b@h/d?port=1", "u@h:1/d"),
        ("postgres://h:1?user=u@x", "u@x@h:1/u@x"),
        ("postgresql://u@[::1]:7/", "u@::1:7/u"),
        ("postgres://u@a,b:2/d", "u@a:5432,b:2/d"),
    ] {
        assert_eq!(parse(url).to_string(), shown);
    }
    assert_eq!(
        parse("postgres://u@x/d?hostaddr=10.0.0.1").hosts[0].address,
        "10.0.0.1".parse().ok()
    );
    assert_eq!(
        parse("postgres://u@a,b/d").identity(),
        b"postgres\0a:5432/d"
    );
}

#[test]
fn reads_the_addresses_of_applications() {
    for address in [
        "host=db port=7 user=me dbname=shop password='a b\\'+'",
        "  host = db\tport=7 user='me' dbname=shop password=a\\ b\\'+ ",
        "postgresql+psycopg2://me:a%20b'+@db:7/shop",
        "postgresql+asyncpg://me@/shop?host=db:7&password=a+b'%2B&prepared_statement_cache_size=0",
        "jdbc:postgresql://db:7/shop?user=me&password=a+b'%2B&currentSchema=app&ApplicationName=x",
        "postgis://me@db:7/shop?password=a%20b'+&schema=public&pgbouncer=true&pool=5",
    ] {
        let endpoint = parse(address);
        assert_eq!(endpoint.to_string(), "me@db:7/shop", "{address}");
        assert_eq!(password(&endpoint), "a b'+", "{address}");
        let public = Parameters::parse(address).expect("parses").public_url();
        assert!(public.starts_with("postgres://me@db:7/shop"), "{public}");
        assert!(parse(&public).password.is_none(), "{public}");
    }
    let several = parse("postgresql+psycopg://u@/d?host=a:1&host=b:2");
    assert_eq!(several.to_string(), "u@a:1,b:2/d");
    let jdbc = parse("jdbc:postgresql://a,b/d?targetServerType=preferSecondary");
    assert_eq!(jdbc.wanted, ServerKind::PreferStandby);
    assert_eq!(parse("jdbc:postgresql:shop").database, "shop");
}

#[test]
fn settings_of_applications_never_weaken_tls() {
    let factory = "ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory";
    for (scheme, query, mode) in [
        ("postgres", "", TlsMode::Prefer),
        ("postgres", "ssl=true", TlsMode::Require),
        ("postgres", "sslmode=verify-ca&ssl=true", TlsMode::VerifyCa),
        ("postgres", "sslmode=no-verify", TlsMode::Require),
        ("postgres", "requiressl=1", TlsMode::Require),
        ("postgres", "sslrootcert=system", TlsMode::VerifyFull),
        ("postgres", "sslaccept=strict", TlsMode::VerifyFull),
        ("postgresql+asyncpg", "ssl=verify-ca", TlsMode::VerifyCa),
        ("jdbc:postgresql", "ssl=true", TlsMode::VerifyFull),
        ("jdbc:postgresql", factory, TlsMode::Require),
    ] {
        let url = format!("{scheme}://u@h/d?{query}");
        assert_eq!(parse(&url).tls.mode, mode, "{url}");
    }
}

#[test]
fn the_environment_fills_what_the_url_leaves_open() {
    let variables = [
        ("PGHOST", "h"),
        ("PGUSER", "u"),
        ("PGPORT", "99"),
        ("PGPASSWORD", "pw"),
        ("PGDATABASE", "env"),
    ];
    let e = parse_with("postgres:///db", &variables).expect("parses");
    assert_eq!(e.to_string(), "u@h:99/db");
    assert_eq!(password(&e), "pw");
    let e = parse_with("postgres:///db?port=", &variables).expect("parses");
    assert_eq!(e.to_string(), "u@h:5432/db");
    let closed = format!(
        "postgres://a@b:1/c?{}",
        crate::postgres::address::without_environment()
    );
    let hostile = [("PGSERVICE", "x"), ("PGGSSENCMODE", "require")];
    parse_with(&closed, &hostile).expect("reads no variable");
}

#[test]
fn password_file_of_windows_outranks_that_of_the_home_if_it_exists() {
    let folder = tempfile::tempdir().expect("creates");
    let path = folder.path().to_str().expect("is text");
    let passfile = || {
        let variables = [("APPDATA", path), ("HOME", path)];
        let endpoint = parse_with("postgres://me@db/shop", &variables);
        endpoint.expect("parses").passfile.expect("has one")
    };
    assert!(passfile().ends_with(".pgpass"));
    std::fs::create_dir(folder.path().join("postgresql")).expect("creates");
    std::fs::write(folder.path().join("postgresql/pgpass.conf"), "").expect("writes");
    assert!(passfile().ends_with("postgresql/pgpass.conf"));
    let endpoint = parse_with("postgres://me@db/shop", &[("APPDATA", path)]).expect("parses");
    assert!(endpoint.password_hint().contains("postgresql/pgpass.conf"));
}

#[test]
fn a_service_outranks_the_environment_but_not_the_address() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let text = "# x\n[other]\nnonsense\n\n[shop]\r\n host=a\nhost=b\nport=1\nuser=u\n[bad]\npassword secret\n";
    std::fs::write(file.path(), text).expect("writes");
    let variables = [
        ("PGSERVICEFILE", file.path().to_str().expect("plain")),
        ("PGSERVICE", "shop"),
        ("PGHOST", "env"),
        ("PGDATABASE", "d"),
    ];
    let parse = |address| parse_with(address, &variables);
    assert_eq!(parse("port=2").expect("parses").to_string(), "u@a:2/d");
    let unknown = parse("service=none").expect_err("unknown").to_string();
    assert!(unknown.contains("service \"none\""), "{unknown}");
    let bad = parse("service=bad").expect_err("malformed").to_string();
    assert!(bad.contains("line 11") && !bad.contains("secret"), "{bad}");
}

#[test]
fn rejects_what_it_cannot_honour_and_never_tells_the_password() {
    let bad = [
        "mysql://me:secret@h/d",
        "postgres://me:secret%@h/d",
        "postgres://me:secret@h:port/d",
        "postgres://me:secret@h/d?sslmode=sometimes",
        "postgres://me:secret@h/d?service=x",
        "postgres://me:secret@h/%00",
        "postgres://me:/secret@h/d",
        "postgres://me:1/?secret@h/d",
        "postgres://me%3Asecret@h/d",
        "postgres://me%3Asecret%40h/d",
        "postgres://me:secret@a,b,c:1,2/d?port=1,2",
        "postgres://h/d?gssencmode=require",
        "postgres://h/d?sslrootcert=system&sslmode=require",
        "postgres://h/d?sslnegotiation=direct",
        "postgres://h/d?require_auth=md5,!password",
        "postgres://h/d?oauth_client_secret=x",
        "jdbc:postgresql://h/d?sslhostnameverifier=com.example.Own",
        "host=h password='secret",
        "host=h password=top secret",
    ];
    for url in bad {
        let error = parse_with(url, &[]).expect_err(url);
        let text = error.to_string().replace("oauth_client_secret", "");
        assert!(
            !text.contains("secret") && error.hint().is_some(),
            "{error}"
        );
    }
}
