//! Files in object storage: S3, Google Cloud Storage or Azure.

use std::{error::Error, ops::Range, sync::Arc};

use bytes::Bytes;
use futures_util::StreamExt;
use http::StatusCode;
use jiff::Timestamp;
use network::web::{self, Cause, WaitError};
use object_store::{GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt, path::Path};
use snapshot::location::redact;
use tokio::runtime::Runtime;

use super::{
    Deleted, FILES_MAX, Stamp, StorageError,
    client::clients,
    credentials, endpoint_in, region_in,
    route::Route,
    s3::S3,
    status::{NoAnswer, Status, has_code},
    transport::Transport,
};
use crate::{
    copies::{Address, Bucket, Cloud, Environment, Options},
    holder::address::plain_url,
    meter::Meter,
};

/// Maximum difference of the clocks, as in S3.
const SKEW_MINUTES_MAX: u64 = 15;

/// Kind of request: its verb in errors, and the permission that it needs in S3.
#[derive(Clone, Copy)]
pub(super) struct Action(pub(super) &'static str, pub(super) &'static str);

pub(super) const WRITE: Action = Action("write", "s3:PutObject");
const WRITE_LOCKED: Action = Action("write", "s3:PutObject and s3:PutObjectRetention");
pub(super) const READ: Action = Action("read", "s3:GetObject");
const READ_VERSION: Action = Action("read a version of", "s3:GetObjectVersion");
pub(super) const LIST: Action = Action("list", "s3:ListBucket");
pub(super) const DELETE: Action = Action("delete", "s3:DeleteObject");

pub(in crate::copies) struct BucketClient {
    bucket: Bucket,
    store: Arc<dyn ObjectStore>,
    pub(super) s3: Option<S3>,
    transport: Transport,
    /// Variable with the proxy, for errors.
    proxy: Option<&'static str>,
    pub(super) meter: Meter,
    pub(super) runtime: &'static Runtime,
}

/// Leaves out the clients, which contain credentials.
impl std::fmt::Debug for BucketClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.bucket.fmt(f)
    }
}

impl BucketClient {
    pub(super) fn new(
        bucket: &Bucket,
        options: &Options,
        environment: &Environment,
        meter: Meter,
    ) -> Result<Self, StorageError> {
        let variables = credentials::choose(bucket.cloud, options, environment)?;
        let is_s3 = bucket.cloud == Cloud::S3;
        let endpoint = options
            .endpoint
            .clone()
            .or(endpoint_in(&variables).filter(|_| is_s3));
        if let Some(endpoint) = endpoint.as_deref().filter(|url| plain_url(url).is_none()) {
            return Err(StorageError::Endpoint(redact(endpoint)));
        }
        let region = options.region.clone().or(region_in(&variables));
        let connect = || -> Result<Self, Cause> {
            let Route { client, proxy } =
                Route::new(bucket.cloud, endpoint.as_deref(), &variables)?;
            let transport = Transport::new(client, meter.clone());
            let (store, s3) = clients(bucket, &variables, endpoint, region, &transport)?;
            Ok(Self {
                bucket: bucket.clone(),
                store,
                s3,
                transport,
                proxy,
                meter,
                runtime: web::runtime()?,
            })
        };
        connect().map_err(|cause| StorageError::Request {
            verb: "use",
            url: Address::Bucket(bucket.clone()).to_string(),
            cause,
        })
    }

    pub(super) fn can_lock(&self) -> bool {
        self.s3.is_some()
    }

    pub(super) fn put(
        &self,
        name: &str,
        bytes: Bytes,
        locked_until: Option<Timestamp>,
    ) -> Result<Stamp, StorageError> {
        // The server would close a request that begins during a pause.
        self.meter.wait(0)?;
        let (s3, action) = match (&self.s3, locked_until) {
            (_, Some(_)) => (self.locks()?, WRITE_LOCKED),
            (Some(s3), None) => (s3, WRITE),
            (None, None) => {
                let size = bytes.len() as u64;
                let put = async { Ok(self.store.put(&self.path(name), bytes.into()).await?) };
                return self.run(WRITE, name, put).map(|written| Stamp {
                    size,
                    etag: written.e_tag,
                    ..Stamp::default()
                });
            }
        };
        self.run(action, name, s3.put(&self.key(name), bytes, locked_until))?
            .ok_or(StorageError::NoLock)
    }

    pub(super) fn get(
        &self,
        name: &str,
        stamp: &Stamp,
        range: Range<u64>,
    ) -> Result<Option<Bytes>, StorageError> {
        let version = stamp.version_to_read();
        let options = GetOptions::new()
            .with_range(Some(range))
            .with_version(version);
        let get = async {
            match self.store.get_opts(&self.path(name), options).await {
                Ok(found) => Ok(Some(found.bytes().await?)),
                Err(object_store::Error::NotFound { .. }) => Ok(None),
                Err(error) => match error.into() {
                    error if has_code(&error, StatusCode::RANGE_NOT_SATISFIABLE) => Ok(None),
                    error => Err(error),
                },
            }
        };
        self.run(version.map_or(READ, |_| READ_VERSION), name, get)
    }

    pub(super) fn head(&self, name: &str) -> Result<Option<Stamp>, StorageError> {
        let head = async {
            match self.store.head(&self.path(name)).await {
                Ok(found) => Ok(Some(stamp(found))),
                Err(object_store::Error::NotFound { .. }) => Ok(None),
                Err(error) => Err(error.into()),
            }
        };
        match self.run(READ, name, head) {
            // Without the permission to list, S3 does not admit that a file is missing.
            Err(StorageError::Denied { .. }) => Ok(None),
            found => found,
        }
    }

    pub(super) fn list(&self, folder: &str) -> Result<Vec<(String, Stamp)>, StorageError> {
        let list = async {
            // `object_store` does not notice a listing that is cut short.
            if let Some(s3) = &self.s3 {
                return s3.list(&self.key(folder)).await;
            }
            let mut files = Vec::new();
            let mut found = self
                .store
                .list(Some(&self.path(folder)))
                .take(FILES_MAX + 1);
            while let Some(file) = found.next().await {
                let file = file?;
                files.push((file.location.to_string(), stamp(file)));
            }
            Ok(files)
        };
        self.relative(self.run(LIST, folder, list)?)
    }

    pub(super) fn delete(&self, name: &str, stamp: &Stamp) -> Result<Deleted, StorageError> {
        if let Some(s3) = &self.s3 {
            return self.delete_in_s3(s3, name, stamp);
        }
        self.run(DELETE, name, async {
            match self.store.delete(&self.path(name)).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(Deleted::Gone),
                Err(error) => Err(error.into()),
            }
        })
    }

    /// Returns the client for locks, unless the last answer showed that the two clocks disagree about their dates.
    pub(super) fn locks(&self) -> Result<&S3, StorageError> {
        self.check_clock()?;
        self.s3.as_ref().ok_or(StorageError::NoLock)
    }

    fn check_clock(&self) -> Result<(), StorageError> {
        match self.transport.skew_minutes() {
            minutes if minutes > SKEW_MINUTES_MAX => Err(StorageError::Clock { minutes }),
            _ => Ok(()),
        }
    }

    /// Runs a request until it ends, stalls, or the user asks to stop.
    pub(super) fn run<T>(
        &self,
        Action(verb, permission): Action,
        name: &str,
        request: impl Future<Output = Result<T, Cause>>,
    ) -> Result<T, StorageError> {
        let Meter {
            progress,
            last_progress,
            ..
        } = &self.meter;
        last_progress.update();
        let waited = web::wait_unless_stalled(&progress.stop, last_progress, request);
        let cause: Cause = match self.runtime.block_on(waited) {
            Ok(Ok(done)) => return Ok(done),
            Ok(Err(cause)) => cause,
            Err(WaitError::Interrupted) => return Err(StorageError::Interrupted),
            Err(WaitError::Stalled(time)) => format!("no answer for {} s", time.as_secs()).into(),
        };
        let is_other = |region: &String| self.s3.as_ref().is_some_and(|s3| s3.region != *region);
        if let Some(region) = self.transport.region().filter(is_other) {
            return Err(StorageError::Region(region));
        }
        let url = format!("{}/{name}", Address::Bucket(self.bucket.clone()));
        let Some(status) = Status::of(&*cause) else {
            let causes =
                std::iter::successors(Some(&*cause as &dyn Error), |&error| error.source());
            let last = causes.last().map(ToString::to_string).unwrap_or_default();
            let proxy = self.proxy.map(|name| format!(" ({name} names a proxy)"));
            return Err(StorageError::Request {
                verb,
                url,
                cause: NoAnswer(web::printable(&last) + &proxy.unwrap_or_default()).into(),
            });
        };
        if status.is_archived() {
            return Err(StorageError::Archived { url });
        }
        if status.is_wrong_key() {
            self.check_clock()?;
            return Err(StorageError::WrongKey { verb, url });
        }
        if status.is_denied() {
            self.check_clock()?;
            let permission = self.s3.as_ref().map(|_| permission);
            return Err(StorageError::Denied {
                verb,
                url,
                permission,
            });
        }
        Err(StorageError::Request {
            verb,
            url,
            cause: status.into(),
        })
    }

    pub(super) fn key(&self, name: &str) -> String {
        let key = format!("{}/{name}", self.bucket.prefix);
        key.trim_matches('/').to_owned()
    }

    fn path(&self, name: &str) -> Path {
        Path::from(self.key(name))
    }

    /// Removes the prefix of the bucket from the names in a listing.
    pub(super) fn relative(
        &self,
        files: Vec<(String, Stamp)>,
    ) -> Result<Vec<(String, Stamp)>, StorageError> {
        if files.len() > FILES_MAX {
            return Err(StorageError::TooManyFiles);
        }
        let prefix = format!("{}/", self.bucket.prefix);
        let prefix = prefix.trim_start_matches('/');
        let relative =
            |(key, stamp): (String, Stamp)| Some((key.strip_prefix(prefix)?.to_owned(), stamp));
        Ok(files.into_iter().filter_map(relative).collect())
    }
}

fn stamp(file: ObjectMeta) -> Stamp {
    Stamp {
        size: file.size,
        etag: file.e_tag,
        changed: Timestamp::from_millisecond(file.last_modified.timestamp_millis()).ok(),
        ..Stamp::default()
    }
}
