//! A cause for which somebody must act, or may want to. `status`, exit codes, alerts and the API only show these.

use serde::Serialize;

use crate::named::named;

named! {
    Severity {
        Ok = "ok",
        Notice = "notice",
        /// Somebody must act.
        Problem = "problem",
    }
}

/// Problem or notice with one cause, for all tenants that it affects. It is computed, and so ends with its cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding<C> {
    pub cause: C,
    pub plan: Option<String>,
    pub severity: Severity,
    pub tenants: Vec<String>,
    pub since: Option<jiff::Timestamp>,
    pub text: String,
    pub hint: String,
    /// Arguments of the `souverain` command that the hint proposes. Empty if there is none, or a choice of several.
    pub command: Vec<String>,
}

impl<C> Finding<C> {
    /// Creates a finding that fails `status`.
    pub fn new(cause: C, text: impl Into<String>, hint: impl Into<String>) -> Self {
        Self {
            cause,
            plan: None,
            severity: Severity::Problem,
            tenants: Vec::new(),
            since: None,
            text: text.into(),
            hint: hint.into(),
            command: Vec::new(),
        }
    }

    #[must_use]
    pub fn with_command(self, arguments: &[&str]) -> Self {
        let command = arguments.iter().map(|&word| word.to_owned()).collect();
        Self { command, ..self }
    }

    /// Replaces the cause, for a list that has findings of several kinds.
    pub fn with_cause<D>(self, cause: D) -> Finding<D> {
        Finding {
            cause,
            plan: self.plan,
            severity: self.severity,
            tenants: self.tenants,
            since: self.since,
            text: self.text,
            hint: self.hint,
            command: self.command,
        }
    }
}
