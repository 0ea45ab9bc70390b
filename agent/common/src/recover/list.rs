//! Describes the snapshots that a holder has for an identity.

use holders::{
    copies::packs::Skipped,
    recovery::{Readable, is_future},
};
use serde::Serialize;

use super::{Event, OnEvent, Options};
use crate::{Error, Session, place::Found};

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
        let (_, found) = self.find(session, on_event)?;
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

pub(super) fn report_unreadable(
    Found {
        survey, skipped, ..
    }: &Found,
    on_event: &mut OnEvent<'_>,
) -> Result<(), Error> {
    let damaged = survey.damaged.iter();
    let others = Unreadable {
        other_recipients: survey.foreign,
        erasable: survey.erasable.len(),
        damaged: damaged.map(|(offer, _)| offer.root.to_string()).collect(),
        skipped: skipped
            .iter()
            .map(|Skipped { file, reason }| SkippedFile { file, reason })
            .collect(),
    };
    on_event(Event::Unreadable(&others))
}
