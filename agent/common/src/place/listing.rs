//! Finds out which snapshots the holders have for the keys.

use std::collections::{BTreeSet, HashSet};

use cid::Cid;
use delivery::format::mirror::{ENCRYPTED_HEAD, HEAD_SIZE_MAX};
use holders::{
    attachments::Directory,
    copies::{CopyError, packs::Skipped},
    in_place::Source,
    recovery::{self, Offer, Survey, is_future},
};
use snapshot::catalog::{self, ListedSnapshot};
use store::Store;

use super::{OTHER_HOLDER, Place, unless_all_fail};
use crate::{
    Error, ErrorCode, Session,
    text::{Printable, snapshots},
};

/// Copies at the holders, and the gaps in their lists.
#[derive(Default)]
pub struct Found {
    pub(crate) survey: Survey,
    pub(crate) skipped: Vec<Skipped>,
    /// Nodes whose copies cannot be listed.
    pub(super) unlisted_owners: Vec<String>,
}

impl Place {
    /// Returns the snapshots that the keys decrypt, oldest first. Fails if there are none.
    pub fn list(&self, session: &Session) -> Result<Vec<ListedSnapshot>, Error> {
        self.all(session)?
            .with_catalog(|store| Ok(catalog::listed(store)?))
    }

    /// Returns the survey of all copies. The first call explains those that cannot be read.
    pub(crate) fn all(&self, session: &Session) -> Result<&Found, Error> {
        if let Some(found) = self.all.get() {
            return Ok(found);
        }
        let found = self.find(session, None)?;
        found.explain(session)?;
        found.warn_of_several_nodes(session)?;
        Ok(self.all.get_or_init(|| found))
    }

    /// Reads the manifests of all copies, or of those with one root.
    pub(crate) fn find(&self, session: &Session, only: Option<&Cid>) -> Result<Found, Error> {
        let found = self.survey(session, &self.offers(session, only)?)?;
        if !found.survey.damaged.is_empty()
            && let Some(root) = self.named.iter().find(|root| self.is_mirror(root))
        {
            return Err(Error::usage(format!("{root} is a mirror, not a snapshot"))
                .with_hint("`souverain subscribe` with the same `--from` gets its deliveries"));
        }
        Ok(found)
    }

    fn is_mirror(&self, root: &Cid) -> bool {
        let directory = Directory::open(self.blocks(&[]), *root).ok().flatten();
        directory
            .is_some_and(|files| matches!(files.read(ENCRYPTED_HEAD, HEAD_SIZE_MAX), Ok(Some(_))))
    }

    /// Returns the roots of all copies, or only one, without a key. Fails if there is none.
    pub(crate) fn roots(&self, session: &Session, only: Option<&Cid>) -> Result<Vec<Cid>, Error> {
        let (offers, mut seen) = (self.offers(session, only)?, HashSet::new());
        if offers.is_empty() {
            let error = nothing_found(&self.survey(session, &[])?);
            return Err(match only {
                Some(root) => error.within(format!("cannot read {root}")),
                None => error,
            });
        }
        Ok(offers
            .iter()
            .map(|offer| offer.root)
            .filter(|root| seen.insert(*root))
            .collect())
    }

    fn offers(&self, session: &Session, only: Option<&Cid>) -> Result<Vec<Offer>, Error> {
        if only.is_none() && !self.named.is_empty() {
            let offers = self
                .named
                .iter()
                .map(|root| self.offers(session, Some(root)));
            return Ok(offers.collect::<Result<Vec<_>, _>>()?.concat());
        }
        if only.is_none()
            && !self
                .reader
                .holders()
                .iter()
                .any(|holder| holder.source.can_list())
        {
            return Err(self.refusal.clone().unwrap_or_else(|| {
                Error::usage("a gateway has no list of snapshots")
                    .with_hint("name the snapshot by its whole CID")
            }));
        }
        self.gather(session, |source, _| source.offers(only))
    }

    /// Joins the offers that `ask` returns for each holder and its node. The first holder of a snapshot describes it.
    pub(super) fn gather(
        &self,
        session: &Session,
        mut ask: impl FnMut(&Source, Option<&str>) -> Result<Vec<Offer>, CopyError>,
    ) -> Result<Vec<Offer>, Error> {
        let answers = self.reader.holders().iter().zip(&self.nodes).map(
            |(holder, node)| -> Result<_, Error> {
                let mut offers = ask(&holder.source, node.as_deref())?;
                offers.retain(|offer| node.as_ref().is_none_or(|node| offer.owner == *node));
                Ok(offers)
            },
        );
        let mut all: Vec<Offer> = Vec::new();
        for offers in unless_all_fail(session, answers)? {
            let known: HashSet<Cid> = all.iter().map(|offer| offer.root).collect();
            all.extend(
                offers
                    .into_iter()
                    .filter(|offer| !known.contains(&offer.root)),
            );
        }
        Ok(all)
    }

    pub(super) fn survey(&self, session: &Session, offers: &[Offer]) -> Result<Found, Error> {
        let step = session.step("listing");
        let survey = recovery::survey(&self.reader, offers, &self.identities, &|root| {
            self.kept_capsule(root)
        });
        drop(step);
        let skipped = self.report_skipped()?;
        let mut unlisted_owners = Vec::new();
        for (holder, node) in self.reader.holders().iter().zip(&self.nodes) {
            if let Source::Packs(packs) = &holder.source {
                let counts = |owner: &&String| node.as_ref().is_none_or(|node| node == *owner);
                unlisted_owners.extend(
                    packs
                        .finder()
                        .closed_folders()
                        .iter()
                        .filter(counts)
                        .cloned(),
                );
            }
        }
        Ok(Found {
            survey: survey?,
            skipped,
            unlisted_owners,
        })
    }
}

impl Found {
    /// Calls `work` with a temporary store that lists the readable snapshots, and has no blocks.
    pub(crate) fn with_catalog<T>(
        &self,
        work: impl FnOnce(&Store) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let directory = tempfile::Builder::new().prefix("souverain-").tempdir()?;
        let store = Store::open(directory.path(), "list a holder")?;
        recovery::list(&store, &Vec::from_iter(&self.survey.readable))?;
        work(&store)
    }

    /// Says which copies cannot be read, and which are suspicious. Fails if the keys decrypt none.
    pub(crate) fn explain(&self, session: &Session) -> Result<(), Error> {
        let survey = &self.survey;
        if survey.foreign > 0 {
            let foreign = snapshots(survey.foreign);
            session.note(format!(
                "this identity cannot decrypt {foreign} for other recipients"
            ));
        }
        if !survey.erasable.is_empty() {
            session.note(format!(
                "the keys of {} stayed in the old home, as they do in erasable mode",
                snapshots(survey.erasable.len())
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
        match survey.readable.is_empty() {
            true => Err(nothing_found(self)),
            false => Ok(()),
        }
    }

    fn warn_of_several_nodes(&self, session: &Session) -> Result<(), Error> {
        let owners = self.owners();
        if owners.len() < 2 {
            return Ok(());
        }
        let text = format!(
            "the snapshots are from {} nodes, and anyone who can write to the holder can add one; choose yours with `--node`: {}",
            owners.len(),
            Printable(&owners.join(", "))
        );
        session.caution("several-nodes", text)
    }

    fn owners(&self) -> Vec<&str> {
        let readable = self.survey.readable.iter();
        let owners: BTreeSet<&str> = readable.map(|one| one.offer.owner.as_str()).collect();
        Vec::from_iter(owners)
    }

    /// Returns the node whose copies were found. Fails if there are several: anyone who can write to the holder can add one.
    pub(crate) fn owner(&self) -> Result<&str, Error> {
        match self.owners()[..] {
            [owner] => Ok(owner),
            ref owners => Err(Error::failed(format!(
                "the holder has snapshots of {} nodes for this identity",
                owners.len()
            ))
            .with_hint(format!(
                "choose one with `--node`: {}",
                Printable(&owners.join(", "))
            ))),
        }
    }
}

fn nothing_found(
    Found {
        survey,
        skipped,
        unlisted_owners,
    }: &Found,
) -> Error {
    if !survey.damaged.is_empty() {
        let cause = skipped.iter().find(|one| !one.file.is_empty());
        let cause = cause.map(|cause| format!(": {cause}")).unwrap_or_default();
        return Error::unverified(format!(
            "the holder has no undamaged snapshot for this identity{cause}"
        ))
        .with_code(ErrorCode::Damaged)
        .with_hint(OTHER_HOLDER);
    }
    let is_gap = |one: &&Skipped| one.file.is_empty() || !unlisted_owners.is_empty();
    if let Some(gap) = skipped
        .iter()
        .find(is_gap)
        .filter(|_| survey.foreign + survey.erasable.len() == 0)
    {
        return Error::failed(format!("cannot tell whether the holder has snapshots: {gap}")).with_hint(
            "use credentials or a user with this permission, and pass the whole address of `souverain copy add`, with its prefix",
        );
    }
    match survey.foreign + survey.erasable.len() {
            0 => Error::failed("found no snapshot at the holder").with_code(ErrorCode::NoSuchSnapshot).with_hint(
                "pass the whole address of `souverain copy add`, with its prefix; without a CID and `--node`, `souverain list --from PLACE` lists all snapshots; if only the records are lost, `souverain car import FOLDER/packs/*.car` reads the packs",
            ),
            _ => Error::failed("this identity decrypts no snapshot at the holder").with_code(ErrorCode::WrongKey)
                .with_hint("pass the identity of a recipient of the snapshots, with `-i FILE`"),
        }
}
