//! Shows from a log alone whether the operator has kept its promise in each period.

mod page;
mod tenants;

use std::{
    io::Write,
    path::{Path, PathBuf},
};

pub use delivery::periods::{OpenPromise, Period, State, TimeSource};
use delivery::{
    Fingerprint, History,
    periods::{self, Horizon, time},
    subscription,
};
use jiff::Timestamp;
use protocol::log::{
    bundle::TrustedKeys, checkpoint::UnverifiedCheckpoint, fork::Blame, keys::Validity,
};
use serde::Serialize;
use snapshot::clock;
use store::log::LogReader;
use tlog::LogError;

pub use self::{
    page::{describe_state, describe_time},
    tenants::Total,
};
use super::{LogOption, known_logs::is_known, verify::Requirements};
use crate::{
    Error, ErrorCode, Session, input::OrName, output_file::OutputFile, types::VerifierKey,
};

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// File of `souverain log bundle`, or log.car from the tenant's bucket [default: the tenants and subscriptions of this home, or its own log]
    #[arg(value_name = "BUNDLE", conflicts_with = "origin")]
    pub bundle: Option<PathBuf>,
    #[command(flatten)]
    pub log: LogOption,
    /// Require this public key of the log, from a source that you trust
    #[arg(long, value_name = "VKEY", requires = "bundle")]
    pub vkey: Option<OrName<VerifierKey>>,
    /// Require cosignatures by a quorum of this witness policy, and use their times
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// Take the log as complete until this time, such as 2027-01-31T12:00Z or `now` [default: as far as it is known to be]
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub until: Option<Timestamp>,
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
    pub late: u64,
    pub missing: u64,
    pub left: bool,
    pub promises: Vec<OpenPromise>,
    #[serde(skip)]
    pub periods: Vec<Period>,
}

/// Verified entries, and what is known about their log.
struct Evidence {
    history: History,
    tenant: Option<String>,
    vkey: VerifierKey,
    is_trusted: bool,
    from: u64,
    horizon: Horizon,
}

/// Returns a report for each log. Needs no network and no identity, and for a bundle no home.
pub fn run(session: &Session, options: &Options) -> Result<Vec<Report>, Error> {
    let mut hosted = Vec::new();
    let logs = match &options.bundle {
        Some(path) => vec![options.read_bundle(session, path)?],
        None => {
            hosted = options.judge_tenants(session)?;
            options.read_home(session, !hosted.is_empty())?
        }
    };
    let reports = Vec::from_iter(logs.into_iter().map(|log| options.judge(log)).chain(hosted));
    if let Some(path) = &options.html {
        let mut file = OutputFile::create(path)?;
        file.writer().write_all(page::render(&reports).as_bytes())?;
        file.publish()?;
    }
    Ok(reports)
}

impl Options {
    fn requirements(&self) -> Requirements {
        Requirements {
            vkey: self.vkey.clone(),
            policy: self.policy.clone(),
            tree: false,
        }
    }

    fn read_bundle(&self, session: &Session, path: &Path) -> Result<Evidence, Error> {
        let requirements = self.requirements();
        let (vkey, policy) = (requirements.key(session)?, requirements.read_policy()?);
        let trust = TrustedKeys {
            vkey: vkey.as_ref(),
            policy: policy.as_ref(),
        };
        let (verified, bundle, _) = tlog::verify_bundle(path, trust)?;
        if verified.forks.contains(&Blame::Log) {
            return Err(forked());
        }
        let mut history = History::default();
        for (entry, _) in (verified.entries.iter()).filter(|(_, one)| *one == Validity::Valid) {
            history.add(entry.cid(), entry.fields());
        }
        Ok(Evidence {
            tenant: None,
            is_trusted: vkey.is_some() || is_known(session, verified.vkey.name()),
            vkey: verified.vkey,
            from: bundle.first,
            horizon: Horizon {
                complete_ms: history.end_ms,
                witnessed_ms: witnessed_ms(&verified.cosigned).filter(|_| policy.is_some()),
            },
            history,
        })
    }

    fn read_home(&self, session: &Session, has_tenants: bool) -> Result<Vec<Evidence>, Error> {
        let mut subscriptions = subscription::list(session.open_home()?.path())?;
        let named = self.log.origin.as_deref();
        subscriptions.retain(|one| !one.is_pending && named.is_none_or(|name| one.has_name(name)));
        if subscriptions.is_empty() && !has_tenants {
            let now = self.log.is_own().then(clock::now_ms);
            return Ok(vec![self.read_log(
                session,
                &self.log.open(session)?,
                now,
            )?]);
        }
        let read = |subscription: subscription::Subscription| {
            let origin = Some(subscription.origin().to_owned());
            let log = LogOption { origin }.open(session)?;
            let complete_ms = subscription.complete_ms();
            Ok(Evidence {
                tenant: Some(subscription.tenant),
                ..self.read_log(session, &log, complete_ms)?
            })
        };
        subscriptions.into_iter().map(read).collect()
    }

    /// `complete_ms` is the last time at which the home is known to have had all entries.
    fn read_log(
        &self,
        session: &Session,
        log: &LogReader,
        complete_ms: Option<u64>,
    ) -> Result<Evidence, Error> {
        let (history, keys) = (History::read(log)?, tlog::key_history(log)?);
        let forks = tlog::stored_forks(session.open_home()?.path())?;
        if (forks.iter()).any(|fork| fork.accuses_log && fork.origin == *keys.origin()) {
            return Err(forked());
        }
        let checkpoint = UnverifiedCheckpoint::parse(&log.head().note);
        let signed = checkpoint.and_then(|checkpoint| Ok(keys.verify(&checkpoint)?.1));
        let cosigned = match self.requirements().read_policy()? {
            Some(policy) => {
                policy
                    .verify_quorum(signed.map_err(LogError::from)?)?
                    .cosigned
            }
            None => Vec::new(),
        };
        Ok(Evidence {
            tenant: None,
            vkey: keys.key().clone(),
            is_trusted: true,
            from: 0,
            horizon: Horizon {
                complete_ms: complete_ms.unwrap_or(history.end_ms),
                witnessed_ms: witnessed_ms(&cosigned),
            },
            history,
        })
    }

    fn judge(&self, mut log: Evidence) -> Report {
        if let Some(until) = self.until {
            log.horizon.complete_ms = until.as_millisecond().try_into().unwrap_or_default();
        }
        let periods::Report { periods, open } = periods::judge(&log.history, log.horizon);
        let count = |state| {
            let matching = periods.iter().filter(|period| period.state == state);
            matching.map(|period| period.count).sum()
        };
        Report {
            tenant: log.tenant,
            hosted: false,
            error: None,
            vkey: log.vkey.to_string(),
            trusted: log.is_trusted,
            from: log.from,
            until: time(log.horizon.complete_ms),
            subscribers: Vec::from_iter(log.history.subscribers.iter().map(|one| one.fingerprint)),
            confirmed: count(State::Confirmed),
            unconfirmed: count(State::Unconfirmed),
            late: count(State::Late),
            missing: count(State::Missing),
            left: log.history.left.is_some(),
            promises: open,
            periods,
        }
    }
}

impl Report {
    /// Returns the numbers of the periods, such as `2 confirmed, 0 without a receipt, 0 late, 1 missing`.
    #[must_use]
    pub fn counts(&self) -> String {
        format!(
            "{} confirmed, {} without a receipt, {} late, {} missing",
            self.confirmed, self.unconfirmed, self.late, self.missing
        )
    }

    /// Returns sentences about the promises, and about what the log cannot show.
    #[must_use]
    pub fn remarks(&self) -> Vec<String> {
        let mut remarks = Vec::new();
        for OpenPromise { plan, promise, due } in &self.promises {
            let (hours, until) = (promise.max_age_s as f64 / 3600.0, self.until);
            remarks.push(format!(
                "The plan {plan} promises a delivery that is at most {hours} hours old."
            ));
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

/// Returns the time by which all these witnesses had seen the log.
fn witnessed_ms(cosigned: &[(usize, u64)]) -> Option<u64> {
    let times = cosigned
        .iter()
        .map(|(_, time_s)| time_s.saturating_mul(1000));
    times.max()
}

fn forked() -> Error {
    Error::unverified("the log is forked: it signed two different histories")
        .with_code(ErrorCode::LogForked)
        .with_hint("trust none of its entries; `souverain log fork` prints the proof")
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
