//! Updates the state of the server and the mirrors beside the rounds of a continuous run, so that a slow holder delays no round.

use std::{
    mem,
    path::Path,
    sync::Arc,
    thread::{self, JoinHandle},
};

use common::{Error, Observer, Session, prune, server_state, session::TenantSessions};
use delivery::{
    roster::Roster,
    state::{self, Extent},
};
use holders::copies::{Address, Settings};

use super::{
    mirrors::{self, Mirrored},
    root,
};
use crate::plan::Plan;

/// Thread that updates the holders. Dropping this interrupts it, and waits for its end.
#[derive(Default)]
pub(in crate::run) struct Upkeep {
    /// True if a daily pass has ended since the last update began.
    pub(in crate::run) is_daily_due: bool,
    last: Option<Update>,
}

struct Update {
    sessions: Arc<TenantSessions>,
    thread: JoinHandle<()>,
}

impl Upkeep {
    /// Begins an update after a round, unless the last one still runs.
    ///
    /// An idle round needs one too: a server that is recovered without that round would sign another in its place.
    pub(in crate::run) fn start_if_due(
        &mut self,
        session: &Session,
        plan: &Plan,
        observer: impl Observer + 'static,
    ) -> Result<(), Error> {
        session.stop_if_interrupted()?;
        if self
            .last
            .as_ref()
            .is_some_and(|last| !last.thread.is_finished())
        {
            return Ok(());
        }
        let server = session.home()?;
        let mut tenants = Roster::open(&server)?.tenants()?;
        tenants.retain(|tenant| tenant.plan(&plan.name).is_some());
        let tenants = tenants.iter().filter_map(Mirrored::as_sealed).collect();
        let extent = if mem::take(&mut self.is_daily_due) {
            Extent::All
        } else {
            Extent::Changes
        };
        let sessions = Arc::new(TenantSessions::of(session));
        let shared = sessions.clone();
        let plan = plan.clone();
        let thread = thread::Builder::new().spawn(move || {
            let session = shared.open(&server, observer);
            if let Err(error) = update(&session, &plan, extent, tenants)
                && session.stop_if_interrupted().is_ok()
            {
                // The next update tries again, also if this cannot be shown.
                let _ = session.caution("mirror-behind", error.within("cannot update the mirrors"));
            }
        })?;
        self.last = Some(Update { sessions, thread });
        Ok(())
    }
}

impl Drop for Upkeep {
    fn drop(&mut self) {
        if let Some(last) = self.last.take() {
            last.sessions.interrupt();
            // The hook has reported a panic.
            let _ = last.thread.join();
        }
    }
}

/// Sends the state from the home of the session. With [`Extent::All`], also frees the earlier states that the home keeps for peers.
pub(in crate::run) fn send_state(
    session: &Session,
    server: &Path,
    extent: Extent,
) -> Result<(), Error> {
    server_state::send(session, server, extent)?;
    let is_peer = |holder: &Settings| matches!(holder.address, Address::Peer(_));
    if extent == Extent::All
        && state::holders(server).iter().any(is_peer)
        && let Err(error) = prune::free_forgotten(session)
    {
        tracing::info!(%error, "cannot free the blocks of earlier states");
    }
    Ok(())
}

fn update(
    session: &Session,
    plan: &Plan,
    extent: Extent,
    tenants: Vec<Mirrored>,
) -> Result<(), Error> {
    let server = session.home()?;
    let began_ms = snapshot::clock::now_ms();
    send_state(session, &server, extent)?;
    session.stop_if_interrupted()?;
    let outdated = root::outdated_holders(&server, began_ms);
    mirrors::update(session, &server, plan, &outdated, tenants)
}
