//! Remembers when the account in a row was erased, so that the application and the portal can end its sessions.

use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit, Mac};
use operations::subject::Who;
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use snapshot::clock::now_ms;
use utoipa::ToSchema;

use super::{case, uuid};
use crate::{
    Service,
    database::{Record, Tables},
    error::Result,
    jobs::{Job, JobRequest, Reason},
    tenants::OWN_TENANT,
    tokens::Token,
};

/// Maximum number of accounts in one answer.
const ACCOUNTS_MAX: usize = 5000;

/// Accounts that were erased, oldest first.
#[derive(Serialize, ToSchema)]
pub(crate) struct ErasedAccounts {
    /// Key of the hashes, as text.
    key: String,
    /// Present time on the server, in milliseconds since 1970.
    now_ms: u64,
    accounts: Vec<ErasedAccount>,
    /// True if more accounts follow.
    more: bool,
}

/// Last erasure of the person in a row.
#[derive(Serialize, Deserialize, ToSchema)]
pub(crate) struct ErasedAccount {
    /// Position in the list.
    number: u64,
    /// HMAC-SHA-256 of `TABLE.COLUMN=VALUE`, in hexadecimal.
    hash: String,
    /// End of the erasure, in milliseconds since 1970.
    time_ms: u64,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    /// Tenant of the token that has asked for the erasure.
    tenant: String,
    #[serde(flatten)]
    account: ErasedAccount,
}

impl Record for Stored {
    const TABLE: &str = "erased_accounts";
}

/// Link to the portal, with the hash of the account that has asked for it.
#[derive(Serialize, Deserialize)]
struct AccountLink {
    token: String,
    hash: Option<String>,
}

impl Record for AccountLink {
    const TABLE: &str = "account_links";
}

pub(crate) fn list(service: &Service, token: &Token, after: u64) -> Result<ErasedAccounts> {
    let tenant = token.tenant.as_deref().unwrap_or(OWN_TENANT);
    let after = i64::try_from(after).unwrap_or(i64::MAX);
    let found: Vec<Stored> = service.database.read().all(
        "tenant = ? AND number > ? ORDER BY number LIMIT ?",
        &[&tenant, &after, &ACCOUNTS_MAX],
    )?;
    Ok(ErasedAccounts {
        key: key(service, tenant)?,
        now_ms: now_ms(),
        more: found.len() == ACCOUNTS_MAX,
        accounts: found.into_iter().map(|one| one.account).collect(),
    })
}

/// Returns the hash of the account that an ended job has erased, or may have erased before a kill.
pub(crate) fn erased_by(service: &Service, job: &Job) -> Result<Option<String>> {
    if job.finished.is_none()
        || !matches!(job.request, JobRequest::SubjectErase { dry_run: false, .. })
    {
        return Ok(None);
    }
    let mut results = job.results.iter().flatten();
    let may_have_erased = match results.find(|result| result["type"] == "subject_erased") {
        Some(summary) => ["erased", "unlinked", "files"]
            .iter()
            .any(|count| summary[count] != 0),
        None => !matches!(job.reason, Some(Reason::Error | Reason::Usage)),
    };
    if !may_have_erased {
        return Ok(None);
    }
    hash(
        service,
        &job.tenant,
        &case::person(service, uuid(&job.id)?)?,
    )
}

/// Lists an account, and ends its links and sessions of the portal.
pub(crate) fn record(tables: Tables<'_>, tenant: &str, hash: &str) -> Result<()> {
    let time_ms = now_ms();
    let last: Option<Stored> = tables.first("tenant = ? ORDER BY number DESC", &[&tenant])?;
    // With the time, numbers also grow after a restore.
    let number = last.map_or(0, |last| last.account.number + 1).max(time_ms);
    tables.put(&Stored {
        tenant: tenant.to_owned(),
        account: ErasedAccount {
            number,
            hash: hash.to_owned(),
            time_ms,
        },
    })?;
    tables.delete::<Token>(
        "id IN (SELECT token FROM account_links WHERE hash = ?)",
        &[&hash],
    )
}

/// Makes a link to the portal, and its session, end with the erasure of a person.
pub(crate) fn tie(service: &Service, creator: &Token, link: &str, who: &Who) -> Result<()> {
    let hash = hash(
        service,
        creator.tenant.as_deref().unwrap_or(OWN_TENANT),
        who,
    )?;
    service.database.write(|tables| {
        tables.delete::<AccountLink>("token NOT IN (SELECT id FROM tokens)", &[])?;
        tables.put(&AccountLink {
            token: link.to_owned(),
            hash,
        })
    })
}

/// Returns `None` for a person who is not named by a row.
fn hash(service: &Service, tenant: &str, who: &Who) -> Result<Option<String>> {
    let key = key(service, tenant)?;
    Ok(who
        .column()
        .map(|column| hmac(key.as_bytes(), &format!("{column}={}", who.value()))))
}

fn key(service: &Service, tenant: &str) -> Result<String> {
    Ok(hmac(
        &*case::node_secret(service)?,
        &format!("erased accounts of {tenant}"),
    ))
}

fn hmac(key: &[u8], text: &str) -> String {
    let mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes a key of any length");
    HEXLOWER.encode(&mac.chain_update(text).finalize().into_bytes())
}
