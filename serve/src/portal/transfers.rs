//! Keeps the downloads that have begun, and counts each when its last byte leaves.
//!
//! Buffers and proxies hide whether bytes arrive. So the page asks for the last byte alone, once it has all others.

use std::{
    io::{self, Read},
    ops::Range,
    sync::{Arc, Mutex},
};

use super::archive::{Archive, ArchivePart};
use crate::{
    Service, Time,
    database::lock,
    deliveries::{state::StateSender, with_account},
    downloads,
    error::{Refusal, Result},
    tenants::Tenant,
    time::DAY,
    tokens,
};

/// Numbers of unfinished downloads from which a new one replaces the oldest idle one.
const PER_TENANT_MAX: usize = 4;
const TRANSFERS_MAX: usize = 128;

/// Unfinished downloads, oldest first. They end with the process.
#[derive(Clone, Default)]
pub(crate) struct Transfers(Arc<Mutex<Vec<Arc<Transfer>>>>);

pub(crate) struct Transfer {
    pub(crate) id: String,
    /// Id of the session or link that can read the archive.
    pub(crate) token: String,
    pub(crate) tenant: String,
    pub(crate) receiver: Receiver,
    pub(crate) began: Time,
    pub(crate) archive: Arc<Archive>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Receiver {
    Session,
    /// The download uses up the link.
    Link,
    /// The download is no copy of the tenant.
    Operator,
}

/// Reader that withholds its last bytes if `finish` fails.
struct Finishing<F> {
    part: ArchivePart,
    finish: Option<F>,
}

impl Transfers {
    pub(crate) fn add(&self, new: Transfer) {
        let is_idle = |one: &Arc<Transfer>| Arc::strong_count(one) == 1;
        let mut all = lock(&self.0);
        all.retain(|one| !is_idle(one) || new.began - one.began < DAY);
        let has_many = all.iter().filter(|one| one.tenant == new.tenant).count() >= PER_TENANT_MAX;
        let can_go = |one: &Arc<Transfer>| is_idle(one) && (!has_many || one.tenant == new.tenant);
        if (has_many || all.len() >= TRANSFERS_MAX)
            && let Some(oldest) = all.iter().position(can_go)
        {
            all.remove(oldest);
        }
        all.push(Arc::new(new));
    }

    pub(crate) fn find(&self, token: &str, id: &str) -> Result<Arc<Transfer>> {
        let all = lock(&self.0);
        let found = all.iter().find(|one| one.id == id && one.token == token);
        found
            .cloned()
            .ok_or_else(|| Refusal::Gone.with("the download has ended", "start it again"))
    }

    /// Returns a reader for a range of a download.
    pub(crate) fn read(
        self,
        service: Arc<Service>,
        state: StateSender,
        tenant: Arc<Tenant>,
        transfer: Arc<Transfer>,
        bytes: &Range<u64>,
    ) -> Result<impl Read + Send + use<>> {
        let part = transfer
            .archive
            .clone()
            .open(&service, &transfer.token, &tenant, bytes)?;
        let finish = move || -> Result<()> {
            if transfer.receiver == Receiver::Link {
                tokens::portal::use_up(&service, &transfer.token)?;
            }
            lock(&self.0).retain(|one| one.id != transfer.id);
            if transfer.receiver != Receiver::Operator {
                service.report(
                    "record a download",
                    count(&service, &tenant, &transfer.archive),
                );
                state.flush();
            }
            Ok(())
        };
        Ok(Finishing {
            part,
            finish: Some(finish),
        })
    }
}

fn count(service: &Service, tenant: &Tenant, archive: &Archive) -> Result<()> {
    // A new tenant can have got the name during the transfer.
    if downloads::log_key(tenant)? != archive.log_key {
        return Ok(());
    }
    with_account(service, None, tenant, |account| {
        account.add_download(&archive.delivery)
    })
}

impl<F: FnOnce() -> Result<()>> Read for Finishing<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.part.read(buffer)?;
        if self.part.is_at_end_of_file()
            && let Some(finish) = self.finish.take()
        {
            finish().map_err(io::Error::other)?;
        }
        Ok(len)
    }
}
