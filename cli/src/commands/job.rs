//! `souverain job`: runs a job of `souverain serve`.

use operations::{Error, preview};
use serde_json::json;
use serve::Work;

use super::{Command, anonymize, export, forget, log, pin, prune, pull, run, share, verify};
use crate::{context::Context, output::print_job_event};

pub(super) fn run(context: &Context) -> Result<(), Error> {
    let (work, _locks) = Work::read(std::io::stdin())?;
    let mut is_resumable = false;
    let Err(error) = perform(context, work, &mut is_resumable) else {
        return Ok(());
    };
    let error = error.interrupted_if(context.interrupted(), is_resumable);
    // The exit code does not tell these from other failures. If the disk is full, the first error says more.
    if error.is_interrupted() {
        let _ = print_job_event(&context.ui, "job_interrupted");
    } else if error.is_over_quota() {
        let _ = print_job_event(&context.ui, "job_over_quota");
    }
    Err(error)
}

fn perform(context: &Context, work: Work, is_resumable: &mut bool) -> Result<(), Error> {
    let command = match work {
        Work::Audit => return audit(context),
        Work::Preview(options) => {
            let found = serve::preview_result(&preview::run(context, &options)?);
            return context.ui.print_object("preview", &found);
        }
        Work::Export(options) => Command::Export(Box::new(export::Args {
            options: *options,
            file: Default::default(),
            // The server has admitted the job.
            whole_database: true,
        })),
        Work::Run(options) => Command::Run(run::Args {
            options,
            supervised: false,
            worker: false,
        }),
        Work::Verify(options) => Command::Verify(verify::Args { options }),
        Work::Pull(options) => Command::Pull(pull::Args { options }),
        Work::Share(options) => Command::Share(share::Args { options }),
        Work::Pin(options) => Command::Pin(pin::Command::Add(options)),
        Work::Forget(options) => Command::Forget(forget::Args { options, yes: true }),
        Work::Prune(options) => Command::Prune(prune::Args { options }),
        Work::Anonymize(options) => Command::Anonymize(anonymize::Args {
            options,
            whole_database: true,
        }),
        Work::Subject(options) => return super::subject::relayed::run(context, &options),
        Work::Prove(options) => Command::Log(log::Command::Prove(options)),
        Work::ArchiveLog(options) => Command::Log(log::Command::Archive(options)),
    };
    *is_resumable = command.is_resumable();
    context.logged(|| command.run(context))
}

/// Prints only a summary: reading jobs needs another scope than reading audits.
fn audit(context: &Context) -> Result<(), Error> {
    let mut summary = None;
    let options = operations::audit::Options::default();
    let audited = operations::audit::run(context, &options, &mut |event| {
        if let operations::audit::Event::Recorded(audit) = event {
            summary = Some(json!({
                "date": audit.report.date,
                "digest": audit.digests[0].to_string(),
                "failures": audit.report.with_status(audit::Status::Fail).count(),
            }));
        }
        Ok(())
    });
    match summary {
        // The error of a recorded audit only counts its failed checks.
        Some(summary) => context.ui.print_object("audit", &summary),
        None => audited,
    }
}
