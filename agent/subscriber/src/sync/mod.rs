//! Gets the new deliveries and erasures of the subscriptions of a home, and confirms them.

mod actions;
mod fallback;
mod gaps;
mod inspect;
mod live;
mod losses;
mod news;
mod pending;
mod receive;
mod retention;
mod round;
mod sources;

use std::{
    path::Path,
    thread,
    time::{Duration, Instant},
};

use cid::Cid;
use common::{
    Error, Session, followed_rounds, forget, subscriptions,
    text::{Printable, as_text},
};
use delivery::{client::Client, follow, subscription::Subscription};
use jiff::Timestamp;
use network::retry::Backoff;
use serde::Serialize;
use snapshot::{clock::now_ms, home::Home};

pub use self::live::keep_copies_current;
use self::{
    fallback::{Cautions, Fallback},
    receive::Receiver,
};
use crate::{live_copy, shown_keys::Turn, subscribe, subscribed_keys};

/// Delays between the attempts of [`keep_up`] to reach a server.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(500);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(30);
/// Interval at which [`keep_up`] records that the log is still complete, and asks the mirrors again for what the server has lost.
const RECORD_INTERVAL: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Name or fingerprint of the subscription [default: all]
    #[arg(value_name = "NAME")]
    pub name: Option<String>,
    /// Accept that deliveries have lost tables, rows or files, or are missing, so that the newest can replace older ones
    #[arg(long)]
    pub accept_smaller: bool,
}

#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Event<'a> {
    /// A delivery is in the home, and the server has its receipt, unless it came from a mirror.
    Received(&'a Received),
    /// This number of erasures has arrived for a tenant.
    Erasures {
        tenant: &'a str,
        count: usize,
    },
    /// The tenant has left the service. The file has the signed statement.
    Left {
        tenant: &'a str,
        statement: &'a Path,
    },
    Forget(forget::Event<'a>),
    /// A live copy has got a delivery, or erasures.
    LiveCopy(&'a live_copy::Report),
    /// The home has everything that the server offers a tenant. `deliveries` have just arrived.
    Complete {
        tenant: &'a str,
        deliveries: usize,
    },
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Received {
    pub tenant: String,
    pub plan: String,
    #[serde(serialize_with = "as_text")]
    pub cid: Cid,
    /// Time in the operator's log.
    pub delivered: Timestamp,
    pub tables: Vec<delivery::Table>,
    pub withheld: Vec<String>,
    pub omissions: Vec<common::omissions::Omission>,
    /// Number and size of the blocks that the home did not have.
    pub blocks: u64,
    pub bytes: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Caller {
    Command,
    Agent {
        /// See [`Receiver::retries`].
        retries: bool,
    },
}

type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

/// Asks each server once, and the mirrors if it fails. Then updates the live copies. Goes on after a failure, and returns the first error.
pub fn run(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<(), Error> {
    let (home, mut first) = (session.open_home()?, None);
    let name = options.name.as_deref();
    if name.is_none() && followed_rounds::only_follows(home.path())? {
        return followed_rounds::meet_all(session, &home, None);
    }
    let subscriptions = subscriptions::matching(&home, name)?;
    let followed = subscriptions
        .iter()
        .filter(|one| live::is_followed(&home, one));
    // Without its lock, a copy only counts as late at once.
    let _keepers: Vec<_> = followed.map(|one| live::tend(&home, one)).collect();
    let mut is_accepted = options.accept_smaller;
    for mut subscription in subscriptions.clone() {
        session.stop_if_interrupted()?;
        let client = Client::new(&home, &subscription, session.progress.stop.clone())?;
        let seen = subscription.arrivals.clone();
        match once(
            session,
            &home,
            &mut subscription,
            &client,
            &mut Cautions::new(),
            Caller::Command,
            on_event,
        ) {
            Err(error) if first.is_some() => session.warn("sync-failed", error)?,
            done => first = first.or(done.err()),
        }
        if options.accept_smaller {
            losses::accept(session, &home, &mut subscription, &seen)?;
            is_accepted &= subscription.arrivals.losses().next().is_none();
        }
    }
    if is_accepted {
        session.reporter.settle("delivery-smaller");
    }
    let compared = followed_rounds::meet_all(session, &home, name);
    // Last, so that no target delays a delivery or a receipt.
    for mut subscription in subscriptions {
        match live::follow(session, &home, &mut subscription, false, on_event) {
            Err(error) if first.is_some() || compared.is_err() => {
                session.warn("live-copy-failed", error)?
            }
            done => first = first.or(done.err()),
        }
    }
    let sent = common::copy::erasures::exchange_with_all(session, &home);
    first.map_or(compared.and(sent), Err)
}

/// Gets the deliveries of the log with this origin as they are made. Reports failures as warnings, and tries again.
///
/// A subscription with live copies or a command also needs [`keep_copies_current`], which then applies its rules.
///
/// Returns when the subscription ends or gets other addresses, and fails when the session is interrupted.
pub fn keep_up(session: &Session, origin: &str, on_event: OnEvent<'_>) -> Result<(), Error> {
    let home = session.open_home()?;
    let mut subscription = subscriptions::find(&home, Some(origin))?;
    let mut client = Client::new(&home, &subscription, session.progress.stop.clone())?;
    let mut routes = subscription.routes();
    let addresses = subscription.addresses.clone();
    let mut backoff = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
    let mut last_error = None;
    let mut cautions = Cautions::new();
    let mut rounds = 0;
    let mut retried: Option<Instant> = None;
    while subscription.reload(home.path())? && subscription.addresses == addresses {
        if routes != subscription.routes() {
            routes = subscription.routes();
            client = Client::new(&home, &subscription, session.progress.stop.clone())?;
        }
        let keys = subscribed_keys::wanted(&home, &subscription);
        let retries = retried.is_none_or(|time| time.elapsed() >= RECORD_INTERVAL);
        if retries {
            retried = Some(Instant::now());
        }
        let (began, done) = (
            Instant::now(),
            once(
                session,
                &home,
                &mut subscription,
                &client,
                &mut cautions,
                Caller::Agent { retries },
                on_event,
            ),
        );
        session.stop_if_interrupted()?;
        let error = done.as_ref().err().map(ToString::to_string);
        if let Some(new) = error.as_ref().filter(|_| error != last_error) {
            session.warn("sync-failed", new)?;
        }
        // A mirror announces nothing, so it is asked at the longest delay.
        let is_at_server =
            error.is_none() && subscription.has_server() && subscription.error.is_none();
        if is_at_server {
            backoff.reset();
        }
        last_error = error;
        // The pause also keeps a server that answers at once from getting a flood of requests.
        pause(session, backoff.next_delay())?;
        // Only the rounds say that the newest of the frequent deliveries is still current.
        let follows_rounds = is_at_server
            && subscription
                .history(home.path())
                .is_ok_and(|history| history.has_frequent());
        let known = (subscription.mirrors.clone(), subscription.arrivals.clone());
        let mut wait = |subscription: &Subscription| {
            if follows_rounds {
                follow::wait_for_round(subscription, &client, &mut rounds)
            } else {
                follow::wait(subscription, &client)
            }
        };
        while is_at_server
            && began.elapsed() < RECORD_INTERVAL
            && !subscription.has_unchecked_lapse()
            && keys == subscribed_keys::wanted(&home, &subscription)
            && matches!(wait(&subscription), Ok(false))
            && subscription.reload(home.path())?
            // The tenant can have shown a key for earlier deliveries.
            && (&subscription.mirrors, &subscription.arrivals) == (&known.0, &known.1)
        {
            pause(session, RETRY_DELAY_MIN)?;
        }
    }
    Ok(())
}

/// Catches up with one subscription, and records the outcome for `status`.
fn once(
    session: &Session,
    home: &Home,
    subscription: &mut Subscription,
    client: &Client,
    cautions: &mut Cautions,
    caller: Caller,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    let _lock = subscribe::lock(session, home)?;
    if !subscription.reload(home.path())? {
        return Ok(());
    }
    let before = subscription.clone();
    let began_ms = now_ms();
    let mut is_complete = false;
    let on_event = &mut |event: Event<'_>| {
        on_event(event)?;
        is_complete |= matches!(event, Event::Complete { .. });
        Ok(())
    };
    let may_ask = caller == Caller::Command;
    let mut done = Ok(());
    if subscription.has_server() {
        let mut receiver = Receiver {
            session,
            home,
            subscription,
            client,
            turn: Turn {
                is_last: true,
                may_ask,
            },
            retries: caller != Caller::Agent { retries: false },
            on_event,
        };
        done = session.logged(|| receiver.catch_up());
    }
    let server_error = done.as_ref().err().map(ToString::to_string);
    let needs_mirror = (done.is_err() || !subscription.has_server())
        && !subscription.is_pending
        && !subscription.mirrors.places.is_empty();
    if needs_mirror && session.stop_if_interrupted().is_ok() {
        let mut fallback = Fallback {
            session,
            home,
            subscription,
            may_ask,
            on_event,
        };
        done = fallback.run(done.err(), cautions);
    } else {
        cautions.clear();
    }
    if session.stop_if_interrupted().is_ok() {
        subscription.record_attempt(began_ms, caller != Caller::Command);
        subscription.error = server_error.or_else(|| done.as_ref().err().map(ToString::to_string));
    }
    let saved = match *subscription == before {
        true => Ok(()),
        false => subscription.save(home.path()),
    };
    if subscription.is_pending && !subscription.mirrors.places.is_empty() {
        done = done.map_err(|error| error.with_more_hints(subscribe::PENDING_AT_MIRROR));
    }
    if (caller == Caller::Command || subscription.arrivals.last() != before.arrivals.last())
        && let Some(text) = subscribed_keys::unusable_identity(session, home, subscription)
    {
        session.warn("identity-unusable", Printable(&text))?;
    }
    let tenant = &subscription.tenant;
    let what = if is_complete && done.is_err() {
        format!("the deliveries for {tenant} have arrived, but a check failed")
    } else {
        format!("cannot get the deliveries for {tenant}")
    };
    done.and(saved.map_err(Error::from))
        .map_err(|error| error.within(what))
}

fn pause(session: &Session, time: Duration) -> Result<(), Error> {
    let began = Instant::now();
    while began.elapsed() < time {
        session.stop_if_interrupted()?;
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}
