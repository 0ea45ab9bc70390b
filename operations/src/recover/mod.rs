//! Lists and restores the snapshots at a holder without a home, or makes a new home from them.

mod from;
mod list;
mod new_home;
mod restore;

use std::{collections::BTreeSet, ffi::OsString, path::PathBuf};

use holders::{
    copies::packs::Skipped,
    recovery::{Source, Survey},
};
use snapshot::keys::Identities;
use store::Store;

use crate::{
    Error, Session,
    input::SnapshotRef,
    restore::{Planned, Settings},
    text::Printable,
};

pub use self::{
    from::FromOptions,
    list::{SkippedFile, Snapshot, Unreadable},
    new_home::{NewHomeOptions, RecoveredHome},
};

const OTHER_HOLDER: &str =
    "run the same command with `--from` another holder, which then sends only what is missing";

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Snapshot to restore: a CID, a tag, `latest:SOURCE`, … [default: latest]
    #[arg(value_name = "CID", requires = "into")]
    pub snapshot: Option<SnapshotRef>,
    #[command(flatten)]
    pub from: FromOptions,
    /// Use only the copies of the node with this peer id
    #[arg(long, value_name = "PEER")]
    pub node: Option<String>,
    /// Restore a snapshot to this directory or database, as `souverain import` does
    #[arg(long, value_name = "[SOURCE=]TARGET", conflicts_with = "new_home")]
    pub into: Vec<OsString>,
    /// Keep the encrypted blocks here until they are restored [default: ~/.cache/souverain]
    #[arg(long, value_name = "DIR", requires = "into")]
    pub cache: Option<PathBuf>,
    #[command(flatten)]
    pub home: NewHomeOptions,
    #[command(flatten)]
    pub restore: Settings,
}

#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// The copies that cannot be recovered. This comes first, also if there are none.
    Unreadable(&'a Unreadable<'a>),
    /// A snapshot that is listed, chosen for the restore, or complete in the new home.
    Snapshot(&'a Snapshot<'a>),
    Recovered(&'a RecoveredHome<'a>),
}

type OnEvent<'a> = dyn FnMut(Event<'_>) -> Result<(), Error> + 'a;

/// Restores a snapshot if there are targets, makes a new home if the options say so, and otherwise lists the snapshots.
///
/// `finish` gets the restore, usually to call [`Planned::apply`]. If it succeeds, the fetched blocks are deleted.
pub fn run(
    session: &Session,
    options: &Options,
    on_event: &mut dyn FnMut(Event<'_>) -> Result<(), Error>,
    finish: impl FnOnce(Planned<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    if !options.restore.keys.is_any_given() {
        return Err(Error::usage("no identity was passed")
            .with_hint("pass your copy of the lost home's identity: `-i identity.txt`"));
    }
    if !options.into.is_empty() {
        return options.restore(session, on_event, finish);
    }
    if options.restore.is_any_given() {
        return Err(Error::usage("an option for restoring needs a target")
            .with_hint("pass `--into TARGET`; without it and `--new-home`, nothing is written"));
    }
    match options.home.new_home {
        true => session.logged(|| options.make_home(session, on_event)),
        false => options.list(session, on_event),
    }
}

/// Holder, and what it has for the identities.
struct Found {
    source: Source,
    identities: Identities,
    survey: Survey,
    /// Temporary store with the roots and manifests.
    manifests: Store,
    _directory: tempfile::TempDir,
}

impl Found {
    /// Returns the node whose copies were found. Fails if there are several: anyone who can write to the holder can add one.
    fn owner(&self) -> Result<&str, Error> {
        let readable = self.survey.readable.iter();
        let owners: BTreeSet<&str> = readable.map(|one| one.offer.owner.as_str()).collect();
        match Vec::from_iter(owners)[..] {
            [owner] => Ok(owner),
            ref owners => Err(Error::failed(format!(
                "the holder has snapshots of {} nodes for this identity",
                owners.len()
            ))
            .with_hint(format!(
                "choose the lost one with `--node`: {}",
                Printable(&owners.join(", "))
            ))),
        }
    }
}

impl Options {
    /// Connects to the holder, and reads its manifests. Fails if the identities decrypt none.
    fn find(&self, session: &Session, on_event: &mut OnEvent<'_>) -> Result<Found, Error> {
        let identities = self.restore.keys.load(None, &session.reporter)?;
        let mut source = self.from.open(session, &identities)?;
        let only = match &self.snapshot {
            Some(SnapshotRef::Cid(root)) => Some(root),
            _ => None,
        };
        let mut offers = source.offers(only)?;
        offers.retain(|offer| self.node.as_ref().is_none_or(|node| offer.owner == *node));
        let directory = tempfile::Builder::new().prefix("souverain-").tempdir()?;
        let manifests = Store::open(directory.path(), "recover")?;
        let step = session.step("listing");
        let survey = source.survey(offers, &identities, &manifests, &session.progress);
        drop(step);
        session.progress.reset();
        let skipped = list::report_skipped(session, &mut source)?;
        let survey = survey?;
        list::explain_others(session, &survey, &skipped, on_event)?;
        if survey.readable.is_empty() {
            return Err(nothing_found(&survey, &skipped, &source));
        }
        Ok(Found {
            source,
            identities,
            survey,
            manifests,
            _directory: directory,
        })
    }
}

fn nothing_found(survey: &Survey, skipped: &[Skipped], source: &Source) -> Error {
    if !survey.damaged.is_empty() {
        let cause = skipped.iter().find(|one| !one.file.is_empty());
        let cause = cause.map(|cause| format!(": {cause}")).unwrap_or_default();
        return Error::unverified(format!(
            "the holder has no undamaged snapshot for this identity{cause}"
        ))
        .with_hint(OTHER_HOLDER);
    }
    let is_gap = |one: &&Skipped| one.file.is_empty() || !source.unlisted_owners().is_empty();
    if let Some(gap) = skipped
        .iter()
        .find(is_gap)
        .filter(|_| survey.foreign + survey.erasable == 0)
    {
        return Error::failed(format!("cannot tell whether the holder has snapshots: {gap}")).with_hint(
            "use credentials or a user with this permission, and pass the whole address of `souverain copy add`, with its prefix",
        );
    }
    match survey.foreign + survey.erasable {
            0 => Error::failed("found no snapshot at the holder").with_hint(
                "pass the whole address of `souverain copy add`, with its prefix; without a CID and `--node`, this command lists all snapshots; if only the records are lost, `souverain car import FOLDER/packs/*.car` reads the packs",
            ),
            _ => Error::failed("this identity decrypts no snapshot at the holder")
                .with_hint("pass the identity of a recipient of the snapshots"),
        }
}
