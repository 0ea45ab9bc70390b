use serde_json::json;

use super::{
    Application, DJANGO_TENANTS, Deployment, FLASK, Planted, SERVER, WAGTAIL, dump, text_of_files,
};

const SECOND_PERSON: &str = "tancrede.vexmoor@courrier.test";

#[test]
#[ignore = "long: sets up a whole application"]
fn wagtail_requests_of_a_forms_owner_leave_out_its_visitors() {
    let deployment = WAGTAIL.deploy();
    deployment.ok("subject map DB");
    assert_exports_and_erases(&WAGTAIL, &deployment, 2, SECOND_PERSON);
    // Only the operator can say whose the answers to a form are.
    assert_both_requests_are("open", &deployment);
    let report = WAGTAIL.assert_works(&deployment.sandbox, &deployment.url, 1);
    assert_eq!(report["passwords"], json!(["old"]));
    assert_eq!(report["rows"]["wagtailcore_page"], 11);
    assert_eq!(report["rows"]["wagtailforms_formsubmission"], 3);
}

#[test]
fn django_tenants_requests_touch_one_schema() {
    let deployment = DJANGO_TENANTS.deploy();
    deployment.ok("subject map DB");
    deployment.ok("subject map DB --not-personal customers_school");
    let teacher = "ottoline.drozdek@courrier.test";
    assert_exports_and_erases(&DJANGO_TENANTS, &deployment, 3, teacher);
    assert_both_requests_are("closed", &deployment);
    let report = DJANGO_TENANTS.assert_works(&deployment.sandbox, &deployment.url, 1);
    assert_eq!(report["passwords"], json!(["old"]));
}

#[test]
fn flask_requests_include_address_and_files_and_stay_in_one_tenant() {
    let deployment = FLASK.deploy();
    deployment.ok("subject map DB");
    let who = format!("{SECOND_PERSON} --files uploads/{{upload.path}}");
    let exported = assert_exports_and_erases(&FLASK, &deployment, 2, &who);
    assert_both_requests_are("closed", &deployment);
    assert!(exported.contains("Passport of Tancrede Vexmoor"));
    let files = text_of_files(&deployment.sandbox.path("uploads"));
    assert_eq!(files.matches("Passport").count(), 5, "{files}");
    assert!(!files.contains("Vexmoor"), "{files}");

    let erase = "subject erase twice@courrier.test --yes";
    deployment.run(erase).failed(1, "--tenant");
    deployment.ok(&format!("{erase} --tenant tenant.id=2"));
    let left = "SELECT id FROM \"user\" WHERE email = 'twice@courrier.test'";
    assert_eq!(SERVER.psql(&deployment.url, left), "3\n");
    let report = FLASK.assert_works(&deployment.sandbox, &deployment.url, 1);
    assert_eq!(report["passwords"], json!(["old"]));
}

/// Answers both requests of a person with the proposed map. Returns the text of the export.
fn assert_exports_and_erases(
    application: &Application,
    deployment: &Deployment,
    person: u64,
    who: &str,
) -> String {
    let is_own = |planted: &Planted| planted.person == Some(person);
    deployment.ok(&format!("subject export {who} --output answer"));
    let exported = text_of_files(&deployment.sandbox.path("answer"));
    application.assert_all_in(&exported, |planted| is_own(planted) && !planted.is_secret());
    application.assert_none_in(&exported, |planted| {
        planted.is_secret() || (planted.person.is_some() && !is_own(planted))
    });

    deployment.ok(&format!("subject erase {who} --yes"));
    let left = dump(&deployment.url);
    application.assert_none_in(&left, is_own);
    application.assert_all_in(&left, |planted| !is_own(planted));
    exported
}

#[track_caller]
fn assert_both_requests_are(state: &str, deployment: &Deployment) {
    let requests = deployment.ok("subject requests");
    assert_eq!(requests.matches(state).count(), 2, "{requests}");
}
