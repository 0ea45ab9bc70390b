//! Owners and holders that lie.

use std::sync::{Arc, Mutex};

use cid::Cid;
use network::control::hold::{Answer, Blob, Check, Refusal, Registration, Request};
use protocol::log::entry::Action;
use snapshot::home::Home;
use souverain_tests::{federation::origin, packs, program::Sandbox};
use store::Store;
use tlog::{Event, OwnLog, now_ms, open_own};

use super::{
    Friend, SESSION, cid, copy, entries, export, invite, raw::RawNode, state, with_caller,
};

fn registration(of: &Sandbox) -> Registration {
    let recipients = Home::open(&of.home()).and_then(|home| home.default_recipients());
    Registration {
        recipients: recipients
            .expect("reads")
            .strings()
            .map(str::to_owned)
            .collect(),
        ..Registration::default()
    }
}

/// Signs a valid `copy.release` entry with the keys of the owner, and hands it to the members.
fn sign_release(owner: &Sandbox, root: &str) -> Request {
    let root = cid(root);
    let event = Event {
        subject: vec![root],
        ..Event::success(Action::COPY_RELEASE)
    };
    let entry = with_caller(owner, |caller| caller.record(event)).expect("records");
    Request::Release { root, entry }
}

#[test]
fn attacker_with_every_key_of_the_owner_deletes_no_copy() {
    let (owner, attacker) = (Sandbox::new(), Sandbox::new());
    let lyon = Friend::of(&owner, "lyon", "3MiB");
    let old = export(&owner, 1, 1 << 20);
    copy(&owner, &old, "lyon");
    let lyon = lyon.restart(31);
    let new = export(&owner, 2, 1000);
    copy(&owner, &new, "lyon");
    let releases = [&old, &new].map(|root| sign_release(&owner, root));
    let (junk, flood) = (export(&owner, 3, 1000), export(&owner, 4, 8 << 20));
    let used = lyon.used();

    let thief = RawNode::start(&owner);
    let answer = thief.hold(&lyon, cid(&flood), registration(&attacker));
    assert_eq!(
        answer,
        Answer::Refused(Refusal::OverQuota { quota: 3 << 20 })
    );
    assert_eq!(lyon.used(), used);
    let answer = thief.hold(&lyon, cid(&junk), registration(&attacker));
    assert!(matches!(answer, Answer::Held { .. }), "{answer:?}");
    let unsigned = Request::Release {
        root: cid(&old),
        entry: 1,
    };
    assert_eq!(
        thief.ask(&lyon, &unsigned),
        Answer::Refused(Refusal::NoRelease)
    );
    assert_eq!(thief.ask(&lyon, &releases[0]), Answer::Done);
    for release in releases.iter().rev() {
        assert_eq!(thief.ask(&lyon, release), Answer::Refused(Refusal::Frozen));
    }
    drop(thief);

    let status = lyon
        .home
        .run(&["status"])
        .failed(1, "owner tried to release");
    assert!(
        status
            .stdout
            .contains(&format!("FROZEN: attempt to release {new}"))
    );
    let logged = entries(&lyon.home, "hold.release");
    assert_eq!(
        (logged.len(), &logged[0]["outcome"]),
        (1, &"refused".into())
    );

    let lyon = lyon.restart(400);
    let answer = RawNode::start(&owner).ask(&lyon, &releases[1]);
    assert_eq!(answer, Answer::Refused(Refusal::Frozen));
    lyon.assert_recovers(&owner, &[&old, &new, &junk]);
    lyon.home.ok(&["peer", "unfreeze", "owner"]);
    lyon.home.ok(&["status"]);
    assert!(!lyon.home.ok(&["peer", "copies"]).contains("released"));
}

#[test]
fn owner_learns_nothing_about_the_snapshots_of_others() {
    let [owner, spy] = [(); 2].map(|()| Sandbox::new());
    let lyon = Friend::of(&owner, "lyon", "1GiB");
    let held = export(&owner, 1, 1000);
    copy(&owner, &held, "lyon");
    let (private, own) = (export(&lyon.home, 2, 1000), export(&spy, 3, 1000));
    // The spy knows the root directories, which link to all other blocks.
    let store = Store::open(&spy.home(), "test").expect("opens");
    for (home, root) in [(&owner, &held), (&lyon.home, &private)] {
        let from = Store::open_read(&home.home(), "test").expect("opens");
        let block = from.get(&cid(root)).expect("reads").expect("is there");
        store
            .put(block.verify().expect("is intact"))
            .expect("stores");
    }
    store.commit().expect("commits");
    drop(store);
    let node = RawNode::start(&spy);
    let stranger = node.ask(&lyon, &Request::Kept(cid(&held)));
    assert_eq!(stranger, Answer::Refused(Refusal::Stranger));
    lyon.home
        .ok(&["peer", "add", &invite(&spy), "--hold", "1GiB"]);
    let answer = node.hold(&lyon, cid(&own), registration(&spy));
    assert!(matches!(answer, Answer::Held { .. }), "{answer:?}");

    let nonce = blake3::hash(b"nonce");
    for root in [cid(&held), cid(&private)] {
        let answer = node.hold(&lyon, root, registration(&spy));
        assert_eq!(answer, Answer::Refused(Refusal::CannotFetch));
        let check = |of| {
            Request::Check(Check {
                root: of,
                nonce,
                blocks: vec![of],
                length: 1,
            })
        };
        let account = lyon.account().store_directory();
        let account = account.parent().and_then(|path| path.file_name()?.to_str());
        let account = account.expect("an id").to_owned();
        for request in [
            Request::Kept(root),
            Request::Release { root, entry: 0 },
            Request::Lend {
                root,
                to: node.peer,
            },
            check(root),
            Request::Prove(nonce),
            Request::List {
                account: account.clone(),
            },
            Request::Log { account, first: 0 },
        ] {
            assert_eq!(node.ask(&lyon, &request), Answer::Refused(Refusal::NotHeld));
        }
    }
    let segments = packs::blocks(&owner.home())
        .into_iter()
        .map(|block| block.cid);
    let theirs = packs::blocks(&spy.home());
    let blocks: Vec<Cid> = segments
        .filter(|cid| theirs.iter().all(|own| own.cid != *cid))
        .collect();
    let absent = vec![blake3::Hash::from_bytes([0; 32]); blocks.len()];
    let check = Check {
        root: cid(&own),
        nonce,
        blocks,
        length: 1,
    };
    assert_eq!(
        node.ask(&lyon, &Request::Check(check)),
        Answer::Hashes(absent)
    );
    lyon.home.ok(&["status"]);
    assert_eq!(lyon.roots(), [held]);
}

#[test]
fn holder_that_lies_never_counts_as_copied() {
    let [owner, liar] = [(); 2].map(|()| Sandbox::new());
    let root = export(&owner, 1, 1000);
    let genesis = cid(origin(&owner).trim_start_matches("souverain/"));
    let receipt = |signer: &Sandbox, subject: Vec<Cid>| {
        let home = Home::open(&signer.home()).expect("opens");
        let event = Event {
            subject,
            ..Event::success(Action::HOLD)
        };
        let recorded = OwnLog::new(&home, SESSION).record(now_ms(), &[event]);
        let log = open_own(home.path()).expect("opens").expect("a log");
        log.entry(recorded.expect("records").first).expect("reads")
    };
    let cases = [
        (
            receipt(&owner, vec![cid(&root), genesis]),
            "invalid receipt",
        ),
        (receipt(&liar, vec![genesis, genesis]), "invalid receipt"),
        (
            receipt(&liar, vec![cid(&root), genesis]),
            "claims to have the copy",
        ),
    ];
    // An export creates the store.
    export(&liar, 2, 1);
    let (node, sent) = (RawNode::start(&liar), Arc::new(Mutex::new(Vec::new())));
    let current = sent.clone();
    node.answer(move |request| match request {
        Request::Check(check) => Answer::Hashes(vec![check.nonce; check.blocks.len()]),
        Request::Hold { .. } => Answer::Held {
            receipt: Blob(current.lock().expect("no panic").clone()),
            kept_for_s: u64::MAX,
            blocks: u64::MAX,
            bytes: u64::MAX,
        },
        _ => Answer::Refused(Refusal::NoQuota),
    });
    // The liar exchanges no logs, so each command of the owner that signs an entry would wait for it. An agent does not.
    let _agent = souverain_tests::running::RunningAgent::run(&mut owner.command(&super::AGENT));
    let invite = liar.ok(&["peer", "invite", "--address", &node.address.to_string()]);
    owner.ok(&["peer", "add", &invite, "--name", "liar"]);
    owner.ok(&["copy", "add", "liar", "peer:liar", "--exports", "named"]);
    for (receipt, reason) in cases {
        *sent.lock().expect("no panic") = receipt;
        owner
            .run(&["copy", &root, "--to", "liar"])
            .failed(3, reason);
        assert_eq!(state(&owner, &root), "failed");
    }
}
