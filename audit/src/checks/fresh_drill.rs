//! The last restore drill passed, and is recent.

use agent::drill::Drill;

use super::Check;
use crate::{
    Finding, Status,
    evidence::Evidence,
    text::{Message, Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "fresh-drill",
    criteria: &["gdpr-32", "nis2-4.2", "c3a-sov-4-09", "csf-sov-4"],
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let (limit, fix) = (evidence.settings.limits.drill, [evidence.drill_command()]);
    let Some((logged, drill)) = evidence.drills().next() else {
        return vec![match evidence.exports().next() {
            Some(_) => Finding::new(Status::Fail, message!("drill.never"))
                .because([message!("drill.no-entry", limit = limit)])
                .fixed_by(fix),
            None => Finding::new(Status::NotApplicable, message!("evidence.no-export")),
        }];
    };
    let (entry, cid) = (
        logged.entry,
        logged.root.map_or(Value::code("?"), Value::from),
    );
    let last = message!(
        "drill.last",
        cid = cid,
        time = entry.time,
        entry = entry.seq,
        limit = limit
    );
    let finding = match (drill, evidence.valid_until(entry.time, limit)) {
        (None, _) => Finding::new(Status::Fail, message!("drill.failed"))
            .because([last, message!("drill.no-statement")])
            .fixed_by(fix),
        (Some(drill), _) if !drill.passed() => {
            let phases: Vec<_> = drill
                .failed_phases()
                .map(|phase| phase.to_string())
                .collect();
            let phases = message!("drill.phases", phases = Value::code(phases.join(", ")));
            Finding::new(Status::Fail, message!("drill.failed"))
                .because([last, phases])
                .fixed_by(fix)
        }
        (Some(_), None) => Finding::new(Status::Fail, message!("drill.stale"))
            .because([last])
            .fixed_by(fix),
        (Some(drill), Some(until)) => Finding::new(Status::Pass, message!("drill.pass"))
            .because([last])
            .because(measurements(&drill))
            .until(until),
    };
    vec![finding]
}

fn measurements(drill: &Drill) -> Vec<Message> {
    let age_h = drill.data_age().unwrap_or_default().as_secs_f64() / 3600.0;
    let mut lines = vec![message!(
        "drill.measured",
        seconds = drill.recovery_time().as_secs_f64(),
        hours = age_h,
        percent = drill.completeness.percent(),
        erased = drill.rows_erased_again,
    )];
    lines.extend((!drill.blocked.is_empty()).then(|| {
        message!(
            "drill.blocked",
            names = Value::code(drill.blocked.join(", "))
        )
    }));
    lines.extend(
        drill
            .is_only_from_home()
            .then(|| message!("drill.from-home")),
    );
    lines
}
