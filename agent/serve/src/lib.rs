//! `souverain serve`: runs the commands of many homes, on request and by schedule, and reports problems.
//!
//! Homes stay the only source of truth for plans, snapshots and logs. Everything else is in one database, so that a
//! killed server loses nothing. Modules depend only on those to their left: `options`, `plans`, `tenants`, `service`, `tokens`, `snapshots`,
//! `jobs`, `subjects`, `tasks`, `alerts`, `deliveries`, `portal`, `http`, `api`, `server`, `admin`.

pub mod admin;
mod agents;
mod alerts;
mod api;
mod config;
mod continuous;
mod copies;
mod database;
pub mod deliveries;
mod downloads;
mod drain;
pub mod enrolment;
mod error;
mod hints;
mod holder_settings;
pub mod hosting;
mod http;
mod jobs;
mod known_homes;
mod leadership;
mod lists;
mod logs;
mod metrics;
mod monitor;
mod options;
pub mod pages;
mod plan_changes;
pub mod plans;
mod portal;
mod process;
pub mod roster;
mod round_workers;
mod runner;
mod secrets;
mod server;
mod service;
mod snapshots;
mod stores;
mod subjects;
mod tasks;
pub mod tenants;
mod time;
pub mod tokens;

pub use admin::hosted;
pub use api::description;
pub use database::copy_database;
pub use error::{Failure, Refusal, ServeError};
pub use jobs::{preview::preview_result, work::Work};
pub use metrics::{ALERT_RULES, DASHBOARD, describe_metrics};
pub use server::Server;
pub use service::{FEW_ARENAS, FRESH_PAGES, Service};
pub use time::Time;

/// Decodes the body of a request for a job, and returns the standard input of the job. For fuzzing, so it also decodes the
/// body as such an input, and as a sealed record.
#[must_use]
pub fn job_input(body: &[u8]) -> Option<String> {
    let _ = jobs::work::Message::read(body).and_then(|message| message.work());
    let _ = database::RecordKey::new([0; 32]).open("jobs", "{}", body.to_vec());
    api::requests::decode_all(body);
    let request: jobs::JobRequest = http::input::decode(body).ok()?;
    request.check_syntax().ok()?;
    let message = request.message(&tenants::Tenant::default(), false);
    let _ = message.work();
    serde_json::to_string(&message).ok()
}
