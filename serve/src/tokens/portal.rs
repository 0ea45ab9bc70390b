//! Links to the portal, and their sessions.
//!
//! Both are one row among the tokens, so they end with their tenant and with the token that made the link. The row has another
//! kind of hash, so the API accepts neither secret, and a link is no session.

use protocol::log::entry::Action;
use secrecy::{ExposeSecret, SecretString};

use super::{
    LOGIN_LIFETIME, NewToken, Scope, StoredToken, Token, current, hash, new_secret, record,
};
use crate::{
    ServeError, Service, Time,
    database::Tables,
    error::{Refusal, Result},
};

/// Lifetime of a session in seconds.
const SESSION_LIFETIME: i64 = 60 * 60;
/// Maximum number of valid links and sessions of one tenant.
const PER_TENANT_MAX: usize = 100;

/// Use of a secret.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Stage {
    Link,
    Session,
}

impl Stage {
    fn hash(self, secret: &SecretString) -> String {
        let stage = match self {
            Self::Link => "link",
            Self::Session => "session",
        };
        format!("portal {stage} {}", hash(secret.expose_secret()))
    }

    fn store(self, tables: Tables<'_>, token: Token) -> Result<NewToken> {
        let secret = new_secret()?;
        tables.put(&StoredToken {
            hash: self.hash(&secret),
            token: token.clone(),
        })?;
        Ok(NewToken { secret, token })
    }

    fn find(self, tables: Tables<'_>, secret: &SecretString) -> Result<Token> {
        let found = tables.first(
            "hash = ? AND expires > ?",
            &[&self.hash(secret), &Time::now()],
        )?;
        found.ok_or_else(expired)
    }
}

/// Creates the secret of a link. `id` is that of the request.
pub(crate) fn create_link(
    service: &Service,
    creator: &Token,
    id: &str,
    tenant: &str,
) -> Result<NewToken> {
    let mut link = Token::new(id, "portal", LOGIN_LIFETIME);
    (link.tenant, link.parent) = (Some(tenant.to_owned()), Some(creator.id.clone()));
    link.expires = link.expires.min(creator.expires);
    let valid = "tenant = ? AND hash LIKE 'portal %' AND expires > ?";
    if (service.database.read()).count::<Token>(valid, &[&tenant, &link.created])? >= PER_TENANT_MAX
    {
        return Err(Refusal::TooMany.with(
            format!("the tenant has {PER_TENANT_MAX} links and sessions"),
            "wait until one expires, and make a link only when the user asks for the portal",
        ));
    }
    record(service, Action::TOKEN_CREATE, Some(creator), &link)?;
    service.database.write(|tables| {
        // The creator may have been revoked meanwhile.
        current(tables, &creator.id)?;
        Stage::Link.store(tables, link)
    })
}

/// Returns the token for a request of the portal. Its scope counts only for the routes of the portal, and is never stored.
pub(crate) fn authenticate(
    service: &Service,
    secret: &SecretString,
    stage: Stage,
) -> Result<Token> {
    Ok(Token {
        scopes: [Scope::Admin].into(),
        ..stage.find(service.database.read(), secret)?
    })
}

/// Replaces a link by a session with the same id.
pub(crate) fn open_session(service: &Service, link: &Token) -> Result<NewToken> {
    service.database.write(|tables| {
        let unused = tables.first("id = ? AND hash LIKE 'portal link %'", &[&link.id])?;
        let mut session: Token = unused.ok_or_else(expired)?;
        let creator = current(tables, session.parent.as_deref().unwrap_or_default())?;
        session.expires = creator.expires.min(Time::now() + SESSION_LIFETIME);
        Stage::Session.store(tables, session)
    })
}

pub(crate) fn close_session(service: &Service, session: &Token) -> Result<()> {
    (service.database).write(|tables| tables.delete::<Token>("id = ?", &[&session.id]))
}

fn expired() -> ServeError {
    Refusal::Unauthenticated.with(
        "the link was used or has expired, or the session has ended",
        "open the portal again from the application",
    )
}
