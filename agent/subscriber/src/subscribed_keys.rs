//! Keeps the recipients at the server of a subscription equal to those of the home.

use std::slice;

use common::{Error, Session, input::KeyOptions, text::Printable};
use delivery::{
    Fingerprint,
    client::Client,
    rekey::Rekey,
    subscription::{Mismatch, Problem, Subscription},
};
use protocol::log::entry::Action;
use snapshot::{home::Home, keys::Identities};

use crate::further_keys::FurtherKeys;

/// Returns the fingerprint that the recipients of the home give, unless their file is invalid.
pub(crate) fn wanted(home: &Home, subscription: &Subscription) -> Option<Fingerprint> {
    let recipients = home.default_recipients().ok()?;
    Some(Fingerprint::of(&subscription.digest(home, &recipients)))
}

/// Sends the recipients if they have changed in this home. The copy of the log must be current.
pub(crate) fn update(
    session: &Session,
    home: &Home,
    client: &Client,
    subscription: &mut Subscription,
    identities: impl FnOnce() -> Option<Identities>,
) -> Result<(), Error> {
    let Ok(recipients) = home.default_recipients() else {
        return Ok(());
    };
    let history = subscription.history(home.path())?;
    if history.left.is_some() {
        subscription.keys = Default::default();
        return Ok(());
    }
    let before = subscription.fingerprint;
    let digest = subscription.digest(home, &recipients);
    let is_changed = Fingerprint::of(&digest) != before;
    let logged = history.fingerprint_of(&home.peer_id().to_string());
    let keys = &mut subscription.keys;
    if history
        .resumed
        .is_some_and(|seq| seq >= subscription.handled)
    {
        keys.retiring.append(&mut keys.retired);
    }
    // Sending the old recipients withdraws a request.
    let must_send = is_changed
        || matches!(keys.mismatch, Some(Mismatch::Pending(asked)) if [Some(asked), Some(before)].contains(&logged));
    if !must_send {
        keys.accept(recipients.strings().map(str::to_owned).collect());
        // An old copy of the home must not bring a replaced key back.
        keys.mismatch = logged
            .filter(|one| *one != before)
            .map(Mismatch::Superseded);
        if keys.retiring.is_empty() {
            return Ok(());
        }
    }
    let identities = identities();
    let rekey = Rekey {
        home,
        client,
        identities: identities.as_ref(),
    };
    if must_send {
        rekey.send(subscription, &recipients)?;
    }
    if subscription.fingerprint != before {
        let fingerprint = subscription.fingerprint.to_string();
        session.log_entry.begin(home, Action::SUBSCRIBE)?;
        session.log_entry.add_subject(&digest);
        session.log_entry.add_detail("log", &subscription.log);
        session.log_entry.add_detail("fingerprint", &fingerprint);
        session.log_entry.record_success()?;
        session.note(format!(
            "later deliveries for {} are encrypted to the new keys; the fingerprint is now {fingerprint}",
            subscription.tenant
        ));
        if rekey
            .identities
            .is_some_and(|own| matches!(recipients.includes_any_of(own), Ok(false)))
        {
            let text = "identity.txt opens no later delivery: add the new identity to it, or keep that elsewhere";
            session.caution("key-change", text)?;
        }
    }
    Ok(rekey.retire(subscription)?)
}

/// Warns if the server encrypts to other keys than the recipients of the home.
pub fn warn(session: &Session, home: &Home, subscription: &Subscription) -> Result<(), Error> {
    if !subscription.has_server() {
        return Ok(());
    }
    let tenant = &subscription.tenant;
    if let Some(Problem { what, hint }) = subscription.key_problem() {
        session.caution("key-change", format!("{what}; {hint}"))?;
    } else if wanted(home, subscription) != Some(subscription.fingerprint) {
        let text = match home.default_recipients() {
            Ok(_) => format!(
                "the server of {tenant} does not have the new recipients yet; `souverain sync` sends them"
            ),
            Err(error) => format!(
                "the server of {tenant} keeps the old recipients: {}",
                Error::from(error)
            ),
        };
        session.caution("key-change", text)?;
    }
    for key in &subscription.keys.retiring {
        let text = format!(
            "the former recipient {key:.70} still opens new deliveries for {tenant}; replace it on your other nodes, or let the operator \
             revoke them; if no node has it, pass its identity to `souverain subscribe --identity FILE`"
        );
        session.caution("old-key-in-use", Printable(&text))?;
    }
    Ok(())
}

/// Returns a warning if the home has an identity, and neither it nor a key of the subscription opens new deliveries. Asks for no passphrase or device.
pub fn unusable_identity(
    session: &Session,
    home: &Home,
    subscription: &Subscription,
) -> Option<String> {
    let path = home.identity_path()?;
    let cause = match KeyOptions::with_identities(slice::from_ref(&path)).check_identities() {
        Err(error) => error.to_string(),
        Ok(()) if has_fitting_key(session, home, subscription) != Some(false) => return None,
        Ok(()) if subscription.has_server() => format!(
            "{} has another key than recipients.txt; if you keep the right one offline on purpose, move this one away too",
            path.display()
        ),
        Ok(()) => format!(
            "neither {} nor a file of `subscribe --identity` has the key of the newest one",
            path.display()
        ),
    };
    Some(format!(
        "the identity of this home opens no delivery that comes for {}, so put your offline copy back: {cause}",
        subscription.tenant
    ))
}

/// Returns `None` if that cannot be told without a question.
fn has_fitting_key(session: &Session, home: &Home, subscription: &Subscription) -> Option<bool> {
    let further = FurtherKeys::of(subscription);
    let keys = further.load_ready(home)?;
    if !further.are_ready() || keys.has_plugin() {
        return None;
    }
    if subscription.has_server() {
        return home.default_recipients().ok()?.includes_any_of(&keys).ok();
    }
    // No server knows the recipients of this home.
    let newest = subscription.arrivals.last()?;
    let store = session.open_store_to_read("check the keys").ok()?;
    let opened = snapshot::open::open(&store, &newest.root.parse().ok()?, &keys, None);
    Some(!opened.is_err_and(|error| error.is_identity_missing()))
}
