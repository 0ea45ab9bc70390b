//! The shortest life: all servers are deleted, and new ones start.

use std::fs;

use data_encoding::HEXLOWER;
use souverain_tests::{
    fleet::{SECRET, STATE_PASSWORD},
    memmem,
};

use super::{Life, SERVERS};

/// Takes over five seconds, because it starts PostgreSQL, SeaweedFS, nginx and six servers.
#[test]
fn subscriber_notices_nothing_when_all_servers_are_replaced() {
    let mut life = Life::begin(0, 1);
    let sessions = Vec::from_iter((0..SERVERS).filter_map(|server| life.fleet.session(server)));
    life.delete_servers();
    for session in sessions {
        life.fleet.expire(session);
    }
    life.gather();
    life.healthy_round();
    life.expect_calm(0);
    life.expect_one_history();
    expect_no_secret_in_the_state(&life);
}

fn expect_no_secret_in_the_state(life: &Life) {
    let fleet = &life.fleet;
    let texts = [
        SECRET,
        STATE_PASSWORD,
        &fleet.variables["AWS_SECRET_ACCESS_KEY"],
        &life.token,
        "AGE-SECRET-KEY",
        // Parts of the plan, of a tenant's row, and of a withheld column.
        "uploads/{id}",
        "order-1",
        "operator-only",
    ];
    let mut secrets = Vec::from(texts.map(|text| text.as_bytes().to_vec()));
    let folders = fs::read_dir(&fleet.servers[0].disk)
        .expect("lists")
        .flatten();
    let home = folders
        .map(|folder| folder.path().join("server"))
        .find(|home| home.is_dir());
    let home = home.expect("a cache");
    for name in [
        "node.key",
        "secret.key",
        "log-1.key",
        "delivery/rounds/log-1.key",
    ] {
        secrets.push(fs::read(home.join(name)).expect(name));
    }
    let dump = fleet.dump_state();
    assert!(dump.contains("log-1.key"), "the dump lacks the files");
    for secret in secrets {
        let is_in_clear = memmem::find(dump.as_bytes(), &secret).is_some()
            || dump.contains(&HEXLOWER.encode(&secret));
        assert!(!is_in_clear, "{}", String::from_utf8_lossy(&secret));
    }
}
