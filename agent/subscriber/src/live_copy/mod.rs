//! Keeps databases and folders equal to the newest deliveries of a subscription.
//!
//! [`subscribe`](crate::subscribe) adds a live copy, [`sync`](crate::sync) updates it, and [`verify`](common::verify) finds edits.

mod after;
mod check;
mod database;
mod folder;
mod options;
mod target;
mod update;

use common::{Error, Session};
pub use delivery::live_copy::Health;
use delivery::{live_copy::Lock, subscription::Subscription};
use snapshot::home::Home;
use store::file_lock::FileLock;

pub use self::options::LiveOptions;
pub use self::{check::verify, options::remove_all, update::update};
pub use common::verify::live_copy::{Difference, Outcome, Report};

type OnReport<'a> = &'a mut dyn FnMut(&Report) -> Result<(), Error>;

fn lock(
    session: &Session,
    home: &Home,
    subscription: &Subscription,
    lock: Lock,
) -> Result<FileLock, Error> {
    session.take_lock(
        &lock.path(home.path(), subscription)?,
        "another command that updates live copies",
    )
}

/// Keeps the first error, and warns of later ones.
fn keep_first(
    session: &Session,
    first: &mut Result<(), Error>,
    done: Result<(), Error>,
) -> Result<(), Error> {
    if first.is_ok() {
        *first = done;
    } else if let Err(error) = done {
        session.warn("live-copy-failed", error)?;
    }
    Ok(())
}
