//! Visits and leases, which end when they are dropped.

use std::{io, path::Path, sync::Arc, time::Duration};

use system::locks::Access;

use super::{TENANTS, installed, of};

/// Keeps a home in the cache while any clone lives.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Visit {
    _guard: Option<Arc<Guard>>,
}

/// Excludes other servers, but not other processes of this one. It includes a [`Visit`].
#[derive(Debug, Default)]
#[must_use]
pub struct Lease {
    _guard: Option<Guard>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    Never,
    AtMost(Duration),
    Forever,
}

impl Lease {
    /// Waits for the exclusive lease that a path names.
    pub fn wait(path: &Path) -> io::Result<Self> {
        lease(path, Access::Exclusive, Wait::Forever)?
            .ok_or_else(|| io::ErrorKind::WouldBlock.into())
    }
}

/// Caches the home that contains a path. The home need not exist yet.
pub fn visit(path: &Path) -> io::Result<Visit> {
    // The home of the server never leaves the cache.
    let hosted = of(path).filter(|backing| path.starts_with(backing.root().join(TENANTS)));
    let guard = hosted.map(|backing| backing.visit(path)).transpose()?;
    Ok(Visit {
        _guard: guard.map(Guard).map(Arc::new),
    })
}

/// Takes the lease that a path names; no such file has to exist. Servers get it in the order in which they ask.
///
/// Returns `None` if another server has it for longer than `wait`.
pub fn lease(path: &Path, access: Access, wait: Wait) -> io::Result<Option<Lease>> {
    let Some(backing) = of(path) else {
        return Ok(Some(Lease::default()));
    };
    Ok(backing.lease(path, access, wait)?.map(|guard| Lease {
        _guard: Some(Guard(guard)),
    }))
}

#[derive(Debug)]
struct Guard(u64);

impl Drop for Guard {
    fn drop(&mut self) {
        if let Some(backing) = installed() {
            backing.release(self.0);
        }
    }
}
