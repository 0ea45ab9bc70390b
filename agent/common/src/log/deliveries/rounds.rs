//! Judges all tenants from a log of rounds.

use std::{cmp::Reverse, path::Path};

use delivery::{
    format::round::Label,
    periods::time,
    rounds::{
        Replica, RoundLog,
        audit::{Audit, EventKind, RoundState, RoundsSummary, Unaccounted},
        gossip,
    },
};
use jiff::Timestamp;
use protocol::log::bundle::TrustedKeys;
use serde::Serialize;
use snapshot::clock;

use super::{Options, Period, Report, State, evidence::forked};
use crate::{
    Error, ErrorCode, Session,
    log::{
        bundle::operator_name,
        parse_origin,
        rounds_file::{
            RoundsFile, name_rounds, require_all_tenants, warn_of_dispute, warn_of_rounds,
        },
    },
    text::{Printable, first_few},
};

/// Least number of characters with which a label can be named.
const LABEL_START_MIN: usize = 8;

/// The audit of all tenants of one operator.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct AllTenants {
    /// Name that the operator gives itself. Only `vkey` identifies it.
    pub operator: Option<String>,
    pub origin: String,
    pub vkey: String,
    /// False if nothing shows whose key this is.
    pub trusted: bool,
    /// Number of entries in this home's copy of the log, if the bundle is older.
    pub later_size: Option<u64>,
    #[serde(flatten)]
    pub summary: RoundsSummary,
    /// Rounds that may have had a tenant which `tenants` lacks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unaccounted: Vec<Unaccounted>,
    /// Origins of the earlier logs of rounds.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub former_logs: Vec<String>,
    /// Worst first. Their `periods` are only the late and missing ones; [`Self::periods`] has all.
    #[serde(skip)]
    pub tenants: Vec<Report>,
    #[serde(skip)]
    audit: Audit,
    #[serde(skip)]
    since: Option<Timestamp>,
    /// End of the judged time, if it is not that of the rounds.
    #[serde(skip)]
    until_ms: Option<u64>,
}

impl AllTenants {
    /// Returns all periods of one of the tenants.
    #[must_use]
    pub fn periods(&self, tenant: &Report) -> Vec<Period> {
        let judge = || {
            self.audit
                .judge(&tenant.label.as_ref()?.parse().ok()?, self.until_ms)
        };
        judge()
            .map(|judged| judged.report.since(self.since).periods)
            .unwrap_or_default()
    }

    /// Fails if the report may lack a tenant.
    pub(super) fn require_complete(&self) -> Result<(), Error> {
        require_all_tenants(&self.audit)
    }

    /// Returns the name of the operator, or else that of its log.
    #[must_use]
    pub fn title(&self) -> &str {
        self.operator.as_deref().unwrap_or(&self.origin)
    }

    /// Returns sentences about the rounds.
    #[must_use]
    pub fn remarks(&self) -> Vec<String> {
        let RoundsSummary {
            rounds,
            since,
            until,
            ..
        } = &self.summary;
        let witnessed = match self.summary.witnessed {
            Some(count) if self.summary.witnesses_trusted => format!("Witnessed: {count}."),
            Some(count) => format!(
                "Cosigned: {count}, by witnesses that the operator chose; they confirm times only with `--policy FILE`."
            ),
            None => "The operator names no witnesses.".to_owned(),
        };
        let mut remarks = vec![format!(
            "Rounds: {rounds}, from {since} to {until}. {witnessed}"
        )];
        remarks.extend(
            self.unaccounted
                .first()
                .map(|first| format!("INCOMPLETE: {first}.")),
        );
        if !self.former_logs.is_empty() {
            let former = first_few(self.former_logs.iter().cloned());
            remarks.push(format!("This log replaces an earlier one, which can have had other tenants or a fork: {former}."));
        }
        if self
            .tenants
            .iter()
            .any(|one| !one.short_promises.is_empty())
        {
            remarks.push("That a delivery is still current is the operator's signed word. Of frequent deliveries, only a few of each day count as periods.".to_owned());
        }
        if self.audit.has_earlier_deliveries() {
            remarks.push("Some deliveries are older than this log, so no round or witness confirms their times.".to_owned());
        }
        for (state, text) in [
            (
                RoundState::Lost,
                "the leaves are lost, as after a restore, so the deliveries of that time can be unproven",
            ),
            (
                RoundState::DatedEarly,
                "dated before an earlier round or cosignature. That is backdated, or a clock or a witness was behind",
            ),
            (
                RoundState::DatedAhead,
                "witnessed before that date, so one of the clocks was wrong",
            ),
            (
                RoundState::WitnessedLate,
                "witnessed more than an hour after that date; a witness may have been down",
            ),
            (RoundState::NotWitnessed, "not yet witnessed"),
        ] {
            remarks.extend(
                name_rounds(&self.summary, &[state])
                    .map(|rounds| format!("About {rounds}: {text}.")),
            );
        }
        if self.later_size.is_some() {
            remarks.push(
                "The bundle is older than the log in this home. Later periods are not judged."
                    .to_owned(),
            );
        } else if let Some(due) = self
            .summary
            .due
            .filter(|due| *due < clock::now() && self.until_ms.is_none())
        {
            remarks.push(format!("The next round was due at {due}. If the operator has none, `--until now` judges the periods since."));
        }
        if clock::is_ahead(*until, clock::now()) {
            remarks.push("The last round is dated in the future. If its clock was wrong, the periods before it only seem to be missing.".to_owned());
        }
        if !self.trusted {
            remarks.push(
                "Nothing shows whose log this is: pass the operator's key with `--vkey`."
                    .to_owned(),
            );
        }
        remarks
    }

    /// Returns sentences about what the audit cannot show.
    #[must_use]
    pub fn limits(&self) -> &'static [&'static str] {
        &[
            "This report cannot show a tenant that was never enrolled, or only in rounds whose leaves are lost: compare the number of tenants with the operator's contracts.",
            "A name is the operator's word. A tenant can confirm its label, which `souverain log deliveries` prints on its node.",
            "The nodes of the tenants check their deliveries and receipts against the rounds; the auditor does not. For a tenant without a node, nobody does.",
            "A receipt appears in the round after its delivery. Only a later bundle shows whether the operator has taken back the last rounds.",
        ]
    }

    fn judge(&self, label: &Label) -> Option<Report> {
        let judged = self.audit.judge(label, self.until_ms)?;
        let mut report = Report {
            tenant: self.audit.names.get(label).cloned(),
            label: Some(label.to_string()),
            hosted: true,
            vkey: self.vkey.clone(),
            trusted: self.trusted,
            until: judged.until,
            left: judged.events.iter().any(|one| one.event == EventKind::Left),
            outcome: Some(judged.outcome),
            events: judged.events,
            short_promises: judged.short,
            ..Report::counting(judged.report.since(self.since))
        };
        for promise in &mut report.short_promises {
            promise
                .lapses
                .retain(|lapse| Some(lapse.until) > self.since);
        }
        report
            .periods
            .retain(|period| matches!(period.state, State::Late | State::Missing));
        report.periods.shrink_to_fit();
        Some(report)
    }
}

impl Options {
    /// Returns `None` unless the options name a log of rounds.
    pub(super) fn judge_rounds(&self, session: &Session) -> Result<Option<AllTenants>, Error> {
        let origin = self.log.origin.as_deref();
        let (mut all, wanted) = match &self.bundle {
            Some(path) if RoundsFile::is_at(path) => {
                (self.read_rounds_file(session, path)?, origin)
            }
            None if self.names_rounds(session)? => (self.read_rounds(session)?, None),
            _ => return Ok(None),
        };
        // A bundle that is known to be old, and a clock that was ahead, must accuse nobody.
        let signed_ms = (all.until_ms.map(|time_ms| time_ms.min(clock::now_ms())))
            .filter(|time_ms| all.later_size.is_none() && time(*time_ms) > all.summary.until);
        all.until_ms = self
            .until_ms()
            .filter(|_| all.later_size.is_none() || self.until < Some(all.summary.until))
            .or(signed_ms);
        all.since = self.since;
        let is_wanted = |label: &&Label| {
            wanted.is_none_or(|text| {
                all.audit.names.get(label).is_some_and(|name| name == text)
                    || (text.len() >= LABEL_START_MIN && label.to_string().starts_with(text))
            })
        };
        let mut tenants = Vec::from_iter(
            all.audit
                .labels()
                .filter(is_wanted)
                .filter_map(|label| all.judge(label)),
        );
        if tenants.is_empty() {
            let named = wanted.map(|text| format!(" with the name or label {}", Printable(text)));
            return Err(Error::failed(format!(
                "the rounds have no tenant{}",
                named.unwrap_or_default()
            ))
            .with_code(ErrorCode::NotFound));
        }
        tenants.sort_by_cached_key(|one| {
            (
                Reverse((
                    one.missing,
                    one.late,
                    one.lapses(),
                    one.is_removed_without_leaving(),
                    one.is_stalled(),
                    one.doubtful,
                )),
                one.title(),
            )
        });
        all.tenants = tenants;
        Ok(Some(all))
    }

    fn names_rounds(&self, session: &Session) -> Result<bool, Error> {
        let Some(genesis) = self
            .log
            .origin
            .as_deref()
            .and_then(|origin| parse_origin(origin).ok())
        else {
            return Ok(self.log.all_tenants);
        };
        Ok(gossip::followed(&session.home()?)?
            .iter()
            .any(|one| parse_origin(&one.origin).ok() == Some(genesis)))
    }

    fn read_rounds_file(&self, session: &Session, path: &Path) -> Result<AllTenants, Error> {
        let vkey = self.requirements().key(session)?;
        let policy = self.requirements().read_policy()?;
        let RoundsFile {
            log,
            mut audit,
            held,
        } = RoundsFile::verify(
            session,
            path,
            TrustedKeys {
                vkey: vkey.as_ref(),
                policy: policy.as_ref(),
            },
        )?;
        audit.doubt_lost_rounds(self.accept_lost_rounds);
        Ok(AllTenants {
            operator: log.head.operator,
            origin: log.vkey.name().to_owned(),
            vkey: log.vkey.to_string(),
            trusted: vkey.is_some() || held.is_known,
            later_size: held.later_size,
            summary: audit.summary().clone(),
            unaccounted: audit.unaccounted.clone(),
            former_logs: audit.former_logs(),
            tenants: Vec::new(),
            audit,
            since: None,
            until_ms: log.head.time,
        })
    }

    /// Reads the rounds of this server, or those that this node follows.
    fn read_rounds(&self, session: &Session) -> Result<AllTenants, Error> {
        let home = session.home()?;
        let policy = self.requirements().read_policy()?;
        let key = tlog::key_history(&self.log.open(session)?)?.key().clone();
        let own = RoundLog::open(&home)?.filter(|log| log.origin() == key.name());
        let replica = own.as_ref().map_or_else(
            || Replica::in_home(&home, key.name()),
            |log| Ok(log.replica()),
        )?;
        if replica.fork()?.is_some() {
            return Err(forked());
        }
        let (audit, operator) = match &own {
            Some(log) => (
                Audit::resume_at_server(log, policy.as_ref())?,
                operator_name(&home)?,
            ),
            None => {
                let mut audit = Audit::of_follower(&replica, policy.as_ref())?;
                audit.doubt_lost_rounds(self.accept_lost_rounds);
                (audit, None)
            }
        };
        warn_of_rounds(session, audit.summary())?;
        warn_of_dispute(session, &replica)?;
        Ok(AllTenants {
            operator,
            origin: key.name().to_owned(),
            vkey: key.to_string(),
            trusted: true,
            later_size: None,
            summary: audit.summary().clone(),
            unaccounted: audit.unaccounted.clone(),
            former_logs: audit.former_logs(),
            tenants: Vec::new(),
            audit,
            since: None,
            until_ms: own.is_some().then(clock::now_ms),
        })
    }
}
