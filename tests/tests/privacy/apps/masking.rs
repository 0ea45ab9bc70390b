use serde_json::{Value, json};
use souverain_tests::program::Sandbox;

use super::{Application, DJANGO_TENANTS, FLASK, WAGTAIL, dump};

#[test]
#[ignore = "long: takes minutes"]
fn wagtail_works_on_the_copy_of_the_draft() {
    let report = assert_draft_works(&WAGTAIL, "auth_user", "password");
    assert_eq!(report["pages"]["/admin/forms/submissions/9/"], 200);
    let rows = &report["rows"];
    assert_eq!(rows["wagtailcore_page"], 11);
    assert_eq!(rows["wagtailcore_revision"], 15);
    assert_eq!(rows["wagtailforms_formsubmission"], 3);
    assert_eq!(rows["django_session"], 0);
}

#[test]
fn django_tenants_works_on_the_copy_of_the_draft() {
    let report = assert_draft_works(&DJANGO_TENANTS, "auth_user", "password");
    for schema in ["birchwood", "fernhollow", "oakmere"] {
        assert_eq!(report["rows"][format!("{schema}.pupils_pupil")], 2);
        assert_eq!(report["rows"][format!("{schema}.django_session")], 0);
    }
}

#[test]
fn flask_works_on_the_copy_of_the_draft() {
    let report = assert_draft_works(&FLASK, "user", "password_hash");
    assert_eq!(report["rows"]["order"], 12);
}

/// Masks with the unedited draft, and then with a password. Returns the report of the application on the first copy.
fn assert_draft_works(application: &Application, table: &str, column: &str) -> Value {
    let deployment = application.deploy();
    let use_copy = |rules: &str| {
        deployment.sandbox.write("rules.toml", rules);
        let copy = deployment.restore(&deployment.ok("anonymize DB --rules rules.toml"));
        application.assert_none_in(&dump(&copy), |planted| planted.kind != "content");
        application.assert_works(&Sandbox::empty(), &copy, 1)
    };
    let draft = deployment.ok("anonymize DB --draft");
    application.assert_none_in(&draft, |planted| planted.kind != "content");
    let report = use_copy(&draft);
    assert_eq!(report["passwords"], json!([]));

    deployment
        .sandbox
        .write("password", "password of the copy\n");
    let edited = use_copy(&with_password(&draft, table, column));
    assert_eq!(edited["passwords"], json!(["new"]));
    report
}

/// Replaces the rule of a column, in the tables of this name in all schemas.
fn with_password(draft: &str, table: &str, column: &str) -> String {
    let mut in_table = false;
    let lines = draft.lines().map(|line| {
        if let Some((header, _)) = line.strip_prefix('[').and_then(|line| line.split_once(']')) {
            in_table = header.split(['.', '"']).any(|name| name == table);
        }
        if in_table && line.split_whitespace().next() == Some(column) {
            format!("{column} = {{ rule = \"password\", file = \"password\" }}\n")
        } else {
            format!("{line}\n")
        }
    });
    lines.collect()
}
