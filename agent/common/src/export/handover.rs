//! Hands a divided database to the workers of other servers.
//!
//! A worker reads the map and opens the files itself. It refuses to help if they differ from those of the leader.

use std::{collections::BTreeSet, fs};

use delivery::{OrphanCheck, roster::Roster};
use owners::tenant::{Division, FrameReader, FrameWriter, Tree};
use serde::{Deserialize, Serialize};
use snapshot::home::Home;

use super::{
    Digest, Divided, Options, binding::Bindings, divided::Shares, mounts::MountSample,
    strays::Findings, tenant_files,
};
use crate::{Error, Session};

/// Size in bytes of the shared tables and large objects from which a round is not shared. Each worker would need them all.
const COMMON_LEN_MAX: u64 = 1 << 30;

/// First frame of a divided database.
#[derive(Serialize, Deserialize)]
pub struct HandoverHead {
    ids: Vec<String>,
    /// Identity of the database whose map names the uploads.
    identity: Vec<u8>,
    orphan_check: Option<OrphanCheck>,
    mounts: Vec<MountSample>,
    /// See [`Divided::digest`].
    digest: Digest,
}

/// Findings of a worker that the warnings about the whole round need.
#[derive(Serialize, Deserialize)]
pub struct WorkerFindings {
    unused_patterns: BTreeSet<String>,
    doubts: super::strays::Doubts,
}

impl<'a> Divided<'a> {
    /// Returns the positions of the tenants that a worker can export. With `is_prepared`, a command has prepared the sources on this machine.
    pub fn portable(&self, is_prepared: bool) -> BTreeSet<usize> {
        let is_local = |tree: &Tree<'_>| {
            matches!(tree, Tree::Stored(_)) || (is_prepared && matches!(tree, Tree::Live(..)))
        };
        let ids = match &self.shares {
            _ if self.options.tenant.from.is_some() || self.trees.iter().any(is_local) => {
                BTreeSet::new()
            }
            Shares::Rows(division) if division.common_len() <= COMMON_LEN_MAX => {
                self.bindings.admitted(None)
            }
            Shares::Databases(databases)
                if !is_prepared
                    && self
                        .options
                        .sources
                        .iter()
                        .any(|one| connectors::is_remote(one)) =>
            {
                self.bindings.admitted(Some(&databases.name()))
            }
            _ => BTreeSet::new(),
        };
        (0..self.ids.len())
            .filter(|&at| ids.contains(self.ids[at].as_str()))
            .collect()
    }

    /// Writes all that [`Options::with_received`] needs.
    pub fn send(&self, frames: &mut dyn FrameWriter) -> Result<(), Error> {
        let sample = |tree: &Tree<'_>| match tree {
            Tree::Live(root, _) => Some(MountSample::take(root)),
            _ => None,
        };
        frames.write_value(&HandoverHead {
            ids: self.ids.to_vec(),
            identity: self.identity.clone(),
            orphan_check: self.orphan_check,
            mounts: self.trees.iter().filter_map(sample).collect(),
            digest: self.digest(),
        })?;
        frames.write_value(&self.claims)?;
        frames.write_value(&self.strays.arrivals)?;
        if let Shares::Rows(division) = &self.shares {
            division.send(frames)?;
        }
        Ok(())
    }

    pub fn share_len(&self, position: usize) -> u64 {
        self.division()
            .map_or(0, |division| division.share_len(position))
    }

    pub fn send_share(&self, position: usize, frames: &mut dyn FrameWriter) -> Result<(), Error> {
        Ok(self
            .division()
            .map_or(Ok(()), |division| division.send_share(position, frames))?)
    }

    /// Fails unless the share is that of the tenant with this id.
    pub fn receive_share(
        &self,
        position: usize,
        id: &str,
        frames: &mut dyn FrameReader,
    ) -> Result<(), Error> {
        if self.ids.get(position).is_none_or(|known| known != id) {
            return Err(Error::failed(
                "the id of a tenant has changed during the run",
            ));
        }
        Ok(self.division().map_or(Ok(()), |division| {
            division.receive_share(position, id, frames)
        })?)
    }

    /// Fails if tenants with schemas need a table that has not come. Unlike a failed export, this adds nothing to a log.
    pub fn try_share(&self, session: &Session, position: usize) -> Result<(), Error> {
        if let Some(division) = self.division().filter(|one| one.has_schemas()) {
            division.select(position, &session.progress)?;
        }
        Ok(())
    }

    pub fn take_findings(&self) -> WorkerFindings {
        WorkerFindings {
            unused_patterns: self.source_options.files.exclude.unused(),
            doubts: std::mem::take(&mut *self.strays.doubts()),
        }
    }

    pub fn add_findings(&self, findings: WorkerFindings) {
        self.source_options
            .files
            .exclude
            .keep_unused(&findings.unused_patterns);
        self.strays.doubts().extend(findings.doubts);
    }

    fn division(&self) -> Option<&Division<'a>> {
        match &self.shares {
            Shares::Rows(division) => Some(division),
            Shares::Databases(_) => None,
        }
    }

    /// Hashes all that a worker has not received, but found by itself.
    fn digest(&self) -> Digest {
        let rows = match &self.shares {
            Shares::Rows(division) => Digest::of(&(
                division.description(),
                Digest::of_request(division.request()),
            )),
            Shares::Databases(databases) => Digest::of(&(
                databases.name(),
                Vec::from_iter(databases.requests.iter().map(Digest::of_request)),
            )),
        };
        let exclusions = self
            .options
            .selection
            .exclude_from
            .iter()
            .map(|file| fs::read(file).ok());
        Digest::of(&(rows, self.trees.len(), Vec::from_iter(exclusions)))
    }
}

impl Options {
    /// Calls `f` with the database that the leader of a round has divided. It has no shares yet.
    pub fn with_received<T>(
        &self,
        session: &Session,
        home: &Home,
        frames: &mut dyn FrameReader,
        f: impl FnOnce(&Divided<'_>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let tenant = &self.tenant;
        let head: HandoverHead = frames.read_value()?;
        if let Some(root) = head.mounts.iter().find_map(MountSample::missing) {
            return Err(Error::failed(format!(
                "{} is not the same directory as on the leading server",
                root.display()
            ))
            .with_hint("mount the same volume on all servers, or keep the uploads in a bucket"));
        }
        let claims = frames.read_value()?;
        let mut strays = Findings::default();
        strays.arrivals = frames.read_value()?;
        let source_options = &self.source_options(session, Some(home))?;
        let (request, _) = tenant.request_for(session, &head.identity, source_options)?;
        let uploads = tenant_files::uploads(&request.map, None)?;
        let trees = tenant.open_trees(&self.sources, &uploads, source_options)?;
        // The leader has compared the tenants with their rows, and offers only those that it has admitted.
        let bindings = Bindings::of(session, Roster::open(home.path())?, self, Vec::new())?;
        let shares = if let Some(pattern) = self.database_pattern() {
            let databases =
                self.databases(session, pattern, &head.ids, source_options, Vec::new())?;
            Shares::Databases(databases)
        } else {
            Shares::Rows(Box::new(Division::receive(
                frames,
                request,
                tenant.each(),
                |engine| connectors::of(engine).ok()?.syntax(),
            )?))
        };
        let divided = Divided {
            options: self.for_one_tenant(),
            accepted_losses: self.one_time.accepted_losses(),
            identity: head.identity,
            ids: &head.ids,
            bindings: &bindings,
            shares,
            trees: &trees,
            claims,
            source_options,
            foreign: Vec::new(),
            orphan_check: head.orphan_check,
            strays,
        };
        if divided.digest() != head.digest {
            return Err(Error::failed(
                "the map or the source differs from that of the leading server",
            ));
        }
        f(&divided)
    }
}
