//! No false date passes as confirmed or hides a gap, and no wrong clock accuses the operator.

use delivery::format::round::{FactKind, LeafOutcome};
use serde_json::json;
use souverain_tests::program::of_type;

use super::{run, script::Script};

const POLICY: &str = "--policy policy";

#[test]
fn witness_that_is_down_confirms_nothing_and_accuses_nobody() {
    let mut script = Script::new();
    script.night(24).deliver(48, 48).round(48);
    assert_eq!(script.periods(POLICY), "witness witness not_witnessed");
    assert_eq!(
        of_type(&script.audit(POLICY), "rounds")[0]["irregular"],
        json!([{ "state": "not_witnessed", "first": 3, "last": 3 }])
    );
    assert_eq!(
        script.night(72).periods(POLICY),
        "witness witness shown_late witness"
    );
    assert_eq!(script.periods(""), "receipt receipt receipt receipt");
    run(&script.sandbox, "log policy policy --all-tenants").succeeded();
    assert_eq!(script.periods(""), "receipt receipt receipt receipt");
    script.sandbox.write("none", "quorum none\n");
    assert_eq!(
        of_type(&script.audit("--policy none"), "rounds")[0]["irregular"][0]["state"],
        "witnessed_late"
    );
}

#[test]
fn nights_before_the_first_round_raise_no_doubt_but_its_false_date_does() {
    for (seen, last) in [(72, "witness"), (120, "shown_late")] {
        let mut script = Script::without_rounds();
        for hour in [0, 24, 48, 72] {
            script.deliver(hour, hour);
        }
        assert_eq!(
            script.round(72).witness(seen).periods(POLICY),
            format!("receipt receipt receipt {last}")
        );
        assert!(
            json!(script.audit(POLICY))
                .to_string()
                .contains("older than this log")
        );
    }
}

#[test]
fn backdated_delivery_is_not_confirmed() {
    assert_eq!(
        Script::new().deliver(24, 24).night(48).periods(""),
        "receipt shown_late receipt"
    );
    let mut script = Script::new();
    script
        .deliver(24, 24)
        .round(24)
        .witness(48)
        .deliver(30, 30)
        .round(30)
        .witness(49);
    assert_eq!(script.periods(POLICY), "witness shown_late dated_early");
}

#[test]
fn later_facts_fill_no_gap_that_a_round_has_shown() {
    let with_gap = || {
        let mut script = Script::new();
        script.round(72).witness(72);
        script
    };
    let expected = "receipt missing missing dated_early";
    assert_eq!(with_gap().deliver(24, 24).round(73).periods(""), expected);
    assert_eq!(
        with_gap().restart(3).deliver(24, 24).round(73).periods(""),
        expected
    );
    assert_eq!(
        with_gap().promise(1, 1, false).round(73).periods(""),
        "receipt missing missing"
    );
    assert_eq!(
        with_gap().deliver(24, 24).round(24).periods(POLICY),
        "witness missing missing dated_early"
    );
}

#[test]
fn wrong_clock_makes_no_period_late_or_missing() {
    for wrong in [9000, -9000] {
        let mut script = Script::new();
        for hour in [24, 48] {
            script
                .deliver(wrong + hour, hour)
                .round(wrong + hour)
                .witness(hour);
        }
        let doubt = if wrong > 0 {
            "dated_ahead"
        } else {
            "dated_early"
        };
        assert_eq!(script.periods(POLICY), format!("witness {doubt} {doubt}"));
        assert_eq!(
            script.night(72).periods(POLICY),
            format!("witness {doubt} {doubt} witness")
        );
        let total = &of_type(&script.audit(""), "deliveries_total")[0];
        assert_eq!(total["affected"], 0, "{wrong}");
    }
}

#[test]
fn restart_withdraws_deliveries_and_keeps_missed_periods() {
    let mut script = Script::new();
    script
        .night(48)
        .promise(1, 49, false)
        .round(49)
        .restart(3)
        .night(72)
        .round(100);
    assert_eq!(
        script.periods(""),
        "receipt missing withdrawn receipt missing"
    );
    assert_eq!(
        of_type(&script.audit(""), "deliveries")[0]["events"][1]["event"],
        "restarted"
    );
}

#[test]
fn only_a_lasting_removal_or_the_end_of_the_promise_ends_the_periods() {
    for outcome in [LeafOutcome::Left, LeafOutcome::Stopped] {
        assert_eq!(
            Script::new()
                .outcome(1, outcome)
                .round(1)
                .round(30)
                .periods(""),
            "receipt missing"
        );
    }
    let mut script = Script::new();
    script
        .promise(2, 1, true)
        .promise(2, 2, false)
        .fact(2, 2, FactKind::Left);
    script.outcome(1, LeafOutcome::Removed).round(2).round(48);
    assert_eq!(script.periods("--until now"), "receipt");
    let text = run(&script.sandbox, "log deliveries --all-tenants")
        .succeeded()
        .stdout;
    assert!(
        text.contains("without a departure") && text.contains("has left the service"),
        "{text}"
    );
    assert_eq!(
        script.restart(3).night(72).periods(""),
        "receipt missing missing receipt"
    );
}

#[test]
fn changes_larger_than_a_block_are_audited() {
    let mut script = Script::new();
    for id in 0..1100 {
        script.fact(
            2,
            1,
            FactKind::Delivery {
                plan: "p".repeat(1000),
                id,
            },
        );
    }
    assert_eq!(script.round(1).periods("--origin 01010101"), "receipt");
}

#[test]
#[ignore = "long: signs and verifies 66,000 rounds"]
fn more_rounds_than_the_bundle_of_one_log_can_have() {
    assert_eq!(
        Script::new().rounds(1, 66_000).night(24).periods(POLICY),
        "witness witness"
    );
}
