//! The lines of `souverain status` about copies at holders.

use std::collections::BTreeMap;

use cid::Cid;
use holders::copies::{CopyRecord, CopyState, Due, Records, Settings, UnnamedCopies};
use jiff::SignedDuration;
use operations::{Error, text::Printable};
use serde::Serialize;
use snapshot::{
    catalog::{SnapshotRecord, history::Copy},
    clock,
    home::Home,
    name::Name,
};
use store::Store;

use super::{event, exports::past_time};
use crate::{
    commands::copy::{day, in_seconds},
    context::Context,
};

/// Time after which a copy that is still not complete counts as a problem.
const PENDING_TIME_MAX: SignedDuration = SignedDuration::from_hours(26);

/// Copies of all snapshots.
pub(super) struct Copies {
    held: BTreeMap<Cid, Vec<HeldCopy>>,
    unnamed: UnnamedCopies,
}

struct HeldCopy {
    holder: Name,
    state: CopyState,
    record: CopyRecord,
    problem: Option<String>,
}

#[derive(Serialize)]
struct JsonCopy<'a> {
    cid: String,
    holder: &'a str,
    state: CopyState,
    since: Option<String>,
    checked: Option<String>,
    kept_until: Option<String>,
    /// True if the home no longer has the snapshot.
    forgotten: bool,
    problem: Option<&'a str>,
    /// Reason why the copy failed its last check, also if it was sent again since.
    failed_check: Option<&'a str>,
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

    /// Prints the copies of the snapshots of some plans, or of all. Returns the error for the first one with a problem.
    pub(super) fn print(
        mut self,
        context: &Context,
        listed: &[(Cid, SnapshotRecord)],
        plans: &[String],
    ) -> Result<Option<Error>, Error> {
        let mut first = None;
        for (root, snapshot) in listed {
            let copies = self.held.remove(root).unwrap_or_default();
            if !plans.is_empty() && !plans.iter().any(|plan| snapshot.tags.contains(plan)) {
                continue;
            }
            for copy in copies {
                copy.print(context, root, false)?;
                first = first.or(copy.error(root));
            }
        }
        for (root, copies) in self.held.iter().filter(|_| plans.is_empty()) {
            let mut complete = copies.iter().filter(|copy| copy.record.since.is_some());
            complete.try_for_each(|copy| copy.print(context, root, true))?;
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

    fn print(&self, context: &Context, root: &Cid, forgotten: bool) -> Result<(), Error> {
        let json = JsonCopy {
            cid: root.to_string(),
            holder: self.holder.as_str(),
            state: self.state,
            since: self.record.since.map(in_seconds),
            checked: self.record.checked.map(in_seconds),
            kept_until: self.record.kept_until.map(in_seconds),
            forgotten,
            problem: self.problem.as_deref(),
            failed_check: self
                .record
                .failed_check
                .as_ref()
                .map(|failed| failed.reason.as_str()),
        };
        let times = format!(
            "{}  {}",
            event("copied", json.since.as_deref()),
            event("checked", json.checked.as_deref())
        );
        let mut text = match self.state {
            CopyState::Copied => format!("{root}  at {}  {times}", json.holder),
            CopyState::Pending => format!("{root}  not yet at {}", json.holder),
            CopyState::Released => format!("{root}  released at {}, not deleted yet", json.holder),
            CopyState::Failed => format!("{root}  FAILED at {}", json.holder),
            CopyState::Unconfirmed => format!("{root}  UNCONFIRMED at {}  {times}", json.holder),
        };
        if let Some(until) = self
            .record
            .kept_until
            .filter(|until| *until > clock::now() && self.state == CopyState::Copied)
        {
            text += &format!("  kept until {}", day(until));
        }
        if forgotten {
            text += "  forgotten here";
        }
        if let Some(problem) = json.problem {
            text += &format!(": {}", Printable(problem));
        } else if let Some(reason) = json.failed_check {
            text += &format!("  sent again after a FAILED check: {}", Printable(reason));
        }
        context.ui.print_result("copy", &json, text)
    }
}
