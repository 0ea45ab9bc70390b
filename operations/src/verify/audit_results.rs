//! Verifies the OSCAL results of an audit with their detached signature, and the statements of people.

use std::path::Path;

use audit::{
    output::oscal,
    statement::{Claim, Statement},
};
use operations::{Error, input::read_signed, text::Printable};
use serde::Serialize;

use crate::context::Context;

const RESULTS_SIZE_MAX: usize = 64 << 20;
const ENVELOPE_SIZE_MAX: usize = 64 << 10;

#[derive(Serialize)]
struct JsonResults<'a> {
    signer: String,
    date: &'a str,
    digest: String,
    failures: usize,
}

#[derive(Serialize)]
struct JsonStatement<'a> {
    signer: String,
    #[serde(flatten)]
    statement: &'a Statement,
}

pub(super) fn verify_results(context: &Context, path: &Path) -> Result<(), Error> {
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
    let results = JsonResults {
        signer: verified.signer.to_string(),
        date: &verified.date,
        digest: verified.digest.to_string(),
        failures: verified.failures,
    };
    let text = format!(
        "signed by {}: audit of {}, failed checks: {}, digest {}",
        context.label(&results.signer),
        Printable(results.date),
        results.failures,
        results.digest
    );
    context.ui.print_result("audit_results", &results, text)?;
    context.note("compare the signer with the peer id that you expect; on that node, `souverain log prove DIGEST` proves the log entry");
    Ok(())
}

/// Verifies the statement of a person, or the results beside their envelope.
pub(super) fn verify_envelope(context: &Context, path: &Path) -> Result<(), Error> {
    let results = path.with_extension("");
    if oscal::envelope_path(&results) == path && results.is_file() {
        return verify_results(context, &results);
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
    let claim = match &statement.claim {
        Claim::Answer { question, answer } => format!("{question}: {answer}"),
        Claim::Deleted { holder } => format!("{holder} has deleted its copies"),
    };
    let text = format!("{} stated on {}: {claim}", statement.by, statement.date);
    let stated = JsonStatement {
        signer: signer.to_string(),
        statement: &statement,
    };
    context.ui.print_result(
        "statement",
        &stated,
        format!(
            "signed by {}: {}",
            context.label(&stated.signer),
            Printable(&text)
        ),
    )
}
