use serde_json::json;
use souverain_tests::program::Sandbox;

use super::{Application, DJANGO_TENANTS, Deployment, FLASK, WAGTAIL, dump, text_of_files};

#[test]
fn django_organization_gets_its_own_rows_with_the_drafted_map() {
    let deployment = WAGTAIL.deploy();
    let cid = export_with_draft(
        &deployment,
        "--tenant organizations_organization.id=1",
        "",
        own_members,
    );
    let copy = restore_first_tenant(&WAGTAIL, &deployment, &cid);
    let report = WAGTAIL.assert_works(&Sandbox::empty(), &copy, 1);
    // The draft withholds the passwords.
    assert_eq!(report["passwords"], json!([]));
    assert_eq!(report["rows"]["cms_note"], 3);
    assert_eq!(report["inserted"], 4);
}

#[test]
fn django_tenant_gets_its_schema_and_no_name_of_another() {
    let deployment = DJANGO_TENANTS.deploy();
    let cid = export_with_draft(&deployment, "--tenant-schema birchwood", "", str::to_owned);
    let copy = restore_first_tenant(&DJANGO_TENANTS, &deployment, &cid);
    let report = DJANGO_TENANTS.assert_works(&Sandbox::empty(), &copy, 1);
    assert_eq!(report["passwords"], json!([]));
    assert_eq!(report["rows"]["birchwood.customers_school"], 1);
    assert_eq!(report["inserted"], 3);
}

#[test]
fn flask_tenant_gets_its_own_rows_and_files_with_the_drafted_map() {
    let deployment = FLASK.deploy();
    let files = "uploads --files uploads/{upload.path}";
    let cid = export_with_draft(
        &deployment,
        "--tenant tenant.id=1",
        files,
        release_credentials,
    );
    let copy = restore_first_tenant(&FLASK, &deployment, &cid);
    let folder = Sandbox::empty();
    let uploads = folder.path("uploads");
    let into = uploads.to_str().expect("UTF-8");
    let import = ["import", &cid, "--source", "uploads", "--into", into];
    deployment.sandbox.ok(&import);
    FLASK.assert_none_in(&text_of_files(&uploads), |planted| {
        planted.tenant == Some(2)
    });
    let report = FLASK.assert_works(&folder, &copy, 1);
    assert_eq!(report["passwords"], json!(["old"]));
    assert_eq!(report["pages"]["/upload"], 200);
    assert_eq!(report["inserted"], 7);
}

/// Gives a tenant its members, with their profiles.
fn own_members(map: &str) -> String {
    map.replace(
        "\nauth_user = {",
        "\nauth_user = { members = 'organizations_organizationuser.user_id',",
    )
    .replace(
        "cms_profile = \"person\"",
        "cms_profile = { via = 'user_id' }",
    )
}

fn release_credentials(map: &str) -> String {
    let list = map
        .split_once("\nwithhold = [")
        .and_then(|(_, rest)| rest.split_once(']'));
    map.replace(list.expect(map).0, "")
}

fn export_with_draft(
    deployment: &Deployment,
    tenant: &str,
    files: &str,
    answer: fn(&str) -> String,
) -> String {
    let map = deployment.ok(&format!("export DB {tenant} --draft"));
    deployment.sandbox.write("map.toml", answer(&map));
    deployment.ok(&format!("export DB {files} {tenant} --map map.toml"))
}

/// Imports the export of tenant 1, and asserts that it has all that is the tenant's and nothing of others. Returns the URL.
fn restore_first_tenant(application: &Application, deployment: &Deployment, cid: &str) -> String {
    let copy = deployment.restore(cid);
    let seen = dump(&copy) + &deployment.ok(&format!("show {cid} --json"));
    application.assert_all_in(&seen, |planted| {
        planted.tenant == Some(1) && !planted.is_secret()
    });
    // Visitors and secrets without a tenant belong to the operator.
    application.assert_none_in(&seen, |planted| {
        planted.tenant != Some(1) && planted.kind != "common"
    });
    copy
}
