//! Starts a child for each round that another server of a shared state offers.
//!
//! A child that ends early is not started again: the leader of the round serves its tenants.

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader, Read},
    process::{Child, ChildStderr, Stdio},
    sync::Arc,
    thread,
    time::Duration,
};

use operations::run::deliver::sharing;
use system::processes::CommandExt;

use crate::{
    Service,
    error::{Result, at},
    tenants::OWN_TENANT,
};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Maximum number of children at once. Each can use all cores.
const CHILDREN_MAX: usize = 2;
/// Maximum number of bytes of a child's output in the log.
const OUTPUT_LEN_MAX: u64 = 64 << 10;

/// Child of each offer, or `None` after its end.
type Children = BTreeMap<String, Option<Child>>;

/// Does nothing without a shared state.
pub(crate) fn spawn(service: &Arc<Service>) -> Result<()> {
    if store::backing::installed().is_none() {
        return Ok(());
    }
    sharing::prepare()?;
    let service = service.clone();
    thread::spawn(move || {
        let mut children = Children::new();
        while !service.drain.has_begun() || children.values().any(Option::is_some) {
            if let Err(error) = supervise(&service, &mut children) {
                tracing::warn!(
                    error = error.failure().error,
                    "cannot help with the rounds of other servers"
                );
            }
            thread::sleep(POLL_INTERVAL);
        }
    });
    Ok(())
}

fn supervise(service: &Service, children: &mut Children) -> Result<()> {
    let is_stopping = service.drain.has_begun();
    for (offer, slot) in children.iter_mut() {
        let Some(child) = slot else {
            continue;
        };
        if is_stopping {
            child.stdin = None;
        }
        if let Some(status) = child.try_wait()? {
            sharing::leave(offer)?;
            *slot = None;
            if !status.success() && !is_stopping {
                tracing::warn!(offer, %status, "a worker has left its tenants to the leader of the round");
            }
        }
    }
    if is_stopping {
        return Ok(());
    }
    let offers = sharing::open_offers()?;
    children.retain(|offer, child| child.is_some() || offers.contains(offer));
    for offer in offers {
        if !children.contains_key(&offer) && children.values().flatten().count() < CHILDREN_MAX {
            let slot = children.entry(offer.clone()).or_default();
            *slot = Some(start(service, &offer)?);
        }
    }
    Ok(())
}

fn start(service: &Service, offer: &str) -> Result<Child> {
    tracing::info!(offer, "helping with a round");
    let own = service.tenants.find_or_own(OWN_TENANT)?;
    let mut child = service
        .command(&own)?
        .args(["run", "--worker", "--", offer])
        .in_own_group()
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(at(&service.program))?;
    let output = child.stderr.take().expect("it is piped");
    thread::spawn(move || log_lines(output));
    Ok(child)
}

fn log_lines(mut output: ChildStderr) {
    for text in BufReader::new(output.by_ref().take(OUTPUT_LEN_MAX))
        .lines()
        .map_while(std::result::Result::ok)
    {
        tracing::warn!(text, "the worker of a round reports");
    }
    // A full pipe would stop the child.
    let _ = std::io::copy(&mut output, &mut std::io::sink());
}
