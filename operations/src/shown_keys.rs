//! Tries the keys of `subscribe --identity` on the deliveries from before the subscription: at once, or in the next sync.

use std::slice;

use delivery::{
    client::Client,
    earlier::{self, Earlier},
    follow,
    subscription::Subscription,
};
use snapshot::{home::Home, keys::Identities};
use store::log::LogReader;

use crate::{Error, Session, input::KeyOptions, text::Printable};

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
            session.note("`--identity` opens no earlier delivery that the server still has");
        }
        (Earlier::Closed, true) | (Earlier::Nothing, _) => {}
    }
    Ok(())
}

/// Leaves the keys to the next sync, for a command that needs no server, or that the server does not answer yet.
pub(crate) fn try_later(
    session: &Session,
    subscription: &mut Subscription,
    keys: &KeyOptions,
) -> Result<(), Error> {
    let mut files = keys.files();
    // The subscription is JSON.
    files.retain(|file| file.is_file() && file.to_str().is_some());
    subscription.mirrors.untried.extend(files);
    if keys.can_be_read_again() {
        return Ok(());
    }
    session.warn(
        "identity-unusable",
        "a pipe gives its key only once, so no sync can use it for a live copy, a mirror or earlier deliveries; pass a file to `--identity`",
    )
}

/// Tries the keys that were left to a sync. A failure keeps no new delivery from the tenant.
///
/// Unless the source has the `last_word`, a key that opens nothing there stays for the next one.
pub(crate) fn try_untried(
    session: &Session,
    (home, subscription, client): (&Home, &mut Subscription, &Client),
    log: (&LogReader, u64),
    last_word: bool,
) -> Result<(), Error> {
    let tenant = subscription.tenant.clone();
    let source = if client.is_at_server() {
        "server"
    } else {
        "mirror"
    };
    for file in subscription.mirrors.untried.clone() {
        let keys = KeyOptions::with_identities(slice::from_ref(&file));
        let identities = || keys.load_without_prompt(None).map(Some);
        let name = file.display();
        let is_done = match earlier::want(home, subscription, client, log, identities) {
            Ok(Earlier::Nothing) => last_word,
            Ok(Earlier::Wanted) => {
                session.note(Printable(&format!(
                    "{name} opens earlier deliveries for {tenant}; keep that key, and pass it to open them"
                )));
                return Ok(());
            }
            Ok(Earlier::Closed) => {
                session.note(Printable(&format!(
                    "{name} opens no earlier delivery for {tenant} that the {source} still has"
                )));
                last_word
            }
            Err(error) => {
                session.stop_if_interrupted()?;
                let text = format!(
                    "cannot try {name} on the earlier deliveries for {tenant}: {error}; {}",
                    advice(subscription, file.is_file())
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

fn advice(subscription: &Subscription, has_file: bool) -> &'static str {
    if subscription.has_server() || !has_file {
        "run `souverain subscribe --identity FILE`"
    } else {
        "the next sync tries again, and takes a passphrase from SOUVERAIN_PASSPHRASE"
    }
}
