//! Gives sources and targets in buckets the client and the credentials of holders.

use std::sync::Arc;

use connectors::files::bucket::{BucketError, Buckets};
use holders::copies::{Address, Objects, Options, Settings};
use snapshot::{home::Home, objects::ObjectStore};

use crate::{Error, ErrorCode, Session, copy::StorageOptions};

/// Returns the access to the buckets of one use case. The credentials are read only if a bucket is opened.
pub(crate) fn access(session: &Session, storage: &StorageOptions) -> Result<Buckets, Error> {
    access_except(session, storage, Vec::new())
}

/// Does the same as [`access`], and protects further folders as it protects those of the holders of the home.
pub(crate) fn access_except(
    session: &Session,
    storage: &StorageOptions,
    mut folders: Vec<String>,
) -> Result<Buckets, Error> {
    let options = storage.apply_to(Options::default())?;
    let (environment, progress) = (session.environment().clone(), session.progress.clone());
    let connect = move |name: &str| match Objects::open(name, &options, &environment, &progress) {
        Ok(objects) => Ok(Arc::new(objects) as Arc<dyn ObjectStore>),
        Err(cause) => {
            let error = Error::from(cause);
            Err(BucketError {
                hint: error.hint().map(str::to_owned),
                cause: Box::new(error),
            })
        }
    };
    // A restore must also work without a home, or with a damaged one.
    let home = session.open_home_if_any().ok().flatten();
    folders.extend(home.iter().flat_map(holder_folders));
    Ok(Buckets::new(Arc::new(connect), &folders))
}

/// Adds to the error of a restore what it has changed in buckets, which have no transactions.
pub(crate) fn explain(session: &Session, buckets: &Buckets, error: Error) -> Error {
    let Some(changes) = buckets.changes() else {
        return error;
    };
    // An interruption replaces the error, and leaves the warning.
    let text = format!("the changes in the bucket stay; {changes}");
    if let Err(failure) = session.warn("partly-restored", text) {
        return failure;
    }
    let hint = error.hint().unwrap_or_default();
    let hint = hint.trim_start_matches("nothing was restored; ");
    let hint = hint.trim_start_matches("nothing was changed; ");
    let again = "to complete the bucket, restore again with `--merge` or `--replace`";
    let hint = match hint {
        "" => again.to_owned(),
        hint => format!("{hint}; {again}"),
    };
    // The same call would now find a target that is not empty, so the error must not be retryable.
    error.with_code(ErrorCode::PartlyRestored).with_hint(hint)
}

/// Returns the addresses of the folders in which buckets hold the copies of a home.
fn holder_folders(home: &Home) -> Vec<String> {
    let folder = |name| {
        let holder = Settings::find(home.path(), &name).ok()?;
        let folder = holder.options.folder;
        let folder = folder.unwrap_or_else(|| home.peer_id().to_string());
        matches!(holder.address, Address::Bucket(_)).then(|| format!("{}/{folder}", holder.address))
    };
    let names = Settings::names(home.path()).unwrap_or_default();
    names.into_iter().filter_map(folder).collect()
}
