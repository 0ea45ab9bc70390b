//! Moves a server with all its tenants from a disk into a shared state, or back.
//!
//! Two usable copies could fork a log. So each side has a record of its phase, and the steps have this order:
//!
//! 1. The target is `Arriving`, and the source `Leaving`. Each home is copied, and then closed in the source.
//! 2. The target is `Copied`, and then the source has `Left`. Until then, an error or a second attempt opens the source again.
//! 3. The homes of the target are opened, and it has `Arrived`. A second attempt repeats only this step, and only for this target.
//!
//! The source is never deleted.

mod checks;
mod files;
mod settings;
mod side;

use std::{path::Path, time::Duration};

use delivery::{homes, roster::Roster};
use operations::{Error, ErrorCode, Session};
use serde::Serialize;
use store::backing::{self, Access, Lease, Wait};

pub use self::side::recode_record;
use self::side::{Phase, Record, Side};

/// Lease in the server's home that all users of a state share, and that a move has alone.
const USE_LEASE: &str = "use.lock";
/// Time to wait for that lease. The session of a killed process ends sooner.
const LEASE_WAIT: Duration = Duration::from_secs(20);

#[derive(Debug, Serialize)]
pub struct Report {
    pub from: String,
    pub to: String,
    /// Number of hosted homes, with those of removed tenants.
    pub tenants: usize,
}

/// Keeps moves away from the shared state until it is dropped.
#[derive(Debug)]
pub struct Admission {
    _lease: Lease,
}

/// Admits this process to the shared state. Fails if its server has left, or has not arrived yet.
pub fn admit() -> Result<Admission, Error> {
    let state = Side::of_state();
    let lease = take_lease(
        &state,
        Access::Shared,
        "`souverain home move` is moving this server",
    )?;
    match state.record()?.map(|record| record.phase) {
        None | Some(Phase::Arrived) => Ok(Admission { _lease: lease }),
        Some(Phase::Left) => Err(Error::failed("the server has moved out of this state")
            .with_hint("use its new home without `--state`; if `souverain home move --from-state` was interrupted, run it again")),
        Some(_) => Err(Error::failed("the move of this server has not ended").with_hint("run the same `souverain home move` again")),
    }
}

/// Moves the server of the session into the shared state. A dry run also works before the state exists.
pub fn to_state(session: &Session, dry_run: bool) -> Result<Report, Error> {
    let home = homes::resolve(&session.home()?);
    let _lock = side::lock(&home)?;
    let source = checks::local_server(home)?;
    let target = Side::of_state();
    let _lease = take_lease(
        &target,
        Access::Exclusive,
        "another command uses this state",
    )?;
    Move {
        session,
        source,
        target,
    }
    .run(dry_run)
}

/// Moves the server out of the shared state, to `server` and `tenants` in a new or empty directory.
pub fn from_state(session: &Session, directory: &Path, dry_run: bool) -> Result<Report, Error> {
    let source = Side::of_state();
    let _lease = take_lease(
        &source,
        Access::Exclusive,
        "another command uses this state",
    )?;
    let target = checks::local_target(&homes::resolve(directory))?;
    Move {
        session,
        source,
        target,
    }
    .run(dry_run)
}

fn take_lease(state: &Side, access: Access, refusal: &str) -> Result<Lease, Error> {
    let lease = backing::lease(
        &state.home.join(USE_LEASE),
        access,
        Wait::AtMost(LEASE_WAIT),
    )?;
    lease.ok_or_else(|| {
        Error::failed(refusal)
            .with_code(ErrorCode::HomeLocked)
            .with_hint("wait until it ends")
    })
}

struct Move<'a> {
    session: &'a Session,
    source: Side,
    target: Side,
}

impl Move<'_> {
    fn run(&self, dry_run: bool) -> Result<Report, Error> {
        match self.source.record()? {
            Some(Record {
                phase: Phase::Arriving | Phase::Copied,
                ..
            }) => {
                return Err(Error::failed("the last move of this server has not ended")
                    .with_hint("run that command again"));
            }
            Some(
                record @ Record {
                    phase: Phase::Leaving | Phase::Left,
                    ..
                },
            ) if dry_run => {
                if record.phase == Phase::Left {
                    self.has_arrived(&record)?;
                } else {
                    checks::target(&self.target, &record.server)?;
                }
                self.session.note(
                    "an earlier move has begun; without `--dry-run`, this command completes it",
                );
            }
            Some(record) if record.phase == Phase::Left => self.arrive(&record)?,
            _ if dry_run => self.check()?,
            _ => self.arrive(&self.leave()?)?,
        }
        Ok(Report {
            from: self.source.home.display().to_string(),
            to: self.target.home.display().to_string(),
            tenants: self.source.hosted()?.len(),
        })
    }

    fn check(&self) -> Result<(), Error> {
        checks::source(self.session, &self.source)?;
        checks::target(&self.target, &self.source.server_id()?)
    }

    /// Makes the first two steps.
    fn leave(&self) -> Result<Record, Error> {
        self.source.stay()?;
        self.check()?;
        let record = Record {
            id: self.session.id.to_string(),
            server: self.source.server_id()?,
            tenants: backing::portable_path(&self.source.tenants),
            phase: Phase::Leaving,
        };
        self.target.enter(&record, Phase::Arriving)?;
        self.target.clear()?;
        self.source.enter(&record, Phase::Leaving)?;
        if let Err(error) = self
            .copy()
            .and_then(|()| self.target.enter(&record, Phase::Copied))
        {
            return Err(error.with_more_hints(match self.source.stay() {
                Ok(()) => "the server still works in its old place",
                Err(_) => "run the same command again",
            }));
        }
        self.source.enter(&record, Phase::Left)?;
        Ok(record)
    }

    fn copy(&self) -> Result<(), Error> {
        let Self { source, target, .. } = self;
        let _step = self.session.step("moving");
        let mut paths = settings::Paths::new(source, target);
        self.copy_home(&source.home, &target.home, &mut paths)?;
        Roster::copy(&source.home, &target.home, &|path| paths.moved(path))?;
        crate::copy_database(&source.home, &target.home)?;
        source.close(&source.home)?;
        // One home at a time, so that the cache can drop the others.
        for name in source.hosted()? {
            let from = source.tenants.join(&name);
            let to = target.tenants.join(&name);
            let _visits = [backing::visit(&from)?, backing::visit(&to)?];
            let _lock = side::lock(&from)?;
            self.copy_home(&from, &to, &mut paths).map_err(|error| {
                error.within(format!("cannot move the tenant {}", name.display()))
            })?;
            source.close(&from)?;
        }
        target.flush()
    }

    fn copy_home(
        &self,
        from: &Path,
        to: &Path,
        paths: &mut settings::Paths<'_>,
    ) -> Result<(), Error> {
        let names = files::Contents::of(from, &self.source)?.moved;
        files::copy(self.session, from, to, &names)?;
        backing::commit(to)?;
        store::copy_store(from, to)?;
        paths.rewrite(from, to)?;
        settings::carry_pauses(from, to)?;
        delivery::lost_erasures::carry_alarm(to)?;
        Ok(backing::commit(to)?)
    }

    /// Makes the last step.
    fn arrive(&self, record: &Record) -> Result<(), Error> {
        if self.has_arrived(record)? {
            return Ok(());
        }
        self.target.open()?;
        self.target.enter(record, Phase::Arrived)
    }

    /// Fails unless the target has the complete copy of this attempt.
    fn has_arrived(&self, record: &Record) -> Result<bool, Error> {
        let own = self.target.record()?.filter(|found| found.id == record.id);
        match own.map(|found| found.phase) {
            Some(Phase::Arrived) => Ok(true),
            Some(Phase::Copied) => Ok(false),
            _ => Err(
                Error::failed("this server has already moved to another place")
                    .with_hint("use it there: a second copy would contradict its logs"),
            ),
        }
    }
}
