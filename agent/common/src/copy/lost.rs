//! Forgets the copies of deliveries that a restored server has lost.

use std::path::Path;

use delivery::rollback::LostDeliveries;
use holders::copies::Settings;
use snapshot::catalog;

use crate::{Error, Session};

/// Marks the copies of lost deliveries as forgotten, if they precede the oldest kept delivery of the plan. The next prune releases them.
pub fn forget(session: &Session, path: &Path, plan: &str) -> Result<(), Error> {
    let mut lost = LostDeliveries::read(path)?;
    if lost.entries.is_empty() {
        return Ok(());
    }
    let home = session.open_home()?;
    let listed = catalog::listed(&session.open_store_to_read("run")?)?;
    let mut deliveries = session.account(&home).history()?.deliveries;
    deliveries.retain(|one| one.plan == plan);
    let oldest_kept = deliveries
        .iter()
        .position(|one| listed.iter().any(|kept| kept.root == one.root));
    for one in &deliveries[..oldest_kept.unwrap_or(0)] {
        if lost.entries.remove(&one.seq) {
            for settings in Settings::list(path)? {
                super::open(session, &home, &settings)?.forget_lost(&one.root)?;
            }
            lost.write(path)?;
        }
    }
    Ok(())
}
