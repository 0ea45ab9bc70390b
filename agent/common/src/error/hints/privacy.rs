//! Hints for errors of selecting and masking rows.

use owners::{PrivacyError, Problem, Reason};

use crate::{
    ErrorCode,
    error::advice::{Advice, Explain, NO_HINT, failed, unverified, usage},
};

/// Maximum number of different hints for a list of problems.
const HINTS_MAX: usize = 6;

impl Explain for PrivacyError {
    fn advice(&self) -> Advice {
        match self {
            Self::Source(error) => error.advice(),
            Self::Rules(problems) => {
                let mut seen = std::collections::HashSet::new();
                let hints = problems
                    .iter()
                    .map(|problem| problem.hint.as_str())
                    .filter(|hint| seen.insert(*hint));
                usage(hints.take(HINTS_MAX).collect::<Vec<_>>().join("\n  "))
            }
            Self::ForeignRows {
                can_unlink: true, ..
            } => failed(
                "`--foreign-rows unlink` sets these references to NULL; `--foreign-rows include` discloses the rows of other tenants; `plan set` calls this option `export.foreign-rows`",
            ),
            Self::ForeignRows { .. } => failed(
                "some of these references cannot become NULL: correct the rows, exclude their table, or declare the reference that does not decide on the tenant with `owned = false`, and pass `--foreign-rows unlink` (docs/tenants.md); `--foreign-rows include` discloses the rows of other tenants",
            ),
            Self::Row { problem, .. }
            | Self::Program(problem)
            | Self::Subject(problem)
            | Self::PutBack(problem) => failed(&problem.hint),
            Self::File { cause, .. } => cause.advice(),
            Self::Home(error) => error.advice(),
            Self::Encrypt(error) => error.advice(),
            Self::Leak { .. } => unverified(
                "no snapshot was made; change the rules for these places, for example to `redact` or `replace`, or edit SQL that has an identifier in the source; `not-identifiers` accepts harmless matches: docs/anonymize.md, \"Leak check\"",
            ),
            Self::Temporary(_) => failed(
                "set TMPDIR to a directory with free space; it gets only keyed hashes and numbers",
            ),
            Self::Random => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Source(error) => error.code(),
            Self::File { cause, .. } => cause.code(),
            Self::Home(error) => error.code(),
            Self::Encrypt(error) => error.code(),
            Self::Rules(problems) => problems
                .iter()
                .find_map(code_of)
                .or(Some(ErrorCode::InvalidRules)),
            Self::Program(problem) => code_of(problem).or(Some(ErrorCode::RowRefused)),
            Self::Row { .. } => Some(ErrorCode::RowRefused),
            Self::Subject(problem) => code_of(problem),
            Self::PutBack(_) => Some(ErrorCode::PutBackRefused),
            Self::ForeignRows { .. } => Some(ErrorCode::ForeignRows),
            Self::Leak { .. } => Some(ErrorCode::Leak),
            _ => None,
        }
    }
}

fn code_of(problem: &Problem) -> Option<ErrorCode> {
    Some(match problem.reason()? {
        Reason::NoTenant => ErrorCode::NoSuchTenant,
        Reason::NoPerson => ErrorCode::NoSuchPerson,
        Reason::SeveralPersons => ErrorCode::SeveralPersons,
        Reason::SeveralTenants => ErrorCode::SeveralTenants,
        Reason::NoPersonalColumn => ErrorCode::NoSuchColumn,
        Reason::NoRequest => ErrorCode::NotFound,
        Reason::NoProgram => ErrorCode::MissingProgram,
        Reason::Unreadable(kind) => ErrorCode::of_io(&kind.into())?,
    })
}
