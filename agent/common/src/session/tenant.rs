//! Sessions in the homes of tenants, as parts of one command of the operator.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use delivery::Account;
use snapshot::home::Home;
use uuid::Uuid;

use super::{Session, SessionOptions};
use crate::Observer;

/// Default time to wait for other writers. One locked home must not hold up the run for ever.
const WAIT_TIME: Duration = Duration::from_secs(600);

/// Source of sessions for any thread. They have the id of the command, so that erasures and logs see its start.
pub struct TenantSessions {
    id: Uuid,
    server: Option<PathBuf>,
    actor: Option<String>,
    wait_time: Duration,
    is_job: bool,
    interrupted: Arc<AtomicBool>,
    /// Flags that stop the sessions. Each has its own, because a failing step can set it.
    stops: Mutex<Vec<Weak<AtomicBool>>>,
}

impl Session {
    /// Returns true for a session of [`TenantSessions`].
    pub(crate) fn is_in_round(&self) -> bool {
        self.log_entry.conceals_errors
    }

    /// Returns the operator's side of the deliveries in the home of a tenant.
    pub fn account<'a>(&'a self, home: &'a Home) -> Account<'a> {
        delivery::state::ask_for_hosted(home.path(), self.id.into_bytes());
        Account::new(home, self.id.into_bytes()).by(self.actor.as_deref())
    }
}

impl TenantSessions {
    pub fn of(parent: &Session) -> Self {
        Self {
            id: parent.id,
            server: parent.home.clone(),
            actor: parent.actor.clone(),
            wait_time: parent.wait_time.unwrap_or(WAIT_TIME),
            is_job: parent.is_job,
            interrupted: Arc::default(),
            stops: Mutex::default(),
        }
    }

    /// Returns a session whose log entries do not say why something failed.
    pub fn open(&self, home: &Path, observer: impl Observer + 'static) -> Session {
        let options = SessionOptions {
            home: Some(home.to_owned()),
            id: Some(self.id),
            actor: self.actor.clone(),
            wait_time: Some(self.wait_time),
            within: Vec::new(),
        };
        let mut session = Session::new(options, observer);
        session.is_job = self.is_job;
        session.server.clone_from(&self.server);
        session.interrupted = self.interrupted.clone();
        session.log_entry.conceals_errors = true;
        let mut stops = self.stops.lock().expect("no panic while it is held");
        stops.retain(|stop| stop.strong_count() > 0);
        stops.push(Arc::downgrade(&session.progress.stop));
        session
    }

    /// Interrupts the open sessions, and all later ones before their first stage.
    pub fn interrupt(&self) {
        self.interrupted.store(true, Ordering::Relaxed);
        let stops = self.stops.lock().expect("no panic while it is held");
        for stop in stops.iter().filter_map(Weak::upgrade) {
            stop.store(true, Ordering::Relaxed);
        }
    }
}
