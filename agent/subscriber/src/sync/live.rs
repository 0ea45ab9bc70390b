//! Updates the live copies after the deliveries have arrived, and only then forgets old ones.

use std::time::{Duration, Instant};

use common::{Error, Session, subscriptions};
use delivery::{
    live_copy::{LiveCopies, Lock, erasures_digest},
    subscription::Subscription,
};
use network::retry::Backoff;
use snapshot::home::Home;
use store::{
    backing::{Access, Wait},
    file_lock::FileLock,
};

use super::{Event, OnEvent, pause, retention};
use crate::{live_copy, subscribe};

/// Interval for looking into the home for new deliveries, erasures and settings.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_DELAY_MIN: Duration = Duration::from_secs(2);
/// Interval for asking each target which delivery it has, and the longest delay after a failure.
const CHECK_INTERVAL: Duration = Duration::from_secs(300);

/// Updates the live copies of the log with this origin, and runs its command, whenever the home has something new. Run it beside
/// [`keep_up`](super::keep_up), with a session of its own: a slow target then delays no delivery.
///
/// Reports failures as warnings, and tries again. Returns when the subscription ends, and fails when the session is interrupted.
pub fn keep_copies_current(
    session: &Session,
    origin: &str,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    let home = session.open_home()?;
    let mut subscription = subscriptions::find(&home, Some(origin))?;
    let _keeper = tend(&home, &subscription)?;
    let mut backoff = Backoff::new(RETRY_DELAY_MIN, CHECK_INTERVAL);
    let mut known = subscription.arrivals.last().cloned();
    let mut due = Instant::now();
    let mut last_inputs = None;
    let mut last_error = None;
    while subscription.reload(home.path())? {
        // The update reports a file that cannot be read.
        let inputs = is_followed(&home, &subscription).then(|| {
            let revision = LiveCopies::read(home.path(), &subscription).map(|live| live.revision);
            (
                revision.ok(),
                erasures_digest(&home).ok(),
                subscription.arrivals.clone(),
            )
        });
        if inputs != last_inputs || Instant::now() >= due {
            let has_news = subscription.arrivals.last() != known.as_ref();
            let done = follow(session, &home, &mut subscription, has_news, on_event);
            session.stop_if_interrupted()?;
            let error = done.err().map(|error| error.to_string());
            if let Some(new) = error.as_ref().filter(|_| error != last_error) {
                session.warn("live-copy-failed", new)?;
            }
            if error.is_none() {
                backoff.reset();
                due = Instant::now() + CHECK_INTERVAL;
            } else {
                due = Instant::now() + backoff.next_delay();
            }
            known = subscription.arrivals.last().cloned();
            last_inputs = inputs;
            last_error = error;
        }
        pause(session, POLL_INTERVAL)?;
    }
    Ok(())
}

/// Tells `status` that this process is going to update the live copies, until the result is dropped.
pub(super) fn tend(home: &Home, subscription: &Subscription) -> Result<Option<FileLock>, Error> {
    let path = Lock::Keeper.path(home.path(), subscription)?;
    Ok(FileLock::take(&path, Access::Shared, Wait::Forever)?)
}

/// Returns true if a subscription may have a live copy or a command. [`follow`] then applies its rules.
pub(super) fn is_followed(home: &Home, subscription: &Subscription) -> bool {
    !LiveCopies::read(home.path(), subscription).is_ok_and(|live| live.is_empty())
}

/// Updates the copies. Applies the rules if a copy has changed, or with `has_news`.
pub(super) fn follow(
    session: &Session,
    home: &Home,
    subscription: &mut Subscription,
    has_news: bool,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    if !is_followed(home, subscription) {
        return Ok(());
    }
    let mut has_changed = false;
    let updated = live_copy::update(session, home, subscription, &mut |report| {
        has_changed = true;
        on_event(Event::LiveCopy(report))
    });
    session.stop_if_interrupted()?;
    if !(has_changed || has_news)
        || !retention::is_due(subscription, &subscription.history(home.path())?)?
    {
        return updated;
    }
    updated.and(session.logged(|| {
        let _lock = subscribe::lock(session, home)?;
        if !subscription.reload(home.path())? {
            return Ok(());
        }
        retention::forget(
            session,
            home,
            subscription,
            &subscription.history(home.path())?,
            on_event,
        )
    }))
}
