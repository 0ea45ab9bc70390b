//! `souverain verify`: checks a snapshot, or any other file that this program wrote.

use operations::{
    Error,
    repair::Repaired,
    text::{Printable, Size, snapshots, tenants},
    verify::{
        self, AuditResults, Claim, Event, MigrationStatement, Options, SignedStatement,
        TenantsVerified, Verified,
    },
};

use super::{drill, log};
use crate::{context::Context, output::ShortList};

/// Verify a snapshot, or any other file that this program wrote
///
/// Without an identity of a recipient (or with --keyless), this checks the encrypted blocks of a snapshot: each matches its CID,
/// none is missing, none is unknown. With one, it also checks the content and number of rows of each stream. It reports
/// damage by stream and segment, and the exit code is then 3. Logs, and the proofs, bundles, archives and checkpoints made
/// from them, are checked as by `souverain log verify`, and fork proofs as by `souverain log fork`. For the statement of a
/// migration, it checks the signature, and that source and target have the same data. For the OSCAL results of an audit, it checks
/// the signature in FILE.dsse.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(super) options: Options,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let ui = &context.ui;
        let mut failed = ShortList::default();
        verify::run(context, &self.options, &mut |event| match event {
            Event::Tenant(one) if ui.is_json() || (!one.ok && failed.admits(ui)) => {
                let error = Printable(one.error.as_deref().unwrap_or_default());
                ui.print_result(
                    "tenant_verified",
                    one,
                    format!("{}  FAILED: {error}", one.tenant),
                )
            }
            Event::Tenants(total) => {
                failed.finish(ui, "`--json`")?;
                ui.print_result("tenants_verified", total, describe_tenants(total))
            }
            event => print(context, event),
        })
    }
}

fn describe_tenants(total: &TenantsVerified) -> String {
    let mut text = format!(
        "checked {} of {}, without a key",
        snapshots(total.snapshots),
        tenants(total.tenants)
    );
    if total.repaired > 0 {
        text += &format!("; repaired {}", snapshots(total.repaired));
    }
    if total.failed > 0 {
        text += &format!("; {} FAILED", tenants(total.failed));
    }
    text
}

pub(super) fn print(context: &Context, event: Event<'_>) -> Result<(), Error> {
    match event {
        Event::Problem(problem) => {
            let kind = if problem.cid.is_some() {
                "damaged"
            } else {
                "contradiction"
            };
            let text = format!("{kind}: {}", Printable(&problem.text));
            context.ui.print_result("damage", problem, text)
        }
        Event::Verified(verified) => print_verified(context, verified),
        Event::Repaired(repaired) => print_repaired(context, repaired),
        Event::LiveCopy(report) => context.ui.print_result("live_copy", report, report),
        Event::Log(verdict) => log::verify::print(context, verdict),
        Event::Fork(fork) => log::fork::print(context, fork),
        Event::Migration(statement) => print_migration(context, statement),
        Event::Drill(statement, note) => drill::print_statement(context, statement, note),
        Event::Departure(statement) => {
            let lines = statement.text.lines().skip(1);
            let text = format!(
                "{}signed by {}; the entry `leave` of that log must have the digest {}",
                String::from_iter(lines.map(|line| format!("{}\n", Printable(line)))),
                statement.signer,
                statement.digest
            );
            context.ui.print_result("departure", statement, text)
        }
        Event::AuditResults(results) => print_audit(context, results),
        Event::Statement(signed) => print_statement(context, signed),
        _ => Ok(()),
    }
}

fn print_verified(context: &Context, verified: &Verified) -> Result<(), Error> {
    let inside = match &verified.opened {
        Some(o) => format!(
            ", decrypted {} segments: {}, {} rows",
            o.segments,
            Size(o.bytes),
            o.rows
        ),
        None => ", without a key".to_owned(),
    };
    let outcome = if verified.ok { "verified" } else { "damaged" };
    let Verified { cid, blocks, .. } = verified;
    let size = Size(verified.bytes);
    let text = format!("{outcome}: {cid}, {blocks} blocks, {size}{inside}");
    context.ui.print_result("verified", verified, text)
}

pub(super) fn print_repaired(context: &Context, repaired: &Repaired) -> Result<(), Error> {
    let Repaired {
        cid,
        ok,
        blocks,
        holders,
        ..
    } = repaired;
    let outcome = if *ok { "repaired" } else { "still damaged" };
    let unit = if *blocks == 1 { "block" } else { "blocks" };
    let mut text = format!("{outcome}: {cid}, fetched {blocks} {unit}");
    if !holders.is_empty() {
        text += &format!(" from {}", holders.join(", "));
    }
    context.ui.print_result("repair", repaired, text)
}

fn print_migration(context: &Context, statement: &MigrationStatement) -> Result<(), Error> {
    let MigrationStatement {
        streams,
        erased,
        omitted,
        differing,
        ..
    } = statement;
    let mut text = format!(
        "signed by {}: {} streams of {} were migrated from {} and read back at {}: {}",
        context.label(&statement.signer),
        match omitted.len() {
            0 => streams.to_string(),
            more => format!("{streams} of {}", streams + more),
        },
        Printable(&statement.cid),
        context.label(&statement.source),
        Printable(&statement.ended),
        match differing.len() {
            0 if statement.has_other_schema =>
                "the data equals the snapshot, but the text of a schema differs".to_owned(),
            0 if !statement.converted_to.is_empty() => "all values equal the snapshot".to_owned(),
            0 => "all equal the snapshot".to_owned(),
            count => format!(
                "{count} differ from the snapshot: {}",
                Printable(&differing.join(", "))
            ),
        }
    );
    if !statement.converted_to.is_empty() {
        text += &format!("; converted to {}", statement.converted_to.join(", "));
    }
    if !statement.lost.is_empty() {
        text += &format!(
            ", with allowed losses in {}",
            Printable(&statement.lost.join(", "))
        );
    }
    if *erased > 0 {
        text += &format!("; rows erased again: {erased}");
    }
    if !omitted.is_empty() {
        text += &format!("; not included: {}", Printable(&omitted.join(", ")));
    }
    context.ui.print_result("statement", statement, text)
}

fn print_audit(context: &Context, results: &AuditResults<'_>) -> Result<(), Error> {
    let text = format!(
        "signed by {}: audit of {}, failed checks: {}, digest {}",
        context.label(&results.signer),
        Printable(results.date),
        results.failures,
        results.digest
    );
    context.ui.print_result("audit_results", results, text)?;
    context.ui.note("compare the signer with the peer id that you expect; on that node, `souverain log prove DIGEST` proves the log entry");
    Ok(())
}

fn print_statement(context: &Context, signed: &SignedStatement<'_>) -> Result<(), Error> {
    let statement = signed.statement;
    let claim = match &statement.claim {
        Claim::Answer { question, answer } => format!("{question}: {answer}"),
        Claim::Deleted { holder } => format!("{holder} has deleted its copies"),
    };
    let stated = format!("{} stated on {}: {claim}", statement.by, statement.date);
    let signer = context.label(&signed.signer);
    let text = format!("signed by {signer}: {}", Printable(&stated));
    context.ui.print_result("statement", signed, text)
}
