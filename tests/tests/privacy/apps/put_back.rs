use super::{Application, DJANGO_TENANTS, Deployment, FLASK, SERVER, WAGTAIL, dump};
use crate::privacy::put_back::undo;

#[test]
fn django_organization_is_put_back() {
    let mistake = "DELETE FROM organizations_organizationowner WHERE organization_id = 1; DELETE FROM organizations_organizationuser WHERE organization_id = 1; UPDATE organizations_organization SET name = 'x' WHERE id = 1";
    assert_returns(
        &WAGTAIL,
        "--tenant organizations_organization.id=1",
        mistake,
    );
}

#[test]
fn schema_of_a_django_tenant_is_put_back() {
    let mistake = "UPDATE birchwood.auth_user SET email = 'x', password = ''; DELETE FROM birchwood.pupils_pupil";
    assert_returns(&DJANGO_TENANTS, "--tenant-schema birchwood", mistake);
}

#[test]
fn flask_tenant_is_put_back() {
    let mistake = "DELETE FROM upload WHERE user_id IN (SELECT id FROM \"user\" WHERE tenant_id = 1); UPDATE tenant SET name = 'x' WHERE id = 1";
    assert_returns(&FLASK, "--tenant tenant.id=1", mistake);
}

fn assert_returns(application: &Application, tenant: &str, mistake: &str) {
    let deployment = application.deploy();
    let map = deployment.ok(&format!("export DB {tenant} --draft"));
    deployment.sandbox.write("map.toml", &map);
    let (snapshot, wanted) = (deployment.ok("export DB"), lines(&deployment));
    SERVER.psql(&deployment.url, mistake);
    let broken = lines(&deployment);
    assert!(broken != wanted);
    let import = format!(
        "import {snapshot} --into DB {tenant} --map map.toml --put-back --with-credentials"
    );
    let import = deployment.run(&import).succeeded();
    assert!(lines(&deployment) == wanted);
    let undone = undo(&deployment.sandbox, &import);
    assert!(lines(&deployment) == broken);
    undo(&deployment.sandbox, &undone);
    assert!(lines(&deployment) == wanted);
}

/// Returns the sorted lines of a dump, without the random key of `\restrict`.
fn lines(deployment: &Deployment) -> Vec<String> {
    let text = dump(&deployment.url);
    let mut lines = Vec::from_iter(
        (text.lines().filter(|line| !line.contains("restrict "))).map(str::to_owned),
    );
    lines.sort();
    lines
}
