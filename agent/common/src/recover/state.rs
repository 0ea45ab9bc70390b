//! Fetches the state of a server from a holder, and authenticates it.

use std::path::Path;

use delivery::state::{self, Destination, Found, Trust, Unpacked};
use holders::{
    copies::{Address, Options, packs::Finder, state::StateSource},
    holding::Recovery,
};
use protocol::{keys::ClassIdentity, note::VerifierKey};
use snapshot::keys::Identities;

use super::FromOptions;
use crate::{Error, ErrorCode, Session, input::KeyOptions, text::Printable};

/// Holder with states that nobody has authenticated yet.
pub(crate) struct Offered {
    pub(crate) source: StateSource,
    storage: Option<(Address, Options)>,
}

/// Keys of the operator.
pub(crate) struct StateKeys {
    pub(crate) identities: Identities,
    pub(crate) trust: Trust,
}

pub(crate) struct Authentic {
    pub(crate) found: Found,
    key: ClassIdentity,
    storage: Option<(Address, Options)>,
}

impl StateKeys {
    pub(crate) fn load(
        session: &Session,
        keys: &KeyOptions,
        vkey: Option<&VerifierKey>,
    ) -> Result<Self, Error> {
        Ok(Self {
            identities: keys.load(None, &session.reporter)?,
            trust: vkey.map_or_else(
                || Trust::of_identities(keys.identity_files()),
                |key| Trust::Key(Box::new(key.clone())),
            ),
        })
    }
}

impl Offered {
    pub(crate) fn open(
        session: &Session,
        from: &FromOptions,
        keys: &StateKeys,
    ) -> Result<Self, Error> {
        match from.peer() {
            Some(addresses) => Self::at_peer(
                session,
                from.open_peer(session, &addresses, &keys.identities)?,
            ),
            None => Self::in_storage(session, from.storage(session)?),
        }
    }

    pub(crate) fn at_peer(session: &Session, peer: Recovery) -> Result<Self, Error> {
        Ok(Self {
            source: StateSource::at_peer(peer, &session.progress)?,
            storage: None,
        })
    }

    pub(crate) fn in_storage(
        session: &Session,
        (address, options): (Address, Options),
    ) -> Result<Self, Error> {
        let source =
            StateSource::in_storage(&address, &options, session.environment(), &session.progress)?;
        Ok(Self {
            source,
            storage: Some((address, options)),
        })
    }

    /// Returns the state of the server with the peer id `node`, or of the only one.
    pub(crate) fn authenticate(
        &self,
        session: &Session,
        keys: &StateKeys,
        node: Option<&str>,
        scratch: &Path,
    ) -> Result<Authentic, Error> {
        let none = || {
            Error::failed("found no state of the server at the holder")
                .with_code(ErrorCode::NotFound)
                .with_hint("pass the whole address of a holder that a plan with `--each-tenant` has copied to")
        };
        if self.source.files.is_empty() {
            return Err(none());
        }
        let step = session.step("fetching");
        let mut search = state::find(&self.source, &keys.trust, scratch)?;
        drop(step);
        if search.found.is_empty() {
            return Err(refusal(search.has_authentic_part));
        }
        search
            .found
            .retain(|one| node.is_none_or(|node| one.server == node));
        if search.found.len() > 1 {
            let servers: Vec<_> = search.found.iter().map(|one| one.server.as_str()).collect();
            return Err(Error::failed(format!(
                "the holder has the states of {} servers for this identity",
                servers.len()
            ))
            .with_hint(format!(
                "choose one with `--node`: {}",
                Printable(&servers.join(", "))
            )));
        }
        let found = search.found.pop().ok_or_else(none)?;
        let key = found.key(&keys.identities).ok_or_else(|| {
            Error::failed("this identity does not decrypt the state of the server")
                .with_code(ErrorCode::WrongKey)
                .with_hint(
                    "pass the identity for a line of the server's recipients.txt, with `-i FILE`",
                )
        })?;
        let mut storage = self.storage.clone();
        if let Some((address, _)) = &mut storage {
            *address = Finder::holder_of(address, &found.owner)?.0;
        }
        Ok(Authentic {
            found,
            key,
            storage,
        })
    }
}

impl Authentic {
    pub(crate) fn unpack(
        &self,
        session: &Session,
        home: &Path,
        tenants: &Path,
    ) -> Result<Unpacked, Error> {
        let _step = session.step("restoring");
        Ok(self.found.unpack(
            &self.key,
            &Destination {
                home,
                tenants,
                holder: self.storage.clone(),
                progress: &session.progress,
            },
        )?)
    }
}

fn refusal(has_authentic_part: bool) -> Error {
    if has_authentic_part {
        return Error::unverified("the state of the server is damaged or incomplete")
            .with_code(ErrorCode::Damaged)
            .with_hint("try another holder");
    }
    Error::unverified("cannot authenticate the state at the holder, so no plan or subscriber was taken").with_hint(
        "pass the identity.txt of the server; if it had none, add `--vkey` with the present key of its log or its log of rounds. \
         If these are right, the state is forged or damaged",
    )
}
