//! Exports of the data of one person.

use std::{fs, os::unix::fs::PermissionsExt};

use serde_json::{Value, json};
use souverain_tests::{child, libreoffice, program::tree};

use super::{Engine, Shop};

fn read(shop: &Shop, path: &str) -> String {
    shop.sandbox.read(path)
}

/// Returns the tables of the only database in an export.
fn tables(shop: &Shop, directory: &str) -> Value {
    let data: Value =
        serde_json::from_str(&read(shop, &format!("{directory}/data.json"))).expect("JSON");
    data.as_object()
        .and_then(|databases| databases.values().next())
        .expect("a database")
        .clone()
}

#[test]
fn person_gets_all_own_rows_and_none_of_others() {
    for engine in [Engine::Postgres, Engine::Sqlite] {
        let shop = Shop::new(engine);
        assert_eq!(
            shop.ok("subject export canary@example.org"),
            "personal-data-1"
        );
        assert_eq!(shop.ok("subject export users.id=7"), "personal-data-2");
        let all = tables(&shop, "personal-data-1");
        assert_eq!(all, tables(&shop, "personal-data-2"));
        let counts = all
            .as_object()
            .expect("tables")
            .iter()
            .map(|(name, rows)| (name.clone(), json!(rows.as_array().map(Vec::len))));
        let expected = json!({
            "addresses": 1, "users": 1, "orders": 2, "order_items": 2, "invoices": 2, "posts": 2, "comments": 1, "messages": 2,
            "newsletter": 1, "visits": 2,
        });
        assert_eq!(Value::Object(counts.collect()), expected);
        assert_eq!(all["users"][0]["risk_score"], 4711);
        let root = shop.sandbox.path("personal-data-1");
        let files: Vec<String> = tree(&root)
            .keys()
            .filter_map(|path| fs::read_to_string(root.join(path)).ok())
            .collect();
        assert_eq!(files.len(), 13);
        assert!(
            files
                .iter()
                .all(|text| !text.contains("other") && !text.contains("canary secret"))
        );
        assert!(files.iter().any(|text| text.starts_with(
            "id,user_id,contact_email,note\n1,7,,\"canary order, \"\"quoted\"\"\"\n"
        )));
        let page = read(&shop, "personal-data-1/index.html");
        assert!(
            page.contains("<html lang=\"fr\">")
                && page.contains("canary &#60;b&#62;name")
                && page.contains("tax law")
        );
        assert!(read(&shop, "personal-data-1/fields.json").contains("\"password_hash\""));
    }
}

#[test]
fn portable_export_has_only_provided_data_and_age_decrypts_it() {
    let shop = Shop::new(Engine::Sqlite);
    shop.ok("subject export canary@example.org --portable --language en --to home/recipients.txt -o alice.tar.age");
    let mut unpack = child::command("sh");
    unpack
        .args(["-c", "age -d -i home/identity.txt alice.tar.age | tar -x"])
        .current_dir(shop.sandbox.path(""));
    assert!(unpack.status().expect("runs").success());
    let provided = tables(&shop, "personal-data");
    assert_eq!(provided["messages"], json!([{ "body": "canary message" }]));
    assert_eq!(provided["users"][0]["email"], "Canary@example.org");
    assert!(provided["users"][0].get("risk_score").is_none() && provided.get("invoices").is_none());
    assert!(read(&shop, "personal-data/index.html").contains("<html lang=\"en\">"));
}

#[test]
fn files_are_private_and_have_no_formulas() {
    let shop = Shop::new(Engine::Sqlite);
    shop.sql("INSERT INTO visits VALUES (9, '=1+1'), (9, '-1.5'), (9, '-1+A1'), (9, '@A1')");
    shop.add_rule("users", "descriptions.name = \"Full name\"");
    shop.ok("subject export users.id=9 -o out");
    let csv = read(&shop, "out/shop/visits.csv");
    assert_eq!(csv, "user_id,page\n9,'=1+1\n9,-1.5\n9,'-1+A1\n9,'@A1\n");
    assert_eq!(tables(&shop, "out")["visits"][0]["page"], "=1+1");
    assert_eq!(
        read(&shop, "out/index.html")
            .matches(">Description<")
            .count(),
        1
    );
    let metadata = fs::metadata(shop.sandbox.path("out/data.json")).expect("exists");
    assert_eq!(metadata.permissions().mode() & 0o777, 0o600);
}

#[test]
fn csv_quotes_semicolons_and_tabs() {
    let shop = Shop::new(Engine::Sqlite);
    shop.sql("INSERT INTO visits VALUES (9, 'a;=1+1;b'), (9, 'a\t=1'), (9, '=1;2')");
    shop.ok("subject export users.id=9 -o out");
    assert_eq!(
        read(&shop, "out/shop/visits.csv"),
        "user_id,page\n9,\"a;=1+1;b\"\n9,\"a\t=1\"\n9,\"'=1;2\"\n"
    );
}

#[test]
fn workbook_has_exact_values_and_no_secrets() {
    let shop = Shop::new(Engine::Postgres);
    shop.sql("INSERT INTO visits VALUES (7, '=1+1'), (7, '007')");
    shop.ok("subject export users.id=7 --format xlsx -o out");
    let fields: Value = serde_json::from_str(&read(&shop, "out/fields.json")).expect("JSON");
    let workbook = shop
        .sandbox
        .path("out")
        .join(fields[0]["file"].as_str().expect("a file"));
    assert_eq!(
        fs::metadata(&workbook)
            .expect("exists")
            .permissions()
            .mode()
            & 0o777,
        0o600
    );
    assert_eq!(
        fs::read_dir(shop.sandbox.path("out"))
            .expect("reads")
            .count(),
        4
    );
    assert!(read(&shop, "out/index.html").contains("xlsx"));
    let sheets = libreoffice::sheets(&[workbook]);
    assert_eq!(sheets.len(), 10);
    let first = fields[0]["sheet"].as_str().expect("a sheet");
    assert!(sheets.keys().any(|name| name.ends_with(first)), "{first}");
    let all: String = sheets.into_values().collect();
    assert!(
        all.contains("7,\"=1+1\"\n7,\"007\"\n") && all.contains(",4711"),
        "{all}"
    );
    assert!(
        !all.contains("other") && !all.contains("canary secret"),
        "{all}"
    );
}

#[test]
fn refuses_unclear_persons_and_existing_paths() {
    let shop = Shop::new(Engine::Sqlite);
    for (arguments, error) in [
        ("nobody@example.org", "no database has a row"),
        ("users.company_id=1", "2 rows have this value"),
        ("products.id=1", "no table with personal data"),
        ("users.id=7 -o shop.sqlite", "already exists"),
        ("users.id=7 -o home/out", "home"),
        ("users.id=7 --database sqlite:none", "no map of"),
    ] {
        shop.run(&format!("subject export {arguments}"))
            .failed(1, error);
    }
    assert_eq!(shop.ok("subject requests"), "");
}

#[test]
fn export_has_no_secret_even_if_the_map_hides_none() {
    for (engine, json, more) in [
        (Engine::Sqlite, "text", ""),
        (
            Engine::Postgres,
            "jsonb",
            "CREATE EXTENSION hstore; ALTER TABLE users ADD options hstore DEFAULT 'api_key=>SECRET,size=>large', \
             ADD hooks json[] DEFAULT ARRAY['{\"token\": \"SECRET\"}'::json]",
        ),
    ] {
        let sql = format!(
            r#"CREATE TABLE users (id integer PRIMARY KEY, email text, reset_token text, voucher text, game_token text, data {json});
            CREATE TABLE user_meta (user_id integer REFERENCES users, meta_key text, meta_value text);
            INSERT INTO users VALUES (1, 'ivy@shop.test', 'SECRET', 'SECRET', 'thimble', '{{"theme": "dark", "a": [{{"apiKey": "SECRET"}}]}}');
            CREATE TABLE invitations (user_id integer REFERENCES users, code text); INSERT INTO invitations VALUES (1, 'SECRET');
            INSERT INTO user_meta VALUES (1, 'smtp_password', 'SECRET'), (1, 'colour', 'green'); {more}"#
        );
        let map = "secret = ['users.voucher']\nnot-secret = ['users.game_token']\npersonal.users.identifiers = ['email']\npersonal.user_meta.via = ['user_id']\n\
                   personal.invitations.via = ['user_id']";
        let shop = Shop::with_map(engine, &sql, map);
        let said = shop
            .run("subject export ivy@shop.test -o out")
            .succeeded()
            .stderr;
        for column in [
            "users.reset_token",
            "users.voucher",
            "users.data",
            "user_meta.meta_value",
        ] {
            assert!(said.contains(column), "{said}");
        }
        let root = shop.sandbox.path("out");
        let files = tree(&root)
            .into_keys()
            .filter_map(|path| fs::read_to_string(root.join(path)).ok());
        let all: String = files.collect();
        assert!(
            !all.contains("SECRET") && all.contains("large") != more.is_empty(),
            "{all}"
        );
        assert!(
            ["thimble", "dark", "green", "secrets were removed"]
                .iter()
                .all(|text| all.contains(text)),
            "{all}"
        );
    }
}

#[test]
fn export_has_no_secret_in_text_and_keeps_prose() {
    let prose =
        "Password: I forgot it again\nThe bearer of this token is a secret: ask Bearer Jones. a=b";
    let cases = [
        (prose, prose),
        (
            "https://a.test/?next=/cal?token=SECRET&v=2",
            "https://a.test/?next=/cal?token=&v=2",
        ),
        (
            "email=a&user%5Bpassword%5D=SECRET",
            "email=a&user%5Bpassword%5D=",
        ),
        (
            "postgres://ivy:SECRET@db.test/a",
            "postgres://ivy:@db.test/a",
        ),
        (
            "---\n:api_token: SECRET\notp_secret:\n- \n- SECRET\n:theme: dark",
            "---\n:api_token: \notp_secret:\n:theme: dark",
        ),
        (
            "Authorization: Basic SECRET\nAccept: all",
            "Authorization: \nAccept: all",
        ),
        (
            r#"a:2:{s:6:"tokens";a:1:{i:0;s:8:"SECRET";";}s:1:"a";i:1;}"#,
            r#"a:2:{s:6:"tokens";N;s:1:"a";i:1;}"#,
        ),
        (
            r#"a:1:{s:8:"password";s:1:"éSECRET";}"#,
            r#"a:1:{s:8:"password";N;"#,
        ),
        (
            "(sk_live_SECRET) (ghp_SECRET) (xoxb-1-SECRET) (Bearer SECRET1) (eyJh.eyJz.SECRET)",
            "() () () (Bearer ) ()",
        ),
        (
            r#"{"url":"https://a.test/?token=SECRET","pw":"SECRET"}"#,
            r#"{"url":"https://a.test/?token="}"#,
        ),
    ];
    let rows = cases.map(|(text, _)| format!("INSERT INTO notes VALUES (1, '{text}');"));
    let sql = format!(
        "CREATE TABLE users (id integer PRIMARY KEY, email text, twofa_key text, pw text, stripe_sk text, auth text, magic_link text, title_sk text);
         INSERT INTO users VALUES (1, 'ivy@shop.test', 'SECRET', 'SECRET', 'SECRET', 'SECRET', 'SECRET', 'pani');
         CREATE TABLE login_links (user_id integer REFERENCES users, code text); INSERT INTO login_links VALUES (1, 'SECRET');
         CREATE TABLE access_grants (user_id integer REFERENCES users, code text); INSERT INTO access_grants VALUES (1, 'SECRET');
         CREATE TABLE notes (user_id integer REFERENCES users, body text); {}",
        rows.concat()
    );
    let rules = ["login_links", "access_grants", "notes"]
        .map(|table| format!("personal.{table}.via = ['user_id']\n"));
    let shop = Shop::with_map(
        Engine::Sqlite,
        &sql,
        &(rules.concat() + "personal.users.identifiers = ['email']"),
    );
    let said = shop
        .run("subject export ivy@shop.test -o out")
        .succeeded()
        .stderr;
    assert!(said.contains("notes.body"), "{said}");
    let data = read(&shop, "out/data.json");
    assert!(!data.contains("SECRET") && data.contains("pani"), "{data}");
    for (_, expected) in cases {
        assert!(
            data.contains(&json!(expected).to_string()),
            "{expected}: {data}"
        );
    }
}
