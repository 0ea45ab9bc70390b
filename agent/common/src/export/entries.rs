//! Adds the export of a tenant and its delivery to the log of that tenant.

use cid::Cid;
use snapshot::home::Home;

use super::TenantExport;
use crate::{Error, Session};

impl Session {
    /// Records the export of a tenant. The entry of one that builds on another waits for [`Session::deliver`].
    pub fn record_export(&self) -> Result<(), Error> {
        if self.built_on.get().is_some() {
            return Ok(());
        }
        self.log_entry.record_success()
    }

    /// Makes the export of this session a delivery.
    pub fn deliver(
        &self,
        home: &Home,
        plan: &str,
        root: Cid,
        export: &TenantExport,
    ) -> Result<(), Error> {
        let waiting = self.log_entry.without_details();
        let account = self.account(home).frequent(self.is_frequent());
        account.after(waiting.as_ref()).deliver(
            plan,
            root,
            &export.contents,
            export.selection.clone(),
            export.reach.clone(),
        )?;
        drop(self.log_entry.set_aside());
        Ok(())
    }
}
