//! The job of `souverain serve` that answers the request of a person.

use operations::{
    Error,
    subject::relayed::{self, Event, Options},
};
use serde_json::json;

use crate::context::Context;

pub(in crate::commands) fn run(context: &Context, options: &Options) -> Result<(), Error> {
    let ui = &context.ui;
    relayed::run(context, options, &mut |event| match event {
        Event::Table(count) => ui.print_object("subject_table", &count),
        Event::Exported(report) => ui.print_object("subject_export", report),
        Event::Step(step) => ui.print_object("erasure_step", step),
        Event::Erased(report) => ui.print_object("subject_erased", report),
        Event::WouldErase(report) => ui.print_object("subject_would_erase", report),
        Event::Refused(cause) => ui.print_object("subject_refused", &json!({ "code": cause })),
        // The server adds standard error to its own output, and not to the job.
        Event::ForOperator(text) => Ok(ui.write_stderr(format!("{text}\n").as_bytes())?),
        _ => Ok(()),
    })
}
