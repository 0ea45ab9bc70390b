//! Finds the snapshot that a name stands for. Does not guess if a wrong guess could go unnoticed.

use std::collections::BTreeSet;

use cid::Cid;
use holders::{
    in_place::Source,
    recovery::{Offer, Readable, is_future},
};

use super::{Found, Place};
use crate::{
    Error, ErrorCode, Session,
    input::{CID_START, SnapshotRef},
    text::Printable,
};

const NAME_A_CID: &str = "name the snapshot by its CID, which `souverain list --from PLACE` prints";

impl Place {
    /// Returns the root of a snapshot, and adds it to the log entry.
    pub fn resolve(&self, session: &Session, name: &SnapshotRef) -> Result<Cid, Error> {
        let root = match name {
            SnapshotRef::Cid(root) => self.roots(session, Some(root)).map(|_| *root)?,
            _ => match self.find_quickly(session, name)? {
                Some(found) => {
                    found.explain(session)?;
                    found.choose(session, name)?.offer.root
                }
                None => self.all(session)?.choose(session, name)?.offer.root,
            },
        };
        session.log_entry.add_subject(&root);
        Ok(root)
    }

    /// Reads only the manifests that decide a name. Returns `None` if that needs all of them.
    pub(crate) fn find_quickly(
        &self,
        session: &Session,
        name: &SnapshotRef,
    ) -> Result<Option<Found>, Error> {
        let mut sources = self.reader.holders().iter().map(|holder| &holder.source);
        match name {
            _ if self.all.get().is_some()
                || !self.named.is_empty()
                || !sources.any(|source| matches!(source, Source::Packs(_))) =>
            {
                Ok(None)
            }
            SnapshotRef::Name(start) if start.starts_with(CID_START) => {
                self.find_by_start(session, start)
            }
            SnapshotRef::Name(_) | SnapshotRef::Latest { skipped: 0, .. } => {
                self.find_newest(session, name)
            }
            _ => Ok(None),
        }
    }

    fn find_by_start(&self, session: &Session, start: &str) -> Result<Option<Found>, Error> {
        let begins = |root: &Cid| root.to_string().starts_with(start);
        let mut offers = self.gather(session, |source, _| {
            let Source::Packs(packs) = source else {
                return source.offers(None);
            };
            let roots: BTreeSet<Cid> = packs.finder().roots()?.into_iter().filter(begins).collect();
            source.offers(roots.first().filter(|_| roots.len() == 1))
        })?;
        offers.retain(|offer| begins(&offer.root));
        (!offers.is_empty())
            .then(|| self.survey(session, &offers))
            .transpose()
    }

    /// Leaves out the copies that the last record names as older, if the name stands for the newest of the others.
    fn find_newest(&self, session: &Session, name: &SnapshotRef) -> Result<Option<Found>, Error> {
        let mut believed = Vec::new();
        let offers = self.gather(session, |source, node| {
            let Source::Packs(packs) = source else {
                return source.offers(None);
            };
            let (offers, roots) = packs.finder().newest(node)?;
            believed.extend(roots);
            Ok(offers)
        })?;
        let found = self.survey(session, &offers)?;
        let readable = &found.survey.readable;
        let is_sound = |root: &Cid| {
            readable
                .iter()
                .any(|one| one.offer.root == *root && one.time() == one.created)
        };
        let has_name = |newest: &Readable| match name {
            SnapshotRef::Name(tag) => newest.manifest.snapshot.tags.contains(tag),
            SnapshotRef::Latest { source, .. } => source
                .iter()
                .all(|source| newest.sources().contains(source)),
            SnapshotRef::Cid(_) => false,
        };
        let is_decided = believed.iter().all(is_sound)
            && readable
                .last()
                .is_some_and(|newest| believed.contains(&newest.offer.root) && has_name(newest));
        Ok((believed.is_empty() || is_decided).then_some(found))
    }
}

impl Found {
    pub(crate) fn choose(&self, session: &Session, name: &SnapshotRef) -> Result<&Readable, Error> {
        let with_root = |root: Option<Cid>| {
            let found = self
                .survey
                .readable
                .iter()
                .rfind(|one| Some(one.offer.root) == root);
            found.ok_or_else(|| {
                Error::failed("the holder has no snapshot with this name, or several")
                    .with_code(ErrorCode::NoSuchSnapshot)
                    .with_hint(NAME_A_CID)
            })
        };
        if let SnapshotRef::Cid(root) = name {
            return with_root(Some(*root));
        }
        self.with_catalog(|store| {
            let chosen = with_root(name.resolve(store).ok())?;
            if matches!(name, SnapshotRef::Name(start) if !chosen.manifest.snapshot.tags.contains(start)) {
                return Ok(chosen);
            }
            if let Some((doubt, hint)) = self.doubt(chosen) {
                let error = format!("cannot tell which snapshot is the latest: {doubt}");
                return Err(Error::failed(error).with_hint(hint));
            }
            self.owner()?;
            self.warn_of_later_copy(session, chosen)?;
            session.warn_of_lacking_data(store, &chosen.offer.root)?;
            Ok(chosen)
        })
    }

    /// Warns of an erasable snapshot that may be newer than the chosen one. Its time is encrypted, and its keys are not here.
    fn warn_of_later_copy(&self, session: &Session, chosen: &Readable) -> Result<(), Error> {
        let mut erasable = self.survey.erasable.iter();
        let is_later = |offer: &&Offer| {
            offer.owner == chosen.offer.owner
                && offer.since.is_none_or(|since| since >= chosen.time())
        };
        erasable.rfind(is_later).map_or(Ok(()), |later| {
            let text = format!(
                "{} may be newer than the chosen {}, but it is erasable, and only its home has its keys",
                later.root, chosen.offer.root
            );
            session.caution("newer-snapshot", text)
        })
    }

    /// Returns the reason why the holder may have a newer snapshot than the chosen one, and a hint.
    fn doubt(&self, chosen: &Readable) -> Option<(String, String)> {
        let survey = &self.survey;
        if survey.readable.iter().any(|one| is_future(one.created)) {
            return Some((
                "a snapshot is dated in the future".to_owned(),
                NAME_A_CID.to_owned(),
            ));
        }
        let root = chosen.offer.root;
        let hint = format!("{NAME_A_CID}; among the readable ones, the choice would be {root}");
        if chosen.not_before.is_some() {
            let doubt = format!(
                "the holder says that {root} was exported last, but another one has a later date"
            );
            return Some((doubt, format!("a clock was wrong; {NAME_A_CID}")));
        }
        let mut damaged = survey.damaged.iter().map(|(offer, _)| offer);
        if let Some(offer) = damaged.find(|offer| !offer.has_arrived_before(chosen.time())) {
            let doubt = match offer.since {
                Some(_) => format!("the time of a damaged one, {}, is unknown", offer.root),
                None => format!(
                    "the record snapshots/{}.json cannot be read, and may be newer",
                    offer.root
                ),
            };
            return Some((doubt, hint));
        }
        let owner = self.unlisted_owners.first()?;
        Some((
            format!(
                "the records in the folder {} cannot be listed",
                Printable(owner)
            ),
            format!(
                "if that is the folder of somebody else, pass `--node {}`; or {hint}",
                Printable(&chosen.offer.owner)
            ),
        ))
    }
}
