//! Erasures reach the members of a federation, which answer with receipts.

use protocol::log::entry::Action;
use serde_json::Value;
use snapshot::home::Home;
use tlog::{Event, OwnLog, now_ms};

use super::{add_peer, export, listed, objects, outcomes, owner, wait_until};
use crate::souverain::{RunningAgent, Sandbox};

const ERASABLE: [&str; 2] = ["--mode", "erasable"];

fn unconfirmed(sandbox: &Sandbox) -> Vec<Value> {
    objects(sandbox, &["status"], "erasure_unconfirmed")
}

fn pull(sandbox: &Sandbox, root: &str, from: &Sandbox, agent: &RunningAgent) {
    from.ok(&["share", root, "--with", "public"]);
    sandbox.ok(&["pull", root, "--peer", agent.tcp()]);
}

#[test]
fn member_that_was_offline_repeats_the_erasure_and_confirms_it() {
    let [paris, lyon] = [(); 2].map(|()| owner(&[]));
    let root = export(&paris, "1", &ERASABLE, &[]);
    let [agent, member] = [&paris, &lyon].map(|node| RunningAgent::start(node, &[]));
    add_peer(&paris, &lyon, "lyon", &[]);
    add_peer(&lyon, &paris, "paris", &[]);
    pull(&lyon, &root, &paris, &agent);
    member.stop();

    let forgot = paris.ok(&["forget", &root, "--erase", "--all", "--yes"]);
    assert!(forgot.contains("has not confirmed the erasure"), "{forgot}");
    let waiting = unconfirmed(&paris);
    assert_eq!(
        (&waiting[0]["name"], &waiting[0]["cids"][0]),
        (&"lyon".into(), &root.into())
    );
    let _member = RunningAgent::start(&lyon, &[]);
    wait_until("the receipt arrives", || unconfirmed(&paris).is_empty());
    assert_eq!(listed(&lyon), [""; 0]);
    assert_eq!(outcomes(&lyon, "erase.receipt"), ["ok"]);
}

#[test]
fn hostile_member_cannot_erase_the_snapshots_of_others() {
    let [victim, hostile, third] = [(); 3].map(|()| owner(&[]));
    let own = export(&victim, "1", &ERASABLE, &[]);
    let portable = export(&hostile, "2", &[], &[]);
    let foreign = export(&third, "3", &ERASABLE, &[]);
    let agents = [&victim, &hostile, &third].map(|node| RunningAgent::start(node, &[]));
    pull(&victim, &portable, &hostile, &agents[1]);
    pull(&victim, &foreign, &third, &agents[2]);
    let home = Home::open(&hostile.home()).expect("opens");
    let log = OwnLog::new(&home, uuid::Uuid::now_v7().into_bytes());
    for root in [&own, &portable, &foreign] {
        let claims = [Action::EXPORT, Action::ERASE].map(|action| Event {
            subject: vec![root.parse().expect("a CID")],
            ..Event::success(action)
        });
        log.record(now_ms(), &claims).expect("records");
    }
    add_peer(&victim, &hostile, "hostile", &[]);
    add_peer(&hostile, &victim, "victim", &[]);

    wait_until("it answers", || {
        outcomes(&victim, "erase.receipt").len() == 3
    });
    assert_eq!(
        outcomes(&victim, "erase.receipt"),
        ["refused", "refused", "ok"]
    );
    assert_eq!(listed(&victim), [own.as_str(), &portable, &foreign]);
    victim.ok(&["verify", &own]);
    wait_until("the refusal arrives", || {
        unconfirmed(&hostile)[0]["refused"] == true
    });
}
