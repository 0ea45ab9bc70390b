//! Sources that name a variable of the server.

use souverain_tests::running::RunningAgent;

use super::Host;
use crate::postgres::SERVER;

#[test]
fn only_the_operator_names_a_variable() {
    let mut host = Host::stopped(&["a"], "");
    SERVER.psql(
        &SERVER.create_database("hosted"),
        "CREATE TABLE t AS SELECT 1 AS a",
    );
    let url = SERVER.tcp_url("hosted");
    host.server = Some(RunningAgent::run(
        host.sandbox.command(&["serve"]).env("SHOP", &url),
    ));
    host.job("'export','sources':['env:SHOP']", "done");
    host.call("PUT tenants/a/plans/p {'sources':['env:SHOP']}")
        .ok();
    host.job("'run','plan':'p'", "done");

    host.cli(&format!("tenant set a --url env:SHOP --url {url}"));
    let token = host.token("a", "admin");
    for call in [
        "POST tenants/a/jobs {'command':'export','sources':['env:SHOP']}",
        "PUT tenants/a/plans/q {'sources':['env:SHOP']}",
    ] {
        host.call_as(&token, call)
            .refused(403, "only the operator may name a source with `env:`");
    }
    // A job that the kernel confines can still run `pg_dump`.
    host.ends(
        &host.start(&token, &format!("'export','sources':['{url}']")),
        "done",
    );
}
