//! Chooses the number of tenants that a command works on at once, by the cores and the file descriptors.

use std::{num::NonZero, thread};

use system::limits;

/// A small tenant spends most of its time waiting for the disk.
const BUSY_PER_CORE: usize = 3;
/// Maximum number of busy workers. Each has an open store, and the threads and buffers of an export.
const BUSY_MAX: usize = 16;
/// Further workers that can wait for holders.
const WAITING_MAX: usize = 32;
/// Descriptors of one worker: its locks, index, packs, log, source files and connections.
const DESCRIPTORS_EACH: usize = 56;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Limits {
    /// Maximum number of exports at once, and of copies that make progress.
    pub(super) busy: usize,
    /// Maximum number of all workers.
    pub(super) total: usize,
}

impl Limits {
    /// Raises the soft limit of descriptors as far as the workers need it, and the hard limit allows it.
    pub(super) fn of_process() -> Self {
        let cores = thread::available_parallelism().map_or(1, NonZero::get);
        let open = limits::open_descriptors().unwrap_or(DESCRIPTORS_EACH);
        let wanted = (open + Self::new(cores, usize::MAX).total * DESCRIPTORS_EACH) as u64;
        let allowed = limits::allow_descriptors(wanted);
        Self::new(cores, (allowed as usize).saturating_sub(open))
    }

    fn new(cores: usize, free_descriptors: usize) -> Self {
        let busy = (cores * BUSY_PER_CORE).min(BUSY_MAX);
        let total = (free_descriptors / DESCRIPTORS_EACH).clamp(1, busy + WAITING_MAX);
        Self {
            busy: busy.min(total),
            total,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_descriptors_leave_few_workers_but_at_least_one() {
        for (cores, free, busy, total) in [
            (8, 0, 1, 1),
            (8, 120, 2, 2),
            (64, 1000, 16, 17),
            (1, 1 << 20, 3, 35),
        ] {
            assert_eq!(Limits::new(cores, free), Limits { busy, total });
        }
    }
}
