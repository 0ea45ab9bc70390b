//! Keeps the downloads that have begun, and counts each when its last byte leaves.
//!
//! Buffers and proxies hide whether bytes arrive. So the page asks for the last byte alone, once it has all others.

use std::{
    io::{self, Read},
    ops::Range,
    sync::{Arc, Mutex},
};

use serde::{Deserialize, Serialize};

use super::{
    archive::{Archive, ArchivePart, Layout},
    shared_transfers::{self, SharedTransfer},
};
use crate::{
    ServeError, Service, Time,
    database::lock,
    deliveries::{state::StateSender, with_account},
    downloads,
    error::{Refusal, Result},
    tenants::Tenant,
    time::DAY,
    tokens,
};

/// Numbers of unfinished downloads from which a new one replaces the oldest idle one.
pub(super) const PER_TENANT_MAX: usize = 4;
pub(super) const TRANSFERS_MAX: usize = 128;
/// Number of bytes between two marks in a shared state. After a broken connection, another server reads so many again.
const MARK_DISTANCE: u64 = 8 << 20;

/// Unfinished downloads, oldest first. They end with the process, unless a shared state has them too.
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

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Receiver {
    Session,
    /// The download uses up the link.
    Link,
    /// The download is no copy of the tenant.
    Operator,
}

/// Reader that withholds its last bytes if it cannot record them.
struct Sending {
    transfers: Transfers,
    service: Arc<Service>,
    state: StateSender,
    tenant: Arc<Tenant>,
    transfer: Arc<Transfer>,
    part: ArchivePart,
    /// End of the range.
    end: u64,
    next_mark: u64,
}

impl Transfers {
    pub(crate) fn add(&self, service: &Service, new: Transfer) -> Result<()> {
        if service.database.is_shared() {
            shared_transfers::add(service, &new)?;
        }
        self.keep(new);
        Ok(())
    }

    fn keep(&self, new: Transfer) -> Arc<Transfer> {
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
        let new = Arc::new(new);
        all.push(new.clone());
        new
    }

    pub(crate) fn find(&self, service: &Service, token: &str, id: &str) -> Result<Arc<Transfer>> {
        let here = lock(&self.0)
            .iter()
            .find(|one| one.id == id && one.token == token)
            .cloned();
        if !service.database.is_shared() {
            return here.ok_or_else(ended);
        }
        let shared = SharedTransfer::find(service.database.read(), token, id)?;
        let mark = shared.mark;
        let transfer = match here {
            Some(transfer) => transfer,
            None => self.keep(shared.load(service.database.read())?),
        };
        lock(&transfer.archive.mark).merge(mark);
        Ok(transfer)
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
        Ok(Sending {
            transfers: self,
            service,
            state,
            tenant,
            transfer,
            part,
            end: bytes.end,
            next_mark: 0,
        })
    }
}

pub(super) fn ended() -> ServeError {
    Refusal::Gone.with("the download has ended", "start it again")
}

impl Sending {
    /// Lets other servers continue from any byte that leaves before the next mark.
    fn store_mark(&mut self) -> Result<()> {
        self.next_mark = self.end.min(self.part.position + MARK_DISTANCE);
        let mut mark = *lock(&self.transfer.archive.mark);
        mark.reach = self.next_mark - 1;
        shared_transfers::advance(&self.service, &self.transfer, mark)
    }

    fn finish(&self) -> Result<()> {
        let Self {
            service, transfer, ..
        } = self;
        if transfer.receiver == Receiver::Link {
            tokens::portal::use_up(service, &transfer.token)?;
        }
        lock(&self.transfers.0).retain(|one| one.id != transfer.id);
        if service.database.is_shared() {
            service.report(
                "end a download",
                shared_transfers::remove(service, &transfer.id),
            );
        }
        if transfer.receiver != Receiver::Operator {
            service.report(
                "record a download",
                count(service, &self.tenant, &transfer.archive.layout),
            );
            self.state.flush();
        }
        Ok(())
    }
}

impl Read for Sending {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.part.read(buffer)?;
        if len == 0 {
            return Ok(0);
        }
        if self.part.is_at_end_of_file() {
            self.finish().map_err(io::Error::other)?;
        } else if self.service.database.is_shared() && self.part.position >= self.next_mark {
            self.store_mark().map_err(io::Error::other)?;
        }
        Ok(len)
    }
}

fn count(service: &Service, tenant: &Tenant, layout: &Layout) -> Result<()> {
    // A new tenant can have got the name during the transfer.
    if downloads::log_key(tenant)? != layout.log_key {
        return Ok(());
    }
    with_account(service, None, tenant, |account| {
        account.add_download(&layout.delivery)
    })
}
