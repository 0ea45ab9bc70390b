//! Copies a delivery to the holders that all tenants share, and to those of its tenant.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Mutex, MutexGuard},
    time::{Duration, Instant},
};

use cid::Cid;
use common::{
    Error, ErrorCode, Session,
    copy::{self, shared},
};
use delivery::bucket;
use holders::copies::{Records, Settings};
use snapshot::{home::Home, name::Name};

/// A holder that takes this long to fail counts as silent.
pub(super) const SILENCE: Duration = Duration::from_secs(60);
/// Number of tenants in a row for which a holder of the server must be silent before a round gives it up.
const SILENCES_MAX: usize = 8;

/// Counts the consecutive silences of each of the server's holders, so that a round does not wait for a dead holder once for each tenant.
#[derive(Default)]
pub(super) struct Silences(Mutex<BTreeMap<Name, usize>>);

impl Silences {
    fn counts(&self) -> MutexGuard<'_, BTreeMap<Name, usize>> {
        self.0.lock().expect("no panic while it is held")
    }

    pub(super) fn is_given_up(&self, name: &Name) -> bool {
        self.counts().get(name) >= Some(&SILENCES_MAX)
    }

    pub(super) fn add(&self, name: &Name, is_silent: bool) {
        let mut counts = self.counts();
        let count = counts.entry(name.clone()).or_default();
        *count = if is_silent { *count + 1 } else { 0 };
    }
}

/// Delivery in the home of its tenant.
pub(super) struct Copies<'a> {
    pub(super) session: &'a Session,
    pub(super) home: &'a Home,
    pub(super) root: Cid,
}

impl Copies<'_> {
    /// Copies the delivery to a holder that the plan names.
    pub(super) fn send_to_named(
        &self,
        server: &Path,
        name: &Name,
        silences: &Silences,
    ) -> Result<(), Error> {
        let is_shared = !shared::is_overridden(self.home, name);
        if is_shared && silences.is_given_up(name) {
            if Settings::find(self.home.path(), name).is_ok() {
                Records::update(self.home.path(), name, |records| {
                    records.want(&self.root);
                })?;
            }
            let error = Error::failed(format!("the holder {name} does not answer"))
                .with_code(ErrorCode::Unreachable);
            return Err(error.with_hint("check the holder, and the network"));
        }
        let began = Instant::now();
        let holder = shared::provide(self.session, self.home, server, name);
        let sent = holder.and_then(|holder| self.send(holder, false));
        if is_shared {
            silences.add(name, sent.is_err() && began.elapsed() >= SILENCE);
        }
        sent
    }

    /// Copies the delivery to the holders that get every export of the tenant, and the log to its bucket.
    ///
    /// The tenant can break these at any time, so a failure is only a caution, unless the delivery itself is damaged. The
    /// holders of the plan, `named`, have the delivery.
    pub(super) fn send_to_own(&self, named: &[Name]) -> Result<(), Error> {
        if Settings::names(self.home.path()).is_ok_and(|names| names.is_empty()) {
            return Ok(());
        }
        let mut holders = Vec::new();
        self.tolerate(copy::automatic_holders(self.home).map(|found| holders = found))?;
        holders.retain(|holder| !named.contains(&holder.name));
        let mut is_bucket_silent = false;
        for holder in holders {
            let is_bucket = holder.name.as_str() == Settings::TENANT_BUCKET;
            let began = Instant::now();
            // No agent may take over: the log must follow the copy.
            let sent = self.send(holder, true);
            if sent.as_ref().is_err_and(|error| self.is_damage(error)) {
                return sent;
            }
            is_bucket_silent |= is_bucket && sent.is_err() && began.elapsed() >= SILENCE;
            self.tolerate(sent)?;
        }
        if is_bucket_silent {
            return Ok(());
        }
        let sent = bucket::send_log(self.session.caller(self.home)).map_err(Error::from);
        self.tolerate(sent.map_err(|error| error.within("cannot copy the log to the bucket")))
    }

    /// Returns true if a copy has failed because of damage in the home, and not at the holder.
    pub(super) fn is_damage(&self, error: &Error) -> bool {
        error.is_unverified() && store::Store::has_seen_damage(self.home.path())
    }

    fn send(&self, holder: Settings, must_wait: bool) -> Result<(), Error> {
        let Self {
            session,
            home,
            root,
        } = self;
        copy::run_in_plan(session, home, root, &[holder], must_wait, &mut |_| Ok(())).map(drop)
    }

    fn tolerate(&self, done: Result<(), Error>) -> Result<(), Error> {
        done.or_else(|error| {
            self.session.stop_if_interrupted()?;
            self.session.log_entry.record_failure(&error)?;
            self.session.caution("tenant-holder", error)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gives_up_only_the_holder_that_is_silent_many_times_in_a_row() {
        let [vault, other] = ["vault", "other"].map(|name| name.parse::<Name>().expect("a name"));
        let silences = Silences::default();
        silences.add(&vault, true);
        silences.add(&vault, false);
        for _ in 0..SILENCES_MAX {
            assert!(!silences.is_given_up(&vault));
            silences.add(&vault, true);
        }
        assert!(silences.is_given_up(&vault) && !silences.is_given_up(&other));
    }
}
