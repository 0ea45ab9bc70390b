//! The keys that a subscription has besides that of its home. One that needs a passphrase is loaded only if the others fail.

use std::{fs, path::Path, slice};

use common::{Error, ErrorCode, input::KeyOptions};
use delivery::subscription::Subscription;
use snapshot::{home::Home, keys::Identities};
use zeroize::Zeroizing;

pub(crate) struct FurtherKeys {
    /// Keys whose files exist.
    pub(crate) all: KeyOptions,
    /// Keys that load without asking for a passphrase.
    pub(crate) ready: KeyOptions,
}

impl FurtherKeys {
    pub(crate) fn of(subscription: &Subscription) -> Self {
        let mut files = subscription.mirrors.identities.clone();
        files.retain(|file| file.is_file());
        let all = KeyOptions::with_identities(&files);
        files.retain(|file| {
            let one = KeyOptions::with_identities(slice::from_ref(file));
            one.load_without_prompt(None).is_ok()
        });
        let ready = KeyOptions::with_identities(&files);
        Self { all, ready }
    }

    pub(crate) fn are_ready(&self) -> bool {
        self.ready.identities == self.all.identities
    }

    /// Loads the ready keys and the identity of the home, unless that needs a passphrase.
    pub(crate) fn load_ready(&self, home: &Home) -> Option<Identities> {
        self.ready.load_without_prompt(Some(home)).ok()
    }

    /// Calls `attempt` with the ready keys, and again with all if a key may mend its failure.
    pub(crate) fn with<T>(
        &self,
        mut attempt: impl FnMut(&KeyOptions) -> Result<T, Error>,
    ) -> Result<T, Error> {
        use ErrorCode::{Busy, Damaged, Interrupted, NotFound, Unreachable};
        match attempt(&self.ready) {
            Err(error)
                if !self.are_ready()
                    && !matches!(
                        error.code(),
                        Busy | Damaged | Interrupted | NotFound | Unreachable
                    ) =>
            {
                attempt(&self.all)
            }
            done => done,
        }
    }
}

/// Keeps the paths of keys that the home has not adopted, for later syncs.
pub(crate) fn remember(home: &Home, subscription: &mut Subscription, keys: &KeyOptions) {
    let read = |path: &Path| fs::read(path).ok().map(Zeroizing::new);
    let own = home.identity_path().and_then(|path| read(&path));
    let known = &mut subscription.mirrors.identities;
    for file in keys.files() {
        if file.is_file() && read(&file) != own && !known.contains(&file) {
            known.push(file);
        }
    }
}
