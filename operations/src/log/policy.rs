//! `souverain log policy`: manages which witnesses should cosign the log of the home.

use std::path::PathBuf;

use operations::Error;
use protocol::log::entry::Action;
use serde::Serialize;
use tlog::OwnPolicy;

use crate::context::Context;

/// Print or set the witness policy of the log
///
/// A policy (c2sp.org/tlog-policy) has a line `witness NAME VKEY URL` for each witness. Lines such as
/// `group GROUP any NAME NAME` and `quorum GROUP` say how many of them have to cosign. `souverain log cosign` asks all
/// witnesses with a URL.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain log policy\n  \
    souverain log policy witnesses.txt")]
pub(crate) struct Args {
    /// File with the new policy [default: print the current one]
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
}

#[derive(Serialize)]
struct JsonPolicy<'a> {
    policy: &'a str,
    witnesses: Vec<JsonWitness>,
}

#[derive(Serialize)]
struct JsonWitness {
    witness: String,
    vkey: String,
    url: Option<String>,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let Some(file) = &self.file else {
            return match OwnPolicy::read_home(home.path())? {
                Some(policy) => print(context, &policy),
                None => {
                    context.note(
                        "this home has no witness policy; `souverain log policy FILE` sets one",
                    );
                    Ok(())
                }
            };
        };
        let policy = OwnPolicy::read(file)?;
        context
            .log_entry
            .begin_with_late_check(&home, Action::POLICY)?;
        context.log_entry.add_detail("policy", policy.text());
        policy.write(home.path())?;
        context.log_entry.record_success()?;
        print(context, &policy)
    }
}

fn print(context: &Context, policy: &OwnPolicy) -> Result<(), Error> {
    if !context.ui.is_json() {
        return context.ui.print_raw(policy.text().as_bytes());
    }
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let witnesses = policy.policy().witnesses().iter();
    let shown = JsonPolicy {
        policy: policy.text(),
        witnesses: witnesses
            .map(|witness| JsonWitness {
                witness: text(&witness.name),
                vkey: witness.key.to_string(),
                url: witness.url.as_deref().map(text),
            })
            .collect(),
    };
    context.ui.print_object("policy", &shown)
}
