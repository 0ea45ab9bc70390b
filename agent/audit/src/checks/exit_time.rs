//! A full recovery fits into 30 days at the rate of the last drill that restored its data.

use tlog::statement::drill::HolderShare;

use super::{Check, ForTenants};
use crate::{
    Finding, Status,
    evidence::Evidence,
    text::{Message, Value, message},
};

pub(super) const CHECK: Check = Check {
    id: "portability-exit-time",
    criteria: &[
        "data-act-transition",
        "data-act-extension",
        "data-act-charges",
        "csf-sov-4",
        "secnumcloud-19.1",
    ],
    tenants: ForTenants::Apart,
    run,
};

fn run(evidence: &Evidence<'_>) -> Vec<Finding> {
    let fix = evidence
        .exports()
        .next()
        .map(|newest| evidence.drill_command(&newest.root()));
    let measured = evidence.drills().find_map(|(logged, drill)| {
        Some((
            logged.entry,
            drill.full_recovery_time()?,
            drill.fits_30_days()?,
            drill.holders,
        ))
    });
    let limit = evidence.settings.limits.drill;
    let current = measured
        .and_then(|measured| Some((evidence.valid_until(measured.0.time, limit)?, measured)));
    let Some((until, (entry, time, fits, holders))) = current else {
        return vec![match evidence.exports().next() {
            Some(_) if evidence.lacks_tenant_key() => super::needs_tenant_key(),
            Some(_) => Finding::new(Status::NotChecked, message!("exit.unmeasured")).fixed_by(fix),
            None => Finding::new(Status::NotApplicable, message!("evidence.no-export")),
        }];
    };
    let finding = match fits {
        true => Finding::new(Status::Pass, message!("exit.pass")).until(until),
        false => Finding::new(Status::Fail, message!("exit.fail"))
            .fixed_by(fix)
            .note(message!("exit.note")),
    };
    let estimate = message!("exit.estimate", time = time, entry = entry.seq);
    vec![
        finding
            .because([estimate])
            .examples(holders.iter().map(cost)),
    ]
}

fn cost(share: &HolderShare) -> Message {
    let holder = Value::code(&share.holder);
    match &share.cost {
        Some(cost) => {
            let cost = format!("{cost} {}", share.currency.as_deref().unwrap_or_default());
            message!(
                "exit.cost",
                holder = holder,
                bytes = share.bytes,
                cost = cost.trim_end()
            )
        }
        None => message!("exit.no-price", holder = holder, bytes = share.bytes),
    }
}
