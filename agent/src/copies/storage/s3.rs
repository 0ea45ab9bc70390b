//! Requests of S3 that `object_store` lacks: object locks, and versions of files. It still signs them.

use std::{error::Error, time::Duration};

use bytes::Bytes;
use data_encoding::BASE64;
use http::{Method, Response, StatusCode, header::ETAG};
use jiff::Timestamp;
use network::web::{Cause, printable};
use object_store::{
    aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, AwsAuthorizer, AwsCredentialProvider},
    client::{HttpRequest, HttpService},
};
use protocol::block::sha256;
use reqwest::Url;
use serde::Deserialize;

use super::{FILES_MAX, Stamp, bucket::RETRIES, transport::Transport};

/// No user can shorten a lock in this mode, not even the owner of the account.
const LOCK_MODE: &str = "COMPLIANCE";
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(100);
/// Maximum number of pages of a listing, which usually have 1,000 entries.
const PAGES_MAX: usize = FILES_MAX / 100;

pub(super) struct S3 {
    /// URL of the bucket, without a slash at the end.
    url: String,
    region: String,
    credentials: AwsCredentialProvider,
    transport: Transport,
}

/// Answer of a server that refused a request.
#[derive(Clone, Debug, thiserror::Error)]
#[error("the server answered {code}{detail}")]
pub(super) struct Status {
    code: StatusCode,
    detail: String,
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
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Retention {
    retain_until_date: Timestamp,
}

impl Status {
    /// Keeps only the code and the message of an answer, because its other parts can repeat the credentials.
    fn new(code: StatusCode, body: &str) -> Self {
        let element = |name: &str| {
            let rest = body.split_once(&format!("<{name}>"))?.1;
            Some(format!(": {}", printable(rest.split('<').next()?)))
        };
        let detail = ["Code", "Message"]
            .into_iter()
            .filter_map(element)
            .collect();
        Self { code, detail }
    }

    /// Finds the answer in an error of this module or of `object_store`, which only has it as text.
    pub(super) fn of(error: &(dyn Error + 'static)) -> Option<Self> {
        if let Some(status) = error.downcast_ref::<Self>() {
            return Some(status.clone());
        }
        let text = error.to_string();
        let rest = text.split_once("status code: ")?.1;
        Some(Self::new(rest.get(..3)?.parse().ok()?, rest))
    }

    pub(super) fn is_denied(&self) -> bool {
        [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&self.code)
    }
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
        let store = builder
            .with_bucket_name(bucket)
            .with_region(&region)
            .with_config(AmazonS3ConfigKey::S3Endpoint, &endpoint)
            .with_virtual_hosted_style_request(false)
            .build()?;
        let s3 = Self {
            url: format!("{}/{bucket}", endpoint.trim_end_matches('/')),
            region,
            credentials: store.credentials().clone(),
            transport: transport.clone(),
        };
        Ok((store, s3))
    }

    /// Writes a locked file. Returns `None` if the bucket has no locks.
    pub(super) async fn put_locked(
        &self,
        key: &str,
        bytes: Bytes,
        until: Timestamp,
    ) -> Result<Option<Stamp>, Cause> {
        let size = bytes.len() as u64;
        let headers = [
            ("x-amz-object-lock-mode", LOCK_MODE),
            ("x-amz-object-lock-retain-until-date", &until.to_string()),
        ];
        let answer = match self.send(Method::PUT, key, &[], &headers, bytes).await {
            Err(error)
                if has_code(&error, &[StatusCode::BAD_REQUEST])
                    && error.to_string().contains("InvalidRequest") =>
            {
                return Ok(None);
            }
            answer => answer?,
        };
        let header = |name: &str| Some(answer.headers().get(name)?.to_str().ok()?.to_owned());
        Ok(header("x-amz-version-id").map(|version| Stamp {
            size,
            etag: header(ETAG.as_str()),
            version: Some(version),
            locked_until: Some(until),
        }))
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
        self.send(Method::PUT, key, &query, &[], body.into())
            .await
            .map(drop)
    }

    pub(super) async fn lock_end(
        &self,
        key: &str,
        version: Option<&str>,
    ) -> Result<Option<Timestamp>, Cause> {
        let query = [("retention", Some("")), ("versionId", version)];
        let answer = self
            .send(Method::GET, key, &query, &[], Bytes::new())
            .await?;
        let retention = quick_xml::de::from_reader::<_, Retention>(&answer.body()[..]);
        Ok(retention.ok().map(|retention| retention.retain_until_date))
    }

    pub(super) async fn delete(&self, key: &str, version: Option<&str>) -> Result<(), Cause> {
        match self
            .send(
                Method::DELETE,
                key,
                &[("versionId", version)],
                &[],
                Bytes::new(),
            )
            .await
        {
            Err(error) if has_code(&error, &[StatusCode::NOT_FOUND]) => Ok(()),
            deleted => deleted.map(drop),
        }
    }

    /// Returns all versions of the files in a folder, the oldest first, or `None` if the server has no versions.
    pub(super) async fn list_versions(
        &self,
        folder: &str,
    ) -> Result<Option<Vec<(String, Stamp)>>, Cause> {
        let prefix = format!("{folder}/");
        let (mut files, mut markers) = (Vec::new(), (None::<String>, None::<String>));
        for _ in 0..PAGES_MAX {
            let query = [
                ("versions", Some("")),
                ("prefix", Some(prefix.trim_start_matches('/'))),
                ("key-marker", markers.0.as_deref()),
                ("version-id-marker", markers.1.as_deref()),
            ];
            let answer = match self.send(Method::GET, "", &query, &[], Bytes::new()).await {
                Err(error)
                    if has_code(
                        &error,
                        &[StatusCode::BAD_REQUEST, StatusCode::NOT_IMPLEMENTED],
                    ) =>
                {
                    return Ok(None);
                }
                answer => answer?,
            };
            let page: VersionPage = quick_xml::de::from_reader(&answer.body()[..])?;
            files.extend(page.version.into_iter().map(|one| {
                let stamp = Stamp {
                    size: one.size,
                    etag: one.e_tag,
                    version: one
                        .version_id
                        .filter(|id| !["", "null"].contains(&id.as_str())),
                    locked_until: None,
                };
                (one.key, stamp)
            }));
            if !page.is_truncated || files.len() > FILES_MAX {
                files.reverse();
                return Ok(Some(files));
            }
            markers = (page.next_key_marker, page.next_version_id_marker);
        }
        Err("the listing does not end".into())
    }

    /// Sends a request, and repeats it after errors of the network or the server.
    async fn send(
        &self,
        method: Method,
        key: &str,
        query: &[(&str, Option<&str>)],
        headers: &[(&'static str, &str)],
        body: Bytes,
    ) -> Result<Response<Bytes>, Cause> {
        let mut url = Url::parse(format!("{}/{key}", self.url).trim_end_matches('/'))?;
        for (name, value) in query
            .iter()
            .filter_map(|(name, value)| Some((name, (*value)?)))
        {
            url.query_pairs_mut().append_pair(name, value);
        }
        let digest = sha256(&body);
        let mut request = HttpRequest::new(body.into());
        *request.uri_mut() = url.as_str().parse()?;
        for (name, value) in headers {
            request.headers_mut().insert(*name, value.parse()?);
        }
        if method == Method::PUT {
            // S3 accepts locks only with a checksum.
            request
                .headers_mut()
                .insert("x-amz-checksum-sha256", BASE64.encode(&digest).parse()?);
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

fn has_code(error: &Cause, codes: &[StatusCode]) -> bool {
    Status::of(&**error).is_some_and(|status| codes.contains(&status.code))
}

fn is_temporary(code: StatusCode) -> bool {
    code == StatusCode::TOO_MANY_REQUESTS
        || (code.is_server_error() && code != StatusCode::NOT_IMPLEMENTED)
}
