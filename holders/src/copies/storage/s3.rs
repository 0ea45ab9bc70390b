//! Requests of S3 that `object_store` lacks: checksums, object locks, and versions of files. It still signs them.

use std::time::Duration;

use bytes::Bytes;
use data_encoding::BASE64;
use http::{HeaderMap, Method, Response, StatusCode};
use jiff::Timestamp;
use md5::{Digest, Md5};
use network::web::Cause;
use object_store::{
    ClientOptions, ObjectStoreExt,
    aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, AwsAuthorizer, AwsCredentialProvider},
    client::{HttpRequest, HttpService},
    path::Path,
};
use protocol::block::sha256;
use reqwest::Url;
use serde::Deserialize;

use super::{
    FILES_MAX, Stamp,
    client::RETRIES,
    status::{Status, has_code, is_temporary},
    transport::Transport,
};

/// No user can shorten a lock in this mode, not even the owner of the account.
const LOCK_MODE: &str = "COMPLIANCE";
/// Version of a file that was written while its bucket kept no versions.
pub(super) const NO_VERSION: &str = "null";
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(100);
/// Maximum number of pages of a listing, which usually have 1,000 entries.
const PAGES_MAX: usize = FILES_MAX / 100;

pub(super) struct S3 {
    /// URL of the bucket, without a slash at the end.
    pub(super) url: String,
    pub(super) region: String,
    credentials: AwsCredentialProvider,
    /// Settings of the store, with its credentials.
    builder: AmazonS3Builder,
    transport: Transport,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct VersionPage {
    #[serde(default)]
    version: Vec<Version>,
    #[serde(default)]
    is_truncated: bool,
    next_key_marker: Option<String>,
    next_version_id_marker: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Version {
    key: String,
    version_id: Option<String>,
    size: u64,
    e_tag: Option<String>,
    is_latest: Option<bool>,
    last_modified: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Retention {
    retain_until_date: Timestamp,
}

impl S3 {
    pub(super) fn new(
        builder: AmazonS3Builder,
        bucket: &str,
        endpoint: Option<String>,
        region: Option<String>,
        transport: &Transport,
    ) -> object_store::Result<(AmazonS3, Self)> {
        let region = region.unwrap_or_else(|| "us-east-1".to_owned());
        let endpoint = endpoint.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
        let builder = builder
            .with_bucket_name(bucket)
            .with_region(&region)
            .with_config(AmazonS3ConfigKey::S3Endpoint, &endpoint)
            .with_virtual_hosted_style_request(false);
        let store = builder.clone().build()?;
        let s3 = Self {
            url: format!("{}/{bucket}", endpoint.trim_end_matches('/')),
            region,
            credentials: store.credentials().clone(),
            builder: builder.with_credentials(store.credentials().clone()),
            transport: transport.clone(),
        };
        Ok((store, s3))
    }

    /// Writes a file. Returns `None` if it is to be locked, but the bucket has no locks.
    pub(super) async fn put(
        &self,
        key: &str,
        bytes: Bytes,
        until: Option<Timestamp>,
    ) -> Result<Option<Stamp>, Cause> {
        let size = bytes.len() as u64;
        let mut headers = checksum(&bytes)?;
        if let Some(until) = until {
            headers.insert("x-amz-object-lock-mode", LOCK_MODE.parse()?);
            headers.insert(
                "x-amz-object-lock-retain-until-date",
                until.to_string().parse()?,
            );
        }
        // `object_store` signs further headers only as those of a whole store. This one shares the connections of the other.
        let options = ClientOptions::new().with_default_headers(headers);
        let store = self.builder.clone().with_client_options(options).build()?;
        let has_no_locks =
            |status: Status| status.is_unsupported() || status.detail.contains("InvalidRequest");
        let written = match store.put(&Path::from(key), bytes.into()).await {
            Err(error) if until.is_some() && Status::of(&error).is_some_and(has_no_locks) => {
                return Ok(None);
            }
            written => written?,
        };
        let stamp = Stamp {
            size,
            etag: written.e_tag,
            version: written.version.filter(|version| version != NO_VERSION),
            locked_until: until,
            ..Stamp::default()
        };
        Ok(Some(stamp).filter(|stamp| until.is_none() || stamp.version.is_some()))
    }

    pub(super) async fn lock(
        &self,
        key: &str,
        version: Option<&str>,
        until: Timestamp,
    ) -> Result<(), Cause> {
        let body = format!(
            "<Retention xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Mode>{LOCK_MODE}</Mode><RetainUntilDate>{until}</RetainUntilDate></Retention>"
        );
        let query = [("retention", Some("")), ("versionId", version)];
        self.send(Method::PUT, key, &query, body.into())
            .await
            .map(drop)
    }

    pub(super) async fn lock_end(
        &self,
        key: &str,
        version: Option<&str>,
    ) -> Result<Option<Timestamp>, Cause> {
        let query = [("retention", Some("")), ("versionId", version)];
        let answer = self.send(Method::GET, key, &query, Bytes::new()).await?;
        let retention = quick_xml::de::from_reader::<_, Retention>(&answer.body()[..]);
        Ok(retention.ok().map(|retention| retention.retain_until_date))
    }

    /// Returns the version of the delete marker if the bucket has added one, instead of deleting something.
    pub(super) async fn delete(
        &self,
        key: &str,
        version: Option<&str>,
    ) -> Result<Option<String>, Cause> {
        let query = [("versionId", version)];
        let answer = match self.send(Method::DELETE, key, &query, Bytes::new()).await {
            Err(error) if has_code(&error, StatusCode::NOT_FOUND) => return Ok(None),
            answer => answer?,
        };
        let header = |name: &str| answer.headers().get(name)?.to_str().ok();
        let is_marker = version.is_none() && header("x-amz-delete-marker") == Some("true");
        Ok(is_marker.then(|| header("x-amz-version-id").unwrap_or(NO_VERSION).to_owned()))
    }

    /// Returns all versions of the files in a folder, the oldest first.
    pub(super) async fn list_versions(&self, folder: &str) -> Result<Vec<(String, Stamp)>, Cause> {
        let prefix = format!("{folder}/");
        let (mut files, mut markers) = (Vec::new(), (None::<String>, None::<String>));
        for _ in 0..PAGES_MAX {
            let query = [
                ("versions", Some("")),
                ("prefix", Some(prefix.trim_start_matches('/'))),
                ("key-marker", markers.0.as_deref()),
                ("version-id-marker", markers.1.as_deref()),
            ];
            let answer = self.send(Method::GET, "", &query, Bytes::new()).await?;
            // A server without versions can ignore the request for them, and list the files in another format.
            if memchr::memmem::find(answer.body(), b"<ListBucketResult").is_some() {
                return Err(Status::new(StatusCode::NOT_IMPLEMENTED, "").into());
            }
            let page: VersionPage = quick_xml::de::from_reader(&answer.body()[..])?;
            files.extend(page.version.into_iter().map(|one| {
                let stamp = Stamp {
                    size: one.size,
                    etag: one.e_tag,
                    version: one.version_id.filter(|id| !id.is_empty()),
                    locked_until: None,
                    is_hidden: one.is_latest != Some(true),
                    uploaded: one.last_modified.and_then(|time| time.parse().ok()),
                    changed: None,
                };
                (one.key, stamp)
            }));
            if !page.is_truncated || files.len() > FILES_MAX {
                // SeaweedFS also marks a file from before the versioning as the latest, behind its successors.
                for versions in files.chunk_by_mut(|(a, _): &(String, Stamp), (b, _)| a == b) {
                    for (_, stamp) in &mut versions[1..] {
                        stamp.is_hidden = true;
                    }
                }
                files.reverse();
                return Ok(files);
            }
            markers = (page.next_key_marker, page.next_version_id_marker);
        }
        Err("the listing does not end".into())
    }

    async fn send(
        &self,
        method: Method,
        key: &str,
        query: &[(&str, Option<&str>)],
        body: Bytes,
    ) -> Result<Response<Bytes>, Cause> {
        let mut url = Url::parse(format!("{}/{key}", self.url).trim_end_matches('/'))?;
        for (name, value) in query
            .iter()
            .filter_map(|(name, value)| Some((name, (*value)?)))
        {
            url.query_pairs_mut().append_pair(name, value);
        }
        self.send_to(method, url.as_str(), HeaderMap::new(), body)
            .await
    }

    /// Sends a request, and repeats it after errors of the network or the server.
    pub(super) async fn send_to(
        &self,
        method: Method,
        url: &str,
        headers: HeaderMap,
        body: Bytes,
    ) -> Result<Response<Bytes>, Cause> {
        let digest = sha256(&body);
        let mut request = HttpRequest::new(body.clone().into());
        *request.uri_mut() = url.parse()?;
        *request.headers_mut() = headers;
        if method == Method::PUT {
            request.headers_mut().extend(checksum(&body)?);
        }
        *request.method_mut() = method;
        let mut delay = FIRST_RETRY_DELAY;
        for _ in 0..RETRIES {
            match self.send_once(request.clone(), &digest).await {
                Err(error)
                    if Status::of(&*error).is_none_or(|status| is_temporary(status.code)) => {}
                answer => return answer,
            }
            tokio::time::sleep(delay).await;
            delay *= 2;
        }
        self.send_once(request, &digest).await
    }

    async fn send_once(
        &self,
        mut request: HttpRequest,
        digest: &[u8],
    ) -> Result<Response<Bytes>, Cause> {
        let credential = self.credentials.get_credential().await?;
        AwsAuthorizer::new(&credential, "s3", &self.region)
            .try_authorize(&mut request, Some(digest))?;
        let (parts, body) = self.transport.call(request).await?.into_parts();
        let body = body.bytes().await?;
        match parts.status.is_success() {
            true => Ok(Response::from_parts(parts, body)),
            false => Err(Status::new(parts.status, &String::from_utf8_lossy(&body)).into()),
        }
    }
}

/// Returns the header without which S3 refuses locks, and every upload to a bucket with a default retention. Not all providers
/// know the newer checksums.
fn checksum(body: &[u8]) -> Result<HeaderMap, Cause> {
    let mut headers = HeaderMap::new();
    headers.insert("content-md5", BASE64.encode(&Md5::digest(body)).parse()?);
    Ok(headers)
}
