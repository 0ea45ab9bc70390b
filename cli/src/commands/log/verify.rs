//! Prints the verdicts of `souverain log verify`.

use operations::{
    Error,
    log::verify::{Archive, Bundled, Checkpoint, Proof, Verdict, VerifiedLog},
    text::{Printable, tenants},
};
use protocol::log::entry::Outcome;

use crate::context::Context;

/// Printed if the log is verified with a key that nothing confirms.
const KEY_NOT_CHECKED: &str = "consistent; key not checked";

pub(in crate::commands) fn print(context: &Context, verdict: &Verdict) -> Result<(), Error> {
    match verdict {
        Verdict::Log(log) => print_log(context, log),
        Verdict::Bundle(bundle) => print_bundle(context, bundle),
        Verdict::Proof(proof) => print_proof(context, proof),
        Verdict::Archive(archive) => print_archive(context, archive),
        Verdict::Checkpoint(checkpoint) => print_checkpoint(context, checkpoint),
    }?;
    verdict.report_doubts(context)
}

fn print_log(context: &Context, shown: &VerifiedLog) -> Result<(), Error> {
    let result = match (shown.vouched, shown.is_tree_only) {
        (false, _) => KEY_NOT_CHECKED,
        (true, true) => "in the signed tree",
        (true, false) => "valid",
    };
    let mut text = format!(
        "{}: {} entries are {result}",
        context.label(&shown.origin),
        shown.entries
    );
    if let Some(cosigned) = shown.cosigned {
        text.push_str(&format!(", cosigned by {cosigned} witnesses"));
    }
    context.ui.print_result("verified", shown, text)
}

fn print_bundle(context: &Context, shown: &Bundled) -> Result<(), Error> {
    let mut text = format!(
        "entries {} to {} of {} are in {}",
        shown.from,
        shown.to,
        shown.size,
        context.label(&shown.origin)
    );
    if let Some(count) = shown.tenants {
        text.push_str(&format!(", with the leaves of {}", tenants(count)));
    }
    if shown.has_policy {
        text.push_str(&format!(", cosigned by {} witnesses", shown.cosigned));
    }
    if !shown.vouched {
        text.push_str(&format!(": {KEY_NOT_CHECKED}"));
    }
    for detail in &shown.disclosed {
        for line in detail.value.split('\n') {
            let (name, value) = (Printable(&detail.name), Printable(line));
            text.push_str(&format!("\n  {}  {name}: {value}", detail.seq));
        }
    }
    context.ui.print_result("audited", shown, text)
}

fn print_proof(context: &Context, shown: &Proof) -> Result<(), Error> {
    let mut text = format!(
        "entry {} of {} is in {}",
        shown.seq,
        shown.size,
        context.label(&shown.origin)
    );
    if let Some(action) = &shown.action {
        text.push_str(&format!(": {}", Printable(action)));
    }
    if let Some(outcome) = shown.outcome.filter(|outcome| *outcome != Outcome::Ok) {
        text.push_str(&format!(" {outcome}"));
    }
    for cid in &shown.subject {
        text.push_str(&format!(" {cid}"));
    }
    context.ui.print_result("proven", shown, text)
}

fn print_archive(context: &Context, shown: &Archive) -> Result<(), Error> {
    let mut text = format!(
        "archived entries {} to {} of {}",
        shown.from,
        shown.to,
        Printable(&shown.origin)
    );
    text.push_str(&match shown.vouched {
        true => " match the log".to_owned(),
        false => format!(" are {KEY_NOT_CHECKED}"),
    });
    context.ui.print_result("archive", shown, text)
}

fn print_checkpoint(context: &Context, shown: &Checkpoint) -> Result<(), Error> {
    let mut text = format!(
        "{}: the checkpoint of {} entries is valid",
        context.label(&shown.origin),
        shown.size
    );
    if let Some(cosigned) = shown.cosigned {
        text.push_str(&format!(", cosigned by {cosigned} witnesses"));
    }
    context.ui.print_result("checkpoint", shown, text)
}
