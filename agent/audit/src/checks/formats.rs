//! The data in the snapshots has open formats that stock tools read.

use std::collections::BTreeSet;

use protocol::capsule::Mode;

use super::{Check, ForTenants};
use crate::{
    Finding, Status,
    evidence::Evidence,
    text::{Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "portability-formats",
    criteria: &[
        "gdpr-20",
        "data-act-retrieval",
        "csf-sov-6",
        "secnumcloud-19.1",
    ],
    tenants: ForTenants::Merged,
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let coverages = evidence
        .exports()
        .filter_map(|snapshot| snapshot.coverage.as_ref());
    let engines: BTreeSet<&String> = coverages.flat_map(|coverage| &coverage.engines).collect();
    let format = |engine: &&String| Some(connectors::named(engine)?.about().format);
    let formats: Option<Vec<&str>> = engines.iter().map(format).collect();
    let erasable = evidence
        .exports()
        .filter(|snapshot| snapshot.listed.record.mode == Mode::Erasable)
        .count();
    let finding = match formats.filter(|formats| !formats.is_empty()) {
        _ if evidence.exports().next().is_none() => {
            Finding::new(Status::NotApplicable, message!("evidence.no-export"))
        }
        Some(formats) => Finding::new(Status::Pass, message!("formats.pass"))
            .because([message!(
                "formats.list",
                formats = Value::Text(formats.join(", "))
            )])
            .because((erasable > 0).then(|| message!("formats.erasable", n = erasable))),
        None => Finding::new(Status::NotChecked, message!("formats.unknown")).fixed_by(
            evidence
                .series
                .iter()
                .map(|series| evidence.command(&series.export)),
        ),
    };
    vec![finding]
}
