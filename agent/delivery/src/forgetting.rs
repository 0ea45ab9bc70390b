//! Snapshots that a hosted home is forgetting, until its log says so. After a kill, this is all that tells the roster of the loss.

use std::path::{Path, PathBuf};

use cid::Cid;
use protocol::log::entry::{Action, Outcome};
use serde::{Deserialize, Serialize};
use snapshot::home::Home;

use crate::{DeliveryError, files};

#[derive(Serialize, Deserialize)]
struct Forgetting {
    roots: Vec<String>,
    /// Size of the log before.
    logged: u64,
}

/// Names the snapshots that are about to be forgotten. Durable on return.
pub fn begin(home: &Path, roots: &[Cid]) -> Result<(), DeliveryError> {
    let roots = Vec::from_iter(roots.iter().map(Cid::to_string));
    let logged = tlog::open_own(home)?.map_or(0, |log| log.head().size);
    files::write_state(&path(home), &Forgetting { roots, logged })
}

/// Returns the snapshots since [`begin`], which the home may or may not still have.
pub fn roots(home: &Path) -> Result<Vec<Cid>, DeliveryError> {
    let path = path(home);
    let found = files::read_state::<Forgetting>(&path)?;
    let parse = |root: String| root.parse().ok();
    let roots = found.into_iter().flat_map(|found| found.roots).map(parse);
    (roots.collect::<Option<_>>()).ok_or(DeliveryError::Damaged(path))
}

/// Returns those of the [`roots`] that have no entry yet.
pub fn unlogged(home: &Home) -> Result<Vec<Cid>, DeliveryError> {
    let mut roots = roots(home.path())?;
    if let Some(Forgetting { logged, .. }) = files::read_state(&path(home.path()))? {
        tlog::pick_newest_since(home, &Action::FORGET, logged, |entry| {
            roots.retain(|root| entry.outcome != Outcome::Ok || !entry.subject.contains(root));
            roots.is_empty().then_some(())
        })?;
    }
    Ok(roots)
}

/// Ends what [`begin`] has begun. The log must name each of those snapshots that is gone.
pub fn end(home: &Path) -> Result<(), DeliveryError> {
    files::remove(&path(home))
}

pub(crate) fn path(home: &Path) -> PathBuf {
    files::path(home, "forgetting.json")
}
