//! No snapshot needs keys that a removed recipient once received.

use std::collections::BTreeSet;

use super::{Check, ForTenants};
use crate::{
    Finding, Status,
    evidence::{Evidence, snapshots::Snapshot},
    text::{Message, Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "keys-epochs",
    criteria: &["gdpr-32", "csf-sov-3"],
    tenants: ForTenants::Merged,
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    // The check of recipients reports those who can still decrypt a snapshot.
    let present: BTreeSet<&String> = evidence
        .snapshots
        .iter()
        .flat_map(Snapshot::recipients)
        .chain(evidence.declared())
        .collect();
    let exposed: Vec<_> = evidence
        .exports()
        .filter_map(|snapshot| Some((snapshot.root(), exposure(snapshot, &present)?)))
        .collect();
    if exposed.is_empty() {
        return vec![match evidence.exports().count() {
            0 => Finding::new(Status::NotApplicable, message!("evidence.no-export")),
            n => Finding::new(Status::Pass, message!("epochs.pass"))
                .because([message!("evidence.snapshots", n = n)]),
        }];
    }
    let is_exposed = |at: &usize| {
        exposed
            .iter()
            .any(|(root, _)| *root == evidence.snapshots[*at].root())
    };
    let outdated = evidence
        .series
        .iter()
        .filter(|series| series.snapshots.first().is_some_and(is_exposed));
    // Portable exports of whole sources share their keys, but exports of tenants and erasable ones do not.
    let exports = outdated.map(|series| evidence.command(format!("{} --new-keys", series.export)));
    let roots: Vec<_> = exposed.iter().map(|(root, _)| root.to_string()).collect();
    let finding = Finding::new(Status::Fail, message!("epochs.fail"))
        .fixed_by(exports.chain([evidence.command(format!("forget {}", roots.join(" ")))]))
        .examples(exposed.into_iter().map(|(_, line)| line))
        .note(message!("epochs.note"));
    vec![finding]
}

fn exposure(snapshot: &Snapshot, present: &BTreeSet<&String>) -> Option<Message> {
    let (exposure, cid) = (snapshot.exposure.as_ref()?, snapshot.root());
    if let Some(removed) = exposure
        .readers
        .iter()
        .find(|reader| !present.contains(reader))
    {
        return Some(message!(
            "epochs.reader",
            cid = cid,
            recipient = Value::code(removed)
        ));
    }
    let oldest = exposure.retired.iter().min()?;
    Some(message!(
        "epochs.retired",
        cid = cid,
        epoch = u64::from(*oldest)
    ))
}
