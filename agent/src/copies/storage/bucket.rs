//! Files in object storage: S3, Google Cloud Storage or Azure.

use std::{error::Error, ops::Range, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::StreamExt;
use jiff::Timestamp;
use network::web::{self, Cause, WaitError};
use object_store::{
    GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt, RetryConfig, aws::AmazonS3Builder,
    azure::MicrosoftAzureBuilder, gcp::GoogleCloudStorageBuilder, path::Path,
};
use secrecy::ExposeSecret;
use snapshot::location::redact;
use tokio::runtime::Runtime;

use super::{
    FILES_MAX, Stamp, StorageError, credentials, endpoint_in,
    meter::Meter,
    region_in,
    s3::{S3, Status},
    transport::Transport,
};
use crate::copies::{Address, Bucket, Cloud, Environment, Options, address::plain_url};

/// Number of times that a failed request is repeated, within a few seconds.
pub(super) const RETRIES: usize = 5;
/// Maximum difference of the clocks, as in S3.
const SKEW_MINUTES_MAX: u64 = 15;
/// Variables that name credentials for S3. Without one, `object_store` would ask the network for those of the machine.
const S3_CREDENTIALS: [&str; 5] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_METADATA_ENDPOINT",
];

pub(in crate::copies) struct BucketClient {
    bucket: Bucket,
    store: Arc<dyn ObjectStore>,
    s3: Option<S3>,
    transport: Transport,
    meter: Meter,
    runtime: Runtime,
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
        let variables = credentials::variables(options, environment)?;
        let is_s3 = bucket.cloud == Cloud::S3;
        if is_s3
            && S3_CREDENTIALS
                .iter()
                .all(|name| variables.get(name).is_none())
        {
            return Err(StorageError::NoCredentials);
        }
        let endpoint = options
            .endpoint
            .clone()
            .or(endpoint_in(&variables).filter(|_| is_s3));
        if let Some(endpoint) = endpoint.as_deref().filter(|url| plain_url(url).is_none()) {
            return Err(StorageError::Endpoint(redact(endpoint)));
        }
        let region = options.region.clone().or(region_in(&variables));
        let connect = || -> Result<Self, Cause> {
            let transport = Transport::new(meter.clone())?;
            let (store, s3) = clients(bucket, &variables, endpoint, region, &transport)?;
            let mut runtime = tokio::runtime::Builder::new_multi_thread();
            Ok(Self {
                bucket: bucket.clone(),
                store,
                s3,
                transport,
                meter,
                runtime: runtime.worker_threads(2).enable_all().build()?,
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
        let size = bytes.len() as u64;
        let Some(until) = locked_until else {
            let put = async { Ok(self.store.put(&self.path(name), bytes.into()).await?) };
            let written = self.run("write", name, put)?;
            // The file may get a lock later, which belongs to one version.
            let version = written
                .version
                .filter(|version| self.s3.is_some() && version != "null");
            return Ok(Stamp {
                size,
                etag: written.e_tag,
                version,
                locked_until: None,
            });
        };
        let s3 = self.locks()?;
        self.run("write", name, s3.put_locked(&self.key(name), bytes, until))?
            .ok_or(StorageError::NoLock)
    }

    pub(super) fn get(
        &self,
        name: &str,
        stamp: &Stamp,
        range: Range<u64>,
    ) -> Result<Option<Bytes>, StorageError> {
        let options = GetOptions::new()
            .with_range(Some(range.clone()))
            .with_version(stamp.version.clone());
        let get = async {
            match self.store.get_opts(&self.path(name), options).await {
                Ok(found) => Ok(Some(found.bytes().await?)),
                Err(object_store::Error::NotFound { .. }) => Ok(None),
                Err(error) => Err(error.into()),
            }
        };
        match self.run("read", name, get) {
            // A missing or short file causes several kinds of errors.
            Err(error @ (StorageError::Denied { .. } | StorageError::Request { .. })) => {
                let is_there = self
                    .head(name)?
                    .is_some_and(|found| found.size >= range.end);
                if is_there { Err(error) } else { Ok(None) }
            }
            read => read,
        }
    }

    pub(super) fn head(&self, name: &str) -> Result<Option<Stamp>, StorageError> {
        let head = async {
            match self.store.head(&self.path(name)).await {
                Ok(found) => Ok(Some(stamp(found))),
                Err(object_store::Error::NotFound { .. }) => Ok(None),
                Err(error) => Err(error.into()),
            }
        };
        match self.run("read", name, head) {
            // Without the permission to list, S3 does not admit that a file is missing.
            Err(StorageError::Denied { .. }) => Ok(None),
            found => found,
        }
    }

    pub(super) fn list(&self, folder: &str) -> Result<Vec<(String, Stamp)>, StorageError> {
        let list = async {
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
        self.relative(self.run("list", folder, list)?)
    }

    pub(super) fn list_versions(&self, folder: &str) -> Result<Vec<(String, Stamp)>, StorageError> {
        let Some(s3) = &self.s3 else {
            return self.list(folder);
        };
        match self.run("list", folder, s3.list_versions(&self.key(folder))) {
            Ok(Some(files)) => self.relative(files),
            Ok(None) | Err(StorageError::Denied { .. }) => self.list(folder),
            Err(error) => Err(error),
        }
    }

    pub(super) fn extend_lock(
        &self,
        name: &str,
        stamp: &Stamp,
        until: Timestamp,
    ) -> Result<Timestamp, StorageError> {
        let (s3, key) = (self.locks()?, self.key(name));
        let version = stamp.version.as_deref();
        let Err(error) = self.run("lock", name, s3.lock(&key, version, until)) else {
            return Ok(until);
        };
        // A lock cannot be shortened.
        let end = self.run("lock", name, s3.lock_end(&key, version));
        end.ok().flatten().filter(|end| *end >= until).ok_or(error)
    }

    pub(super) fn delete(&self, name: &str, stamp: &Stamp) -> Result<(), StorageError> {
        let key = self.key(name);
        // Old versions without a lock are the business of the bucket's owner.
        let version = stamp
            .version
            .as_deref()
            .filter(|_| stamp.locked_until.is_some());
        if let Some(s3) = &self.s3 {
            let Err(error) = self.run("delete", name, s3.delete(&key, version)) else {
                return Ok(());
            };
            let end = self
                .run("delete", name, s3.lock_end(&key, version))
                .ok()
                .flatten();
            let end = end.filter(|end| *end > snapshot::clock::now());
            return Err(end.map_or(error, StorageError::Locked));
        }
        self.run("delete", name, async {
            match self.store.delete(&self.path(name)).await {
                Err(object_store::Error::NotFound { .. }) => Ok(()),
                deleted => Ok(deleted?),
            }
        })
    }

    /// Returns the client for locks, unless the last answer showed that the two clocks disagree about their dates.
    fn locks(&self) -> Result<&S3, StorageError> {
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
    fn run<T>(
        &self,
        verb: &'static str,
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
        let url = format!("{}/{name}", Address::Bucket(self.bucket.clone()));
        let Some(status) = Status::of(&*cause) else {
            let causes =
                std::iter::successors(Some(&*cause as &dyn Error), |&error| error.source());
            let last = causes.last().map(ToString::to_string).unwrap_or_default();
            return Err(StorageError::Request {
                verb,
                url,
                cause: web::printable(&last).into(),
            });
        };
        if status.is_denied() {
            self.check_clock()?;
            return Err(StorageError::Denied { verb, url });
        }
        Err(StorageError::Request {
            verb,
            url,
            cause: status.into(),
        })
    }

    fn key(&self, name: &str) -> String {
        let key = format!("{}/{name}", self.bucket.prefix);
        key.trim_matches('/').to_owned()
    }

    fn path(&self, name: &str) -> Path {
        Path::from(self.key(name))
    }

    /// Removes the prefix of the bucket from the names in a listing.
    fn relative(&self, files: Vec<(String, Stamp)>) -> Result<Vec<(String, Stamp)>, StorageError> {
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

fn clients(
    bucket: &Bucket,
    variables: &Environment,
    endpoint: Option<String>,
    region: Option<String>,
    transport: &Transport,
) -> object_store::Result<(Arc<dyn ObjectStore>, Option<S3>)> {
    let retry = RetryConfig {
        max_retries: RETRIES,
        // Under a rate limit, the first attempt alone can take long.
        retry_timeout: Duration::from_secs(10 * 60),
        ..RetryConfig::default()
    };
    // The three builders have the same methods, but no common trait.
    macro_rules! configured {
        ($builder:ident, $prefix:literal) => {{
            let known = variables
                .variables()
                .filter(|(name, _)| name.starts_with($prefix));
            let builder = known.fold($builder::new(), |builder, (name, value)| {
                match name.to_ascii_lowercase().parse() {
                    Ok(key) => builder.with_config(key, value.expose_secret()),
                    Err(_) => builder,
                }
            });
            builder
                .with_retry(retry)
                .with_http_connector(transport.clone())
        }};
    }
    Ok(match bucket.cloud {
        Cloud::S3 => {
            let builder = configured!(AmazonS3Builder, "AWS_");
            let (store, s3) = S3::new(builder, &bucket.name, endpoint, region, transport)?;
            (Arc::new(store), Some(s3))
        }
        Cloud::Google => {
            let builder =
                configured!(GoogleCloudStorageBuilder, "GOOGLE_").with_bucket_name(&bucket.name);
            let builder = endpoint
                .iter()
                .fold(builder, |builder, url| builder.with_base_url(url));
            (Arc::new(builder.build()?), None)
        }
        Cloud::Azure => {
            let builder =
                configured!(MicrosoftAzureBuilder, "AZURE_").with_container_name(&bucket.name);
            let builder = endpoint
                .into_iter()
                .fold(builder, MicrosoftAzureBuilder::with_endpoint);
            (Arc::new(builder.build()?), None)
        }
    })
}

fn stamp(file: ObjectMeta) -> Stamp {
    Stamp {
        size: file.size,
        etag: file.e_tag,
        ..Stamp::default()
    }
}
