//! Mirrors under an operator whose logs lie.

use std::fs;

use delivery::format::round::Part;
use protocol::log::entry::Action;
use snapshot::home::Home;
use souverain_tests::{federation::copy, loopback, program::Sandbox, running::RunningAgent};
use tlog::{Event, OwnLog};

use super::{World, join, run, sync};

#[test]
fn log_of_the_operator_grants_no_access_to_a_node() {
    let mut world = World::start(None);
    let [planted, second] = [Sandbox::empty(), Sandbox::empty()];
    let [_, fingerprint] = [&planted, &second].map(|node| {
        let fingerprint = world.service.subscribe(node, "acme");
        world
            .service
            .operator
            .ok(&["tenant", "confirm", "acme", &fingerprint]);
        sync(node);
        fingerprint
    });
    // The log even gives the operator's node the fingerprint that the tenant will confirm.
    let hosted = &world.hosted();
    let subject = tlog::pick_newest(hosted, &Action::SUBSCRIBE, |entry| {
        Some(entry.subject.clone())
    });
    let event = Event {
        peer: Some(
            Home::open(&planted.home())
                .expect("opens")
                .peer_id()
                .to_string(),
        ),
        subject: subject.expect("reads").expect("an entry"),
        ..Event::success(Action::SUBSCRIBE)
    };
    OwnLog::new(hosted, world.session())
        .record(tlog::now_ms(), &[event])
        .expect("appends");
    world.deliver();
    sync(&world.acme);
    world.stop_server();
    let agent = RunningAgent::start(&world.acme, &[]);
    let redirect = format!(
        "subscribe --from {} --address http://{}",
        agent.tcp(),
        loopback::closed()
    );
    run(&second, &redirect).succeeded();
    run(&second, "sync").exited(1, "nothing that this key opens");

    world.acme.ok(&["subscribe", "--confirm", &fingerprint]);
    assert_eq!(sync(&second).len(), 1);
    run(&planted, &redirect).succeeded();
    run(&planted, "sync").exited(1, "nothing that this key opens");
}

#[test]
fn other_history_at_a_mirror_proves_a_fork_of_either_log() {
    let world = World::start(Some("./vault"));
    let operator = &world.service.operator;
    world.deliver();
    let branch = |home: &str, count: usize, original: &Part| {
        let twin = Sandbox::empty();
        copy(&operator.path(home), &twin.home());
        // A copy of a hosted home would refuse to sign.
        let _ = fs::remove_file(twin.home().join(tlog::hosted::ACCOUNT_FILE));
        let events = Vec::from_iter((0..count).map(|_| Event::success(Action::READ)));
        OwnLog::new(&Home::open(&twin.home()).expect("opens"), world.session())
            .record(tlog::now_ms(), &events)
            .expect("appends");
        let log = tlog::open_own(&twin.home()).expect("opens").expect("a log");
        let entries = log.entries(0..log.head().size).expect("reads");
        Part {
            checkpoint: log.head().note.clone().into(),
            entries: entries.into_iter().map(Into::into).collect(),
            ..original.clone()
        }
    };
    let mut shorter = world.head();
    shorter.log = branch("tenants/acme", 1, &shorter.log);
    let mut longer = world.head();
    longer.log = branch("tenants/acme", 50, &longer.log);
    let mut of_rounds = world.head();
    of_rounds.rounds = of_rounds
        .rounds
        .map(|part| branch("home/delivery/rounds", 1, &part));
    world.deliver();
    let honest = world.head();
    for forked in [shorter, longer, of_rounds] {
        let (node, _) = join(&world.acme, &world.path("vault"));
        sync(&node);
        world.write_head(&forked);
        run(&node, "sync").exited(3, "log fork");
        world.write_head(&honest);
        run(&node, "sync").exited(3, "log fork");
        assert_eq!(tlog::stored_forks(&node.home()).expect("reads").len(), 1);
    }
}
