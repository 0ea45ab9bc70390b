//! Keeps the last snapshot before a table has lost its rows, until the user accepts that loss.

use std::collections::BTreeMap;

use super::{Candidate, Keep, Role};
use crate::{
    Contents,
    rules::{Loss, loss},
};

/// Number of rows below which a table that has filled again has lost nothing.
const FEW_ROWS: u64 = 10;

pub(super) fn keep(all: &mut [Candidate<'_>], role: Role) {
    let mut all_series = BTreeMap::<_, Vec<_>>::new();
    for one in all {
        let ids = &one.snapshot.record.source_ids;
        // The first source is the database of a delivery, whose folders can come and go.
        let len = if role == Role::Server {
            ids.len().min(1)
        } else {
            ids.len()
        };
        all_series.entry(&ids[..len]).or_default().push(one);
    }

    for series in all_series.into_values() {
        let mut counted = Vec::new();
        let mut others = Vec::new();
        for one in series {
            match one.contents {
                Some(contents) => counted.push((one, contents)),
                None => others.push(one),
            }
        }

        let has_tables = counted
            .iter()
            .any(|(_, contents)| !contents.tables.is_empty());
        for one in others {
            if has_tables && role != Role::Server && !one.snapshot.has_accepted_losses() {
                one.keep_at_least(Keep::Uncounted);
            }
        }
        keep_in_series(&mut counted);
    }
}

/// The series begins with the oldest snapshot.
fn keep_in_series(series: &mut [(&mut Candidate<'_>, &Contents)]) {
    let Some(&(_, newest)) = series.last() else {
        return;
    };
    for at in (0..series.len() - 1).rev() {
        let before = series[at].1;
        let after = series[at + 1].1;
        if series[at].0.snapshot.has_accepted_losses() {
            continue;
        }

        let step = loss(before, after);
        let lasting = loss(before, newest);
        let lost = step.lost.iter().find(|loss| {
            let is_it = |other: &Loss| other.table.name == loss.table.name;
            loss.table.rows >= FEW_ROWS || lasting.lost.iter().any(is_it)
        });
        if lost.is_some() {
            let next_kept = series[at + 1..].iter().find(|(one, _)| one.stays());
            if next_kept.is_some_and(|(_, next)| loss(before, *next).lost.is_empty()) {
                series[at + 1].0.reasons.push(Keep::AfterLoss);
            }
        }

        // Even a few rows count if their table has not come back.
        let mut vanished = step.vanished();
        let few = vanished.find(|loss| lasting.vanished().any(|other| other.table == loss.table));
        if let Some(loss) = lost.or(few) {
            series[at].0.keep_at_least(Keep::BeforeLoss(loss.clone()));
        }
    }
}
