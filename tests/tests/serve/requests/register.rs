//! The register of requests.

use super::{Host, LOU, text};

#[test]
fn register_has_the_requests_of_the_command_line_and_an_answer_closes_them() {
    let mut host = Host::of_clinics();
    host.cli(
        "subject requests add access old@home.test --received 2020-01-05 --tenant clinics.id=2",
    );
    let token = host.open_to_application();
    let call = |call: &str| host.call_as(&token, call);
    let new = call(&format!(
        "POST requests {{'kind':'portability',{LOU},'tenant_id':'1'}}"
    ))
    .ok();
    assert!(
        new["id"] == "2" && new["tenant"] == "north" && new["closed"].is_null(),
        "{new}"
    );
    assert!(text(&call("POST requests/2/extend").ok()["due"]) > text(&new["due"]));
    call("POST requests/1/extend").refused(409, "first month");
    call("POST requests {'kind':'access','who':'a','received':'9999-01-01'}")
        .refused(422, "future");
    call("POST requests {'kind':'access','who':'a','received':'soon'}").refused(422, "not a date");
    let page = call("GET requests?limit=1").ok();
    let rest = host.requests(&token, &format!("?cursor={}", text(&page["next"])));
    assert!(
        page["items"][0]["id"] == "2" && rest.len() == 1 && rest[0]["overdue"] == true,
        "{rest:?}"
    );
    assert!(
        call("POST requests/1/close {'reason':'old@home.test withdrew'}").ok()["closed"]
            .is_string()
    );
    call("POST requests/1/close {}").refused(409, "is closed");
    call("POST requests/3/close {}").refused(404, "no such request");
    host.export(
        &token,
        &format!("{LOU},'tenant':'north','portable':true"),
        "done",
    );
    assert_eq!(
        (
            host.requests(&token, "?open=false").len(),
            host.requests(&token, "").len()
        ),
        (2, 2)
    );
    assert!(
        host.cli("subject requests -i offline.key")
            .contains("withdrew")
    );
    host.assert_forgot(&["old@home", "lou@home"]);
}
