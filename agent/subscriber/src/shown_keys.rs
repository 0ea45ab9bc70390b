//! Tries the keys of `subscribe --identity` on the deliveries from before the subscription: at once, or in the next sync.

use std::slice;

use common::{Error, Session, input::KeyOptions, text::Printable};
use delivery::{
    client::Client,
    earlier::{self, Earlier},
    follow,
    subscription::Subscription,
};
use snapshot::{home::Home, keys::Identities};
use store::log::LogReader;

/// The turn of a server or mirror in a sync.
#[derive(Clone, Copy)]
pub(crate) struct Turn {
    /// False if another mirror follows.
    pub(crate) is_last: bool,
    /// False in an agent, where a question for a passphrase would hold up all deliveries.
    pub(crate) may_ask: bool,
}

/// Asks the server at once. `identities` loads `keys`, and is called only if the home lacks earlier deliveries.
pub(crate) fn try_now(
    session: &Session,
    (home, subscription, client): (&Home, &mut Subscription, &Client),
    keys: &KeyOptions,
    identities: impl FnOnce() -> Result<Option<Identities>, Error>,
) -> Result<(), Error> {
    let (log, since) = follow::update(home.path(), subscription, client)?;
    let found = earlier::want(home, subscription, client, (&log, since), identities)?;
    for file in keys.files() {
        subscription.mirrors.untried.remove(&file);
    }
    match (found, keys.identities.is_empty()) {
        (Earlier::Wanted, true) => session.note("the next sync gets the earlier deliveries too"),
        (Earlier::Wanted, false) => session.note(
            "the next sync gets the earlier deliveries too; keep the key of `--identity`, and pass it to open them",
        ),
        (Earlier::Closed, false) => {
            let place = closed_place(subscription, client);
session.note(format!("`--identity` opens no earlier delivery {place}"));
        }
        (Earlier::Closed, true) | (Earlier::Nothing, _) => {}
    }
    Ok(())
}

/// Leaves the keys to the next sync, for a command that needs no server, or that the server may not answer.
pub(crate) fn try_later(subscription: &mut Subscription, keys: &KeyOptions) {
    let mut files = keys.files();
    // The subscription is JSON.
    files.retain(|file| file.is_file() && file.to_str().is_some());
    subscription.mirrors.untried.extend(files);
}

/// Warns if a later sync needs the keys, and cannot read them.
pub(crate) fn warn_of_pipe(session: &Session, keys: &KeyOptions) -> Result<(), Error> {
    if keys.can_be_read_again() {
        return Ok(());
    }
    session.warn(
        "identity-unusable",
        "a pipe gives its key only once, so no sync can use it for a live copy, a mirror or earlier deliveries; pass a file to `--identity`",
    )
}

/// Tries the keys that were left to a sync. A failure keeps no new delivery from the tenant.
pub(crate) fn try_untried(
    session: &Session,
    (home, subscription, client): (&Home, &mut Subscription, &Client),
    log: (&LogReader, u64),
    turn: Turn,
) -> Result<(), Error> {
    let tenant = subscription.tenant.clone();
    // The server can return, and have what the mirrors lack.
    let is_final = turn.is_last && (client.is_at_server() || !subscription.has_server());
    for file in subscription.mirrors.untried.clone() {
        let keys = KeyOptions::with_identities(slice::from_ref(&file));
        let identities = || {
            if turn.may_ask {
                keys.load(None, &session.reporter).map(Some)
            } else {
                keys.load_without_prompt(None).map(Some)
            }
        };
        let name = file.display();
        let is_done = match earlier::want(home, subscription, client, log, identities) {
            Ok(Earlier::Wanted) => {
                session.note(Printable(&format!(
                    "{name} opens earlier deliveries for {tenant}; keep that key, and pass it to open them"
                )));
                return Ok(());
            }
            Ok(Earlier::Closed) if turn.is_last => {
                let place = closed_place(subscription, client);
                let text = format!("{name} opens no earlier delivery for {tenant} {place}");
                session.note(Printable(&text));
                is_final
            }
            Ok(Earlier::Closed | Earlier::Nothing) => is_final,
            Err(error) => {
                session.stop_if_interrupted()?;
                let advice = if file.is_file() {
                    "the next sync tries again; it takes a passphrase in a terminal, or from SOUVERAIN_PASSPHRASE"
                } else {
                    "run `souverain subscribe --identity FILE`"
                };
                let text = format!(
                    "cannot try {name} on the earlier deliveries for {tenant}: {error}; {advice}"
                );
                session.warn("delivery-skipped", Printable(&text))?;
                !file.is_file()
            }
        };
        if is_done {
            subscription.mirrors.untried.remove(&file);
        }
    }
    Ok(())
}

/// Ends the sentence that a key opens no earlier delivery.
fn closed_place(subscription: &Subscription, client: &Client) -> &'static str {
    if !client.is_at_server() {
        "that a mirror still has"
    } else if subscription.mirrors.places.is_empty() {
        "that the server still has"
    } else {
        "that the server still has; `souverain recover --from MIRROR --identity FILE` lists and restores those that only a mirror has"
    }
}
