//! The walls between tenants, for the requests of persons.

use serde_json::{Value, json};
use souverain_tests::mysql::Flavor;

use super::{CLINICS, Host, KIM, LOU, column, result, steps, text};
use crate::postgres::SERVER;

/// Returns what a job says, without the ids of requests.
fn said(job: &Value) -> Value {
    let mut results = job["results"].clone();
    for result in results.as_array_mut().expect("results") {
        result["requests"].take();
    }
    json!([job["failure"], job["warnings"], results])
}

#[test]
fn admin_of_a_tenant_neither_has_nor_gives_the_scopes_of_an_application() {
    let mut host = Host::of_clinics();
    host.restart();
    let admin = host.token("north", "admin");
    for call in [
        "GET requests",
        "GET erased-accounts",
        "POST requests {'kind':'access','who':'a'}",
        "POST requests/exports {'who':'a'}",
        "POST requests/erasures {'who':'a'}",
        "POST requests/1/close {}",
        "POST requests/1/extend",
        "POST tokens {'scopes':['subject']}",
    ] {
        host.call_as(&admin, call).refused(403, "scope `subject`");
    }
    host.call_as(&admin, "POST tokens {'scopes':['portal']}")
        .refused(403, "scope `portal`");
    host.call("POST tokens {'scopes':['subject','portal'],'tenant':'north'}")
        .ok();
}

#[test]
fn id_of_a_stopped_tenant_opens_no_request_and_no_portal() {
    let mut host = Host::of_clinics();
    let change = |sql| host.sandbox.sqlite("app/clinics.db", sql);
    let export = "export sqlite:app/clinics.db --each-tenant clinics.id --tenants tenants";
    change("ALTER TABLE clinics ADD created_at DEFAULT '2020-01-01'");
    host.cli(export);
    change("UPDATE clinics SET created_at = '2021-01-01' WHERE id = 1");
    host.run(export).exited(1, "another row");
    let application = host.open_to_application();
    let north = host.token("north", "subject");
    for route in ["exports", "erasures"] {
        host.call_as(&north, &format!("POST requests/{route} {{{LOU}}}"))
            .refused(409, "ask the operator");
    }
    host.call("POST portal-links {'tenant_id':'1'}")
        .refused(409, "its row");
    host.export(&application, &format!("{LOU},'tenant_id':'1'"), "done");
}

#[test]
fn token_of_a_tenant_learns_nothing_about_the_persons_and_requests_of_others() {
    let mut host = Host::of_clinics();
    let application = host.open_to_application();
    let north = host.token("north", "subject read");
    let (foreign, _) = host.export(&application, &format!("{KIM},'tenant':'north'"), "done");
    host.call("POST requests {'kind':'access','who':'max@home.test','tenant':'south'}")
        .ok();
    host.call("POST requests {'kind':'access','who':'max@home.test'}")
        .ok();
    assert_eq!(column(&host.requests(&north, ""), "id"), json!(["1"]));
    for (call, status) in [
        ("GET requests?tenant=south", 404),
        ("POST requests/2/close {}", 404),
        ("POST requests/3/extend", 404),
        (&format!("GET jobs/{}", text(&foreign["id"])), 404),
        (
            "POST requests {'kind':'access','who':'a','tenant_id':'2'}",
            404,
        ),
        ("POST requests/exports {'who':'a','tenant':'south'}", 404),
        ("POST requests/exports {'who':'a','tenant':'default'}", 404),
        ("POST requests/erasures {'who':'a','tenant_id':'2'}", 404),
        ("POST requests/erasures {'who':'a','all_tenants':true}", 403),
    ] {
        host.call_as(&north, call).refused(status, "");
    }
    let ask = |who: &str| {
        let who = format!("'who':'{who}'");
        [
            host.export(&north, &who, "failed").0,
            host.erase(&north, &who, "done"),
        ]
        .map(|job| said(&job))
    };
    let nobody = ask("users.id=99");
    for who in [
        "users.id=3",
        "members.id=4",
        "members.clinic_id=2",
        "max@home.test",
    ] {
        assert_eq!(ask(who), nobody, "{who}");
    }
    assert_eq!(host.notes(), "kim-first kim-second lou-first max-second");

    let (job, link) = host.export(&north, KIM, "done");
    let data = host.unpack(&link);
    assert!(
        data.contains("kim-first") && !data.contains("second") && job["warnings"] == 0,
        "{data} {job}"
    );
    assert_eq!(host.shell("ls unpacked/files/scans"), "kim-first.png\n");
    // Only Kim is a patient of the other clinic too.
    let [kim, lou] = [KIM, LOU].map(|who| host.erase(&north, who, "done"));
    assert_eq!(
        steps(&kim),
        ["erase 1 members", "erase 1 users", "erase 1 visits"]
    );
    assert_eq!(said(&kim), said(&lou));
    assert_eq!(
        (&*host.notes(), &*host.shell("ls app/scans")),
        ("kim-second max-second", "kim-second.png\n")
    );
}

#[test]
fn rows_that_stay_in_the_tenant_are_not_called_erased() {
    let mut host = Host::of_clinics();
    // Kim's account now belongs to the first clinic, and the second still needs it.
    host.sandbox.sqlite(
        "app/clinics.db",
        "ALTER TABLE users ADD clinic_id integer REFERENCES clinics; UPDATE users SET clinic_id = 1 + (id = 3)",
    );
    let application = host.open_to_application();
    let north = host.token("north", "subject read");
    let job = host.erase(&north, KIM, "failed");
    assert_eq!(
        steps(&job),
        ["erase 1 members", "keep 1 users", "erase 1 visits"]
    );
    let erased = result(&job, "subject_erased");
    assert_eq!(
        json!([erased["erased"], erased["kept"], erased["closed"]]),
        json!([2, 1, false])
    );
    assert!(!job.to_string().contains("another"), "{job}");

    // Finishing an open erasure needs the keys that it has recorded.
    host.shell("mv offline.key home/identity.txt");
    let job = host.erase(&application, &format!("{KIM},'all_tenants':true"), "done");
    assert_eq!(result(&job, "subject_erased")["closed"], true);
    assert_eq!(host.requests(&north, "?open=true"), [] as [Value; 0]);
    assert_eq!(host.notes(), "lou-first max-second");
}

#[test]
fn unknown_filter_is_refused_and_a_plan_can_give_it() {
    let mut host = Host::of_clinics();
    let database = format!("sqlite:{}", host.path("app/clinics.db"));
    host.map("home", &database, "");
    host.cli("tenant add plain --to home/recipients.txt");
    let application = host.open_to_application();
    let (call, plain) = (
        format!("POST requests/erasures {{{KIM},'tenant_id':'1'}}"),
        host.token("plain", "subject"),
    );
    host.call_as(&application, &call)
        .refused(409, "cannot tell which rows");
    let concealed = host.call_as(&host.token("north", "subject"), &call);
    assert!(
        concealed.status == 409 && !concealed.body.contains("clinics"),
        "{concealed:?}"
    );
    host.call_as(&plain, &format!("POST requests/exports {{{KIM}}}"))
        .refused(409, "ask the operator");
    assert!(host.requests(&application, "").is_empty());

    host.call("PUT tenants/plain/plans/p {'sources':['sqlite:~/app/clinics.db'],'export':{'tenant':'clinic_id=2'}}").ok();
    let data = host.unpack(&host.export(&plain, KIM, "done").1);
    assert!(
        data.contains("kim-second") && !data.contains("first"),
        "{data}"
    );
    // The map of a shared database in the tenant's own home gives it no more.
    host.cli("tenant add other --to home/recipients.txt");
    host.map("tenants/other", &database, "tenant = ''");
    host.call(&format!("POST requests/exports {{{KIM},'tenant':'other'}}"))
        .refused(409, "cannot tell which rows");
}

#[test]
fn tenant_with_a_database_and_a_map_of_its_own_is_answered_in_its_home() {
    let mut host = Host::of_clinics();
    host.shell("mkdir own");
    host.sandbox
        .sqlite("own/own.db", &CLINICS.replace("-first", "-own"));
    host.cli("tenant add own --to home/recipients.txt --root own");
    host.map(
        "tenants/own",
        &format!("sqlite:{}", host.path("own/own.db")),
        "tenant = ''",
    );
    let application = host.open_to_application();
    let token = host.token("own", "subject");
    let (job, link) = host.export(&token, LOU, "done");
    assert_eq!(result(&job, "subject_export")["requests"], json!(["own.1"]));
    assert!(host.unpack(&link).contains("lou-own"));
    let job = host.erase(&application, &format!("{LOU},'tenant':'own'"), "done");
    assert_eq!(result(&job, "subject_erased")["erased"], 3);
    host.open(&link, "").refused(410, "expired");
    host.call_as(&token, "POST requests {'kind':'access','who':'a'}")
        .ok();
    host.call_as(
        &host.token("north", "subject"),
        "POST requests/own.3/close {}",
    )
    .refused(404, "no such");
    host.call_as(&token, "POST requests/own.3/close {}").ok();
    assert_eq!(
        column(&host.requests(&application, ""), "tenant"),
        json!(["own", "own", "own"])
    );

    host.shell("ln -sf ../app/clinics.db own/own.db");
    host.erase(&token, KIM, "failed");
    assert_eq!(host.notes(), "kim-first kim-second lou-first max-second");
    host.assert_forgot(&["@home.test", "lou-own"]);
}

#[test]
fn tenants_with_schemas_in_postgres_get_only_their_rows() {
    let url = SERVER.create_database("requests_of_persons");
    let mut map = format!("database = '{url}'\n");
    for name in ["north", "south"] {
        SERVER.psql(
            &url,
            &format!(
                "CREATE SCHEMA {name}; CREATE TABLE {name}.users (id int PRIMARY KEY, email text);
                 CREATE TABLE {name}.notes (user_id int REFERENCES {name}.users, body text);
                 INSERT INTO {name}.users VALUES (1, 'kim@home.test'); INSERT INTO {name}.notes VALUES (1, 'kim-in-{name}')"
            ),
        );
        map += &format!(
            "personal.'{name}.users'.identifiers = ['email']\npersonal.'{name}.notes'.via = ['user_id']\n"
        );
    }
    let mut host = Host::stopped(&[], "");
    host.write("home/subjects/saas.toml", &map);
    host.add_clinics(["north", "south"]);
    host.cli(&format!("plan add nightly {url} --each-tenant schema"));
    let application = host.open_to_application();
    let north = host.token("north", "subject");
    let data = host.unpack(&host.export(&north, KIM, "done").1);
    assert!(
        data.contains("kim-in-north") && !data.contains("south"),
        "{data}"
    );
    let [other, missing] = ["south", "west"].map(|schema| {
        said(
            &host
                .export(&north, &format!("'who':'{schema}.users.id=1'"), "failed")
                .0,
        )
    });
    assert_eq!(other, missing);
    let job = host.erase(&north, KIM, "done");
    assert_eq!(steps(&job), ["erase 1 north.notes", "erase 1 north.users"]);
    let notes = "SELECT body FROM north.notes UNION SELECT body FROM south.notes";
    assert_eq!(SERVER.psql(&url, notes).trim(), "kim-in-south");
    host.erase(&application, &format!("{KIM},'tenant_id':'south'"), "done");
    assert_eq!(SERVER.psql(&url, notes).trim(), "");
    host.assert_forgot(&["@home.test", "kim-in"]);
}

#[test]
fn key_in_another_tenant_is_answered_like_an_address_in_another_tenant() {
    let mut host = Host::of_clinics();
    let application = host.open_to_application();
    for (dry_run, kind) in [(true, "subject_would_erase"), (false, "subject_erased")] {
        for who in ["members.id=4", "members.id=99", "nobody@home.test"] {
            let body = format!("'who':'{who}','tenant_id':'1','dry_run':{dry_run}");
            let job = host.erase(&application, &body, "done");
            assert_eq!(result(&job, kind)["found"], false, "{who}");
        }
    }
    assert_eq!(host.notes(), "kim-first kim-second lou-first max-second");
}

#[test]
fn tenant_does_not_learn_who_else_gets_its_erasure() {
    let mut host = Host::of_clinics();
    // The second clinic has a referral that needs Lou's membership in the first.
    let sql = "CREATE TABLE referrals (id integer PRIMARY KEY, clinic_id integer NOT NULL REFERENCES clinics, member_id integer NOT NULL REFERENCES members);
        INSERT INTO referrals VALUES (1, 2, 3), (2, 2, 4), (3, 2, 4), (4, 1, 1), (5, 1, 1);
        ALTER TABLE members ADD COLUMN email text; UPDATE members SET email = 'desk@north.test' WHERE id = 3";
    host.sandbox.sqlite("app/clinics.db", sql);
    let map = format!(
        "database = 'sqlite:{}'
         tenant = 'clinics.id'
         not-personal = ['clinics', 'referrals', 'users', 'visits']
         personal.members.identifiers = ['email']",
        host.path("app/clinics.db")
    );
    host.write("home/subjects/clinics.toml", &map);
    host.cli("export sqlite:app/clinics.db --each-tenant clinics.id --foreign-rows include");
    host.restart();
    let north = host.token("north", "subject");
    let job = host.erase(&north, "'who':'desk@north.test'", "done");
    assert_eq!(result(&job, "subject_erased")["tenants"], json!(["north"]));
    assert!(!job.to_string().contains("south"), "{job}");
    let list = host.sandbox.path("tenants/south/subjects/erasures.txt");
    assert!(list.exists());
}

#[test]
fn tenants_with_databases_in_mysql_get_only_their_own() {
    let mut host = Host::stopped(&[], "");
    let [north, south] = ["north", "south"].map(|name| {
let database = Flavor::Mariadb.shared().create_database(&format!("clinic_{name}"));
database.query(&format!("CREATE TABLE users (email text, note text); INSERT INTO users VALUES ('kim@home.test', 'kim-in-{name}')"));
let map = format!("database = '{}'\npersonal.users.identifiers = ['email']", database.url());
host.write(&format!("home/subjects/{name}.toml"), &map);
database
});
    host.add_clinics(["north", "south"]);
    let pattern = north.url().replace("north", "{id}");
    host.cli(&format!("plan add nightly {pattern} --each-tenant schema"));
    host.restart();
    let token = host.token("north", "subject");
    let data = host.unpack(&host.export(&token, KIM, "done").1);
    assert!(
        data.contains("kim-in-north") && !data.contains("south"),
        "{data}"
    );
    host.erase(&token, KIM, "done");
    let notes = [&north, &south].map(|database| database.query("SELECT note FROM users"));
    assert_eq!(notes, ["", "kim-in-south"]);
    let plan = format!(
        "'sources':['{}'],'export':{{'tenant_schema':'clinic_south'}}",
        south.url()
    );
    host.call(&format!("PUT tenants/north/plans/whole {{{plan}}}"))
        .refused(422, "the whole database");
}

#[test]
fn tenant_gets_no_person_of_the_next_customer_with_its_id() {
    let mut host = Host::of_clinics();
    let change = |host: &Host, sql| host.sandbox.sqlite("app/clinics.db", sql);
    change(
        &host,
        "ALTER TABLE clinics ADD created_at DEFAULT '2020-01-01'",
    );
    host.cli("plan add nightly sqlite:app/clinics.db --each-tenant clinics.id");
    host.cli("run nightly");
    host.restart();
    let token = host.cli("token create --scope subject --tenant north");
    host.export(&token, LOU, "done");
    change(
        &host,
        "UPDATE clinics SET created_at = '2021-01-01' WHERE id = 1",
    );
    // Without a plan, only the job reads the database.
    host.cli("plan remove nightly --yes");
    host.export(&token, LOU, "failed");
    host.cli("plan add nightly sqlite:app/clinics.db --each-tenant clinics.id");
    let application = host.cli("token create --scope subject");
    let erasure = format!("POST requests/erasures {{{LOU},'tenant':'north'}}");
    host.call_as(&application, &erasure).refused(409, "its row");
}

#[test]
fn request_by_id_fails_while_the_home_or_account_of_its_tenant_is_lost() {
    let mut host = Host::of_clinics();
    let application = host.open_to_application();
    host.shell("rm tenants/north/delivery/account.json; mv tenants/south away");
    let request = |id: u32| {
        let call = format!("POST requests {{'kind':'access',{KIM},'tenant_id':'{id}'}}");
        host.call_as(&application, &call)
    };
    request(1).refused(409, "the tenant north");
    request(2).refused(409, "the tenant south");
    host.cli("tenant set north --id 1");
    host.shell("rm -rf tenants/south && mv -T away tenants/south");
    assert_eq!(request(1).ok()["tenant"], "north");
    assert_eq!(request(2).ok()["tenant"], "south");
}
