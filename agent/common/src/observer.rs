//! Progress, warnings and questions of use cases.

use std::{
    any::Any,
    collections::BTreeMap,
    fmt, io,
    sync::{Arc, Mutex, MutexGuard},
};

use snapshot::{
    keys::{NoPrompt, Prompt},
    progress::Progress,
};
use zeroize::Zeroizing;

use crate::Error;

/// Number of the texts of one code that a finding repeats.
const TEXTS_MAX: usize = 5;
/// Codes of the warnings which say that a result lacks data, or keeps data that should be gone.
const GAPS: [&str; 28] = [
    "changed-file",
    "delivery-incomplete",
    "delivery-smaller",
    "disputed-file",
    "erasure-incomplete",
    "erasure-not-forwarded",
    "erasures-lost",
    "incomplete-snapshot",
    "keys-stay",
    "left-out",
    "missing-columns",
    "missing-file",
    "missing-rows",
    "more-warnings",
    "not-repaired",
    "open-database",
    "peer-keeps-access",
    "permission-denied",
    "put-back-incomplete",
    "recipients-unchanged",
    "request-stays-open",
    "same-data-stays",
    "state-outdated",
    "undecided-owner",
    "unowned-rows",
    "unreadable-file",
    "unreadable-snapshots",
    "unused-beside-damage",
];

/// Receiver of everything that a use case says while it works.
pub trait Observer: Send + Sync {
    /// Shows a warning. An error stops the use case.
    fn warning(&self, warning: &Warning) -> Result<(), Error>;

    /// Shows a remark, such as the reason for a wait.
    fn note(&self, _text: &str) {}

    /// Announces a long step, such as `restoring`, which counts its bytes in `progress`.
    fn step(&self, _name: &'static str, _progress: &Progress) -> Step {
        Box::new(())
    }

    /// Returns the prompt for encrypted identities and plugins of age. By default, nobody answers.
    fn prompt(&self) -> Arc<dyn Prompt> {
        Arc::new(NoPrompt)
    }

    /// Asks for a passphrase. By default, this fails.
    fn passphrase(&self, _question: &str) -> io::Result<Zeroizing<String>> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// Value of an observer that is dropped when a step ends.
pub type Step = Box<dyn Any>;

/// Problem that does not stop a use case.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Warning {
    /// Stable name of the kind of problem, such as `no-key`.
    pub code: &'static str,
    /// Sentence for people. Its wording can change.
    pub text: String,
    /// False if no data can be lost. Such a warning does not make a plan fail.
    pub is_serious: bool,
}

impl Warning {
    #[must_use]
    pub fn new(code: &'static str, text: String, is_serious: bool) -> Self {
        Self {
            code,
            text,
            is_serious,
        }
    }
}

/// Observer that ignores everything.
#[derive(Clone, Copy, Debug)]
pub struct Silent;

impl Observer for Silent {
    fn warning(&self, _: &Warning) -> Result<(), Error> {
        Ok(())
    }
}

/// A function is an observer of warnings.
impl<F: Fn(&Warning) + Send + Sync> Observer for F {
    fn warning(&self, warning: &Warning) -> Result<(), Error> {
        self(warning);
        Ok(())
    }
}

/// Observer of a session, with the count of its serious warnings. Clones share both, also between threads.
#[derive(Clone)]
pub struct Reporter {
    observer: Arc<dyn Observer>,
    tally: Arc<Mutex<Tally>>,
    /// Warnings that the observer does not get: see [`Reporter::holding_warnings`].
    held: Arc<Mutex<Option<Vec<Warning>>>>,
}

#[derive(Default)]
struct Tally {
    /// Codes that a use case expects.
    expected: Vec<&'static str>,
    /// Codes, and parts of texts, that the user accepts.
    accepted: Vec<String>,
    /// Number of other serious warnings.
    others: u64,
    /// Their codes.
    other_codes: BTreeMap<&'static str, Vec<String>>,
}

impl Reporter {
    pub fn new(observer: impl Observer + 'static) -> Self {
        Self {
            observer: Arc::new(observer),
            tally: Arc::default(),
            held: Arc::default(),
        }
    }

    pub fn observer(&self) -> &dyn Observer {
        &*self.observer
    }

    /// Reports a serious warning, or only a remark if the user accepts it.
    pub fn warn(&self, code: &'static str, text: impl fmt::Display) -> Result<(), Error> {
        let text = text.to_string();
        if self.accepts(code, &text) {
            self.note(format!("accepted warning: {text}"));
            return Ok(());
        }
        self.report(code, text, true)
    }

    /// Reports a warning that means no lost data.
    pub fn caution(&self, code: &'static str, text: impl fmt::Display) -> Result<(), Error> {
        self.report(code, text.to_string(), false)
    }

    pub fn note(&self, text: impl fmt::Display) {
        self.observer.note(&text.to_string());
    }

    pub fn prompt(&self) -> Arc<dyn Prompt> {
        self.observer.prompt()
    }

    /// Accepts all warnings that have one of these codes, or contain one of these texts.
    pub fn accept_warnings(&self, accepted: &[String]) {
        self.tally().accepted.extend_from_slice(accepted);
    }

    /// Accepts all warnings that have one of these codes, whatever their texts are.
    pub fn expect_warnings(&self, codes: impl IntoIterator<Item = &'static str>) {
        self.tally().expected.extend(codes);
    }

    /// Records that the user has accepted what the warnings with this code said, so that the result is complete.
    pub fn settle(&self, code: &str) {
        self.tally().other_codes.remove(code);
    }

    /// Calls `work` with a count that begins at zero. Warnings that `work` accepts count again after it has returned.
    pub fn counting_anew<T>(&self, work: impl FnOnce() -> T) -> T {
        let outer = std::mem::take(&mut *self.tally());
        self.accept_warnings(&outer.accepted);
        let result = work();
        let mut tally = self.tally();
        *tally = Tally {
            others: outer.others + tally.others,
            ..outer
        };
        result
    }

    /// Calls `work`, and returns its warnings instead of showing them.
    pub fn holding_warnings<T>(&self, work: impl FnOnce() -> T) -> (T, Vec<Warning>) {
        *self.held() = Some(Vec::new());
        let result = work();
        (result, self.held().take().unwrap_or_default())
    }

    /// Returns the number of serious warnings that were not accepted.
    pub fn unaccepted_warnings(&self) -> u64 {
        self.tally().others
    }

    /// Fails with the code `incomplete` if a warning has said that the result lacks something.
    pub fn require_complete(&self) -> Result<(), Error> {
        let mut codes = self.unaccepted_codes();
        codes.retain(|code| GAPS.contains(code));
        if codes.is_empty() {
            return Ok(());
        }

        let message = format!("the result is incomplete: {}", codes.join(", "));
        Err(Error::incomplete(message).with_hint("the warnings say what remains"))
    }

    pub fn unaccepted_codes(&self) -> Vec<&'static str> {
        self.tally().other_codes.keys().copied().collect()
    }

    /// Returns the first few texts of each of the [`Self::unaccepted_codes`].
    pub fn unaccepted(&self) -> BTreeMap<&'static str, String> {
        let tally = self.tally();
        let all = tally.other_codes.iter();
        all.map(|(code, texts)| (*code, texts.join("; "))).collect()
    }

    fn report(&self, code: &'static str, text: String, is_serious: bool) -> Result<(), Error> {
        let warning = Warning {
            code,
            text,
            is_serious,
        };
        if let Some(held) = &mut *self.held() {
            held.push(warning);
            return Ok(());
        }
        self.observer.warning(&warning)
    }

    fn held(&self) -> MutexGuard<'_, Option<Vec<Warning>>> {
        self.held.lock().expect("no panic while it is held")
    }

    fn accepts(&self, code: &'static str, text: &str) -> bool {
        let is_accepted = self.would_accept(code, text);
        let mut tally = self.tally();
        tally.others += u64::from(!is_accepted);
        if !is_accepted {
            let texts = tally.other_codes.entry(code).or_default();
            if texts.len() < TEXTS_MAX {
                texts.push(text.to_owned());
            }
        }
        is_accepted
    }

    /// Returns true if a warning would not count.
    pub fn would_accept(&self, code: &'static str, text: &str) -> bool {
        let tally = self.tally();
        tally.expected.contains(&code)
            || (tally.accepted.iter()).any(|one| one == code || text.contains(one))
    }

    fn tally(&self) -> MutexGuard<'_, Tally> {
        self.tally.lock().expect("no panic while it is held")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_serious_warnings_unless_their_code_or_text_is_accepted() {
        let reporter = Reporter::new(Silent);
        reporter.accept_warnings(&["no-key".into(), "is smaller".into()]);
        for (code, text) in [("no-key", "x"), ("smaller", "a is smaller"), ("gap", "y")] {
            reporter.warn(code, text).expect("reports");
        }
        reporter.caution("dialect", "z").expect("reports");
        assert_eq!(reporter.unaccepted_warnings(), 1);
    }

    #[test]
    fn one_run_neither_counts_nor_accepts_the_warnings_of_another() {
        let reporter = Reporter::new(Silent);
        let run = |expected: &[&'static str]| {
            reporter.counting_anew(|| {
                reporter.expect_warnings(expected.iter().copied());
                reporter.warn("gap", "no-key").expect("reports");
                reporter.unaccepted_warnings()
            })
        };
        assert_eq!([run(&[]), run(&["gap"]), run(&["no-key"])], [1, 0, 1]);
        assert_eq!(reporter.unaccepted_warnings(), 2);
    }
}
