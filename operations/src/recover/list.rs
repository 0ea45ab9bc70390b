//! Describes the snapshots that a holder has for an identity.

use holders::{
    copies::packs::Skipped,
    recovery::{Readable, Source, Survey, is_future},
};
use serde::Serialize;

use super::{Event, OnEvent, Options};
use crate::{Error, Session, text::snapshots};

#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Snapshot<'a> {
    pub cid: String,
    pub created: String,
    pub sources: Vec<String>,
    pub tags: &'a [String],
    pub bytes: u64,
    /// Node that made the snapshot, according to its manifest.
    pub node: &'a str,
    /// Node for which the holder keeps the copy.
    pub owner: &'a str,
    /// `None` if the record of the copy cannot be read.
    pub copied: Option<String>,
    pub future: bool,
}

#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Unreadable<'a> {
    pub other_recipients: usize,
    pub erasable: usize,
    pub damaged: Vec<String>,
    pub skipped: Vec<SkippedFile<'a>>,
}

#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct SkippedFile<'a> {
    pub file: &'a str,
    pub reason: &'a str,
}

impl Options {
    pub(super) fn list(&self, session: &Session, on_event: &mut OnEvent<'_>) -> Result<(), Error> {
        let found = self.find(session, on_event)?;
        for snapshot in &found.survey.readable {
            report(snapshot, on_event)?;
        }
        Ok(())
    }
}

pub(super) fn report(snapshot: &Readable, on_event: &mut OnEvent<'_>) -> Result<(), Error> {
    let meta = &snapshot.manifest.snapshot;
    let found = Snapshot {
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
    on_event(Event::Snapshot(&found))
}

/// Warns of the files that could not be read since the last call, and returns them.
pub(super) fn report_skipped(
    session: &Session,
    source: &mut Source,
) -> Result<Vec<Skipped>, Error> {
    let skipped = source.take_skipped();
    for one in &skipped {
        session.warn("unreadable-file", one)?;
    }
    Ok(skipped)
}

/// Says which copies cannot be recovered, and which are suspicious.
pub(super) fn explain_others(
    session: &Session,
    survey: &Survey,
    skipped: &[Skipped],
    on_event: &mut OnEvent<'_>,
) -> Result<(), Error> {
    let damaged = survey.damaged.iter();
    let others = Unreadable {
        other_recipients: survey.foreign,
        erasable: survey.erasable,
        damaged: damaged.map(|(offer, _)| offer.root.to_string()).collect(),
        skipped: skipped
            .iter()
            .map(|Skipped { file, reason }| SkippedFile { file, reason })
            .collect(),
    };
    on_event(Event::Unreadable(&others))?;
    if survey.foreign > 0 {
        let foreign = snapshots(survey.foreign);
        session.note(format!(
            "this identity cannot decrypt {foreign} for other recipients"
        ));
    }
    if survey.erasable > 0 {
        session.note(format!(
            "the keys of {} stayed in the old home, as they do in erasable mode",
            snapshots(survey.erasable)
        ));
    }
    for (offer, error) in &survey.damaged {
        let root = offer.root;
        session.warn(
            "damaged-copy",
            format!("the copy of {root} is damaged: {error}"),
        )?;
    }
    for snapshot in survey.readable.iter().filter(|one| is_future(one.created)) {
        session.warn(
            "future-date",
            format!(
                "{} is dated in the future ({:.0}): it is forged, or a clock is wrong",
                snapshot.offer.root, snapshot.created
            ),
        )?;
    }
    for snapshot in survey
        .readable
        .iter()
        .filter(|one| one.time() < one.created)
    {
        session.note(format!(
            "{} is dated after its arrival at the holder, so it counts as made at {:.0}",
            snapshot.offer.root,
            snapshot.time()
        ));
    }
    Ok(())
}
