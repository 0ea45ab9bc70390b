//! No snapshot is public: the holders of a public snapshot cannot be listed.

use std::collections::BTreeSet;

use cid::Cid;

use super::{Check, ForTenants};
use crate::{Finding, Status, evidence::Evidence, text::message};

pub(super) const CHECK: Check = Check {
    id: "places-public",
    criteria: &[
        "gdpr-44",
        "gdpr-30",
        "csf-sov-3",
        "c3a-sov-3",
        "secnumcloud-19.2",
    ],
    tenants: ForTenants::Merged,
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let log = &evidence.log;
    let shares = evidence.sharing.shares.iter();
    let public: BTreeSet<Cid> = shares
        .filter(|(_, share)| share.public)
        .map(|(root, _)| *root)
        .collect();
    let describe = |root: &Cid| match log.made_public.get(root) {
        Some(entry) => message!(
            "public.since",
            cid = *root,
            time = entry.time,
            entry = entry.seq
        ),
        None => message!("public.now", cid = *root),
    };
    let earlier: BTreeSet<&Cid> = log
        .made_public
        .keys()
        .filter(|root| !log.erased.contains(root))
        .collect();
    let finding = if !public.is_empty() {
        Finding::new(Status::Fail, message!("public.fail"))
            .examples(public.iter().map(describe))
            .fixed_by(
                public
                    .iter()
                    .map(|root| evidence.command(format!("share {root} --without public"))),
            )
            .note(message!("public.note"))
    } else if !earlier.is_empty() {
        Finding::new(Status::NotChecked, message!("public.earlier"))
            .examples(earlier.into_iter().map(describe))
    } else {
        Finding::new(Status::Pass, message!("public.pass")).because([message!("public.none")])
    };
    vec![finding]
}
