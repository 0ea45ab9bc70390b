//! Finds the subscriptions that the user has named.

use delivery::subscription::{self, Subscription};
use snapshot::home::Home;

use crate::{Error, ErrorCode, text::Printable};

/// Returns the subscriptions with a name, a fingerprint or an origin, or all. Fails if there is none.
pub fn matching(home: &Home, name: Option<&str>) -> Result<Vec<Subscription>, Error> {
    let mut all = subscription::list(home.path())?;
    all.retain(|one| name.is_none_or(|name| one.has_name(name)));
    match (all.is_empty(), name) {
        (false, _) => Ok(all),
        (true, None) => Err(Error::failed("this home has no subscription")
            .with_code(ErrorCode::NotFound)
            .with_hint(
                "`souverain subscribe TICKET_FILE` subscribes with a ticket of the operator",
            )),
        (true, Some(name)) => Err(Error::failed(format!(
            "this home has no subscription {}",
            Printable(name)
        ))
        .with_code(ErrorCode::NotFound)
        .with_hint("`souverain status` lists the subscriptions")),
    }
}

pub fn find(home: &Home, name: Option<&str>) -> Result<Subscription, Error> {
    match <[_; 1]>::try_from(matching(home, name)?) {
        Ok([only]) => Ok(only),
        Err(all) => {
            let names = all
                .iter()
                .map(|one| format!("{} ({})", one.tenant, one.fingerprint));
            Err(
                Error::usage("this home has several subscriptions").with_hint(format!(
                    "choose one by its name or fingerprint: {}",
                    Vec::from_iter(names).join(", ")
                )),
            )
        }
    }
}
