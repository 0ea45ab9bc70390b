//! Requests of S3 that `object_store` lacks: checksums, object locks, and versions of files. It still signs them.

use std::fmt::Write;

use bytes::Bytes;
use data_encoding::BASE64;
use http::{HeaderMap, Method, Response, StatusCode, header::ACCEPT_ENCODING};
use jiff::Timestamp;
use md5::{Digest, Md5};
use network::web::Cause;
use object_store::{
    ClientOptions, ObjectStoreExt,
    aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, AwsAuthorizer, AwsCredentialProvider},
    client::{HttpRequest, HttpService},
    path::Path,
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use protocol::block::sha256;
use serde::Deserialize;
use snapshot::objects::has_dot_part;

use super::{
    Stamp,
    credentials::{first, is_true},
    encryption::Encryption,
    status::{Status, has_code},
    transport::Transport,
};
use crate::copies::Environment;

/// No user can shorten a lock in this mode, not even the owner of the account.
const LOCK_MODE: &str = "COMPLIANCE";
/// Version of a file that was written while its bucket kept no versions.
pub(super) const NO_VERSION: &str = "null";
/// Characters that signatures encode in a query, and in a path.
const IN_QUERY: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
const IN_PATH: &AsciiSet = &IN_QUERY.remove(b'/');

pub(super) struct S3 {
    /// URL of the bucket, without a slash at the end.
    url: String,
    pub(super) region: String,
    pub(super) encryption: Encryption,
    is_requester_paying: bool,
    credentials: AwsCredentialProvider,
    /// Settings of the store, with its credentials.
    builder: AmazonS3Builder,
    transport: Transport,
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
        variables: &Environment,
        endpoint: Option<String>,
        region: Option<String>,
        transport: &Transport,
    ) -> Result<(AmazonS3, Self), Cause> {
        let encryption = Encryption::new(variables)?;
        let payer = first(variables, &["AWS_REQUEST_PAYER"]).unwrap_or_default();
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
            encryption,
            is_requester_paying: payer.eq_ignore_ascii_case("requester") || is_true(Some(&payer)),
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

    pub(super) async fn send(
        &self,
        method: Method,
        key: &str,
        query: &[(&str, Option<&str>)],
        body: Bytes,
    ) -> Result<Response<Bytes>, Cause> {
        let query = query
            .iter()
            .filter_map(|&(name, value)| Some((name, value?)));
        let url = self.url_of(&method, key, &Vec::from_iter(query))?;
        self.send_to(method, &url, HeaderMap::new(), body).await
    }

    pub(super) fn url_of(
        &self,
        method: &Method,
        key: &str,
        query: &[(&str, &str)],
    ) -> Result<String, Cause> {
        let is_dotted = has_dot_part(key);
        // A server that resolves the dots would change another object. A read notices that by the ETag.
        if is_dotted && !method.is_safe() {
            return Err("its key has a part `.` or `..`".into());
        }
        // With encoded slashes, the dots are no parts of the URL.
        let encoded = if is_dotted { IN_QUERY } else { IN_PATH };
        let mut url = self.url.clone();
        if !key.is_empty() {
            write!(url, "/{}", utf8_percent_encode(key, encoded))?;
        }
        for (index, (name, value)) in query.iter().enumerate() {
            let separator = if index == 0 { '?' } else { '&' };
            let value = utf8_percent_encode(value, IN_QUERY);
            write!(url, "{separator}{name}={value}")?;
        }
        Ok(url)
    }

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
        // Proxies and Google rewrite this header, which would break a signature over it.
        let encoding = request.headers_mut().remove(ACCEPT_ENCODING);
        let credential = self.credentials.get_credential().await?;
        AwsAuthorizer::new(&credential, "s3", &self.region)
            .with_request_payer(self.is_requester_paying)
            .try_authorize(&mut request, Some(&digest[..]))?;
        request
            .headers_mut()
            .extend(encoding.map(|value| (ACCEPT_ENCODING, value)));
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
