//! A time that was witnessed stays witnessed.

use std::path::Path;

use protocol::log::checkpoint::UnverifiedCheckpoint;
use snapshot::{clock::now_ms, home::Home};
use souverain_tests::{
    litewitness::Litewitness,
    program::{CommandOutput, Sandbox, of_type},
};

use super::{offline, ok, operator, run};
use crate::deliveries::service::Service;

/// Cosigns the own log of `home` with the key of the sandbox as a witness, and writes the file `policy` for that witness.
pub(super) fn cosign(sandbox: &Sandbox, home: &Path, time_ms: u64) {
    let key = Home::open(&sandbox.home())
        .expect("opens")
        .witness_key()
        .expect("has one");
    sandbox.write("policy", format!("witness w {}\nquorum w\n", key.key()));
    let log = tlog::open_own(home).expect("opens").expect("exists");
    let note = UnverifiedCheckpoint::parse(&log.head().note).expect("parses");
    let checkpoint = note.checkpoint_unverified();
    let line = key.cosign(checkpoint, time_ms / 1000).expect("signs");
    tlog::add_cosignatures(home, checkpoint, &[(key.key(), line)]).expect("keeps");
}

pub(super) fn witnessed(output: CommandOutput) -> Vec<bool> {
    let periods = of_type(&output.succeeded().objects(), "period");
    periods
        .iter()
        .map(|period| period["time_by"] == "witness")
        .collect()
}

#[test]
fn bundle_of_one_tenant_has_its_earlier_cosignatures() {
    let operator = operator();
    let home = operator.path("tenants/acme");
    ok(&operator, "run nightly --only acme");
    cosign(&operator, &home, now_ms());
    operator
        .run_at("+24h", &["run", "nightly", "--only", "acme"])
        .succeeded();
    cosign(&operator, &home, now_ms() + 72 * 3_600_000);
    ok(
        &operator,
        "--home tenants/acme log bundle acme.car --from 1",
    );
    assert_eq!(
        witnessed(offline(
            &operator,
            "deliveries acme.car --policy policy --json"
        )),
        [true, false]
    );
    assert_eq!(
        witnessed(offline(&operator, "deliveries acme.car --json")),
        [false, false]
    );
    let own = "--home tenants/acme log deliveries --policy policy --json";
    assert!(witnessed(run(&operator, own))[0]);
}

#[test]
fn witnessed_round_confirms_a_time_to_a_tenant_that_was_offline() {
    let service = Service::start();
    let acme = service.acme();
    let witness = Litewitness::start("witness.example");
    let key = ok(&service.operator, "log vkey --all-tenants");
    witness.add_log(&key);
    for home in [&service.operator, &acme] {
        witness.write_policy(&home.path("policy"), &key);
    }
    ok(&service.operator, "log policy policy --all-tenants");
    service.deliver();
    ok(&service.operator, "log cosign --all-tenants");
    assert_eq!(
        witnessed(run(
            &service.operator,
            "log deliveries --all-tenants --policy policy --json"
        )),
        [true]
    );
    // The receipt is too late to confirm anything.
    acme.run_at("+27h", &["sync"]).succeeded();
    assert!(!witnessed(run(&acme, "log deliveries --json"))[0]);
    assert!(witnessed(run(&acme, "log deliveries --policy policy --json"))[0]);
}
