//! An export names a privilege if, and only if, the server hides something from the account.

use souverain_tests::{
    mysql::{Flavor, MysqlServer},
    program::{Sandbox, pipe},
};

/// `READ` stands for all privileges of an export, `me` for the account, and `club` for its role.
const GRANTS: [&str; 17] = [
    "GRANT READ ON `sh%`.* TO me",
    "GRANT READ ON `sh%`.* TO me; GRANT SELECT ON shop.* TO me",
    "GRANT READ ON shop.* TO me; GRANT SELECT ON `sh%`.* TO me",
    "GRANT READ ON `s%`.* TO me; GRANT SELECT ON `sho_`.* TO me",
    "GRANT READ ON `%`.* TO me; GRANT CREATE TEMPORARY TABLES ON shop.* TO me",
    "GRANT READ ON `sh_p`.* TO me; GRANT SELECT ON `sh%`.* TO me",
    "GRANT SELECT ON `sh%`.* TO me; GRANT READ ON `sh_p`.* TO me",
    "GRANT READ ON SHOP.* TO me",
    "GRANT SELECT ON *.* TO me",
    "GRANT SELECT ON shop.* TO me; GRANT SELECT ON mysql.* TO me",
    "GRANT SELECT ON shop.* TO me; GRANT SELECT ON mysql.db TO me",
    "GRANT READ ON shop.* TO club; GRANT SELECT ON shop.* TO me",
    "GRANT READ ON `sh%`.* TO club; GRANT SELECT ON shop.* TO me",
    "GRANT SELECT ON shop.* TO club; GRANT READ ON `sh%`.* TO me",
    "GRANT READ ON `sh%`.* TO club; GRANT SELECT ON shop.* TO club",
    "GRANT READ ON `s%`.* TO club; GRANT SELECT ON `sho_`.* TO club",
    "GRANT SELECT ON `s%`.* TO club; GRANT READ ON `sho_`.* TO club",
];
const WITH_PARTIAL_REVOKES: [&str; 6] = [
    "GRANT READ ON *.* TO me; REVOKE READ ON shop.* FROM me",
    "GRANT READ ON *.* TO me; REVOKE TRIGGER ON shop.* FROM me",
    "GRANT READ ON *.* TO me; REVOKE READ ON mysql.* FROM me",
    "GRANT READ ON *.* TO club; REVOKE READ ON shop.* FROM club; GRANT SELECT ON shop.* TO me",
    "GRANT READ ON *.* TO me; REVOKE READ ON shop.* FROM me; GRANT READ ON shop.* TO club",
    "GRANT SELECT ON *.* TO me; GRANT READ ON `sh%`.* TO me",
];
/// Query for an object of each kind, and the text with which an export reports that kind as hidden.
const KINDS: [(&str, &str); 4] = [
    ("COLUMNS WHERE TABLE_NAME", "privilege SELECT"),
    ("TRIGGERS WHERE TRIGGER_NAME", "(TRIGGER)"),
    ("EVENTS WHERE EVENT_NAME", "(EVENT)"),
    ("ROUTINES WHERE ROUTINE_NAME", "(EXECUTE)"),
];

/// Takes some seconds, because it starts two servers.
#[test]
fn grants_count_as_the_server_applies_them() {
    for flavor in Flavor::ALL {
        compare_with_server(flavor);
    }
}

pub(super) fn compare_with_server(flavor: Flavor) {
    let server = MysqlServer::start(flavor, &[]);
    let sandbox = Sandbox::new();
    server.create_database("shop").execute(
        "CREATE TABLE shown (a int); CREATE TABLE wanted (a int); CREATE TRIGGER wanted BEFORE INSERT ON wanted FOR EACH ROW DO 1;
         CREATE EVENT wanted ON SCHEDULE EVERY 1 DAY DO DO 1",
    );
    for grants in GRANTS {
        if flavor != Flavor::Mysql57 || !grants.contains("club") {
            compare(&sandbox, &server, grants);
        }
    }
    if matches!(flavor, Flavor::Mysql | Flavor::Mysql9) {
        server.query("SET GLOBAL partial_revokes=1");
        for grants in WITH_PARTIAL_REVOKES {
            compare(&sandbox, &server, grants);
        }
    }
}

fn compare(sandbox: &Sandbox, server: &MysqlServer, grants: &str) {
    let shop = server.named("shop");
    let mut setup =
        "DROP USER IF EXISTS me; CREATE USER me; CREATE PROCEDURE wanted() DO 1;".to_owned();
    if grants.contains("club") {
        let to = if server.flavor() == Flavor::Mariadb {
            "FOR"
        } else {
            "TO"
        };
        setup += &format!(
            "DROP ROLE IF EXISTS club; CREATE ROLE club; GRANT club TO me; SET DEFAULT ROLE club {to} me;"
        );
    }
    setup += &grants.replace("READ", "SELECT, SHOW VIEW, TRIGGER, EVENT, EXECUTE");
    shop.execute(setup + "; GRANT SELECT ON shown TO me");
    let queries = KINDS
        .map(|(list, _)| format!("SELECT COUNT(*) FROM information_schema.{list} = 'wanted';"));
    let counts = pipe(shop.client().arg("--user=me"), queries.concat().as_bytes());
    let counts = String::from_utf8(counts).expect("digits");
    // A routine whose code the account may not read would stop the export before its warnings.
    shop.execute("DROP PROCEDURE wanted");
    let export = sandbox.run(&["export", &shop.url_as("me")]);
    let case = format!(
        "{:?}, {grants}: {counts:?}, {}",
        server.flavor(),
        export.stderr
    );
    let lacks_tables = counts.starts_with('0');
    let reported = if lacks_tables { &KINDS[..1] } else { &KINDS };
    for ((_, text), count) in reported.iter().zip(counts.lines()) {
        assert_eq!(export.stderr.contains(text), count == "0", "{text}, {case}");
    }
    export.exited(i32::from(lacks_tables), "");
}
