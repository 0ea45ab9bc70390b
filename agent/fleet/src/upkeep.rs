//! The threads of a host. Each job has its own, so that a slow bucket or a large home cannot delay the renewal.

use std::{io, sync::Arc, thread, time::Duration};

use store::backing::{Backing, SERVER, Wait};

use crate::{keeper::Keeper, leases::LeaseName, marks::Mark};

const RENEW_INTERVAL: Duration = Duration::from_secs(2);
const REFRESH_INTERVAL: Duration = Duration::from_millis(250);
const MARK_INTERVAL: Duration = Duration::from_secs(1);
/// Interval for writes to the server's home that nobody has synced.
const FLUSH_INTERVAL: Duration = Duration::from_secs(5);
const COLLECT_INTERVAL: Duration = Duration::from_secs(60);
/// A server that often starts anew must still do each job.
const FIRST_DELAY_MAX: Duration = Duration::from_secs(5);

const DELETE_OLD_ROWS: &str = "
    DELETE FROM souverain.files WHERE (home, name) IN
        (SELECT home, name FROM souverain.files WHERE header IS NULL FOR UPDATE SKIP LOCKED);
    DELETE FROM souverain.commits WHERE revision <
        (SELECT max(revision) FROM souverain.commits WHERE revision < (SELECT revision - 3600000000 FROM souverain.state))";

pub(crate) fn start_renewing(keeper: &Arc<Keeper>) -> io::Result<()> {
    repeat(keeper, "renew the leases", RENEW_INTERVAL, |keeper| {
        keeper.session.renew()
    })?;
    repeat(keeper, "check the leases", RENEW_INTERVAL, |keeper| {
        keeper.leases.confirm()?;
        keeper.leases.tidy()
    })
}

pub(crate) fn start_others(keeper: &Arc<Keeper>) -> io::Result<()> {
    repeat(
        keeper,
        "refresh the cache",
        REFRESH_INTERVAL,
        Keeper::refresh,
    )?;
    repeat(keeper, "flush the cache", FLUSH_INTERVAL, |keeper| {
        keeper.cache.commit(SERVER)
    })?;
    let mut marked = Mark::default();
    repeat(keeper, "mark the bucket", MARK_INTERVAL, move |keeper| {
        let seen = keeper.session.seen();
        if seen > marked {
            seen.write(&keeper.bucket)?;
            marked = seen;
        }
        Ok(())
    })?;
    if keeper.session.is_server {
        repeat(keeper, "delete unused objects", COLLECT_INTERVAL, collect)?;
    }
    Ok(())
}

/// The first server that gets the lease keeps it.
fn collect(keeper: &Keeper) -> io::Result<()> {
    let lease = LeaseName {
        path: "collector".to_owned(),
        is_exclusive: true,
    };
    if !keeper.leases.holds(&lease) && !keeper.leases.take(&lease, Wait::Never)? {
        return Ok(());
    }
    // A dead server can have marked a commit that is lost. A copy of this database that uses the bucket marks a later epoch.
    let marks = Mark::list(&keeper.bucket)?;
    for mark in marks.iter().rev() {
        keeper
            .session
            .ask(|connection| mark.detect_restore(connection))?;
    }
    keeper.refresh()?;
    for mark in marks.iter().rev().skip(1) {
        mark.delete(&keeper.bucket)?;
    }
    keeper
        .session
        .ask(|connection| connection.batch(DELETE_OLD_ROWS))?;
    keeper.objects.collect()
}

/// Reports only the first of a row of failures.
fn repeat(
    keeper: &Arc<Keeper>,
    purpose: &'static str,
    interval: Duration,
    mut work: impl FnMut(&Keeper) -> io::Result<()> + Send + 'static,
) -> io::Result<()> {
    let keeper = keeper.clone();
    thread::Builder::new()
        .name("upkeep".to_owned())
        .spawn(move || {
            let mut was_failing = false;
            thread::sleep(interval.min(FIRST_DELAY_MAX));
            while !keeper.session.has_ended() {
                let result = work(&keeper);
                if let Err(error) = &result
                    && !was_failing
                    && !keeper.session.has_ended()
                {
                    tracing::warn!("cannot {purpose}: {error}");
                }
                was_failing = result.is_err();
                thread::sleep(interval);
            }
        })?;
    Ok(())
}
