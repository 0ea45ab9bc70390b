//! The lines of `souverain export` and `souverain run` about the tenants of `--each-tenant`.

use operations::{
    Error,
    run::{
        Event,
        deliver::{Outcome, TenantReport},
    },
    subject::rows,
    text::{Printable, Size, printable_lines},
};

use crate::context::Context;

pub(super) fn print(context: &Context, event: Event<'_>) -> Result<(), Error> {
    match event {
        Event::Export(event) => super::export::print(context, event),
        Event::Tenant(report) => print_tenant(context, report),
        Event::Tenants(summary) => (context.ui).print_result("tenant_deliveries", summary, summary),
        _ => Ok(()),
    }
}

fn print_tenant(context: &Context, report: &TenantReport) -> Result<(), Error> {
    let cid = report.cid.as_deref().unwrap_or_default();
    let (rows, written) = (rows(report.rows), Size(report.bytes_written));
    let outcome = match report.outcome {
        Outcome::Delivered => format!("delivered {cid}  {rows}, written {written}"),
        Outcome::WouldDeliver => format!("would get {rows}, and write {written}"),
        Outcome::DeliveredBefore => format!("delivered {cid} before the interruption"),
        // The summary counts these tenants.
        Outcome::Current if !context.ui.is_json() => return Ok(()),
        Outcome::Current => "current".to_owned(),
        Outcome::NoKey => "skipped: it has no key yet".to_owned(),
        Outcome::Suspended => "skipped: it is suspended".to_owned(),
        Outcome::Left => "skipped: it has left".to_owned(),
        _ => {
            // Indented, so that no value in the error passes for the line of another tenant.
            let error = printable_lines(report.error.as_deref().unwrap_or_default());
            let error = error.replace('\n', "\n  ");
            match report.cid {
                Some(_) => format!("FAILED after delivering {cid}: {error}"),
                None => format!("FAILED: {error}"),
            }
        }
    };
    let text = format!("{}  {outcome}", Printable(&report.tenant));
    context.ui.print_result("tenant_delivery", report, text)
}
