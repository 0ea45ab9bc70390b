//! A server that is lost between a round and the copy of its state signs no other round in its place.

use std::{fs, sync::Arc};

use delivery::{
    client::Client,
    format::wire::Ask,
    roster::Roster,
    rounds::{self, RoundLog, Sealed, hold::Hold},
    subscription,
};
use snapshot::home::Home;
use souverain_tests::{federation::copy, program::noise};

use super::{
    lost_server::RECOVER,
    service::{Service, run, sync},
};

pub(super) const SESSION: [u8; 16] =
    *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f";

fn log(service: &Service) -> RoundLog {
    RoundLog::open(&service.operator.home())
        .expect("reads")
        .expect("a log")
}

/// Signs rounds that no state and no mirror gets, and recovers the server. Returns the last entry with its index.
fn lose_rounds(service: &mut Service, count: usize) -> (u64, Vec<u8>) {
    let roster = Roster::open(&service.operator.home()).expect("opens");
    for _ in 0..count {
        rounds::seal(&log(service), &roster, SESSION).expect("seals");
    }
    drop(roster);
    let reader = log(service).reader().expect("opens");
    let index = reader.head().size - 1;
    let entry = reader.entry(index).expect("reads");
    service.lose_disk(&count.to_string());
    service.ok(&format!("{RECOVER} ./vault"));
    service.ok("tenant confirm-restore --yes");
    (index, entry)
}

#[test]
fn run_that_began_with_the_former_log_signs_no_round_in_the_new_one() {
    let service = Service::start();
    let acme = service.acme();
    service.deliver();
    let former = log(&service);
    log(&service).replace(SESSION).expect("replaces");
    let roster = Roster::open(&service.operator.home()).expect("opens");
    let sealed = rounds::seal(&former, &roster, SESSION).expect("holds");
    assert!(matches!(sealed, Sealed::Held(Hold::Replaced)), "{sealed:?}");
    drop(roster);
    for _ in 0..3 {
        service.deliver();
        sync(&acme);
    }
    let standing = &subscription::list(&acme.home()).expect("reads")[0].standing;
    assert_eq!(standing.round, Some(3));
}

#[test]
fn holder_returns_the_last_rounds_or_proves_their_loss() {
    let mut service = Service::copying_to("./vault");
    service.server = None;
    service.ok("tenant add acme --id 1 --to home/recipients.txt");
    service.deliver();
    let (index, entry) = lose_rounds(&mut service, 2);
    service.deliver();
    let reader = log(&service).reader().unwrap();
    assert_eq!(
        (reader.head().size, reader.entry(index).unwrap()),
        (index + 2, entry)
    );
    service.ok("status");
    service.ok("log bundle all.car --all-tenants");

    lose_rounds(&mut service, 18);
    service
        .ok("run nightly")
        .assert_stderr_has("lacks entries that it has signed");
    run(&service.operator, "status").exited(1, "confirm-restore --force");
    service
        .ok("tenant confirm-restore --force --yes")
        .assert_stderr_has("a new log of rounds");
}

#[test]
fn frequent_rounds_wait_between_the_two_answers_of_a_node() {
    let mut service = Service::start();
    service.operator.write("uploads/1/scan.bin", "small");
    let acme = service.acme();
    service.server = None;
    service.ok("plan set nightly every=1h");
    service.deliver();
    service.lose_disk("old");
    for name in ["home", "tenants"] {
        copy(
            &service.operator.path(&format!("old-{name}")),
            &service.operator.path(name),
        );
    }
    service.restart();
    service.redirect(&acme);
    let home = Home::open(&acme.home()).unwrap();
    let subscription = &subscription::list(home.path()).unwrap()[0];
    let client = Client::new(&home, subscription, Arc::default()).unwrap();
    client
        .ask(Ask::Log {
            from: 0,
            waits: false,
        })
        .unwrap();
    service.ok("tenant confirm-restore --yes");
    assert_eq!(log(&service).hold([]).unwrap(), Some(Hold::Returning));
    sync(&acme);
    assert_eq!(log(&service).hold([]).unwrap(), None);
}

#[test]
#[ignore = "long: makes several rounds, and recovers a server"]
fn state_gets_only_the_new_part_of_a_pack() {
    let mut service = Service::copying_to("./vault");
    service.server = None;
    service.ok("tenant add acme --id 1 --to home/recipients.txt");
    service.ok("plan set nightly every=1h");
    service.deliver();
    rounds::change_files::write(log(&service).path(), 200, &noise(1, 100 << 10)).unwrap();
    service.deliver();
    let size = || service.parts().values().sum::<u64>();
    let before = size();
    service.deliver();
    assert!(size() - before < 16 << 10, "{before} {}", size());
    service.lose_disk("old");
    service.ok(&format!("{RECOVER} ./vault"));
    let pack = |home| {
        fs::read(
            service
                .operator
                .path(home)
                .join("delivery/rounds/changes/0.pack"),
        )
        .unwrap()
    };
    assert!(pack("home") == pack("old-home"));
}
