//! The sovereignty audit: turns the evidence in a home into findings.
//!
//! ```text
//! home -> evidence -> checks -> Report -> output (OSCAL, page, HTML)
//! ```
//!
//! An audit needs no identity. A [`Report`] contains no sentences, only keys of the catalogue with their values.

mod attachments;
mod checks;
pub mod criteria;
pub mod envelope;
mod error;
mod evidence;
mod finding;
pub mod output;
mod record;
pub mod register;
mod report;
pub mod settings;
pub mod statement;
mod tenants;
pub mod text;

pub use error::AuditError;
pub use evidence::{
    Inputs, Plan,
    cache::is_cache,
    quote,
    tenant::{Tenant, Tenants},
};
pub use finding::{Finding, Fix, Status};
pub use report::{Change, RecordedAudit, Report, Scope, audit, audit_alone, holders};
