//! Opens stores on a few threads of their own. The allocator keeps about 9 MiB for each thread that has ever opened one.

use std::{
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::PathBuf,
    sync::LazyLock,
    thread,
};

use crossbeam_channel::{Sender, bounded};
use store::Store;

use crate::{error::Result, tenants::Tenant};

const THREADS: usize = 3;

type Work = Box<dyn FnOnce() + Send>;

static QUEUES: LazyLock<[Sender<Work>; THREADS]> = LazyLock::new(|| {
    std::array::from_fn(|_| {
        let (queue, works) = bounded::<Work>(0);
        thread::spawn(move || {
            works
                .iter()
                .for_each(|work| drop(catch_unwind(AssertUnwindSafe(work))))
        });
        queue
    })
});

/// Calls `read` with the store of a tenant. Each tenant always has the same thread, so the server never opens a store twice at once.
pub(crate) fn read<T: Send + 'static>(
    tenant: &Tenant,
    read: impl FnOnce(&Store) -> Result<T> + Send + 'static,
) -> Result<T> {
    let home = tenant.home.clone();
    run(&tenant.name, move || {
        read(&Store::open_read(&home, "serve")?)
    })
}

/// Creates the store of a new tenant.
pub(crate) fn create(tenant: &str, home: PathBuf) -> Result<()> {
    run(tenant, move || {
        Ok(Store::open(&home, "add a tenant").map(drop)?)
    })
}

fn run<T: Send + 'static>(
    tenant: &str,
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let (reply, result) = bounded(1);
    let queue = &QUEUES[tenant.bytes().map(usize::from).sum::<usize>() % THREADS];
    queue
        .send(Box::new(move || drop(reply.send(work()))))
        .expect("the threads never end");
    result
        .recv()
        .map_err(|_| io::Error::other("reading the store ended unexpectedly"))?
}
