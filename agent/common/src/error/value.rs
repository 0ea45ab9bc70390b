//! Error of a use case: a code, a message, its causes and a hint.
//!
//! Every error that implements [`Explain`] converts to a [`Error`], with its exit code and hint.

use std::{
    error::Error as StdError,
    fmt, io,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
};

use super::{
    advice::{Advice, ErrorKind, Explain},
    causes::Causes,
    code::ErrorCode,
    redaction::redact,
    shortage::Shortage,
};

const EXIT_FAILED: u8 = 1;
const EXIT_USAGE: u8 = 2;
/// Data does not match its CID, hash or signature.
const EXIT_UNVERIFIED: u8 = 3;
const EXIT_INCOMPLETE: u8 = 4;
pub const EXIT_BUG: u8 = 255;

/// Maximum number of printed causes.
const CAUSES_MAX: usize = 16;

/// Error of a use case, with secrets removed from all texts.
///
/// [`code`](Self::code) tells errors apart. `source()` leads through copies of the causes, in which an [`io::Error`] keeps its type
/// and kind. `Display` prints the causes too, so begin with [`message`](Self::message) if you print the sources yourself.
#[derive(Clone, Debug)]
pub struct Error {
    kind: ErrorKind,
    code: ErrorCode,
    message: String,
    causes: Causes,
    hint: Option<String>,
    shortage: Option<Shortage>,
}

impl Error {
    fn new(kind: ErrorKind, message: impl fmt::Display) -> Self {
        let code = match kind {
            ErrorKind::Failed => ErrorCode::Failed,
            ErrorKind::OverQuota => ErrorCode::OverQuota,
            ErrorKind::Usage => ErrorCode::Usage,
            ErrorKind::Unverified => ErrorCode::Unverified,
            ErrorKind::Incomplete => ErrorCode::Incomplete,
            ErrorKind::BrokenPipe => ErrorCode::OutputClosed,
            ErrorKind::Interrupted => ErrorCode::Interrupted,
            ErrorKind::Bug => ErrorCode::Bug,
        };
        Self {
            kind,
            code,
            message: redact(message.to_string()),
            causes: Causes::default(),
            hint: None,
            shortage: None,
        }
    }

    /// Creates an error of the operation or of its environment.
    pub fn failed(message: impl fmt::Display) -> Self {
        Self::new(ErrorKind::Failed, message)
    }

    /// Creates an error of the command line.
    pub fn usage(message: impl fmt::Display) -> Self {
        Self::new(ErrorKind::Usage, message)
    }

    /// Creates an error of data that does not match its CID, hash or signature.
    pub fn unverified(message: impl fmt::Display) -> Self {
        Self::new(ErrorKind::Unverified, message)
    }

    /// Creates the error of work that is done, but whose result lacks something.
    pub fn incomplete(message: impl fmt::Display) -> Self {
        Self::new(ErrorKind::Incomplete, message)
    }

    /// Creates an error for a panic at `location`, a file and line of the source code.
    pub fn bug(location: &str, panic_message: Option<&str>) -> Self {
        let message = format!("this is a bug in souverain, at {location}");
        let mut error = Self::new(ErrorKind::Bug, message);
        if let Some(text) = panic_message {
            error.causes.push_back(redact(text.to_owned()), None);
        }
        error.with_hint(
            "please report it with this message, the output of `souverain --version` and the command; data that was \
             already stored is kept",
        )
    }

    /// Creates an error for a file that cannot be read.
    pub fn cannot_read(path: &Path, cause: &io::Error) -> Self {
        Self::failed(format!("cannot read {}", path.display())).with_cause(cause)
    }

    /// Adds an error and all its sources as causes. If the code is [`ErrorCode::Failed`], a cause can make it more specific.
    pub fn with_cause(mut self, cause: &(dyn StdError + 'static)) -> Self {
        let chain = std::iter::successors(Some(cause), |&error| error.source());
        for error in chain.take(CAUSES_MAX) {
            self.shortage = self.shortage.or(Shortage::of(error));
            let of_system = error.downcast_ref::<io::Error>();
            let of_use_case = error.downcast_ref::<Self>();
            if self.code == ErrorCode::Failed {
                let code = of_system.and_then(ErrorCode::of_io);
                self.code = code.or(of_use_case.map(Self::code)).unwrap_or(self.code);
            }
            let text = redact(error.to_string());
            // A transparent error has the same text as its source.
            if self.causes().last() != Some(&text) && self.message != text {
                self.causes.push_back(text, of_system);
            }
            // The text of such an error already includes its sources.
            if of_use_case.is_some() {
                break;
            }
        }
        self
    }

    /// Puts a message in front of the error, which becomes its first cause.
    pub fn within(mut self, message: impl fmt::Display) -> Self {
        let cause = std::mem::replace(&mut self.message, redact(message.to_string()));
        self.causes.push_front(cause);
        self
    }

    /// Sets the code. The exit code stays the same.
    pub fn with_code(mut self, code: ErrorCode) -> Self {
        self.code = code;
        self
    }

    /// Sets the hint.
    pub fn with_hint(mut self, hint: impl fmt::Display) -> Self {
        self.hint = Some(redact(hint.to_string()));
        self
    }

    /// Appends to the hint.
    pub fn with_more_hints(mut self, more: &str) -> Self {
        self.hint = Some(match self.hint.take() {
            Some(hint) => format!("{hint}; {more}"),
            None => more.to_owned(),
        });
        self
    }

    /// Converts a failure to an interruption if the user asked to stop. `is_resumable` is true if the next run can continue
    /// this one.
    pub fn interrupted_if(self, interrupted: &AtomicBool, is_resumable: bool) -> Self {
        if !self.is_failure() || !interrupted.load(Ordering::Relaxed) {
            return self;
        }
        Self::new(ErrorKind::Interrupted, "interrupted").with_hint(if is_resumable {
            "run the same command again to continue; data that was already stored is kept"
        } else {
            "run the same command again"
        })
    }

    pub fn code(&self) -> ErrorCode {
        self.code
    }

    /// Returns true if the same call can succeed later without a repair.
    pub fn is_retryable(&self) -> bool {
        self.code.is_retryable()
    }

    pub fn message(&self) -> &str {
        &self.message
    }

    pub fn causes(&self) -> &[String] {
        self.causes.texts()
    }

    pub fn hint(&self) -> Option<&str> {
        self.hint.as_deref()
    }

    /// Returns true if the work failed, and neither the command line nor the data is known to be wrong.
    pub fn is_failure(&self) -> bool {
        matches!(self.kind, ErrorKind::Failed | ErrorKind::OverQuota)
    }

    /// Returns true if the work failed because the home has reached its quota.
    pub fn is_over_quota(&self) -> bool {
        self.kind == ErrorKind::OverQuota
    }

    pub fn shortage(&self) -> Option<Shortage> {
        self.shortage
    }

    /// Returns true if the user asked to stop: see [`Error::interrupted_if`].
    pub fn is_interrupted(&self) -> bool {
        self.kind == ErrorKind::Interrupted
    }

    /// Returns true if data does not match its CID, hash or signature.
    pub fn is_unverified(&self) -> bool {
        self.kind == ErrorKind::Unverified
    }

    pub fn is_usage(&self) -> bool {
        self.kind == ErrorKind::Usage
    }

    pub fn is_broken_pipe(&self) -> bool {
        self.kind == ErrorKind::BrokenPipe
    }

    pub fn exit_code(&self) -> u8 {
        match self.kind {
            ErrorKind::Failed
            | ErrorKind::OverQuota
            | ErrorKind::BrokenPipe
            | ErrorKind::Interrupted => EXIT_FAILED,
            ErrorKind::Usage => EXIT_USAGE,
            ErrorKind::Unverified => EXIT_UNVERIFIED,
            ErrorKind::Incomplete => EXIT_INCOMPLETE,
            ErrorKind::Bug => EXIT_BUG,
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        self.causes()
            .iter()
            .try_for_each(|cause| write!(f, ": {cause}"))
    }
}

impl StdError for Error {
    fn source(&self) -> Option<&(dyn StdError + 'static)> {
        self.causes.first()
    }
}

impl<E: Explain> From<E> for Error {
    fn from(error: E) -> Self {
        let Advice { kind, hint } = error.advice();
        let mut converted = match error.source() {
            Some(cause) => Self::new(kind, &error).with_cause(cause),
            None => Self::new(kind, &error),
        };
        converted.code = error.code().unwrap_or(converted.code);
        match hint {
            Some(hint) => converted.with_hint(hint),
            None => converted,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources(error: &Error) -> Vec<&(dyn StdError + 'static)> {
        std::iter::successors(error.source(), |&cause| cause.source()).collect()
    }

    #[test]
    fn sources_are_the_causes_and_keep_the_number_of_a_system_error() {
        let full = io::Error::from(rustix::io::Errno::NOSPC);
        let error = Error::failed("inner").with_cause(&full).within("outer");
        assert_eq!(error.code(), ErrorCode::DiskFull);
        let [inner, system] = sources(&error)[..] else {
            panic!("{error:?}")
        };
        assert_eq!(error.causes(), [inner.to_string(), system.to_string()]);
        let number = system.downcast_ref().and_then(io::Error::raw_os_error);
        assert_eq!(number, full.raw_os_error());
    }

    #[test]
    fn error_as_a_cause_passes_on_its_code_and_repeats_no_text() {
        let denied = io::Error::new(io::ErrorKind::PermissionDenied, "c");
        let error = Error::failed("a").with_cause(&Error::failed("b").with_cause(&denied));
        assert_eq!(error.to_string(), "a: b: c");
        assert_eq!(error.code(), ErrorCode::PermissionDenied);
        assert_eq!(
            Error::usage("a").with_cause(&denied).code(),
            ErrorCode::Usage
        );
    }

    #[test]
    fn sources_keep_no_field_of_the_original() {
        #[derive(Debug, thiserror::Error)]
        #[error("refused")]
        struct Refused {
            _password: &'static str,
        }

        let cause = io::Error::other(Refused {
            _password: "hunter2",
        });
        let error = Error::failed("cannot log in").with_cause(&cause);
        let shown = format!("{error:?} {:?}", sources(&error));
        assert!(
            shown.contains("refused") && !shown.contains("hunter2"),
            "{shown}"
        );
    }

    #[test]
    fn interruption_says_that_data_is_kept_only_if_the_command_is_resumable() {
        let interrupted = AtomicBool::new(true);
        let hint = |is_resumable| {
            let error = Error::failed("x").interrupted_if(&interrupted, is_resumable);
            error.hint
        };
        assert!(hint(true).is_some_and(|hint| hint.contains("is kept")));
        assert!(hint(false).is_some_and(|hint| !hint.contains("is kept")));
    }

    #[test]
    fn only_a_failure_becomes_an_interruption() {
        let interrupted = AtomicBool::new(true);
        let kind = |error: Error| error.interrupted_if(&interrupted, true).kind;
        assert_eq!(kind(Error::failed("x")), ErrorKind::Interrupted);
        assert_eq!(kind(Error::usage("x")), ErrorKind::Usage);
        assert_eq!(kind(Error::unverified("x")), ErrorKind::Unverified);
        interrupted.store(false, Ordering::Relaxed);
        assert_eq!(
            Error::failed("x").interrupted_if(&interrupted, true).kind,
            ErrorKind::Failed
        );
    }
}
