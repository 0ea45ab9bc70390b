//! Watches the home of an agent, with the checks, the incidents and the channels of a server.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use store::file_lock::try_lock;

use super::{TICK, homes, server};
use crate::{
    Service, Time,
    alerts::{self, causes, outbox},
    error::Result,
    tenants::OWN_TENANT,
};

const INTERVAL: Duration = Duration::from_secs(10);

/// Watches until the process ends, and pauses while a server runs in the home.
pub(crate) fn spawn(service: Service) {
    let service = Arc::new(service);
    let is_alone = Arc::new(AtomicBool::new(false));
    let shared = is_alone.clone();
    outbox::spawn(&service, move || shared.load(Ordering::Relaxed));
    thread::spawn(move || {
        // A node that was switched off first gets a chance to catch up.
        thread::sleep(TICK);
        loop {
            // The lock is released at once, so that a server can start.
            let has_server = try_lock(&service.path("lock")).is_ok_and(|(_, is_locked)| !is_locked);
            is_alone.store(!has_server, Ordering::Relaxed);
            if !has_server {
                service.report("check the home", check(&service));
            }
            thread::sleep(INTERVAL);
        }
    });
}

fn check(service: &Service) -> Result<()> {
    server::check_disks(service, service.tenants_directory().as_slice(), true)?;
    let own = service.tenants.find_or_own(OWN_TENANT)?;
    homes::check(service, &own, Some(Ok(())))?;
    service.database.write(|tables| {
        causes::settle(service, tables, None)?;
        alerts::clean_up(service, tables, Time::now())
    })?;
    service.database.reserve_space()
}
