//! The proof that the page checks.

use std::fs;

use data_encoding::BASE64;
use delivery::{
    format::round::LeafProof,
    rounds::{RoundLog, reading},
};
use serde_json::Value;
use souverain_tests::memmem;

use super::{Portal, start, text};

#[test]
fn session_gets_the_proof_of_its_own_leaf_and_nothing_of_another_tenant() {
    let host = start("");
    let own = Portal::open(&host, 1);
    own.add_key("own.key").ok();
    assert_eq!(own.call("GET round").ok()["bundle"], Value::Null);
    host.cli("run nightly");
    let other = Portal::open(&host, 2);
    assert_eq!(other.call("GET round").ok()["proof"], Value::Null);
    host.cli("run nightly --only tenant-1");

    let rounds = RoundLog::open(&host.sandbox.home())
        .expect("opens")
        .expect("a log");
    let logs = ["tenants/tenant-1", "tenants/tenant-2"].map(|home| {
        tlog::open_own(&host.sandbox.path(home))
            .expect("opens")
            .expect("a log")
    });
    let labels = logs
        .each_ref()
        .map(|log| reading::label(rounds.origin(), log).expect("reads"));
    let evidence = own.call("GET round").ok();
    assert_eq!(evidence["behind"], false);
    let sent = ["proof", "bundle"].map(|name| {
        BASE64
            .decode(text(&evidence[name]).as_bytes())
            .expect("base64")
    });
    let proof = LeafProof::parse(&sent[0]).expect("parses");
    assert_eq!(proof.open(&labels[0]).expect("opens").round.seq, 2);
    let leaves = rounds.leaves().expect("reads");
    for secret in [
        &b"tenant-2"[..],
        &labels[1].0,
        &leaves.by_label[&labels[1]].root,
        &leaves.seed,
    ] {
        assert_eq!(memmem::find(&sent.concat(), secret), None);
    }

    fs::remove_file(rounds.changes_file(2)).expect("removes");
    assert_eq!(own.call("GET round").ok()["behind"], true);
}
