//! `souverain recover`: lists and restores the snapshots at a holder without a home, or makes a new home from them.

mod from;
mod list;
mod new_home;
mod restore;

use std::{collections::BTreeSet, ffi::OsString, path::PathBuf};

use holders::{
    copies::packs::Skipped,
    recovery::{Source, Survey},
};
use operations::{Error, input::SnapshotRef, text::Printable};
use snapshot::keys::Identities;
use store::Store;

use self::{from::FromOptions, new_home::NewHomeOptions};
use super::import::RestoreOptions;
use crate::context::Context;

const OTHER_HOLDER: &str =
    "run the same command with `--from` another holder, which then sends only what is missing";

/// Get your data back from a holder, after the home was lost
///
/// Needs only your identity. Without --into and --new-home, this lists the snapshots that the holder has for it. Anyone can
/// encrypt to a public key, so a holder could add a forged snapshot: check the nodes and times in that list. After an
/// interruption, run the same command again.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain recover --from s3://bucket/backups -i identity.txt\n  \
    souverain recover --from /mnt/disk -i identity.txt --into ./restored\n  \
    souverain recover --from /ip4/192.0.2.7/tcp/4001/p2p/12D3… -i identity.txt --new-home")]
pub(crate) struct Args {
    /// Snapshot to restore: a CID, a tag, `latest:SOURCE`, … [default: latest]
    #[arg(value_name = "CID", requires = "into")]
    snapshot: Option<SnapshotRef>,
    #[command(flatten)]
    from: FromOptions,
    /// Use only the copies of the node with this peer id
    #[arg(long, value_name = "PEER")]
    node: Option<String>,
    /// Restore a snapshot to this directory or database, as `souverain import` does
    #[arg(long, value_name = "[SOURCE=]TARGET", conflicts_with = "new_home")]
    into: Vec<OsString>,
    /// Keep the encrypted blocks here until they are restored [default: ~/.cache/souverain]
    #[arg(long, value_name = "DIR", requires = "into")]
    cache: Option<PathBuf>,
    #[command(flatten)]
    home: NewHomeOptions,
    #[command(flatten)]
    restore: RestoreOptions,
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

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        if !self.restore.keys.is_any_given() {
            return Err(Error::usage("no identity was passed")
                .with_hint("pass your copy of the lost home's identity: `-i identity.txt`"));
        }
        if !self.into.is_empty() {
            return self.restore(context);
        }
        if self.restore.is_any_given() {
            return Err(
                Error::usage("an option for restoring needs a target").with_hint(
                    "pass `--into TARGET`; without it and `--new-home`, nothing is written",
                ),
            );
        }
        match self.home.new_home {
            true => self.make_home(context),
            false => self.list(context),
        }
    }

    /// Connects to the holder, and reads its manifests. Fails if the identities decrypt none.
    fn find(&self, context: &Context) -> Result<Found, Error> {
        let identities = self.restore.keys.load(None, &context.reporter)?;
        let mut source = self.from.open(context, &identities)?;
        let only = match &self.snapshot {
            Some(SnapshotRef::Cid(root)) => Some(root),
            _ => None,
        };
        let mut offers = source.offers(only)?;
        offers.retain(|offer| self.node.as_ref().is_none_or(|node| offer.owner == *node));
        let directory = tempfile::Builder::new().prefix("souverain-").tempdir()?;
        let manifests = Store::open(directory.path(), "recover")?;
        let bar = context.step("listing");
        let survey = source.survey(offers, &identities, &manifests, &context.progress);
        drop(bar);
        context.progress.reset();
        let skipped = list::report_skipped(context, &mut source)?;
        let survey = survey?;
        list::explain_others(context, &survey, &skipped)?;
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
