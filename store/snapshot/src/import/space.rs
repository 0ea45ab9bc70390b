//! Checks the free space of the targets, before an import writes anything.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use system::{Status, disks, users};

use super::PlannedSource;
use crate::{
    disk::staging,
    target::{ImportOptions, Target, TargetError},
};

/// Types of the file systems that store data uncompressed: ext4, XFS and tmpfs. On others, more data can fit than there is
/// free space.
const UNCOMPRESSED: [u32; 3] = [0xEF53, 0x5846_5342, 0x0102_1994];

/// Data to write to one file system.
#[derive(Debug, Default)]
struct Demand {
    targets: Vec<PathBuf>,
    bytes: u64,
}

/// Checks that the planned data can fit into the file systems of the targets, one for each source. The data of an old target
/// still takes its space until the new data is complete.
///
/// # Errors
/// Fails only if the data cannot fit. An import can still run out of space.
pub fn check_space(
    planned: &[PlannedSource<'_>],
    targets: &[Box<dyn Target>],
    options: ImportOptions,
) -> Result<(), TargetError> {
    // The size of damaged parts, which need no space, is unknown.
    if options.skip_damaged {
        return Ok(());
    }
    let mut demands: BTreeMap<u64, Demand> = BTreeMap::new();
    for (part, target) in planned.iter().zip(targets) {
        // Selected files need less space than their tree.
        let streams: Vec<_> = (part.excerpts().into_iter())
            .map(|excerpt| excerpt.stream)
            .collect();
        let Some(needed) = target.space_needed(&streams, options) else {
            continue;
        };
        if let Some(found) = existing(&needed.path).and_then(|found| Status::of(found).ok()) {
            let demand = demands.entry(found.device).or_default();
            demand.targets.push(needed.path);
            demand.bytes = demand.bytes.saturating_add(needed.bytes);
        }
    }
    demands.values().try_for_each(Demand::check)
}

impl Demand {
    fn check(&self) -> Result<(), TargetError> {
        let target = &self.targets[0];
        let is_short = |free: &u64| *free < self.bytes;
        if free_space(target).filter(is_short).is_none() {
            return Ok(());
        }
        // Killed imports may have left data, which this import would delete.
        for target in &self.targets {
            target.parent().into_iter().for_each(staging::delete_stale);
            staging::delete_stale(target);
        }
        match free_space(target).filter(is_short) {
            None => Ok(()),
            Some(free) => Err(TargetError::NoSpace {
                target: target.clone(),
                needed: self.bytes,
                free,
            }),
        }
    }
}

/// Returns the free space at a path in bytes, or `None` if it does not limit the size of the data.
fn free_space(path: &Path) -> Option<u64> {
    let found = existing(path)?;
    let (kind, space) = (disks::kind(&found)?, disks::space(&found).ok()?);
    // A tmpfs without a limit has no blocks.
    if !UNCOMPRESSED.contains(&kind) || space.total == 0 {
        return None;
    }
    // Root can also use reserved blocks.
    Some(if users::is_root() {
        space.free
    } else {
        space.available
    })
}

/// Returns the path, or the closest directory above it that exists.
fn existing(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    let found = path.ancestors().find(|path| path.exists());
    found.map(Path::to_owned)
}
