//! A Kubo node as a holder.
//!
//! Kubo reports a pin even if its blocks are lost or damaged. So the home remembers the blocks that failed a check, and
//! reads them again in each copy and check of a snapshot that contains them.

use std::{
    collections::{BTreeSet, HashSet},
    hash::{BuildHasher, RandomState},
    path::PathBuf,
};

use cid::Cid;
use snapshot::clock;
use store::Store;

use super::{IN_CLEAR, PinHolder, blocks_of, credentials, failed, unless_not_pinned};
use crate::{
    copies::{Caller, Copied, CopyError, Depth, Holder, Settings, Verdict},
    holder::settings::{read_json, write_json},
    kubo::{Endpoint, Kubo, KuboError},
    meter::Meter,
    pull::PullReport,
};

/// Number of blocks of each snapshot that a sample reads.
const SAMPLE_SIZE: usize = 4;

pub struct KuboHolder<'a> {
    caller: Caller<'a>,
    kubo: Kubo,
    warning: Option<&'static str>,
    /// File with the CIDs of the blocks that failed a check; `None` for an unnamed holder, which trusts the pins of Kubo.
    bad_blocks: Option<PathBuf>,
}

impl<'a> KuboHolder<'a> {
    /// Uses a Kubo node that is no holder of the home.
    #[must_use]
    pub fn unnamed(caller: Caller<'a>, kubo: Kubo) -> Self {
        Self {
            caller,
            kubo,
            warning: None,
            bad_blocks: None,
        }
    }

    pub(in crate::copies) fn connect(
        caller: Caller<'a>,
        settings: &Settings,
        endpoint: &Endpoint,
    ) -> Result<Self, CopyError> {
        let credentials =
            credentials(caller.environment, &settings.options, "SOUVERAIN_KUBO_AUTH")?;
        let warning = (credentials.is_some() && endpoint.is_in_clear()).then_some(IN_CLEAR);
        // Publishing counts the bytes itself.
        let limit = Meter::new(
            settings.options.limit.as_deref(),
            &caller.progress.uncounted(),
        )?;
        let kubo = Kubo::connect(endpoint, credentials, caller.progress.stop.clone());
        let directory = settings.directory(caller.home.path());
        Ok(Self {
            caller,
            kubo: kubo.map_err(failed)?.limited(limit),
            warning,
            bad_blocks: Some(directory.join("bad-blocks.json")),
        })
    }

    /// Like [`Holder::fetch`], but returns the whole report.
    pub fn pull(&self, root: &Cid, into: &Store) -> Result<PullReport, CopyError> {
        let report = self
            .kubo
            .fetch(into, root, &clock::now_text(), self.caller.progress);
        report.map_err(failed)
    }

    fn known_bad(&self) -> Result<BTreeSet<Cid>, CopyError> {
        let texts = self.bad_blocks.as_deref().map(read_json).transpose()?;
        let texts: Vec<String> = texts.flatten().unwrap_or_default();
        Ok(texts.iter().flat_map(|text| text.parse()).collect())
    }

    /// Reads blocks from Kubo, and updates the known bad ones.
    fn read_back(&self, blocks: Vec<Cid>, bad: &mut BTreeSet<Cid>) -> Result<(), CopyError> {
        let before = bad.clone();
        for cid in &blocks {
            bad.remove(cid);
        }
        bad.extend(self.kubo.bad_blocks(blocks).map_err(failed)?);
        let Some(path) = self.bad_blocks.as_ref().filter(|_| *bad != before) else {
            return Ok(());
        };
        let texts: Vec<String> = bad.iter().map(ToString::to_string).collect();
        write_json(path, &texts)
    }
}

impl Holder for KuboHolder<'_> {
    fn test(&mut self) -> Result<Vec<String>, CopyError> {
        self.pins()?;
        // Tests the permission for checks, with a block that does not exist.
        let absent = protocol::block::raw_cid(&[0; 32]);
        self.kubo.bad_blocks(vec![absent]).map_err(failed)?;
        Ok(self.warning.map(str::to_owned).into_iter().collect())
    }

    fn copy(&mut self, root: &Cid) -> Result<Copied, CopyError> {
        let Caller { home, progress, .. } = self.caller;
        let store = Store::open_read(home.path(), "copy")?;
        let _held = store.hold(root);
        let sent = match self.kubo.publish(&store, root, &home.peer_id(), progress) {
            sent if self.bad_blocks.is_none() => sent,
            Ok(sent) if !sent.was_pinned => Ok(sent),
            // Pins of this or an earlier snapshot may have lost blocks.
            Ok(_) | Err(KuboError::Incomplete { .. }) => {
                self.kubo.complete(&store, root, &home.peer_id(), progress)
            }
            Err(error) => Err(error),
        };
        let sent = sent.map_err(failed)?;
        let mut bad = self.known_bad()?;
        if !bad.is_empty() {
            let mut suspects = blocks_of(&self.caller, &store, root)?;
            suspects.retain(|cid| bad.contains(cid));
            self.read_back(suspects.clone(), &mut bad)?;
            // Kubo does not replace a block that it has.
            if let Some(cid) = suspects.into_iter().find(|cid| bad.contains(cid)) {
                return Err(failed(KuboError::Damaged { cid }));
            }
        }
        Ok(Copied {
            blocks: sent.blocks,
            bytes: sent.bytes,
            was_pinned: sent.was_pinned,
            ..Copied::default()
        })
    }

    fn check(&mut self, roots: &[Cid], depth: Depth) -> Result<Vec<Verdict>, CopyError> {
        let store = Store::open_read(self.caller.home.path(), "copy")?;
        let (mut bad, mut read) = (self.known_bad()?, HashSet::new());
        let mut verdicts = Vec::new();
        for root in roots {
            if !self.kubo.is_pinned(root).map_err(failed)? {
                verdicts.push(Verdict::Failed("Kubo has no pin for it".to_owned()));
                continue;
            }
            let mut blocks = blocks_of(&self.caller, &store, root)?;
            // The key of the hash is random, so this shuffles the blocks.
            let order = RandomState::new();
            blocks.sort_by_cached_key(|cid| order.hash_one(cid));
            let chosen = blocks.iter().enumerate().filter(|(place, cid)| {
                depth == Depth::All || *place < SAMPLE_SIZE || bad.contains(cid)
            });
            let chosen = chosen.map(|(_, cid)| *cid).filter(|cid| read.insert(*cid));
            self.read_back(chosen.collect(), &mut bad)?;
            verdicts.push(match blocks.into_iter().find(|cid| bad.contains(cid)) {
                Some(cid) => Verdict::Failed(CopyError::Missing(cid).to_string()),
                None => Verdict::Intact { kept_until: None },
            });
        }
        Ok(verdicts)
    }

    fn fetch(&mut self, root: &Cid, into: &Store) -> Result<u64, CopyError> {
        let report = self.pull(root, into);
        self.caller.stop_if_interrupted()?;
        Ok(report?.blocks)
    }

    fn release(&mut self, root: &Cid, _entry: u64) -> Result<(), CopyError> {
        self.unpin(root).or_else(unless_not_pinned)
    }
}

impl PinHolder for KuboHolder<'_> {
    fn pins(&self) -> Result<Vec<Cid>, CopyError> {
        self.kubo.pins(&self.caller.home.peer_id()).map_err(failed)
    }

    fn unpin(&self, root: &Cid) -> Result<(), CopyError> {
        self.kubo
            .unpin(root, &self.caller.home.peer_id())
            .map_err(failed)
    }
}
