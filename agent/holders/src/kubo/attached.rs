//! Pins of the directories that homes keep beside their snapshots.

use cid::Cid;
use protocol::{block::Block, car};
use tokio::sync::mpsc;

use super::{Kubo, KuboError, form::Boundary, rpc::Car};

/// Start of the names of these pins. The peer id of the home follows.
const PIN_PREFIX: &str = "souverain-mirror/";

impl Kubo {
    /// Returns the directories of all homes or of one, each with the peer id of its home.
    pub(crate) fn attached(&self, home: Option<&str>) -> Result<Vec<(Cid, String)>, KuboError> {
        let home = home.unwrap_or_default();
        let pins = self.named_pins(&format!("{PIN_PREFIX}{home}"))?.into_iter();
        Ok(pins
            .map(|(root, rest)| (root, format!("{home}{rest}")))
            .collect())
    }

    /// Sends the new blocks of a directory, and pins it in place of the earlier ones of a home.
    pub(crate) fn attach(&self, home: &str, root: &Cid, blocks: &[Block]) -> Result<(), KuboError> {
        let boundary = Boundary::random().map_err(|cause| KuboError::Client(Box::new(cause)))?;
        let form = || {
            let mut car = car::Writer::new(boundary.head().into_bytes(), &[*root])?;
            blocks.iter().try_for_each(|block| car.write(block))?;
            Ok([car.finish()?, boundary.tail().into_bytes()]
                .concat()
                .into())
        };
        let (sender, parts) = mpsc::channel(1);
        sender.try_send(form()).expect("the channel is empty");
        drop(sender);
        let kind = boundary.content_type();
        self.runtime
            .block_on(self.rpc.dag_import(Car { kind, parts }))?;
        let pinned = self.runtime.block_on(
            self.rpc
                .pin_add(&root.to_string(), &format!("{PIN_PREFIX}{home}")),
        )?;
        self.check_root(root, &pinned)?;
        for (old, owner) in self.attached(Some(home))? {
            if old != *root && owner == home {
                self.runtime.block_on(self.rpc.pin_rm(&old.to_string()))?;
            }
        }
        Ok(())
    }
}
