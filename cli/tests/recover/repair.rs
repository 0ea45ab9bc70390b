//! `verify --repair`, `prune` and the scrubber.

use std::{fs, time::SystemTime};

use serde_json::{Value, json};

use super::{blocks, damage, export, objects, outcomes, owner, wait_until};
use crate::souverain::{RunningAgent, Sandbox, damage_block};

fn is_damaged(sandbox: &Sandbox) -> bool {
    objects(sandbox, &["status"], "status")[0]["damaged"] == true
}

fn scrub_state(sandbox: &Sandbox) -> Value {
    let state = fs::read(sandbox.home().join("scrub.json")).unwrap_or_default();
    serde_json::from_slice(&state).unwrap_or_default()
}

/// Runs the agent until the scrubber has ended a round.
pub(super) fn scrub(sandbox: &Sandbox) {
    let agent = RunningAgent::start(sandbox, &[]);
    wait_until("the round ends", || {
        scrub_state(sandbox)["round"] == json!([])
    });
    agent.stop();
}

/// Makes the first round of the scrubber due.
pub(super) fn make_old(sandbox: &Sandbox) {
    let version = fs::File::open(sandbox.home().join("version")).expect("opens");
    version.set_modified(SystemTime::UNIX_EPOCH).expect("sets");
}

#[test]
fn repairs_hidden_damage_from_several_damaged_holders() {
    let holders = ["absent", "b", "c"];
    let sandbox = owner(&holders);
    let root = export(&sandbox, "1", &[], &holders);
    let [top, first, second] = blocks(&sandbox, &root);
    for block in [&top, &first, &second] {
        damage_block(&sandbox, block);
    }
    fs::remove_dir_all(sandbox.path("absent")).expect("removes");
    damage(&sandbox.path("b"), &first);
    damage(&sandbox.path("c"), &second);
    sandbox.run(&["verify", &root]).exited(3, "--repair");
    assert!(is_damaged(&sandbox));

    let repaired = sandbox.run(&["verify", &root, "--repair"]).succeeded();
    let line = format!("repaired: {root}, fetched 3 blocks from b, c\nverified: {root}");
    assert!(repaired.stdout.contains(&line), "{repaired:#?}");
    repaired.assert_stderr_has("from absent: ");
    assert!(!is_damaged(&sandbox));
    sandbox.ok(&["verify", "--all", "--repair"]);
    assert_eq!(outcomes(&sandbox, "repair"), ["ok"]);
}

#[test]
fn repairs_truncated_and_deleted_packs_without_a_key() {
    let sandbox = owner(&["disk"]);
    export(&sandbox, "1", &[], &["disk"]);
    let pack = sandbox.home().join("packs/00000000.car");
    let truncate = || {
        fs::File::options()
            .write(true)
            .open(&pack)?
            .set_len(1 << 20)
    };
    for lose in [&truncate as &dyn Fn() -> _, &|| fs::remove_file(&pack)] {
        lose().expect("loses data");
        sandbox.ok(&["verify", "--all", "--keyless", "--repair"]);
        assert!(!is_damaged(&sandbox));
        sandbox.ok(&["verify", "--all"]);
    }
    sandbox.ok(&["prune"]);
    sandbox.ok(&["import", "latest", "--into", "restored"]);
    super::assert_restored(&sandbox, "restored", "1");
}

#[test]
fn damage_that_no_holder_can_repair_stays_recorded() {
    let sandbox = owner(&["disk"]);
    let root = export(&sandbox, "1", &[], &["disk"]);
    let [_, segment, _] = blocks(&sandbox, &root);
    damage_block(&sandbox, &segment);
    damage(&sandbox.path("disk"), &segment);
    let failed = sandbox.run(&["verify", "latest", "--repair"]);
    assert!(
        failed
            .exited(3, "--skip-damaged")
            .stdout
            .contains("still damaged: ")
    );
    assert!(is_damaged(&sandbox));
    assert_eq!(outcomes(&sandbox, "repair"), ["failed"]);
    let file = sandbox.run(&["verify", "data/note", "--repair"]);
    file.exited(2, "only snapshots in this home");
}

#[test]
fn prune_repairs_the_damage_in_its_way() {
    let sandbox = owner(&["disk"]);
    let old = export(&sandbox, "1", &["--exclude", "noise"], &[]);
    let root = export(&sandbox, "2", &[], &["disk"]);
    let [top, ..] = blocks(&sandbox, &root);
    damage_block(&sandbox, &top);
    assert!(sandbox.ok(&["prune"]).starts_with("repaired: "));
    sandbox.ok(&["forget", &old, "--yes"]);
    // Moving the blocks of the first pack finds this damage.
    let [_, segment, _] = blocks(&sandbox, &root);
    damage_block(&sandbox, &segment);
    let pruned = sandbox.run(&["prune", "--max-unused", "0%"]).succeeded();
    assert!(pruned.stdout.starts_with("repaired: "), "{pruned:#?}");
    assert!(!pruned.stderr.contains("stay unused"), "{pruned:#?}");
    sandbox.ok(&["verify", "--all"]);
}

#[test]
fn scrubber_records_damage_and_repairs_it_when_the_holder_is_back() {
    let sandbox = owner(&["disk"]);
    let root = export(&sandbox, "1", &[], &["disk"]);
    let [_, segment, _] = blocks(&sandbox, &root);
    damage_block(&sandbox, &segment);
    fs::rename(sandbox.path("disk"), sandbox.path("away")).expect("moves");
    make_old(&sandbox);
    RunningAgent::start(&sandbox, &["--scrub", "off"]).stop();
    assert_eq!(scrub_state(&sandbox), Value::Null);
    scrub(&sandbox);
    assert!(is_damaged(&sandbox));
    assert_eq!(objects(&sandbox, &["status"], "damaged")[0]["cid"], root);

    fs::rename(sandbox.path("away"), sandbox.path("disk")).expect("moves");
    let mut state = scrub_state(&sandbox);
    state["tried"] = json!("2000-01-01T00:00:00Z");
    fs::write(sandbox.home().join("scrub.json"), state.to_string()).expect("writes");
    let agent = RunningAgent::start(&sandbox, &[]);
    wait_until("it is repaired", || {
        scrub_state(&sandbox)["damaged"] == json!([])
    });
    agent.stop();
    assert!(!is_damaged(&sandbox));
    assert_eq!(objects(&sandbox, &["status"], "damaged").len(), 0);
    assert_eq!(outcomes(&sandbox, "repair"), ["failed", "ok"]);
    sandbox.ok(&["verify", &root]);
}

#[test]
fn scrubber_continues_its_round_after_a_restart() {
    let sandbox = owner(&["disk"]);
    let done = export(&sandbox, "1", &[], &["disk"]);
    let next = export(&sandbox, "2", &["--new-keys"], &["disk"]);
    for root in [&done, &next] {
        damage_block(&sandbox, &blocks(&sandbox, root)[1]);
    }
    let round = [&done, &next].map(|root| json!({"store": "", "root": root}));
    let state = json!({"began": "2000-01-01T00:00:00Z", "round": round, "done": 1});
    fs::write(sandbox.home().join("scrub.json"), state.to_string()).expect("writes");
    scrub(&sandbox);
    sandbox.ok(&["verify", &next]);
    sandbox.run(&["verify", &done]).exited(3, "is damaged");
}
