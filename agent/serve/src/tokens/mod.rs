//! Creates, checks and revokes the tokens of the API.

pub(crate) mod portal;
pub mod restored;
mod scope;

use std::collections::BTreeSet;

use data_encoding::HEXLOWER;
use protocol::log::entry::Action;
use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::ToSchema;
use zeroize::Zeroizing;

pub use self::scope::Scope;
use crate::{
    Service, Time,
    database::{Record, Tables},
    error::{Missing, Refusal, Result, not_found},
    service::event,
    tenants::databases::Asker,
    time::{DAY, new_id, seconds_in},
};

/// Start of each secret, so that scanners can find leaked ones.
pub(crate) const PREFIX: &str = "svt_";
const DEFAULT_LIFETIME: i64 = 90 * DAY;
/// Lifetimes of a login link and of its session, in seconds.
const LOGIN_LIFETIME: i64 = 10 * 60;
const SESSION_LIFETIME: i64 = DAY / 2;
/// Precision of the time of the last use, in seconds.
const USE_PRECISION: i64 = 60;
/// Maximum number of valid tokens below one token, unless that is the operator's.
const DESCENDANTS_MAX: usize = 1000;
const NAME_LEN_MAX: usize = 64;
/// Condition for the token `?1` and all tokens below it.
const FAMILY: &str = "id IN (WITH RECURSIVE family (id) AS (
    SELECT id FROM tokens WHERE id = ?1 UNION SELECT tokens.id FROM tokens JOIN family ON parent = family.id) SELECT id FROM family)";

/// Token without its secret.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Token {
    /// Actor of the log entries that the token causes.
    pub id: String,
    pub name: String,
    pub scopes: BTreeSet<Scope>,
    /// Without a tenant, the token is valid for all.
    pub tenant: Option<String>,
    /// Id of the token that created this one.
    pub parent: Option<String>,
    pub created: Time,
    pub expires: Time,
    /// Precise to a minute.
    pub last_used: Option<Time>,
    /// True for the token of a login link. Tokens that it creates do not end with it.
    pub session: bool,
}

impl Record for Token {
    const TABLE: &str = "tokens";
}

#[derive(Serialize, Deserialize)]
struct StoredToken {
    hash: String,
    #[serde(flatten)]
    token: Token,
}

impl Record for StoredToken {
    const TABLE: &str = Token::TABLE;
}

/// Rights of a new token. It cannot have more than the token that creates it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TokenRequest {
    /// Purpose of the token.
    pub name: Option<String>,
    pub scopes: Vec<Scope>,
    pub tenant: Option<String>,
    /// Lifetime such as `12h` or `1y`. The default is 90 days.
    pub expires_in: Option<String>,
}

/// Token with its secret, which the server does not store.
#[derive(Debug, Serialize, ToSchema)]
pub struct NewToken {
    #[serde(serialize_with = "expose")]
    #[schema(value_type = String)]
    pub secret: SecretString,
    pub token: Token,
}

fn expose<S: serde::Serializer>(secret: &SecretString, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(secret.expose_secret())
}

impl Token {
    /// Returns a token without rights. `request` is a UUID.
    fn new(request: &str, name: &str, lifetime: i64) -> Self {
        let now = Time::now();
        Self {
            id: format!("token{:.16}", hash(request)),
            name: name.to_owned(),
            scopes: BTreeSet::new(),
            tenant: None,
            parent: None,
            created: now,
            expires: now + lifetime,
            last_used: None,
            session: false,
        }
    }

    pub(crate) fn is_operator(&self) -> bool {
        self.tenant.is_none() && self.scopes.contains(&Scope::Admin)
    }

    pub(crate) fn asker(&self) -> Asker {
        match self.tenant {
            _ if self.is_operator() => Asker::Operator,
            None => Asker::OfAllTenants,
            Some(_) => Asker::OfOneTenant,
        }
    }

    pub(crate) fn sees(&self, tenant: &str) -> bool {
        self.tenant.as_ref().is_none_or(|own| own == tenant)
    }

    pub(crate) fn require(&self, scope: Scope) -> Result<()> {
        let is_implied = match scope.comes_from_operator() {
            true => self.is_operator(),
            false => scope != Scope::Metrics && self.scopes.contains(&Scope::Admin),
        };
        match is_implied || self.scopes.contains(&scope) {
            true => Ok(()),
            false => Err(Refusal::Forbidden.with(
                format!("the token lacks the scope `{scope}`"),
                format!(
                    "`souverain token create --scope {scope}{}` creates a token with it",
                    self.tenant
                        .as_ref()
                        .map(|tenant| format!(" --tenant {tenant}"))
                        .unwrap_or_default()
                ),
            )),
        }
    }

    pub(crate) fn require_operator(&self) -> Result<()> {
        match self.is_operator() {
            true => Ok(()),
            false => Err(Refusal::Forbidden.with(
                "only the operator may do this",
                "use a token with the scope `admin` and without a tenant",
            )),
        }
    }

    /// Makes this token a child of `parent`. Fails if it has more rights.
    fn narrow(&mut self, parent: &Self) -> Result<()> {
        self.scopes
            .iter()
            .filter(|scope| scope.comes_from_operator() || !parent.scopes.contains(&Scope::Admin))
            .try_for_each(|scope| parent.require(*scope))?;
        if self
            .tenant
            .as_ref()
            .is_some_and(|tenant| !parent.sees(tenant))
        {
            return Err(not_found(Missing::Tenant));
        }
        self.tenant = self.tenant.take().or(parent.tenant.clone());
        if !parent.session {
            self.parent = Some(parent.id.clone());
            self.expires = self.expires.min(parent.expires);
        }
        Ok(())
    }
}

/// Creates a token on the command line.
pub fn create(service: &Service, request: TokenRequest) -> Result<NewToken> {
    create_for(service, None, &new_id(), request)
}

/// Creates a token. A repeated request with the same `id` replaces the secret, which nobody has received.
pub(crate) fn create_for(
    service: &Service,
    creator: Option<&Token>,
    id: &str,
    request: TokenRequest,
) -> Result<NewToken> {
    let lifetime = request
        .expires_in
        .as_deref()
        .map_or(Some(DEFAULT_LIFETIME), seconds_in);
    let lifetime = lifetime.ok_or_else(|| {
        Refusal::Invalid.with("the lifetime is invalid", "write it as 12h, 30d or 1y")
    })?;
    let name = request.name.unwrap_or_default();
    if request.scopes.is_empty() || name.len() > NAME_LEN_MAX || name.contains(char::is_control) {
        return Err(Refusal::Invalid.with(
            "the token has no scope, or an invalid name",
            "choose a scope such as `read`, and a name of at most 64 bytes",
        ));
    }
    let mut token = Token {
        scopes: request.scopes.into_iter().collect(),
        tenant: request.tenant,
        ..Token::new(id, &name, lifetime)
    };
    if let Some(creator) = creator {
        token.narrow(creator)?;
        check_room(service.database.read(), creator)?;
    }
    record(service, Action::TOKEN_CREATE, creator, &token)?;
    service.database.write(|tables| {
        // The creator may have been revoked meanwhile.
        creator
            .map(|creator| current(tables, &creator.id))
            .transpose()?;
        store(tables, token)
    })
}

/// Returns a link that opens the console as the operator, once.
pub fn login_link(service: &Service) -> Result<SecretString> {
    let url = service.last_start()?.url.ok_or_else(|| {
        Refusal::Unavailable.with(
            "no server has run on this home",
            "`souverain serve` starts one",
        )
    })?;
    let link = service
        .database
        .write(|tables| store(tables, Token::new(&new_id(), "login link", LOGIN_LIFETIME)))?;
    // Browsers do not send the fragment, so no proxy logs it.
    Ok(format!("{url}/#login={}", link.secret.expose_secret()).into())
}

/// Exchanges the token of a login link, which is the only one without scopes, for a session.
pub(crate) fn log_in(service: &Service, link: &Token, id: &str) -> Result<NewToken> {
    let session = Token {
        scopes: [Scope::Admin].into(),
        session: true,
        ..Token::new(id, "console", SESSION_LIFETIME)
    };
    // A used link becomes a child of its session.
    let claim = |tables: Tables<'_>| {
        let unused = "id = ?1 AND coalesce(parent, ?2) = ?2";
        tables.edit::<Token>(unused, &[&link.id, &session.id], |link| {
            link["parent"] = json!(session.id)
        })
    };
    if !link.scopes.is_empty() || service.database.write(claim)? == 0 {
        return Err(Refusal::Forbidden.with(
            "this is not an unused login link",
            "`souverain serve login` prints a new one",
        ));
    }
    record(service, Action::TOKEN_CREATE, Some(link), &session)?;
    service.database.write(|tables| store(tables, session))
}

/// Returns the valid token with this secret. Only its hash is compared, so the time reveals nothing about any secret.
pub(crate) fn authenticate(service: &Service, secret: &SecretString) -> Result<Token> {
    let now = Time::now();
    let token = with_hash(service.database.read(), &hash(secret.expose_secret()))?;
    let token = token.ok_or_else(unauthenticated)?;
    restored::refuse_held(service, &token)?;
    if token
        .last_used
        .is_none_or(|used| now - used >= USE_PRECISION)
    {
        let recorded = service.database.write(|tables| {
            tables.edit::<Token>("id = ?", &[&token.id], |used| {
                used["last_used"] = json!(now)
            })
        });
        service.report("record the use of a token", recorded);
    }
    Ok(token)
}

/// Returns a token that is neither revoked nor expired.
pub(crate) fn current(tables: Tables<'_>, id: &str) -> Result<Token> {
    tables
        .first("id = ? AND expires > ?", &[&id, &Time::now()])?
        .ok_or_else(unauthenticated)
}

/// Returns the tokens that a caller may see and revoke, by id: all for the operator, else its own and those below it.
pub fn list(service: &Service, caller: Option<&Token>) -> Result<Vec<Token>> {
    let mut tokens = match caller.filter(|caller| !caller.is_operator()) {
        Some(caller) => family(service, &caller.id)?,
        None => service.database.read().all("true ORDER BY id", &[])?,
    };
    tokens.retain(|token| !token.scopes.is_empty());
    Ok(tokens)
}

/// Returns a token and all tokens below it.
pub fn family(service: &Service, id: &str) -> Result<Vec<Token>> {
    let tokens = service
        .database
        .read()
        .all(&format!("{FAMILY} ORDER BY id"), &[&id])?;
    Some(tokens)
        .filter(|tokens| !tokens.is_empty())
        .ok_or_else(|| not_found(Missing::Token))
}

/// Revokes a token and all tokens below it. The command line can do so even if the log cannot be written.
pub fn revoke(service: &Service, caller: Option<&Token>, id: &str) -> Result<()> {
    let token = list(service, caller)?
        .into_iter()
        .find(|token| token.id == id)
        .ok_or_else(|| not_found(Missing::Token))?;
    match record(service, Action::TOKEN_REVOKE, caller, &token) {
        recorded if caller.is_some() => recorded?,
        recorded => drop(service.report("record the revocation", recorded)),
    }
    service
        .database
        .write(|tables| tables.delete::<Token>(FAMILY, &[&id]))?;
    // This comes last, so that an outage of the bucket does not delay the revocation.
    if let Some(state) = store::backing::of(&service.tenants.own_home) {
        state.keep_revocation(id).map_err(|error| {
            tracing::error!(%error, token = id, "cannot record a revocation in the bucket");
            Refusal::Unavailable.with(
                format!("the token {id} is revoked, but the bucket has no record of that"),
                "revoke it again if the state database is restored from an earlier backup",
            )
        })?;
    }
    Ok(())
}

/// Deletes expired tokens. Each stays listed for as long as it was valid, and at most for 30 days.
pub(crate) fn delete_expired(tables: Tables<'_>, now: Time) -> Result<()> {
    for token in tables.all::<Token>("expires < ?", &[&now])? {
        if now - token.expires > (token.expires - token.created).min(30 * DAY) {
            tables.delete::<Token>("id = ?", &[&token.id])?;
        }
    }
    Ok(())
}

pub(crate) fn unauthenticated() -> crate::ServeError {
    Refusal::Unauthenticated.with(
        "the token is missing, wrong or expired",
        "send `Authorization: Bearer TOKEN`; `souverain token create` creates a token",
    )
}

/// Returns the valid token with this hash.
fn with_hash(tables: Tables<'_>, hash: &str) -> Result<Option<Token>> {
    let found: Option<StoredToken> = tables.first("hash = ?", &[&hash])?;
    // The owner of a shared database cannot forge a record, but could make a query return another one.
    let valid = found.filter(|found| found.hash == hash && found.token.expires > Time::now());
    Ok(valid.map(|found| found.token))
}

fn check_room(tables: Tables<'_>, creator: &Token) -> Result<()> {
    let mut top = creator.clone();
    while let Some(parent) = tables
        .first::<Token>("id = ?", &[&top.parent])?
        .filter(|parent| !parent.is_operator() && parent.tenant == top.tenant)
    {
        top = parent;
    }
    // An application can have a download link for each of its tenants.
    let counted = format!("{FAMILY} AND hash NOT LIKE 'download %'");
    match creator.is_operator() || tables.count::<Token>(&counted, &[&top.id])? <= DESCENDANTS_MAX {
        true => Ok(()),
        false => Err(Refusal::Conflict.with(
            "the token has created too many tokens",
            "revoke those that you no longer need",
        )),
    }
}

/// Adds an entry to the log of the tenant of a token, or to that of the server.
fn record(service: &Service, action: Action, caller: Option<&Token>, token: &Token) -> Result<()> {
    let tenant = token
        .tenant
        .as_ref()
        .map(|name| service.tenants.find(name))
        .transpose()?;
    let home = tenant
        .as_ref()
        .map_or(&service.tenants.own_home, |tenant| &tenant.home);
    service.record(
        home,
        &[event(
            action,
            caller.map(|caller| caller.id.as_str()),
            "token",
            token,
        )],
    )
}

fn new_secret() -> Result<SecretString> {
    let mut random = Zeroizing::new([0; 32]);
    getrandom::fill(&mut *random)
        .map_err(|_| std::io::Error::other("the system provides no random numbers"))?;
    Ok([PREFIX, &Zeroizing::new(HEXLOWER.encode(&*random))]
        .concat()
        .into())
}

fn store(tables: Tables<'_>, token: Token) -> Result<NewToken> {
    let secret = new_secret()?;
    tables.put(&StoredToken {
        hash: hash(secret.expose_secret()),
        token: token.clone(),
    })?;
    Ok(NewToken { secret, token })
}

fn hash(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_string()
}
