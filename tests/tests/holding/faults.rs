//! Damaged disks, and networks that fail.

use std::{
    io::{self, Read},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    thread,
};

use holders::{
    copies::{Settings, connect},
    holding::repair,
};
use souverain_tests::{
    packs,
    program::{Random, Sandbox},
    running::RunningAgent,
};
use store::Store;

use super::{AGENT, Friend, cid, copy, damage, entries, export, state, with_caller};

#[test]
fn failed_check_makes_the_holder_verify_and_fetch_again() {
    let owner = Sandbox::new();
    let lyon = Friend::of(&owner, "lyon", "1GiB");
    let first = export(&owner, 1, 2 << 20);
    copy(&owner, &first, "lyon");
    // Damaged directories hide the damage below them.
    damage(&lyon.account().store_directory(), |_| true);
    owner
        .run(&["copy", "test"])
        .failed(3, "they are complete again");
    lyon.assert_recovers(&owner, &[&first]);

    damage(&lyon.account().store_directory(), |_| true);
    let second = export(&owner, 2, 1000);
    copy(&owner, &second, "lyon");
    lyon.home.ok(&["peer", "drop", "owner", &first, "--yes"]);
    lyon.assert_recovers(&owner, &[&second]);
}

#[test]
fn holders_and_the_owner_repair_each_other() {
    let owner = Sandbox::new();
    let [lyon, oslo] = ["lyon", "oslo"].map(|name| Friend::of(&owner, name, "1GiB"));
    let root = export(&owner, 1, 2 << 20);
    owner.ok(&["copy", &root, "--to", "lyon", "--to", "oslo"]);
    let is_segment = |block: &packs::BlockLocation| block.len > 100_000;
    let repair_lyon = || with_caller(&lyon.home, |caller| repair(caller, &cid(&root)));
    assert_eq!(repair_lyon().expect("is intact"), 0);

    // The owner is offline.
    damage(&lyon.account().store_directory(), is_segment);
    assert!(repair_lyon().expect("repairs from the other holder") > 0);
    assert_eq!(entries(&lyon.home, "repair").len(), 1);

    let _agent = RunningAgent::run(&mut owner.command(&AGENT));
    lyon.home
        .ok(&["peer", "add", &owner.ok(&["peer", "invite"])]);
    drop(oslo);
    damage(&lyon.account().store_directory(), is_segment);
    assert!(repair_lyon().expect("repairs from the owner") > 0);

    let directory = tempfile::tempdir().expect("a directory");
    let store = Store::open(directory.path(), "test").expect("opens");
    let settings = Settings::find(&owner.home(), &"lyon".parse().expect("a name"));
    let settings = settings.expect("a holder");
    let fetched = with_caller(&owner, |caller| {
        connect(caller, &settings)?.fetch(&cid(&root), &store)
    });
    assert!(fetched.expect("fetches") > 0);
    assert_eq!(packs::check_listed(&store), [cid(&root)]);
}

/// Starts a relay that cuts each connection after a random number of bytes. Returns its port, and counts the cuts.
fn cutting_relay(target: u16, cuts: Arc<AtomicU64>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("binds");
    let port = listener.local_addr().expect("an address").port();
    let mut random = Random::printed("cuts");
    let carry = move |from: TcpStream, to: TcpStream, limit: u64| {
        let cuts = cuts.clone();
        thread::spawn(move || {
            let carried = io::copy(&mut (&from).take(limit), &mut &to);
            cuts.fetch_add(
                u64::from(carried.is_ok_and(|bytes| bytes == limit)),
                Ordering::Relaxed,
            );
            let _ = (from.shutdown(Shutdown::Both), to.shutdown(Shutdown::Both));
        });
    };
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Ok(server) = TcpStream::connect(("127.0.0.1", target)) else {
                return;
            };
            let clone = |stream: &TcpStream| stream.try_clone().expect("clones");
            carry(clone(&server), clone(&client), u64::MAX);
            carry(client, server, random.below(4 << 20));
        }
    });
    port
}

#[test]
fn copy_continues_after_cuts_of_the_network() {
    // The holder announces its own address. After a cut, the owner sometimes dials that one, and so avoids the relay.
    assert!((0..10).any(|_| copy_through_cuts() >= 4));
}

/// Copies a snapshot through a cutting relay, and recovers it. Returns the number of cuts.
fn copy_through_cuts() -> u64 {
    let (owner, cuts) = (Sandbox::new(), Arc::new(AtomicU64::new(0)));
    let lyon = Friend::of(&owner, "lyon", "1GiB");
    let port = lyon
        .agent
        .tcp()
        .split('/')
        .nth(4)
        .and_then(|port| port.parse().ok());
    let relay = format!(
        "/ip4/127.0.0.1/tcp/{}",
        cutting_relay(port.expect("a port"), cuts.clone())
    );
    owner.ok(&[
        "peer",
        "add",
        &lyon.home.ok(&["peer", "invite", "--address", &relay]),
    ]);
    let root = export(&owner, 1, 16 << 20);
    let is_copied = (0..20).any(|_| {
        let is_copied = owner.run(&["copy", &root, "--to", "lyon"]).code == Some(0);
        assert_eq!(state(&owner, &root) == "copied", is_copied);
        is_copied
    });
    assert!(is_copied);
    let cuts = cuts.load(Ordering::Relaxed);
    lyon.assert_recovers(&owner, &[&root]);
    cuts
}
