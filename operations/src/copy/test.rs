//! `souverain copy test`.

use holders::copies::{Copier, Depth, Settings};
use operations::{Error, text::Printable};
use serde::Serialize;
use snapshot::name::Name;

use super::{for_each_holder, open, send_wanted};
use crate::context::Context;

/// Check the copies at holders now, and send again what is missing or damaged
///
/// A running agent, or `souverain run`, checks samples by itself about once a day. The exit code is 3 if a copy failed the
/// check, also if it is complete again.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Holders to check [default: all]
    #[arg(value_name = "NAME")]
    names: Vec<Name>,
    /// Check every block instead of a sample
    #[arg(long)]
    all: bool,
}

#[derive(Serialize)]
struct JsonChecked<'a> {
    holder: &'a str,
    intact: usize,
    failed: Vec<JsonFailed<'a>>,
}

#[derive(Serialize)]
struct JsonFailed<'a> {
    cid: String,
    reason: &'a str,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let holders = match self.names.as_slice() {
            [] => Settings::list(home.path())?,
            names => names
                .iter()
                .map(|name| Settings::find(home.path(), name))
                .collect::<Result<_, _>>()?,
        };
        if holders.is_empty() {
            return Err(Error::failed("this home has no holders")
                .with_hint("`souverain copy add` adds one"));
        }
        let depth = if self.all { Depth::All } else { Depth::Sample };
        for_each_holder(context, &holders, |settings| {
            let name = &settings.name;
            let mut copier = open(context, &home, settings)?;
            let is_intact = check(context, &mut copier, settings, depth)?;
            let warnings = copier
                .test()
                .map_err(|error| Error::from(error).within(format!("cannot use {name}")))?;
            for warning in warnings {
                context.ui.warn(format!("{name}: {warning}"))?;
            }
            send_wanted(context, &mut copier, settings)?;
            match is_intact {
                true => Ok(()),
                false => Err(Error::unverified(format!(
                    "{name} had lost or damaged copies; they are complete again"
                ))
                .with_hint(format!(
                    "find out why; `souverain copy test {name} --all` checks every block"
                ))),
            }
        })
    }
}

/// Checks the copies at a holder, and prints the result. Returns true if all are intact.
pub(super) fn check(
    context: &Context,
    copier: &mut Copier<'_>,
    settings: &Settings,
    depth: Depth,
) -> Result<bool, Error> {
    let name = &settings.name;
    context.progress.reset();
    let bar = context.step("checking");
    let checked = copier.check(depth);
    drop(bar);
    let checked = checked
        .map_err(|error| Error::from(error).within(format!("cannot check the copies at {name}")))?;
    let failed = checked.failed.iter().map(|(root, reason)| JsonFailed {
        cid: root.to_string(),
        reason,
    });
    let json = JsonChecked {
        holder: name.as_str(),
        intact: checked.intact,
        failed: failed.collect(),
    };
    let mut text = format!(
        "{name}  {} of {} copies passed the check",
        json.intact,
        json.intact + json.failed.len()
    );
    for JsonFailed { cid, reason } in &json.failed {
        text += &format!("\n{cid}  FAILED at {name}: {}", Printable(reason));
    }
    context.ui.print_result("checked", &json, text)?;
    Ok(checked.failed.is_empty())
}
