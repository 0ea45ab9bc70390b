//! Holds back the tokens in a restored backup until the operator confirms the restore. They can have been revoked since.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use delivery::rounds::RoundLog;
use snapshot::disk::durable_file;
use tlog::hosted;

use super::Token;
use crate::{
    Service,
    error::{Refusal, Result, at},
};

/// Has the identity of the restored files in its first line, and then the id of each held token.
fn path(service: &Service) -> PathBuf {
    service.tenants.own_home.join("serve/held-tokens")
}

/// Holds all present tokens, if the home is a copy that was not seen before. The bucket of a shared state has the revocations.
pub(crate) fn notice(service: &Service) -> Result<()> {
    let home = &service.tenants.own_home;
    if service.database.is_shared() {
        return Ok(());
    }
    let rounds = RoundLog::open(home).ok().flatten();
    let log = rounds.as_ref().map_or(&**home, RoundLog::path);
    if !hosted::is_copied(log).unwrap_or(false) && !hosted::is_overwritten(log) {
        return Ok(());
    }
    let (identity, path) = (hosted::log_identity(log)?.trim().to_owned(), path(service));
    if read(&path)?.lines().next() == Some(&identity) {
        return Ok(());
    }
    let tokens: Vec<Token> = service.database.read().all("true", &[])?;
    let lines = Vec::from_iter(
        [identity]
            .into_iter()
            .chain(tokens.into_iter().map(|token| token.id)),
    );
    durable_file::replace(&path, lines.join("\n").as_bytes()).map_err(at(&path))
}

pub(super) fn refuse_held(service: &Service, token: &Token) -> Result<()> {
    if service.database.is_shared() || read(&path(service))?.lines().all(|id| id != token.id) {
        return Ok(());
    }
    Err(Refusal::Unauthenticated.with(
        "the server was restored, and this token may have been revoked since the backup",
        "the operator checks `souverain token list`, and runs `souverain tenant confirm-restore`; new tokens work at once",
    ))
}

/// Returns the number of held tokens.
pub fn count(service: &Service) -> Result<usize> {
    Ok(read(&path(service))?.lines().skip(1).count())
}

/// Lets the held tokens work again.
pub fn release(service: &Service) -> Result<()> {
    let path = path(service);
    match read(&path)?.split_once('\n') {
        Some((identity, _)) => durable_file::replace(&path, identity.as_bytes()).map_err(at(&path)),
        None => Ok(()),
    }
}

fn read(path: &Path) -> Result<String> {
    match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        read => read.map_err(at(path)),
    }
}
