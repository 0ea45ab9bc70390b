//! Shows from a log alone whether the operator has kept its promise in each period.

mod evidence;
mod page;
mod rounds;
mod rounds_page;
mod tenants;

use std::{io::Write, path::PathBuf};

use delivery::{
    Fingerprint,
    periods::{self, Dating, time},
};
pub use delivery::{
    format::round::LeafOutcome,
    periods::{Doubt, OpenPromise, Period, State, TimeSource},
    rounds::audit::{
        EventKind, Lapse, RoundState, RoundsSummary, ShortVerdict, Span, TenantEvent, Unaccounted,
    },
};
use jiff::{SignedDuration, Timestamp};
use serde::Serialize;
use snapshot::clock;

use self::evidence::Evidence;
pub use self::{
    page::{describe_state, describe_time},
    rounds::AllTenants,
    tenants::Total,
};
use super::{LogOption, verify::Requirements};
use crate::{Error, Session, input::OrName, output_file::OutputFile, types::VerifierKey};

/// Precision of the times in a report.
const SECOND: SignedDuration = SignedDuration::from_secs(1);

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// File of `souverain log bundle`, or log.car from the tenant's bucket [default: the tenants and subscriptions of this home, or its own log]
    #[arg(value_name = "BUNDLE")]
    pub bundle: Option<PathBuf>,
    #[command(flatten)]
    pub log: LogOption,
    /// Require this public key of the log, from a source that you trust
    #[arg(long, value_name = "VKEY", requires = "bundle")]
    pub vkey: Option<OrName<VerifierKey>>,
    /// Require cosignatures by a quorum of this witness policy, and use their times
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// Leave out the periods before this time, such as 2027-01-01
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub since: Option<Timestamp>,

    /// Take the log as complete until this time, such as 2027-01-31T12:00Z or `now` [default: the signed time of the bundle, or of the last contact]
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub until: Option<Timestamp>,
    /// In an audit of all tenants, take the operator's word for the lost and revoked rounds up to this one
    #[arg(long, value_name = "ROUND")]
    pub accept_lost_rounds: Option<u64>,
    /// Also write the result to this new file, as one page
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
}

/// The deliveries in one log.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// Name of the hosted tenant, or of the subscription of this home to the log.
    pub tenant: Option<String>,
    /// Label of the tenant in the log of rounds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// True in the overview of all tenants of a server. Then `periods` has only the late and missing ones.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub hosted: bool,
    /// Reason why the log of a hosted tenant could not be judged. Then the other fields are empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    pub vkey: String,
    /// False if nothing shows whose key this is.
    pub trusted: bool,
    /// Index of the first entry that was read. Earlier promises are unknown.
    pub from: u64,
    /// Time until which the log is complete. Later periods are not judged.
    pub until: Timestamp,
    /// Nodes that have subscribed. The tenant can confirm that they are its own.
    pub subscribers: Vec<Fingerprint>,
    pub confirmed: u64,
    pub unconfirmed: u64,
    /// Number of the unconfirmed periods that have a [`Doubt`].
    pub doubtful: u64,
    pub late: u64,
    pub missing: u64,
    pub left: bool,
    /// Number of entries in this home's copy of the log, if the bundle is older.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub later_size: Option<u64>,
    /// State of the tenant in the last round, as the operator says.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outcome: Option<LeafOutcome>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<TenantEvent>,
    pub promises: Vec<OpenPromise>,
    /// Promises of plans with `every`, which only the rounds have.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub short_promises: Vec<ShortVerdict>,
    #[serde(skip)]
    pub periods: Vec<Period>,
}

#[derive(Debug)]
pub enum Findings {
    /// A report for each log of a tenant.
    Logs(Vec<Report>),
    Rounds(Box<AllTenants>),
}

impl Findings {
    /// Fails if a period is missing, or if the reports lack a tenant or the recent periods.
    pub fn require_kept(&self, options: &Options) -> Result<(), Error> {
        let reports = match self {
            Self::Logs(reports) => reports,
            Self::Rounds(all) => {
                all.require_complete()?;
                &all.tenants
            }
        };
        let mut total = Total::default();
        reports.iter().for_each(|report| total.add(report));
        total.require_complete()?;
        if total.missing > 0 {
            let periods = if total.missing == 1 {
                "period is"
            } else {
                "periods are"
            };
            return Err(
                Error::failed(format!("{} {periods} missing", total.missing))
                    .with_hint("`--since TIME` leaves out earlier periods"),
            );
        }
        let periods = total.confirmed + total.unconfirmed + total.late;
        if periods == 0 && options.since.or(options.until).is_some() {
            return Err(Error::incomplete("no period lies in the audited time")
                .with_hint("check `--since` and `--until`"));
        }
        let old = reports.iter().find(|report| report.is_outdated());
        match old.filter(|report| options.until.is_none_or(|until| until > report.until + SECOND)) {
            Some(Report { until, .. }) => Err(Error::incomplete(format!(
                "nothing shows a delivery after {until}, which is longer ago than the promise allows"
            ))
            .with_hint("get a new bundle, or name the end of the audited time with `--until TIME`")),
            None => Ok(()),
        }
    }
}

/// Returns a report for each log, unless [`Findings::require_kept`] fails. Needs no network and no identity, and for a bundle no home.
pub fn run(session: &Session, options: &Options) -> Result<Vec<Report>, Error> {
    let findings = examine(session, options)?;
    findings.require_kept(options)?;
    Ok(match findings {
        Findings::Logs(reports) => reports,
        Findings::Rounds(all) => all.tenants,
    })
}

/// Works like [`run`], and for a log of rounds also returns what concerns all tenants.
pub fn examine(session: &Session, options: &Options) -> Result<Findings, Error> {
    let findings = match options.judge_rounds(session)? {
        Some(all) => Findings::Rounds(Box::new(all)),
        None => Findings::Logs(options.judge_logs(session)?),
    };
    if let Some(path) = &options.html {
        let mut file = OutputFile::create(path)?;
        match &findings {
            Findings::Logs(reports) => file.writer().write_all(page::render(reports).as_bytes())?,
            Findings::Rounds(all) => rounds_page::write(all, file.writer())?,
        }
        file.publish()?;
    }
    Ok(findings)
}

impl Options {
    fn requirements(&self) -> Requirements {
        Requirements {
            vkey: self.vkey.clone(),
            policy: self.policy.clone(),
            ..Requirements::default()
        }
    }

    fn until_ms(&self) -> Option<u64> {
        self.until
            .map(|until| until.as_millisecond().try_into().unwrap_or_default())
    }

    fn judge_logs(&self, session: &Session) -> Result<Vec<Report>, Error> {
        if let Some(path) = &self.bundle {
            if self.log.origin.is_some() {
                return Err(Error::usage(
                    "`--origin` cannot be used with the bundle of one log",
                ));
            }
            return Ok(vec![self.judge(self.read_bundle(session, path)?)]);
        }
        let hosted = self.judge_tenants(session)?;
        let logs = self.read_home(session, !hosted.is_empty())?;
        Ok(logs
            .into_iter()
            .map(|log| self.judge(log))
            .chain(hosted)
            .collect())
    }

    fn judge(&self, mut log: Evidence) -> Report {
        // A bundle that is known to be old must accuse nobody.
        if let Some(until_ms) = self
            .until_ms()
            .filter(|until_ms| log.later_size.is_none() || *until_ms < log.horizon.complete_ms)
        {
            log.horizon.complete_ms = until_ms;
        }
        let dating = |index| Dating {
            witnessed_ms: log.witnessed_ms(index),
            ..Dating::default()
        };
        let judged = periods::judge_dated(&log.history, log.horizon, &dating).since(self.since);
        Report {
            tenant: log.tenant,
            label: log.label,
            vkey: log.vkey.to_string(),
            trusted: log.is_trusted,
            from: log.from,
            until: time(log.horizon.complete_ms),
            subscribers: Vec::from_iter(log.history.subscribers.iter().map(|one| one.fingerprint)),
            left: log.history.left.is_some(),
            later_size: log.later_size,
            ..Report::counting(judged)
        }
    }
}

impl Report {
    fn is_removed_without_leaving(&self) -> bool {
        self.outcome == Some(LeafOutcome::Removed) && !self.left
    }

    /// Returns the number of times that a short promise was broken.
    fn lapses(&self) -> usize {
        let all = self.short_promises.iter().flat_map(|one| &one.lapses);
        all.filter(|one| !one.unproven).count()
    }

    /// Returns true if the end of the judged time is longer ago than a promise allows.
    fn is_outdated(&self) -> bool {
        let age_s = u64::try_from(clock::now().duration_since(self.until).as_secs()).unwrap_or(0);
        self.promises
            .iter()
            .any(|open| age_s > open.promise.max_age_s)
    }

    fn is_stalled(&self) -> bool {
        matches!(
            self.outcome,
            Some(LeafOutcome::Failed | LeafOutcome::Stopped)
        )
    }

    fn counting(periods::Report { periods, open }: periods::Report) -> Self {
        let with = |state| periods.iter().filter(move |period| period.state == state);
        let count = |state| with(state).map(|period| period.count).sum();
        Self {
            confirmed: count(State::Confirmed),
            unconfirmed: count(State::Unconfirmed),
            doubtful: with(State::Unconfirmed)
                .filter(|period| period.doubt.is_some())
                .count() as u64,
            late: count(State::Late),
            missing: count(State::Missing),
            promises: open,
            periods,
            ..Self::default()
        }
    }

    /// Returns the numbers of the periods, such as `2 confirmed, 0 without a receipt, 0 late, 1 missing`.
    #[must_use]
    pub fn counts(&self) -> String {
        let mut total = Total::default();
        total.add(self);
        total.counts()
    }

    /// Returns sentences about the promises, and about what the log cannot show.
    #[must_use]
    pub fn remarks(&self) -> Vec<String> {
        let mut remarks = Vec::new();
        let until = self.until;
        for open @ OpenPromise { due, .. } in &self.promises {
            remarks.push(describe_promise(open));
            if (until..clock::now()).contains(due) {
                remarks.push(format!(
                    "The next one was due at {due}, but this copy of the log says nothing after {until}."
                ));
            }
        }
        let subscribers = Vec::from_iter(self.subscribers.iter().map(ToString::to_string));
        let others = [
            (self.left, "The tenant has left.".to_owned()),
            (
                self.promises.is_empty() && !self.left,
                "The log has no promise that holds.".to_owned(),
            ),
            (
                !subscribers.is_empty(),
                format!(
                    "Fingerprints of the subscribers: {}.",
                    subscribers.join(", ")
                ),
            ),
            (
                self.label.is_some() && self.tenant.is_some(),
                format!(
                    "Label in the audit of all tenants: {}.",
                    self.label.as_deref().unwrap_or_default()
                ),
            ),
            (
                self.later_size.is_some(),
                "Later periods are not judged, because the bundle is an older one.".to_owned(),
            ),
            (
                self.from > 0,
                format!("Entries before number {} were not read.", self.from),
            ),
            (
                !self.trusted,
                "Nothing shows whose log this is: compare its key with that of the tenant."
                    .to_owned(),
            ),
        ];
        remarks.extend(
            others
                .into_iter()
                .filter_map(|(is_so, text)| is_so.then_some(text)),
        );
        remarks
    }
}

fn describe_promise(OpenPromise { plan, promise, .. }: &OpenPromise) -> String {
    let hours = promise.max_age_s as f64 / 3600.0;
    format!("The plan {plan} promises a delivery that is at most {hours} hours old.")
}

fn parse_time(text: &str) -> Result<Timestamp, &'static str> {
    let day = || {
        Some(
            text.parse::<jiff::civil::Date>()
                .ok()?
                .in_tz("UTC")
                .ok()?
                .timestamp(),
        )
    };
    match text {
        "now" => Ok(clock::now()),
        _ => (text.parse().ok().or_else(day))
            .ok_or("not a time, such as 2027-01-31, 2027-01-31T12:00Z or `now`"),
    }
}
