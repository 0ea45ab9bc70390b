//! A continuous run says how it finds changes, and delivers with either method.

use std::fs::{self, File};

use souverain_tests::{federation::wait_until, program::Sandbox};

use super::{server::NO_SLOT, server_with_notes, wait_for};

/// Takes several seconds, because rounds are at least one second apart.
#[test]
fn run_uses_sums_until_its_role_may_have_a_slot() {
    let (server, url) = server_with_notes("");
    server.psql(&url, "CREATE ROLE reader LOGIN IN ROLE pg_read_all_data; ALTER ROLE reader SET default_transaction_read_only = on");
    let home = Sandbox::new();
    fs::create_dir(home.path("tenants")).unwrap();
    let source = url.replace("postgres@", "reader@");
    for line in [
        "tenant add acme --id 1 --to home/recipients.txt",
        &format!("plan add live {source} --each-tenant orgs.id --every 1s --changes slot"),
    ] {
        home.ok(&Vec::from_iter(
            line.split(' ').chain(["--tenants", "tenants"]),
        ));
    }
    let output = File::create(home.path("output")).unwrap();
    let mut command = home.command(&["run", "live", "--continuous"]);
    let mut child = command
        .stdout(output.try_clone().unwrap())
        .stderr(output)
        .spawn()
        .unwrap();
    let mut seen = 0;
    let mut until = |text: &str| {
        seen += wait_until(text, || home.read("output")[seen..].find(text)) + text.len()
    };
    let delivered = |text: &str| {
        wait_until(text, || {
            let rows = home.run(&[
                "--home",
                "tenants/acme",
                "dump",
                "latest",
                "public.notes",
                "-i",
                "home/identity.txt",
            ]);
            rows.stdout.contains(text).then_some(())
        });
    };
    until("by sums: cannot start a slot");
    server.psql(&url, "ALTER ROLE reader REPLICATION");
    until("by a temporary replication slot");
    server.psql(&url, "UPDATE notes SET body = 'anvil'");
    delivered("anvil");
    server.psql(
        &url,
        "ALTER TABLE notes ALTER body TYPE text USING 'barrel'",
    );
    until("the schema has changed");
    delivered("barrel");
    child.kill().unwrap();
    child.wait().unwrap();
    wait_for(&server, &url, NO_SLOT);
}
