//! Metrics from the roster.

use delivery::roster::{State, TenantStatus};

use super::{catalogue, text::Metrics};
use crate::{Service, error::Result, plan_changes::PLANS_MAX};

impl Metrics {
    pub(super) fn add_roster(&mut self, service: &Service, only: Option<&str>) -> Result<()> {
        let roster = service.roster()?;
        if let Some(name) = only {
            if let Some(status) = roster.status(name, tlog::now_ms())? {
                self.add_deliveries(&status);
            }
            return Ok(());
        }
        let overview = roster.overview(tlog::now_ms())?;
        for state in State::ALL {
            self.add(
                &catalogue::DELIVERY_TENANTS,
                &[state.name()],
                Some(overview.count(state)),
            );
        }
        for status in &overview.tenants {
            self.add_deliveries(status);
        }
        Ok(())
    }

    fn add_deliveries(&mut self, status: &TenantStatus) {
        let tenant = &status.tenant;
        let name = tenant.name.as_str();
        let cause = status.cause.map_or("", |cause| cause.name());
        self.add(
            &catalogue::DELIVERY_STATE,
            &[name, status.state.name(), cause],
            Some(1),
        );
        for (state, count) in [("active", tenant.subscribers), ("pending", tenant.pending)] {
            self.add(
                &catalogue::DELIVERY_SUBSCRIBERS,
                &[name, state],
                Some(count),
            );
        }
        for record in tenant.plans.iter().take(PLANS_MAX) {
            for (metric, value) in [
                (&catalogue::DELIVERIES, Some(record.deliveries)),
                (
                    &catalogue::DELIVERY_PROMISED_AGE_SECONDS,
                    record.promise.map(|promise| promise.max_age_s),
                ),
                (
                    &catalogue::DELIVERY_LAST_TIMESTAMP_SECONDS,
                    record.delivered_ms.map(|time| time / 1000),
                ),
                (
                    &catalogue::DELIVERY_LAST_RECEIPT_TIMESTAMP_SECONDS,
                    record.received_ms.map(|time| time / 1000),
                ),
                (
                    &catalogue::DELIVERY_CURRENT_TIMESTAMP_SECONDS,
                    record.current_ms().map(|time| time / 1000),
                ),
                (
                    &catalogue::DELIVERY_SHORT_PROMISE_SECONDS,
                    record.freshness.map(|one| one.max_age_s),
                ),
            ] {
                self.add(metric, &[name, &record.plan], value);
            }
        }
    }
}
