//! Finds the state of the copies at holders.

use std::collections::BTreeMap;

use cid::Cid;
use common::{
    Error,
    text::{day, in_seconds},
};
use holders::copies::{CopyRecord, CopyState, Due, Records, Settings, UnnamedCopies};
use jiff::SignedDuration;
use snapshot::{
    catalog::{SnapshotRecord, history::Copy},
    clock,
    home::Home,
    name::Name,
};
use store::Store;

use super::{Event, OnEvent, exports::past_time};

/// Time after which a copy that is still not complete counts as a problem.
const PENDING_TIME_MAX: SignedDuration = SignedDuration::from_hours(26);

/// Copies of all snapshots.
pub(super) struct Copies {
    held: BTreeMap<Cid, Vec<HeldCopy>>,
    unnamed: UnnamedCopies,
}

/// Copy of a snapshot at one holder.
#[derive(Debug)]
#[non_exhaustive]
pub struct HeldCopy {
    pub holder: Name,
    pub state: CopyState,
    pub record: CopyRecord,
    pub problem: Option<String>,
}

impl Copies {
    pub(super) fn read(home: &Home, listed: &[(Cid, SnapshotRecord)]) -> Result<Self, Error> {
        let mut all: BTreeMap<Cid, Vec<HeldCopy>> = BTreeMap::new();
        for settings in Settings::list(home.path())? {
            let mut records = Records::read(home.path(), &settings.name)?;
            // Without an agent, nothing has noted these yet.
            let unsent = Due::find(home.path(), &settings)?.copies;
            for (root, snapshot) in listed.iter().filter(|(root, _)| unsent.contains(root)) {
                if records.get(root).is_none() {
                    records.want(root).wanted = snapshot.created.parse().unwrap_or_default();
                }
            }
            for (root, copy) in records.copies() {
                let state = records.state(copy);
                let problem = copy.problem.as_ref().or(records.problem.as_ref());
                let is_late = state == CopyState::Pending
                    && clock::now().duration_since(copy.wanted).abs() > PENDING_TIME_MAX;
                let late = is_late.then(|| format!("waiting since {}", day(copy.wanted)));
                all.entry(root).or_default().push(HeldCopy {
                    holder: settings.name.clone(),
                    state,
                    record: copy.clone(),
                    problem: problem.map(|problem| problem.reason.clone()).or(late),
                });
            }
        }
        Ok(Self {
            held: all,
            unnamed: UnnamedCopies::read(home.path())?,
        })
    }

    /// Returns the last complete copy of a snapshot, at a holder or elsewhere.
    pub(super) fn last(&self, store: &Store, root: &Cid) -> Result<Option<Copy>, Error> {
        let held = self.held.get(root).into_iter().flatten();
        let complete = held.filter(|copy| copy.state == CopyState::Copied);
        let last = complete
            .filter_map(|copy| Some((copy.record.since?, &copy.holder)))
            .max();
        let held = last.map(|(time, holder)| Copy {
            time: in_seconds(time),
            place: holder.to_string(),
        });
        let all = self.unnamed.last(store, root)?.into_iter().chain(held);
        Ok(all.max_by_key(|copy| past_time(&copy.time)))
    }

    /// Reports the copies of the snapshots of some plans, or of all. Returns the error for the first one with a problem.
    pub(super) fn report(
        mut self,
        listed: &[(Cid, SnapshotRecord)],
        plans: &[String],
        on_event: OnEvent<'_>,
    ) -> Result<Option<Error>, Error> {
        let mut first = None;
        for (root, snapshot) in listed {
            let copies = self.held.remove(root).unwrap_or_default();
            if !plans.is_empty() && !plans.iter().any(|plan| snapshot.tags.contains(plan)) {
                continue;
            }
            for copy in copies {
                on_event(Event::Copy {
                    root,
                    copy: &copy,
                    forgotten: false,
                })?;
                first = first.or(copy.error(root));
            }
        }
        for (root, copies) in self.held.iter().filter(|_| plans.is_empty()) {
            let mut complete = copies.iter().filter(|copy| copy.record.since.is_some());
            complete.try_for_each(|copy| {
                on_event(Event::Copy {
                    root,
                    copy,
                    forgotten: true,
                })
            })?;
        }
        Ok(first)
    }
}

impl HeldCopy {
    fn error(&self, root: &Cid) -> Option<Error> {
        let (name, problem) = (&self.holder, self.problem.as_ref()?);
        let error = Error::failed(format!("{name} has no confirmed copy of {root}: {problem}"));
        Some(error.with_hint(format!(
            "`souverain copy test {name}` checks its copies now, and sends what is missing"
        )))
    }
}
