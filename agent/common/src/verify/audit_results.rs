//! Verifies the OSCAL results of an audit with their detached signature, and the statements of people.

use std::path::Path;

use audit::{output::oscal, statement::Statement};
use serde::Serialize;

use super::{Event, Verifier};
use crate::{Error, input::read_signed};

const RESULTS_SIZE_MAX: usize = 64 << 20;
const ENVELOPE_SIZE_MAX: usize = 64 << 10;

/// Results of an audit with a valid signature.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct AuditResults<'a> {
    pub signer: String,
    pub date: &'a str,
    pub digest: String,
    /// Number of failed checks.
    pub failures: usize,
}

/// Statement of a person with a valid signature.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct SignedStatement<'a> {
    pub signer: String,
    #[serde(flatten)]
    pub statement: &'a Statement,
}

pub(super) fn verify_results(verifier: &Verifier<'_>, path: &Path) -> Result<(), Error> {
    let envelope = oscal::envelope_path(path);
    let unverified = || Error::unverified(format!("cannot verify the audit {}", path.display()));
    if !envelope.is_file() {
        return Err(unverified().with_hint(format!(
            "put its signature beside it, as {}",
            envelope.display()
        )));
    }
    let verified = oscal::verify(
        &read_signed(path, RESULTS_SIZE_MAX)?,
        &read_signed(&envelope, ENVELOPE_SIZE_MAX)?,
    );
    let verified = verified.map_err(|cause| {
        unverified()
            .with_cause(&cause)
            .with_hint("get both files again, as `souverain audit --oscal` wrote them")
    })?;
    let results = AuditResults {
        signer: verified.signer.to_string(),
        date: &verified.date,
        digest: verified.digest.to_string(),
        failures: verified.failures,
    };
    verifier.emit(Event::AuditResults(&results))
}

/// Verifies the statement of a person, or the results beside their envelope.
pub(super) fn verify_envelope(verifier: &Verifier<'_>, path: &Path) -> Result<(), Error> {
    let results = path.with_extension("");
    if oscal::envelope_path(&results) == path && results.is_file() {
        return verify_results(verifier, &results);
    }
    let (signer, statement) = Statement::verify(&read_signed(path, ENVELOPE_SIZE_MAX)?)
        .ok_or_else(|| {
            Error::unverified(format!(
                "{} is not a statement with a valid signature",
                path.display()
            ))
            .with_hint(
                "to verify an audit, pass the file with its results, and keep FILE.dsse beside it",
            )
        })?;
    verifier.emit(Event::Statement(&SignedStatement {
        signer: signer.to_string(),
        statement: &statement,
    }))
}
