//! `souverain forget`: removes snapshots from the home, by name or by retention rules.

use std::io::{self, IsTerminal};

use operations::{
    Error, ErrorCode,
    forget::{self, Decision, Event, Loss, OutsideCopy, Planned},
    text::{Printable, snapshots, tag_list},
};
use serde::Serialize;

use super::{erased_keys, prune};
use crate::{
    context::Context,
    output::{is_confirmed, stderr_is_terminal},
};

/// Remove snapshots from this home, by name or by rules
///
/// With rules, each group of snapshots that have the same sources is treated separately, and one line for each snapshot
/// says whether it is kept, and why. Snapshots that are damaged, lack data or have a wrong date do not count towards the
/// rules, and after a suspicious gap between exports, the rules keep everything. The newest snapshot of a source and
/// the newest good one always stay, except with --all. Peers lose access to forgotten snapshots. The keys of forgotten
/// erasable snapshots are destroyed, unless others need them; --erase destroys them in any case. With --prune, or when
/// `souverain prune` runs next, their disk space is freed.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain forget --keep-daily 7 --keep-weekly 4 --keep-monthly 12 --prune --dry-run\n  \
    souverain forget CID\n  \
    souverain forget CID --erase --dry-run")]
pub(crate) struct Args {
    #[command(flatten)]
    pub(super) options: forget::Options,
    /// Do not ask before forgetting; required without a terminal
    #[arg(long)]
    pub(super) yes: bool,
}

#[derive(Serialize)]
struct JsonRewritten {
    /// `None` in a dry run.
    cid: Option<String>,
    before: String,
}

impl Args {
    pub(crate) fn run(mut self, context: &Context) -> Result<(), Error> {
        self.options.skips_estimate = context.ui.is_quiet();
        let planned = forget::prepare(context, &self.options, &mut |event| print(context, event))?;
        let is_shown = !self.yes && confirm(context, &planned)?;
        planned.apply(&mut |event| match event {
            Event::Decisions(_) if is_shown => Ok(()),
            event => print(context, event),
        })
    }
}

/// Asks before anything is lost. Returns true if the question has put the decisions on the terminal.
fn confirm(context: &Context, planned: &Planned<'_>) -> Result<bool, Error> {
    let (what, keys) = match planned.loss() {
        Some(Loss::Snapshots { count, keys }) => (snapshots(count), keys),
        Some(Loss::Erasure(effect)) if !is_confirmed(&context.ui, &effect, "erase") => {
            return Err(Error::failed(format!("this {effect}"))
                .with_code(ErrorCode::NotConfirmed)
                .with_hint("add `--yes` to erase without a question; nothing was forgotten"));
        }
        Some(Loss::Erasure(_)) | None => return Ok(false),
    };
    if !(io::stdin().is_terminal() && stderr_is_terminal()) {
        let keys = keys.map(|keys| {
            format!(" and destroy {keys}, so that no copy could be decrypted any more")
        });
        let message = format!("this would forget {what}{}", keys.unwrap_or_default());
        return Err(Error::failed(message).with_code(ErrorCode::NotConfirmed)
            .with_hint("add `--yes` to forget without a question, or `--dry-run` to list the snapshots; nothing was forgotten"));
    }
    let keys = keys.map(|keys| {
        format!(" It also destroys {keys}: no copy can be decrypted any more, wherever it is.")
    });
    let question = format!("This forgets {what}.{} Continue?", keys.unwrap_or_default());
    for decision in planned.decisions() {
        let line = format!("{}\n", text(decision));
        context.ui.write_stderr(line.as_bytes())?;
    }
    match context
        .reporter
        .prompt()
        .confirm(&question, "forget", Some("cancel"))
    {
        Some(true) => Ok(io::stdout().is_terminal() && !context.ui.is_json()),
        _ => {
            Err(Error::failed("cancelled; nothing was forgotten")
                .with_code(ErrorCode::NotConfirmed))
        }
    }
}

pub(super) fn print(context: &Context, event: Event<'_>) -> Result<(), Error> {
    let ui = &context.ui;
    match event {
        Event::Decisions(decisions) | Event::PartlyForgotten(decisions) => {
            decisions.iter().try_for_each(|one| match ui.is_quiet() {
                true if one.keep => Ok(()),
                true => ui.print_result("retention", one, one.cid),
                false => ui.print_result("retention", one, text(one)),
            })
        }
        Event::OutsideCopy(copy) => print_copy(context, copy),
        Event::Unpinned(pin) if ui.is_json() => ui.print_object("unpinned", pin),
        Event::Unpinned(pin) => {
            context.note(format!("unpinned {} from {}", pin.cid, pin.from.join(", ")));
            Ok(())
        }
        Event::Rewritten { old, new } => {
            let (cid, before) = (Some(new.to_string()), old.to_string());
            let text = format!("{new}  replaces {old}");
            ui.print_result("rewritten", &JsonRewritten { cid, before }, text)
        }
        Event::WouldRewrite(old) => {
            let (cid, before) = (None, old.to_string());
            let text = format!("{old}  would get new keys and a new CID");
            ui.print_result("would_rewrite", &JsonRewritten { cid, before }, text)
        }
        Event::Keys(event) => erased_keys::print(context, event),
        Event::Prune(operations::prune::Event::Freed(_)) if ui.is_quiet() => Ok(()),
        Event::Prune(event) => prune::print(context, event),
        _ => Ok(()),
    }
}

fn print_copy(context: &Context, copy: &OutsideCopy) -> Result<(), Error> {
    let holder = copy.holder.as_deref().map(|holder| context.label(holder));
    let holder = holder.unwrap_or_else(|| "a place that `souverain log show` names".to_owned());
    let word = match copy.how {
        "pinned" => "at",
        "shared" => "with",
        _ => "to",
    };
    let kept = copy
        .kept_until
        .as_ref()
        .map(|until| format!(", which keeps it until {until}"));
    let text = format!(
        "{}  copy elsewhere: {} {word} {holder}{}",
        copy.root,
        copy.how,
        kept.unwrap_or_default()
    );
    context.ui.print_result("copy", copy, text)
}

/// Returns the CID, its time, `keep` or `forget`, the sources, the tags, and the reasons to keep it or what it loses.
fn text(decision: &Decision) -> String {
    let mut remarks = Vec::from_iter(decision.reasons.iter().map(ToString::to_string));
    if decision.damaged {
        remarks.push("damaged".to_owned());
    }
    if decision.lacks_data {
        remarks.push("may lack data".to_owned());
    }
    if !decision.keep {
        let states = [(decision.shared, "shared"), (decision.pinned, "pinned")];
        let states = states.into_iter().filter(|(is, _)| *is);
        remarks.extend(states.map(|(_, state)| state.to_owned()));
        let unpin_from = decision.unpin_from.iter();
        remarks.extend(unpin_from.map(|place| format!("unpin from {place}")));
    }
    let mut text = format!(
        "{}  {}  {}",
        decision.cid,
        decision.created.as_deref().unwrap_or("not listed"),
        if decision.keep { "keep  " } else { "forget" },
    );
    let tags = tag_list(&decision.tags).unwrap_or_default();
    for column in [decision.labels.join(", "), tags, remarks.join(", ")] {
        if !column.is_empty() {
            text.push_str(&format!("  {}", Printable(&column)));
        }
    }
    text
}
