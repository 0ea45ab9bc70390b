//! Judges the log of each tenant of a server.

use std::{cmp::Reverse, fmt};

use delivery::roster::Tenant;
use serde::Serialize;
use snapshot::clock;

use super::{LogOption, Options, Report, State};
use crate::{
    Error, Session,
    hosted::{Hosted, Needs},
    text::tenants,
};

/// Sums over the reports about hosted tenants.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Total {
    pub tenants: usize,
    /// Tenants with a late or missing period, or a lapse.
    pub affected: usize,
    /// Tenants whose logs could not be judged.
    pub unchecked: usize,
    /// Tenants that the operator has removed without a departure.
    pub removed: usize,
    pub confirmed: u64,
    pub unconfirmed: u64,
    /// See [`Report::doubtful`].
    pub doubtful: u64,
    pub late: u64,
    pub missing: u64,
    /// Number of times that a short promise was broken. `None` without such promises.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lapses: Option<usize>,
}

impl Total {
    /// Returns `None` unless the reports are those of all tenants of a server.
    #[must_use]
    pub fn of(reports: &[Report]) -> Option<Self> {
        let mut total = Self::default();
        for report in reports.iter().filter(|report| report.hosted) {
            total.add(report);
        }
        (total.tenants > 0).then_some(total)
    }

    pub(super) fn add(&mut self, report: &Report) {
        self.tenants += 1;
        self.removed += usize::from(report.is_removed_without_leaving());
        self.affected += usize::from(report.late + report.missing > 0 || report.lapses() > 0);
        if !report.short_promises.is_empty() {
            *self.lapses.get_or_insert(0) += report.lapses();
        }
        self.unchecked += usize::from(report.error.is_some());
        self.confirmed += report.confirmed;
        self.unconfirmed += report.unconfirmed;
        self.late += report.late;
        self.missing += report.missing;
        self.doubtful += report.doubtful;
    }

    pub(super) fn counts(&self) -> String {
        let Self {
            confirmed,
            doubtful,
            late,
            missing,
            ..
        } = self;
        let text = format!(
            "{confirmed} confirmed, {} without a receipt, {late} late, {missing} missing",
            self.unconfirmed - doubtful
        );
        let text = match self.lapses {
            Some(1) => format!("{text}, 1 lapse"),
            Some(count) => format!("{text}, {count} lapses"),
            None => text,
        };
        if *doubtful == 0 {
            text
        } else {
            format!("{text}, {doubtful} unproven")
        }
    }

    /// Fails if the numbers lack a tenant.
    pub(super) fn require_complete(&self) -> Result<(), Error> {
        match self.unchecked {
            0 => Ok(()),
            count => Err(Error::failed(format!(
                "cannot judge the deliveries to {}",
                tenants(count)
            ))
            .with_hint("the line of each has its cause; `souverain status` shows what to do")),
        }
    }
}

impl fmt::Display for Total {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        if self.unchecked > 0 {
            parts.push(format!("{} NOT CHECKED", tenants(self.unchecked)));
        }
        if self.unchecked < self.tenants {
            let judged = tenants(self.tenants - self.unchecked);
            parts.push(format!("{judged}: {}", self.counts()));
        }
        if self.removed > 0 {
            parts.push(format!(
                "{} removed without a departure",
                tenants(self.removed)
            ));
        }
        f.write_str(&parts.join("; "))
    }
}

impl Options {
    /// Returns the reports about all hosted tenants, worst first, or about the one that `origin` names.
    pub(super) fn judge_tenants(&self, session: &Session) -> Result<Vec<Report>, Error> {
        let Some(mut hosted) = Hosted::find(session.open_home()?.path())? else {
            return Ok(Vec::new());
        };
        match &self.log.origin {
            // A peer or a subscription of the same name comes first.
            Some(_) if self.log.open(session).is_ok() => return Ok(Vec::new()),
            Some(name) => hosted
                .overview
                .tenants
                .retain(|one| one.tenant.name == *name),
            None => hosted.require_known()?,
        }
        // A wrong file is one error, and not one for each tenant.
        self.requirements().read_policy()?;
        let is_overview = self.log.is_own();
        let judge = |session: &Session, _: &Tenant| {
            let log = LogOption::default();
            Ok(self.judge(self.read_log(session, &log, Some(clock::now_ms()))?))
        };
        let mut reports = Vec::new();
        hosted.visit(session, Needs::Log, judge, |tenant, result| {
            let mut report = match result {
                Err(error) if is_overview => Report {
                    error: Some(error.to_string()),
                    ..Report::default()
                },
                result => result?,
            };
            report.tenant = Some(tenant.name.clone());
            report.hosted = is_overview;
            if is_overview {
                report
                    .periods
                    .retain(|period| matches!(period.state, State::Late | State::Missing));
                report.periods.shrink_to_fit();
            }
            reports.push(report);
            Ok(())
        })?;
        reports.sort_by_cached_key(|one| {
            (
                Reverse((one.error.is_some(), one.missing, one.late)),
                one.tenant.clone(),
            )
        });
        Ok(reports)
    }
}
