//! Masks personal data, checks a masked copy for leaks, and reports its risks.
//!
//! ```text
//! database -> draft of rules -> anonymize (rules, transform, anonymity, leak) -> export
//! ```

pub mod anonymity;
pub mod anonymize;
pub mod domain;
pub mod draft;
pub mod leak;
pub mod report;
pub mod rules;
#[cfg(test)]
mod tests;
pub mod transform;
