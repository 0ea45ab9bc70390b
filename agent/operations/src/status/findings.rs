//! The list of all findings of a home.

use common::{Error, text::Printable};
use delivery::Severity;

/// A finding with the name of its cause.
pub type Finding = delivery::Finding<&'static str>;

/// Findings with the most important one first, and the error of the first that fails `status`.
#[derive(Default)]
pub(super) struct Findings {
    pub(super) all: Vec<Finding>,
    pub(super) error: Option<Error>,
}

impl Findings {
    pub(super) fn add(&mut self, finding: Finding) {
        if finding.severity == Severity::Problem {
            let error = Error::failed(Printable(&finding.text));
            self.error
                .get_or_insert(error.with_hint(Printable(&finding.hint)));
        }
        self.all.push(finding);
    }

    /// Adds the problem of a plan, or of a source without one. `can_run` says that a good run ends it.
    pub(super) fn add_plan(&mut self, plan: Option<&str>, can_run: bool, error: Error) {
        let mut finding = Finding::new("plan", error.to_string(), error.hint().unwrap_or_default());
        finding.plan = plan.map(str::to_owned);
        if let Some(plan) = plan.filter(|_| can_run) {
            finding = finding.with_command(&["run", plan]);
        }
        self.all.push(finding);
        self.error.get_or_insert(error);
    }

    /// Adds the problem of a part that has an error of its own, with its exit code.
    pub(super) fn add_error(&mut self, cause: &'static str, error: Option<Error>) {
        if let Some(error) = error {
            let hint = error.hint().unwrap_or_default();
            self.all.push(Finding::new(cause, error.to_string(), hint));
            self.error.get_or_insert(error);
        }
    }
}
