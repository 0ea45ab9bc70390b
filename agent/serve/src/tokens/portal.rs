//! Links to the portal, their sessions, and links that only download.
//!
//! Each is one row among the tokens, so it ends with its tenant and with the token that made the link. Each stage has its own kind
//! of hash, so the API accepts none of these secrets, and a link is no session.

use protocol::log::entry::Action;
use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize};

use super::{NewToken, Scope, Token, current, hash, new_secret, record, with_hash};
use crate::{
    ServeError, Service, Time,
    database::{Record, Tables},
    error::{Refusal, Result},
    time::DAY,
};

/// Lifetime of a session in seconds.
const SESSION_LIFETIME: i64 = 60 * 60;
/// Maximum number of valid links and sessions of one tenant. Download links have the same limit for themselves.
const PER_TENANT_MAX: usize = 100;

/// Use of a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    Link,
    Session,
    Download,
}

/// Name and address of the application that has made a link. They are not in the link, where anybody could change them.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Application {
    pub(crate) company: Option<String>,
    pub(crate) return_url: Option<String>,
}

pub(crate) struct LinkTerms {
    pub(crate) stage: Stage,
    pub(crate) lifetime_s: i64,
    pub(crate) application: Application,
}

#[derive(Serialize, Deserialize)]
struct Row {
    hash: String,
    #[serde(flatten)]
    token: Token,
    #[serde(default)]
    application: Application,
}

impl Record for Row {
    const TABLE: &str = Token::TABLE;
}

impl Stage {
    fn kind(self) -> &'static str {
        match self {
            Self::Link | Self::Session => "portal",
            Self::Download => "download",
        }
    }

    fn hash(self, secret: &SecretString) -> String {
        let stage = match self {
            Self::Link | Self::Download => "link",
            Self::Session => "session",
        };
        format!("{} {stage} {}", self.kind(), hash(secret.expose_secret()))
    }

    fn store(self, tables: Tables<'_>, token: Token, application: Application) -> Result<NewToken> {
        let secret = new_secret()?;
        tables.put(&Row {
            hash: self.hash(&secret),
            token: token.clone(),
            application,
        })?;
        Ok(NewToken { secret, token })
    }

    fn find(self, tables: Tables<'_>, secret: &SecretString) -> Result<Token> {
        with_hash(tables, &self.hash(secret))?.ok_or_else(expired)
    }
}

/// Creates the secret of a link. `id` is that of the request.
pub(crate) fn create_link(
    service: &Service,
    creator: &Token,
    id: &str,
    tenant: &str,
    terms: LinkTerms,
) -> Result<NewToken> {
    let kind = terms.stage.kind();
    let mut link = Token::new(id, kind, terms.lifetime_s);
    (link.tenant, link.parent) = (Some(tenant.to_owned()), Some(creator.id.clone()));
    link.expires = link.expires.min(creator.expires);
    let valid = format!("tenant = ? AND hash LIKE '{kind} %' AND expires > ?");
    if (service.database.read()).count::<Token>(&valid, &[&tenant, &link.created])?
        >= PER_TENANT_MAX
    {
        return Err(Refusal::TooMany.with(
            format!("the tenant has {PER_TENANT_MAX} links and sessions"),
            "wait until one expires, and make a link only when a user needs it",
        ));
    }
    record(service, Action::TOKEN_CREATE, Some(creator), &link)?;
    service.database.write(|tables| {
        // The creator may have been revoked meanwhile.
        current(tables, &creator.id)?;
        terms.stage.store(tables, link, terms.application)
    })
}

/// Returns the token for a request of the portal. The scope of a session counts only for its routes, and is never stored.
pub(crate) fn authenticate(
    service: &Service,
    secret: &SecretString,
    stage: Stage,
) -> Result<Token> {
    let mut token = stage.find(service.database.read(), secret)?;
    super::restored::refuse_held(service, &token).map_err(|_| expired())?;
    if stage == Stage::Session {
        token.scopes.insert(Scope::Admin);
    }
    Ok(token)
}

/// Replaces a link by a session with the same id.
pub(crate) fn open_session(service: &Service, link: &Token) -> Result<NewToken> {
    service.database.write(|tables| {
        let unused = tables.first("id = ? AND hash LIKE 'portal link %'", &[&link.id])?;
        let mut row = unused
            .filter(|row: &Row| row.token.id == link.id)
            .ok_or_else(expired)?;
        let creator = current(tables, row.token.parent.as_deref().unwrap_or_default())?;
        row.token.expires = creator.expires.min(Time::now() + SESSION_LIFETIME);
        Stage::Session.store(tables, row.token, row.application)
    })
}

pub(crate) fn application(service: &Service, token: &Token) -> Result<Application> {
    let row: Option<Row> = service.database.read().first("id = ?", &[&token.id])?;
    Ok(row.ok_or_else(expired)?.application)
}

/// Replaces the secret of a download link, so that only the caller can go on, for a day from the first call.
pub(crate) fn claim(service: &Service, secret: &SecretString) -> Result<NewToken> {
    service.database.write(|tables| {
        let hash = Stage::Download.hash(secret);
        let found: Option<Row> = tables.first("hash = ?", &[&hash])?;
        let mut row = found.filter(|row| row.hash == hash).ok_or_else(expired)?;
        row.token.expires = row.token.expires.min(Time::now() + DAY);
        Stage::Download.store(tables, row.token, row.application)
    })
}

/// Ends a download link. Only the first call succeeds.
pub(crate) fn use_up(service: &Service, id: &str) -> Result<()> {
    service.database.write(|tables| {
        tables
            .first::<Token>("id = ?", &[&id])?
            .ok_or_else(expired)?;
        tables.delete::<Token>("id = ?", &[&id])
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
