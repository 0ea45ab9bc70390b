//! The life of a link, and the walls around its session.

use std::{fs, thread};

use serde_json::{Value, json};
use souverain_tests::running::RunningAgent;

use super::{Host, Portal, secret_of, start, text};

#[test]
fn link_needs_its_scope_and_adds_a_tenant_for_a_new_id() {
    let host = start("");
    let application = host.cli("token create --scope portal");
    let link = |token: &str, body: &str| host.call_as(token, &format!("POST portal-links {body}"));
    let tenant = |body: &str| text(&link(&application, body).ok()["tenant"]);
    let names = thread::scope(|scope| {
        let requests = [(); 3].map(|()| scope.spawn(|| tenant("{'tenant_id':'1'}")));
        requests.map(|request| request.join().expect("succeeds"))
    });
    assert_eq!(names, ["tenant-1"; 3]);
    assert_eq!(tenant("{'tenant_id':'01','name':'other'}"), "tenant-1");
    assert_eq!(tenant("{'tenant_id':'2','name':'birch'}"), "birch");
    assert!(!tenant("{'tenant_id':'ann@example.org'}").contains("ann"));
    let added = host.call("GET tenants/birch").ok();
    assert_eq!(
        (&added["id"], &added["has_key"]),
        (&json!("2"), &json!(false))
    );

    let url = link(&application, "{'tenant':'birch','language':'fr'}").ok();
    let (url, start) = (text(&url["url"]), host.url("/portal#link=svt_"));
    assert!(
        url.starts_with(&start) && url.ends_with("&language=fr"),
        "{url}"
    );

    host.cli("tenant add plain --to home/recipients.txt");
    let (own, admin) = (host.token("birch", "portal"), host.token("birch", "admin"));
    assert_eq!(link(&own, "{}").ok()["tenant"], "birch");
    for (token, body, status, reason) in [
        (&application, "{}", 422, "names no tenant"),
        (&application, "{'tenant':'nobody'}", 404, "no such tenant"),
        (
            &application,
            "{'tenant':'birch','tenant_id':'1'}",
            404,
            "no such tenant",
        ),
        (&application, "{'tenant':'plain'}", 409, "has no id"),
        (&application, "{'tenant':'default'}", 409, "has no id"),
        (
            &application,
            "{'tenant_id':'3','name':'birch'}",
            409,
            "already a tenant",
        ),
        (&own, "{'tenant':'tenant-1'}", 404, "no such tenant"),
        (&own, "{'tenant_id':'1'}", 404, "no such tenant"),
        (&own, "{'tenant_id':'4'}", 404, "no such tenant"),
        (&admin, "{}", 403, "`portal`"),
    ] {
        link(token, body).refused(status, reason);
    }
}

#[test]
fn link_works_once_and_its_session_ends() {
    let mut host = start("");
    let application = host.call("POST tokens {'scopes':['portal']}").ok();
    let link = |host: &Host| {
        let call = "POST portal-links {'tenant_id':'1'}";
        secret_of(host.call_as(&text(&application["secret"]), call))
    };
    let log_in = |host: &Host, link: &str| host.call_as(link, "POST /portal/api/login");
    let read = |host: &Host, secret: &str| host.call_as(secret, "GET /portal/api/overview").status;
    let first = link(&host);
    assert_eq!(read(&host, &first), 401);
    let answers = thread::scope(|scope| {
        let tries = [(); 4].map(|()| scope.spawn(|| log_in(&host, &first)));
        tries.map(|one| one.join().expect("answers"))
    });
    let [winner] = &Vec::from_iter(answers.iter().filter(|one| one.status != 401))[..] else {
        panic!("{answers:?}");
    };
    let session = text(&serde_json::from_str::<Value>(&winner.body).expect("JSON")["secret"]);
    log_in(&host, &session).refused(401, "open the portal again");
    log_in(&host, &host.admin).refused(401, "open the portal again");

    let closed = Portal::by_link(&host, &link(&host));
    closed.call("DELETE session").ok();
    closed.call("GET overview").refused(401, "has ended");

    let unused = link(&host);
    let restart_at = |host: &mut Host, offset: &str| {
        host.server = None;
        let serve = &mut host.sandbox.command_at(offset, &["serve"]);
        host.server = Some(RunningAgent::run(serve));
    };
    restart_at(&mut host, "+11m");
    log_in(&host, &unused).refused(401, "has expired");
    assert_eq!(read(&host, &session), 200);
    restart_at(&mut host, "+2h");
    assert_eq!(read(&host, &session), 401);

    let last = Portal::by_link(&host, &link(&host));
    let id = text(&application["token"]["id"]);
    host.call(&format!("DELETE tokens/{id}")).ok();
    last.call("GET overview").refused(401, "has ended");
}

#[test]
fn link_and_session_reach_no_route_of_the_api_and_nothing_of_another_tenant() {
    let host = start("");
    let (own, other) = (Portal::open(&host, 1), Portal::open(&host, 2));
    own.add_key("own.key").ok();
    other.add_key("other.key").ok();
    let waiting = text(&other.add_key("second.key").ok()["fingerprint"]);
    host.cli("run nightly");
    let cid = other.save_newest("other.car");
    let link = secret_of(host.call("POST portal-links {'tenant_id':'1'}"));

    let description = host.call("GET openapi.json").ok();
    let mut calls = vec!["GET /metrics".to_owned()];
    for (path, methods) in description["paths"].as_object().expect("has paths") {
        for method in methods.as_object().expect("has methods").keys() {
            let call = format!("{} {path}", method.to_uppercase());
            calls.push(call.replace("{tenant}", "tenant-1").replace(['{', '}'], ""));
        }
    }
    assert!(calls.contains(&"POST /api/v1/session".to_owned()));
    for (call, secret) in calls
        .iter()
        .flat_map(|call| [(call, &link), (call, &own.secret)])
    {
        // After many wrong tokens, the refusal has another status.
        let answer = host.call_as(secret, call);
        assert!(answer.body.contains("the token is "), "{call}: {answer:?}");
        assert!([401, 429].contains(&answer.status), "{call}: {answer:?}");
    }

    let bucket = "{'bucket':'','endpoint':'','key_id':'','secret':''}";
    for call in [
        format!("GET tenants/tenant-2/snapshots/{cid}/car"),
        format!("GET tenants/tenant-1/snapshots/{cid}/car"),
        format!("PUT tenants/tenant-2/bucket {bucket}"),
        "DELETE tenants/tenant-2/bucket".to_owned(),
        "GET tenants/tenant-1/log".to_owned(),
        "POST tenants/tenant-1/jobs {'command':'prune'}".to_owned(),
        "GET ../../api/v1/jobs".to_owned(),
    ] {
        own.call(&call).refused(404, "no such");
    }
    for call in [
        "GET @/challenge",
        "DELETE @",
        "POST @/solution {'solution':''}",
    ] {
        let call = call.replace('@', &format!("requests/{waiting}"));
        own.call(&call)
            .refused(409, "no request with this fingerprint");
    }
    let overview = own.overview().to_string();
    for secret in ["tenant-2", &cid, &waiting, &host.path("")] {
        assert!(!overview.contains(secret), "{overview}");
    }
    own.save("log", "own-log.car");
    let log = fs::read(host.path("own-log.car")).expect("reads");
    assert!(!String::from_utf8_lossy(&log).contains("tenant-2"));
}

#[test]
fn link_has_the_address_of_the_proxy() {
    let mut host = Host::delivering("");
    let settings = host.sandbox.read("home/serve.toml");
    for (more, base, status) in [
        (
            "hosts = ['data.example.org']",
            "https://data.example.org",
            401,
        ),
        (
            "announce = ['/dns/example.org/tcp/4001', 'https://data.example.org/copies']",
            "https://data.example.org/copies",
            421,
        ),
    ] {
        host.write("home/serve.toml", &format!("{settings}\n{more}"));
        host.restart();
        let url = text(&host.call("POST portal-links {'tenant_id':'1'}").ok()["url"]);
        let link = url
            .strip_prefix(&format!("{base}/portal#link="))
            .expect(&url);
        let by_proxy = |call| {
            let headers = "Host: data.example.org\r\nOrigin: https://data.example.org";
            host.send(&host.request(link, call).replace("Host: localhost", headers))
        };
        by_proxy("POST /portal/api/login").ok();
        assert_eq!(by_proxy("GET tenants").status, status);
    }
}
