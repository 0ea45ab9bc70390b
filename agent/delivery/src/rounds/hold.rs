//! Collects the evidence about the log of rounds of a restored server, and asks the guard.
//!
//! Each node returns both logs at once, so the log waits as long as a restored tenant does, unless the holders show that it is
//! complete. Each directory of tenants has a spare copy, for a restore of the server's home alone.

use std::path::PathBuf;

use protocol::log::{
    checkpoint::UnverifiedCheckpoint,
    guard::{Consent, Evidence, Signing, guard},
};
use tlog::{OwnLog, OwnPolicy, hosted, now_ms};

use super::{Replica, RoundLog, intent, returning, witness};
use crate::{
    DeliveryError, files,
    format::round::Part,
    homes,
    pause::Pause,
    roster::{StopKind, Tenant},
};

/// Directory among the homes of the tenants with the spare copies.
pub const SPARES: &str = ".rounds";

/// Reason for which the server signs no round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Hold {
    #[error(
        "the log of rounds waits until the restore is confirmed for each tenant; see `souverain tenant confirm-restore`"
    )]
    Restored,
    #[error("the log of rounds waits until the nodes of half of the tenants have synced")]
    FewNodes,
    #[error("the log of rounds waits up to 5 minutes for a node that has begun to sync")]
    Returning,
    #[error(
        "the log of rounds waits for each node, because the directories and buckets of the plans do not show that it is complete; see `souverain tenant confirm-restore`"
    )]
    MayBeBehind,
    #[error(
        "the log of rounds lacks entries that it has signed; let a node of a tenant sync, or begin a new log with `souverain tenant confirm-restore --force`"
    )]
    Behind,
    #[error("the log of rounds has two histories; the next run begins a new one")]
    Forked,
    #[error("a new log of rounds has begun during this run; the next run signs a round in it")]
    Replaced,
}

impl RoundLog {
    /// Returns true from a restore until the next round.
    pub fn is_paused(&self) -> Result<bool, DeliveryError> {
        let path = self.path();
        Ok(hosted::is_paused(path)? || hosted::is_copied(path)? || hosted::is_overwritten(path))
    }

    /// Takes what another holder of the log shows: a later checkpoint, entries, or a fork. Only signatures of the log count.
    /// Returns the index of the first entry that the log lacks.
    pub fn take_back(&self, part: &Part) -> Result<u64, DeliveryError> {
        let size = self.reader()?.head().size;
        let _lock = (size_of(&part.checkpoint) > size)
            .then(|| self.lock())
            .transpose()?;
        self.take_locked(part)
    }

    /// Takes the rounds that the directories and buckets of the server have got after its state.
    pub fn take_announced(&self) -> Result<(), DeliveryError> {
        let _lock = self.lock()?;
        self.take_announced_locked()
    }

    /// Returns the reason for which the log cannot continue.
    pub fn hold<'a>(
        &self,
        tenants: impl IntoIterator<Item = &'a Tenant>,
    ) -> Result<Option<Hold>, DeliveryError> {
        let mut seen = Vec::new();
        let mut consent = Consent::Given;
        seen.extend(self.replica().fork()?.map(|_| Evidence::Fork(Hold::Forked)));
        let is_paused = self.is_paused()?;
        if is_paused {
            let tenants = Vec::from_iter(tenants);
            consent = Consent::given_if(all_confirmed(tenants.iter().copied()));
            if consent == Consent::Given {
                seen.extend(self.awaited_nodes(&tenants)?.map(Evidence::Open));
            }
        }
        seen.push(Evidence::Size(self.later_size()?, Hold::Behind));
        seen.extend(
            (is_paused && returning::is_any(self)).then_some(Evidence::Open(Hold::Returning)),
        );

        Ok(match guard(self.reader()?.head().size, seen, consent) {
            Signing::Clear => None,
            Signing::Behind(_) if consent == Consent::Missing => Some(Hold::Restored),
            Signing::Behind(holds) => holds.first().copied(),
            Signing::Forked(hold) => Some(hold),
        })
    }

    /// Moves the log aside, and begins another with the same witnesses. Each tenant is warned of that.
    pub fn replace(self, session: [u8; 16]) -> Result<Self, DeliveryError> {
        let lock = self.lock()?;
        let name = self.origin().rsplit('/').next().unwrap_or_default();
        let former = files::path(self.server(), "former-rounds").join(name);
        if !former.exists() {
            files::make_parents(&former)
                .and_then(|()| system::files::rename(self.path(), &former))
                .map_err(DeliveryError::io("move", self.path()))?;
        }
        drop(lock);
        let new = Self::open_or_create(self.server(), session)?;
        if let Ok(Some(policy)) = OwnPolicy::read_home(&former) {
            policy.write(new.path()).map_err(tlog::LogError::Policy)?;
        }
        Ok(new)
    }

    /// Returns a reason if a restored tenant can have rounds that the log lacks.
    fn awaited_nodes(&self, tenants: &[&Tenant]) -> Result<Option<Hold>, DeliveryError> {
        let restored: Vec<_> = tenants.iter().filter(|one| is_restored(one)).collect();
        if restored.is_empty() {
            return Ok(None);
        }
        // Nodes expose holders that have missed rounds, or have gone back too: the log is then longer than announced.
        let has_nodes = |one: &Tenant| one.nodes > 0 && !one.has_left;
        let silent = restored.iter().filter(|one| has_nodes(one)).count();
        if 2 * silent > tenants.iter().filter(|one| has_nodes(one)).count() {
            return Ok(Some(Hold::FewNodes));
        }
        let is_complete = intent::announced(self) == Some(self.reader()?.head().size);
        Ok((!is_complete).then_some(Hold::MayBeBehind))
    }

    fn take_announced_locked(&self) -> Result<(), DeliveryError> {
        for end in intent::ends(self)? {
            if size_of(&end.checkpoint) > self.reader()?.head().size {
                self.take_locked(&end)?;
            }
        }
        Ok(())
    }

    fn take_locked(&self, part: &Part) -> Result<u64, DeliveryError> {
        let log = self.reader()?;
        let is_later = size_of(&part.checkpoint) > log.head().size;
        if is_later
            && size_of(&part.checkpoint) > self.later_size()?
            && let Ok(checkpoint) = UnverifiedCheckpoint::parse(&part.checkpoint)
            && tlog::key_history(&log)?.verify(&checkpoint).is_ok()
        {
            hosted::pause(self.path())?;
            files::write(&self.later_file(), &part.checkpoint)?;
        }
        // A cosignature rewrites the checkpoint, whose times are the only sign of such a restore.
        if hosted::is_overwritten(self.path()) {
            hosted::pause(self.path())?;
        }
        let wanted = self.replica().take(part)?;
        // The returned entries can have changed the key.
        if is_later && wanted > log.head().size {
            hosted::pause(self.path())?;
        }
        Ok(wanted)
    }

    fn later_size(&self) -> Result<u64, DeliveryError> {
        Ok(size_of(
            &files::read(&self.later_file())?.unwrap_or_default(),
        ))
    }

    fn later_file(&self) -> PathBuf {
        self.path().join("later")
    }

    pub(super) fn spares(&self, directories: &[PathBuf]) -> Vec<Replica> {
        // A mount point without its disk must stay empty. A shared state is only restored as a whole.
        let mounted = directories
            .iter()
            .filter(|one| store::backing::of(one).is_none() && !homes::is_bare(one));
        mounted
            .filter_map(|one| Replica::in_home(&one.join(SPARES), self.origin()).ok())
            .collect()
    }
}

/// Ends the pause of a locked log, unless it must still wait.
pub(super) fn check(
    log: &RoundLog,
    tenants: &[Tenant],
    directories: &[PathBuf],
    session: [u8; 16],
) -> Result<Option<Hold>, DeliveryError> {
    for spare in log.spares(directories) {
        let own = log.replica();
        if let Err(error) = spare.exchange(|part| own.answer_after(&part, log.take_locked(&part)?))
        {
            tracing::info!(%error, "cannot read a spare copy of the log of rounds");
        }
    }
    // A disk that was reset to a snapshot looks like the original.
    let mut served = tenants
        .iter()
        .filter(|one| one.has_key && !one.has_left && !one.is_suspended)
        .peekable();
    if served.peek().is_some() && served.all(is_restored) {
        hosted::pause(log.path())?;
    }
    if log.is_paused()? {
        // A server with a successor is never confirmed, and stays as it is.
        if all_confirmed(tenants) {
            log.take_announced_locked()?;
        }
        witness::consult(log, &|part| log.take_locked(part))?;
    }
    let hold = log.hold(tenants)?;
    if hold.is_none() && log.is_paused()? {
        OwnLog::new(&log.home()?, session)
            .announced_by(log)
            .resume(now_ms(), &[])?;
        returning::forget_all(log)?;
    }
    Ok(hold)
}

pub(super) fn update_spares(log: &RoundLog, directories: &[PathBuf]) {
    let own = log.replica();
    for spare in log.spares(directories) {
        if let Err(error) = spare.exchange(|part| own.answer_after(&part, own.size()?)) {
            tracing::info!(%error, "cannot write a spare copy of the log of rounds");
        }
    }
}

/// Returns true if the log of a tenant waits for the confirmation of a restore.
pub(super) fn is_restored(tenant: &Tenant) -> bool {
    tenant.stops.iter().any(|stop| stop.kind != StopKind::Row)
}

/// Returns true if a restore is confirmed, so that the log of the tenant can only grow.
pub(super) fn only_waits(tenant: &Tenant) -> bool {
    is_restored(tenant)
        && Pause::read(&tenant.path).is_ok_and(|pause| pause.is_confirmed && !pause.is_forked)
}

fn all_confirmed<'a>(tenants: impl IntoIterator<Item = &'a Tenant>) -> bool {
    tenants
        .into_iter()
        .all(|one| !is_restored(one) || only_waits(one))
}

fn size_of(checkpoint: &[u8]) -> u64 {
    UnverifiedCheckpoint::parse(checkpoint).map_or(0, |one| one.checkpoint_unverified().size())
}
