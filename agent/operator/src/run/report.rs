//! Events and result of a run.

use std::fmt;

use common::{car, copy, drill, export, forget, pin, verify};
use serde::Serialize;

use super::deliver;

/// Result of a stage, or of the whole run.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Event<'a> {
    Export(export::Event<'a>),
    Verify(verify::Event<'a>),
    Copy(copy::Event<'a>),
    Pin(pin::Event<'a>),
    Car(&'a car::Written),
    Drill(drill::Event<'a>),
    Forget(forget::Event<'a>),
    /// Result for one tenant of `each-tenant`.
    Tenant(&'a deliver::TenantReport),
    /// All tenants are done. This comes before the error that names those that failed.
    Tenants(&'a deliver::Summary),
    /// The run has ended. This comes before its error, and not in a dry run.
    Finished(&'a Report),
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub plan: String,
    pub ok: bool,
    pub cid: Option<String>,
    /// Number of warnings that the plan does not accept.
    pub warnings: u64,
    pub seconds: f64,
    pub stages: Vec<FinishedStage>,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct FinishedStage {
    pub stage: &'static str,
    pub ok: bool,
    /// True if the agent does the work later.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub queued: bool,
    pub seconds: f64,
}

impl fmt::Display for FinishedStage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let outcome = match (self.ok, self.queued) {
            (true, true) => "queued",
            (true, false) => "ok",
            (false, _) => "failed",
        };
        write!(f, "{} {outcome}", self.stage)
    }
}
