//! Leases of a session. Its processes share one row for each name, and exclude each other by locks on files.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex},
    thread,
    time::{Duration, Instant},
};

use sql::params;
use store::backing::Wait;

use crate::{
    lock,
    session::{Session, first},
};

const POLL_INTERVAL_MIN: Duration = Duration::from_millis(2);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(200);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LeaseName {
    /// Path in the cache.
    pub(crate) path: String,
    pub(crate) is_exclusive: bool,
}

pub(crate) struct Leases {
    session: Arc<Session>,
    claims: Mutex<Claims>,
}

#[derive(Default)]
struct Claims {
    by_name: BTreeMap<LeaseName, Claim>,
    /// Each claim has a new number, so that a statement that arrives late cannot free a later one.
    last_number: i64,
}

struct Claim {
    number: i64,
    /// Number of callers that hold the lease, or wait for it.
    users: usize,
    is_granted: bool,
}

impl Leases {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self {
            session,
            claims: Mutex::default(),
        }
    }

    /// Returns true if the lease is granted. The caller then has to release it.
    pub(crate) fn take(&self, name: &LeaseName, wait: Wait) -> io::Result<bool> {
        let Some(number) = self.join(name) else {
            return Ok(true);
        };
        let granted = self.queue(name, number, wait);
        if !matches!(granted, Ok(true)) {
            self.release(name);
        } else if let Some(claim) = lock(&self.claims).by_name.get_mut(name) {
            claim.is_granted = true;
        }
        granted
    }

    pub(crate) fn release(&self, name: &LeaseName) {
        let Some(number) = self.leave(name) else {
            return;
        };
        // `tidy` makes up for a deletion that fails or is lost, so it need not wait for the disk.
        let delete = "DELETE FROM souverain.leases
            WHERE session = ?1 AND claim = ?2 AND set_config('synchronous_commit', 'off', true) = 'off'";
        let _ = self
            .session
            .ask(|connection| connection.execute(delete, params![self.session.id, number]));
    }

    pub(crate) fn holds(&self, name: &LeaseName) -> bool {
        lock(&self.claims)
            .by_name
            .get(name)
            .is_some_and(|claim| claim.is_granted)
    }

    pub(crate) fn is_elsewhere(&self, path: &str) -> io::Result<bool> {
        let query =
            "SELECT EXISTS (SELECT FROM souverain.leases WHERE name = ?1 AND session <> ?2)";
        self.session
            .ask(|connection| first(connection.query(query, params![path, self.session.id])?))
    }

    /// Stops the process if the database has lost one of its leases. Otherwise the session can go on after a failover.
    pub(crate) fn confirm(&self) -> io::Result<()> {
        let granted = || -> Vec<i64> {
            let claims = lock(&self.claims);
            claims
                .by_name
                .values()
                .filter(|claim| claim.is_granted)
                .map(|claim| claim.number)
                .collect()
        };
        self.session.ask(|connection| {
            let before = granted();
            let stored: Vec<i64> = connection.values("SELECT claim FROM souverain.leases WHERE session = ?1", params![self.session.id])?;
            if granted().iter().any(|number| before.contains(number) && !stored.contains(number)) && !self.session.has_ended() {
                self.session.stop("the state database has lost a lease of this process");
            }
            let update = "UPDATE souverain.sessions SET instance = DEFAULT WHERE id = ?1 AND instance <> pg_postmaster_start_time()";
            connection.execute(update, params![self.session.id]).map(drop)
        })
    }

    /// Deletes the rows of this session that nobody uses.
    pub(crate) fn tidy(&self) -> io::Result<()> {
        let claims = lock(&self.claims);
        let last_number = claims.last_number;
        let used: Vec<String> = claims
            .by_name
            .values()
            .map(|claim| claim.number.to_string())
            .collect();
        drop(claims);
        let delete = "DELETE FROM souverain.leases
            WHERE session = ?1 AND claim <= ?2 AND claim <> ALL (CAST(string_to_array(?3, ',') AS bigint[]))";
        self.session.ask(|connection| {
            connection.execute(
                delete,
                params![self.session.id, last_number, used.join(",")],
            )
        })?;
        Ok(())
    }

    /// Returns the number of the claim, unless it is granted already.
    fn join(&self, name: &LeaseName) -> Option<i64> {
        let claims = &mut *lock(&self.claims);
        claims.last_number += 1;
        let claim = claims.by_name.entry(name.clone()).or_insert(Claim {
            number: claims.last_number,
            users: 0,
            is_granted: false,
        });
        claim.users += 1;
        (!claim.is_granted).then_some(claim.number)
    }

    /// Returns the number of the claim, if the caller was its last user.
    fn leave(&self, name: &LeaseName) -> Option<i64> {
        let mut claims = lock(&self.claims);
        let claim = claims.by_name.get_mut(name)?;
        claim.users -= 1;
        if claim.users > 0 {
            return None;
        }
        claims.by_name.remove(name).map(|claim| claim.number)
    }

    fn queue(&self, name: &LeaseName, number: i64, wait: Wait) -> io::Result<bool> {
        let began = Instant::now();
        let ask = |connection: &dyn sql::Connection| {
            first::<bool>(connection.query(
                "SELECT souverain.lease(?1, ?2, ?3, ?4, ?5)",
                params![
                    self.session.id,
                    number,
                    name.path,
                    name.is_exclusive,
                    wait != Wait::Never
                ],
            )?)
        };
        if wait == Wait::Never {
            return self.session.ask(ask);
        }
        while !self.session.insist(ask)? {
            if matches!(wait, Wait::AtMost(limit) if began.elapsed() >= limit) {
                return Ok(false);
            }
            thread::sleep((began.elapsed() / 8).clamp(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX));
        }
        Ok(true)
    }
}
