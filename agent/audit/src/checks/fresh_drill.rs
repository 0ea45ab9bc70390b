//! The last restore drill of each plan or source passed, and is recent.

use std::collections::BTreeMap;

use tlog::statement::drill::Drill;

use super::{Check, ForTenants};
use crate::{
    Finding, Status,
    evidence::{Evidence, log::DrillEntry, series::Series},
    text::{Message, Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "fresh-drill",
    criteria: &["gdpr-32", "nis2-4.2", "c3a-sov-4-09", "csf-sov-4"],
    tenants: ForTenants::Apart,
    run,
};

/// Ordered from the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    Failed,
    Never,
    Stale,
}

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let limit = evidence.settings.limits.drill;
    let (mut faults, mut passed) = (Vec::new(), BTreeMap::new());
    for series in &evidence.series {
        let Some(newest) = series
            .snapshots
            .first()
            .map(|at| evidence.snapshots[*at].root())
        else {
            continue;
        };
        let name = Value::code(&series.name);
        let Some(logged) = deciding_drill(evidence, series) else {
            faults.push((
                Fault::Never,
                newest,
                vec![message!("drill.no-entry", name = name, limit = limit)],
            ));
            continue;
        };
        let DrillEntry { entry, root, .. } = *logged;
        let last = message!(
            "drill.last",
            name = name,
            cid = root,
            time = entry.time,
            entry = entry.seq,
            limit = limit
        );
        match (
            evidence.statement_of(logged),
            evidence.valid_until(entry.time, limit),
        ) {
            (None, _) => faults.push((
                Fault::Failed,
                newest,
                vec![last, message!("drill.no-statement")],
            )),
            (Some(drill), _) if !drill.passed() => {
                let phases: Vec<_> = drill
                    .failed_phases()
                    .map(|phase| phase.to_string())
                    .collect();
                let phases = message!("drill.phases", phases = Value::code(phases.join(", ")));
                faults.push((
                    Fault::Failed,
                    newest,
                    [last, phases].into_iter().chain(blocked(&drill)).collect(),
                ));
            }
            (Some(_), None) => faults.push((Fault::Stale, newest, vec![last])),
            (Some(drill), Some(until)) => drop(
                passed
                    .entry((until, entry.seq))
                    .or_insert_with(|| measurements(last, &drill)),
            ),
        }
    }
    faults.sort_by_key(|(fault, ..)| *fault);
    let finding = match (
        faults.first().map(|(fault, ..)| *fault),
        passed.keys().next().copied(),
    ) {
        (Some(Fault::Never | Fault::Stale), _) if evidence.lacks_tenant_key() => {
            super::needs_tenant_key()
        }
        (Some(fault), _) => {
            let key = match fault {
                Fault::Failed => "drill.failed",
                Fault::Never => "drill.never",
                Fault::Stale => "drill.stale",
            };
            Finding::new(Status::Fail, message!(key))
                .fixed_by(
                    faults
                        .iter()
                        .map(|(_, root, _)| evidence.drill_command(root)),
                )
                .examples(faults.into_iter().flat_map(|(_, _, lines)| lines))
                .note(message!("drill.note"))
        }
        (None, Some((until, _))) => Finding::new(Status::Pass, message!("drill.pass"))
            .examples(passed.into_values().flatten())
            .until(until),
        (None, None) => Finding::new(Status::NotApplicable, message!("evidence.no-export")),
    };
    vec![finding]
}

/// Returns the last drill of a series. A success with an older snapshot does not make up for a failure with a newer one.
fn deciding_drill<'a>(evidence: &'a Evidence<'_>, series: &Series) -> Option<&'a DrillEntry> {
    let exported = |drill: &DrillEntry| {
        evidence
            .log
            .exports
            .get(&drill.root)
            .map(|(entry, _)| entry.seq)
    };
    let drills = evidence
        .log
        .drills
        .iter()
        .filter(|drill| series.contains(&drill.root, evidence));
    drills.reduce(|last, next| {
        if !last.passed && next.passed && exported(next) < exported(last) {
            last
        } else {
            next
        }
    })
}

fn measurements(last: Message, drill: &Drill) -> Vec<Message> {
    let measured = message!(
        "drill.measured",
        time = drill.recovery_time(),
        age = drill.data_age().unwrap_or_default(),
        percent = (drill.completeness.percent() * 100.0).floor() / 100.0,
        erased = drill.rows_erased_again,
    );
    let from_home = drill
        .is_only_from_home()
        .then(|| message!("drill.from-home"));
    [last, measured]
        .into_iter()
        .chain(blocked(drill))
        .chain(from_home)
        .collect()
}

fn blocked(drill: &Drill) -> Option<Message> {
    (!drill.blocked.is_empty()).then(|| {
        message!(
            "drill.blocked",
            names = Value::code(drill.blocked.join(", "))
        )
    })
}
