//! `souverain job`: runs a job of `souverain serve`.

use operations::Error;
use serve::Work;

use super::{Command, anonymize, export, forget, log, pin, prune, pull, run, share, verify};
use crate::{context::Context, output::print_job_event};

pub(super) fn run(context: &Context) -> Result<(), Error> {
    let (work, _locks) = Work::read(std::io::stdin())?;
    let command = command(work);
    let is_resumable = command.is_resumable();
    let Err(error) = context.logged(|| command.run(context)) else {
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

fn command(work: Work) -> Command {
    match work {
        Work::Export(options) => Command::Export(Box::new(export::Args { options: *options })),
        Work::Run(options) => Command::Run(run::Args { options }),
        Work::Verify(options) => Command::Verify(verify::Args { options }),
        Work::Pull(options) => Command::Pull(pull::Args { options }),
        Work::Share(options) => Command::Share(share::Args { options }),
        Work::Pin(options) => Command::Pin(pin::Command::Add(options)),
        Work::Forget(options) => Command::Forget(forget::Args { options, yes: true }),
        Work::Prune(options) => Command::Prune(prune::Args { options }),
        Work::Anonymize(options) => Command::Anonymize(anonymize::Args { options }),
        Work::Prove(options) => Command::Log(log::Command::Prove(options)),
        Work::ArchiveLog(options) => Command::Log(log::Command::Archive(options)),
    }
}
