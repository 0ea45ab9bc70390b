//! Go's verifiers of transparency logs read the log of rounds of a server, from the node of a tenant.

use delivery::rounds::{Prover, RoundLog};
use souverain_tests::{running::RunningAgent, tlog::tlog};

use super::service::{Service, sync};

#[test]
fn go_accepts_the_log_of_rounds_and_the_entry_in_a_proof() {
    let service = Service::start();
    let operator = &service.operator;
    let tenant = service.acme();
    service.deliver();
    let log = RoundLog::open(&operator.home())
        .expect("opens")
        .expect("a log");
    operator.write("old", &log.reader().expect("reads").head().note);
    service.deliver();
    sync(&tenant);

    let key = log.key().to_string();
    let file = |name| operator.path(name).display().to_string();
    let agent = RunningAgent::start(&tenant, &["--http", "127.0.0.1:0"]);
    let url = agent.url(&log.origin().replace("souverain/", "/log/"));
    let checked = tlog(&["check", "-at", "1,2", "-old", &file("old"), &url, &key]).succeeded();
    for text in [
        "3 entries and all tiles over them lead to the root",
        "the tree begins with that of size 2",
    ] {
        assert!(checked.stdout.contains(text), "{checked:#?}");
    }
    let checked = tlog(&["fsck", &url, &key]).succeeded();
    assert!(checked.stdout.starts_with("fsck: "), "{checked:#?}");
    agent.stop();

    let proof = Prover::default().prove(&log, &operator.path("tenants/acme"));
    operator.write("proof", proof.expect("proves").expect("a leaf").round);
    let proven = tlog(&["proof", &file("proof"), &key]).succeeded();
    assert!(proven.stdout.ends_with("is in the log\n"), "{proven:#?}");
}
