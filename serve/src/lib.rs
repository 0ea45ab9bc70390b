//! `souverain serve`: runs the commands of many homes, on request and by schedule, and reports problems.
//!
//! Homes stay the only source of truth for plans, snapshots and logs. Everything else is in one SQLite database, so that a
//! killed server loses nothing. Modules depend only on those to their left: `plans`, `tenants`, `service`, `tokens`, `snapshots`,
//! `jobs`, `tasks`, `alerts`, `http`, `api`, `server`, `admin`.

pub mod admin;
mod agents;
mod alerts;
mod api;
pub mod config;
mod copies;
mod database;
mod error;
mod hints;
pub mod hosting;
mod http;
mod jobs;
mod logs;
mod metrics;
mod monitor;
pub mod plans;
mod process;
mod runner;
mod server;
mod service;
mod snapshots;
mod stores;
mod tasks;
pub mod tenants;
mod time;
pub mod tokens;

pub use admin::hosted;
pub use api::description;
pub use error::{Failure, Refusal, ServeError};
pub use metrics::{ALERT_RULES, DASHBOARD, describe_metrics};
pub use server::Server;
pub use service::{LastStart, Program, Service};
pub use time::Time;

/// Decodes the body of a request for a job, and returns the arguments of its command. For fuzzing.
#[must_use]
pub fn job_arguments(body: &[u8]) -> Option<Vec<String>> {
    let request: jobs::JobRequest = http::input::decode(body).ok()?;
    request.check_syntax().ok()?;
    Some(request.arguments(&tenants::Tenant::default()))
}
