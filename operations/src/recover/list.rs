//! Prints the snapshots that a holder has for an identity.

use std::env;

use holders::{
    copies::packs::Skipped,
    recovery::{Readable, Source, Survey, is_future},
};
use operations::{
    Error,
    text::{Printable, Size, tag_list},
};
use serde::Serialize;

use super::Args;
use crate::{
    commands::{forget::snapshots, plan::shell_quoted},
    context::Context,
};

#[derive(Serialize)]
struct JsonSnapshot<'a> {
    cid: String,
    created: String,
    sources: Vec<String>,
    tags: &'a [String],
    bytes: u64,
    /// Node that made the snapshot, according to its manifest.
    node: &'a str,
    /// Node for which the holder keeps the copy.
    owner: &'a str,
    /// `None` if the record of the copy cannot be read.
    copied: Option<String>,
    future: bool,
}

#[derive(Serialize)]
struct JsonOthers<'a> {
    other_recipients: usize,
    erasable: usize,
    damaged: Vec<String>,
    skipped: Vec<JsonSkipped<'a>>,
}

#[derive(Serialize)]
struct JsonSkipped<'a> {
    file: &'a str,
    reason: &'a str,
}

impl Args {
    pub(super) fn list(&self, context: &Context) -> Result<(), Error> {
        let found = self.find(context)?;
        for snapshot in &found.survey.readable {
            print(context, snapshot)?;
        }
        // Arguments with secrets were refused.
        let words = env::args_os()
            .skip(1)
            .map(|word| shell_quoted(&word.to_string_lossy()));
        let command = words.fold("souverain".to_owned(), |line, word| {
            format!("{line} {word}")
        });
        context.note(format!(
            "To restore the latest snapshot (or add the CID of another one):\n  {command} --into DIR\n\
             To continue with all of them in a new home:\n  {command} --new-home"
        ));
        Ok(())
    }
}

pub(super) fn print(context: &Context, snapshot: &Readable) -> Result<(), Error> {
    let meta = &snapshot.manifest.snapshot;
    let json = JsonSnapshot {
        cid: snapshot.offer.root.to_string(),
        created: format!("{:.0}", snapshot.created),
        sources: snapshot.sources(),
        tags: &meta.tags,
        bytes: snapshot.bytes(),
        node: &meta.node,
        owner: &snapshot.offer.owner,
        copied: snapshot.offer.since.map(|since| format!("{since:.0}")),
        future: is_future(snapshot.created),
    };
    let mut text = format!(
        "{}  {}  {}  {}",
        json.cid,
        json.created,
        Size(json.bytes),
        Printable(&json.sources.join(", "))
    );
    text.extend(tag_list(json.tags).map(|tags| format!("  {tags}")));
    text += &format!(
        "\n  made by {}, copied {}",
        Printable(json.node),
        json.copied.as_deref().unwrap_or("at an unknown time")
    );
    if !json.owner.is_empty() && json.owner != json.node {
        text += &format!(" for {}", Printable(json.owner));
    }
    context.ui.print_result("snapshot", &json, text)
}

/// Warns of the files that could not be read since the last call, and returns them.
pub(super) fn report_skipped(
    context: &Context,
    source: &mut Source,
) -> Result<Vec<Skipped>, Error> {
    let skipped = source.take_skipped();
    for one in &skipped {
        context.ui.warn(one)?;
    }
    Ok(skipped)
}

/// Says which copies cannot be recovered, and which are suspicious.
pub(super) fn explain_others(
    context: &Context,
    survey: &Survey,
    skipped: &[Skipped],
) -> Result<(), Error> {
    if context.ui.is_json() {
        let damaged = survey.damaged.iter();
        let others = JsonOthers {
            other_recipients: survey.foreign,
            erasable: survey.erasable,
            damaged: damaged.map(|(offer, _)| offer.root.to_string()).collect(),
            skipped: skipped
                .iter()
                .map(|Skipped { file, reason }| JsonSkipped { file, reason })
                .collect(),
        };
        context.ui.print_object("unreadable", &others)?;
    }
    if survey.foreign > 0 {
        let foreign = snapshots(survey.foreign);
        context.note(format!(
            "this identity cannot decrypt {foreign} for other recipients"
        ));
    }
    if survey.erasable > 0 {
        context.note(format!(
            "the keys of {} stayed in the old home, as they do in erasable mode",
            snapshots(survey.erasable)
        ));
    }
    for (offer, error) in &survey.damaged {
        let root = offer.root;
        context
            .ui
            .warn(format!("the copy of {root} is damaged: {error}"))?;
    }
    for snapshot in survey.readable.iter().filter(|one| is_future(one.created)) {
        context.ui.warn(format!(
            "{} is dated in the future ({:.0}): it is forged, or a clock is wrong",
            snapshot.offer.root, snapshot.created
        ))?;
    }
    for snapshot in survey
        .readable
        .iter()
        .filter(|one| one.time() < one.created)
    {
        context.note(format!(
            "{} is dated after its arrival at the holder, so it counts as made at {:.0}",
            snapshot.offer.root,
            snapshot.time()
        ));
    }
    Ok(())
}
