//! Results of deliveries, for the operator. They can name any tenant.

use std::fmt;

use serde::Serialize;

/// Result for one tenant.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct TenantReport {
    /// Name of the tenant.
    pub tenant: String,
    pub outcome: Outcome,
    /// Root of the delivery. A tenant can have one although a later stage has failed.
    pub cid: Option<String>,
    pub rows: u64,
    pub bytes_written: u64,
    pub seconds: f64,
    pub error: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Outcome {
    Delivered,
    /// Result of a dry run.
    WouldDeliver,
    /// An attempt that was killed or interrupted has made the delivery.
    DeliveredBefore,
    NoKey,
    Suspended,
    Left,
    Failed,
    /// Nothing has changed since its newest delivery.
    Current,
}

/// Numbers of tenants by their outcomes.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Summary {
    pub tenants: usize,
    /// Includes those of an interrupted attempt. In a dry run, these tenants would get a delivery.
    pub delivered: usize,
    /// Tenants that need no delivery, in a plan with `every`.
    #[serde(skip_serializing_if = "is_default")]
    pub current: usize,
    pub no_key: usize,
    pub suspended: usize,
    pub left: usize,
    pub failed: usize,
    /// Number of `failed` tenants that have their delivery: only a copy or the retention has failed.
    #[serde(skip)]
    pub(super) failed_later: usize,
    pub dry_run: bool,
}

impl TenantReport {
    pub(super) fn new(tenant: &str, outcome: Outcome) -> Self {
        Self {
            tenant: tenant.to_owned(),
            outcome,
            cid: None,
            rows: 0,
            bytes_written: 0,
            seconds: 0.0,
            error: None,
        }
    }
}

impl Summary {
    pub(super) fn count(&mut self, outcome: Outcome) {
        self.tenants += 1;
        *match outcome {
            Outcome::Delivered | Outcome::WouldDeliver | Outcome::DeliveredBefore => {
                &mut self.delivered
            }
            Outcome::Current => &mut self.current,
            Outcome::NoKey => &mut self.no_key,
            Outcome::Suspended => &mut self.suspended,
            Outcome::Left => &mut self.left,
            Outcome::Failed => &mut self.failed,
        } += 1;
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.dry_run {
            "would deliver"
        } else {
            "delivered"
        };
        write!(
            f,
            "{verb} to {} of {}",
            self.delivered + self.failed_later,
            tenants(self.tenants)
        )?;
        let others = [
            (self.current, "current"),
            (self.no_key, "without a key"),
            (self.suspended, "suspended"),
            (self.left, "left"),
            (self.failed.saturating_sub(self.failed_later), "failed"),
            (self.failed_later, "failed after the delivery"),
        ];
        let mut others = others.into_iter().filter(|(count, _)| *count > 0);
        others.try_for_each(|(count, text)| write!(f, ", {count} {text}"))
    }
}

pub(super) fn tenants(count: usize) -> String {
    match count {
        1 => "1 tenant".to_owned(),
        count => format!("{count} tenants"),
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
