//! Objects of an application in S3, as sources and targets use them.
//!
//! Their keys can be any text, which the paths of `object_store` cannot express. So these requests are made here.

mod read;

use std::{
    collections::HashMap,
    ops::Range,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response, StatusCode};
use network::web::{Cause, printable};
use serde::Deserialize;
use snapshot::{
    objects::{Failure, Fetched, Headers, ObjectError, ObjectStore, Page, Version},
    progress::Progress,
};

use super::{
    StorageError,
    bucket::{Action, BucketClient, DELETE, LIST, WRITE},
    listing,
    s3::S3,
    status::Status,
};
use crate::{
    copies::{Bucket, Cloud, Environment, Options},
    meter::Meter,
};

/// Time to wait for the deletion of an incomplete upload.
const ABORT_TIMEOUT: Duration = Duration::from_secs(10);
/// Header with which a write fails with [`Failure::Changed`] if the object exists.
const CONDITION: &str = "if-none-match";

/// Client for all keys of a bucket.
#[derive(Debug)]
pub struct Objects {
    client: BucketClient,
    /// Key of the last large object that the server returned as stored only to a request that accepts its compression.
    compressed: Mutex<String>,
    /// Value of [`CONDITION`] for each open upload that has one. S3 takes it only in the last request.
    conditions: Mutex<HashMap<String, Vec<u8>>>,
}

#[derive(Clone, Default)]
struct Request<'a> {
    method: Method,
    key: &'a str,
    query: &'a [(&'a str, &'a str)],
    headers: Headers,
    body: Bytes,
    /// The request creates an object, and so chooses its encryption.
    creates: bool,
    omits_customer_key: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Upload {
    upload_id: String,
}

impl Objects {
    /// Chooses the credentials and the server as for a holder. Makes no request.
    pub fn open(
        name: &str,
        options: &Options,
        environment: &Environment,
        progress: &Progress,
    ) -> Result<Self, StorageError> {
        let bucket = Bucket {
            cloud: Cloud::S3,
            name: name.to_owned(),
            prefix: String::new(),
        };
        let meter = Meter::new(None, &progress.uncounted())?;
        Ok(Self {
            client: BucketClient::new(&bucket, options, environment, meter)?,
            compressed: Mutex::default(),
            conditions: Mutex::default(),
        })
    }

    /// Parses a page of a listing.
    pub fn parse_page(xml: &[u8]) -> Result<Page, Cause> {
        listing::parse_page(xml)
    }

    fn s3(&self) -> &S3 {
        self.client.s3.as_ref().expect("the cloud is S3")
    }

    async fn send(&self, request: Request<'_>) -> Result<Response<Bytes>, Cause> {
        let s3 = self.s3();
        let url = s3.url_of(&request.method, request.key, request.query)?;
        let mut headers = HeaderMap::new();
        if request.creates {
            headers.extend(s3.encryption.managed.clone());
        }
        if request.method != Method::DELETE && !request.omits_customer_key {
            headers.extend(s3.encryption.customer.clone());
        }
        for (name, value) in &request.headers {
            // The signer panics on other bytes.
            let value = HeaderValue::from_bytes(str::from_utf8(value)?.as_bytes())?;
            headers.insert(HeaderName::try_from(name)?, value);
        }
        if matches!(request.method, Method::PUT | Method::POST) {
            headers.insert("content-length", request.body.len().into());
        }
        s3.send_to(request.method, &url, headers, request.body)
            .await
    }

    /// Repeats a request without its condition if the server does not implement that.
    async fn send_as_supported(&self, mut request: Request<'_>) -> Result<Response<Bytes>, Cause> {
        loop {
            let answer = self.send(request.clone()).await;
            let status = answer.as_ref().err().and_then(|error| Status::of(&**error));
            if !status.is_some_and(|status| status.is_unsupported())
                || request.headers.remove(CONDITION).is_none()
            {
                return answer;
            }
        }
    }

    fn conditions(&self) -> MutexGuard<'_, HashMap<String, Vec<u8>>> {
        self.conditions.lock().expect("no panic while it is held")
    }

    fn run<T>(
        &self,
        action: Action,
        name: &str,
        request: Request<'_>,
        parse: impl FnOnce(Response<Bytes>) -> Result<T, Cause>,
    ) -> Result<T, ObjectError> {
        let answer = async { parse(self.send_as_supported(request).await?) };
        let name = printable(name);
        self.client.run(action, &name, answer).map_err(classify)
    }
}

impl ObjectStore for Objects {
    fn list(&self, prefix: &str, token: Option<&str>, count: usize) -> Result<Page, ObjectError> {
        let page = self.s3().list_page(prefix, token, count);
        self.client
            .run(LIST, &printable(prefix), page)
            .map_err(classify)
    }

    fn read(
        &self,
        key: &str,
        version: Option<&Version>,
        range: Range<u64>,
    ) -> Result<Fetched, ObjectError> {
        read::Read {
            objects: self,
            key,
            version,
            range,
        }
        .run()
    }

    fn write(&self, key: &str, headers: &Headers, data: Bytes) -> Result<(), ObjectError> {
        let request = Request {
            method: Method::PUT,
            key,
            headers: headers.clone(),
            creates: true,
            body: data,
            ..Request::default()
        };
        self.run(WRITE, key, request, |_| Ok(()))
    }

    fn begin_upload(&self, key: &str, headers: &Headers) -> Result<String, ObjectError> {
        let mut request = Request {
            method: Method::POST,
            key,
            query: &[("uploads", "")],
            headers: headers.clone(),
            creates: true,
            ..Request::default()
        };
        let condition = request.headers.remove(CONDITION);
        let upload = self.run(WRITE, key, request, |answer| {
            Ok(quick_xml::de::from_reader::<_, Upload>(&answer.body()[..])?.upload_id)
        })?;
        self.conditions()
            .extend(condition.map(|value| (upload.clone(), value)));
        Ok(upload)
    }

    fn write_part(
        &self,
        key: &str,
        upload: &str,
        number: usize,
        data: Bytes,
    ) -> Result<String, ObjectError> {
        let request = Request {
            method: Method::PUT,
            key,
            query: &[("partNumber", &number.to_string()), ("uploadId", upload)],
            body: data,
            ..Request::default()
        };
        self.run(WRITE, key, request, |answer| {
            let etag = header(answer.headers(), "etag");
            Ok(etag
                .ok_or("the answer has no ETag")?
                .trim_start_matches("W/")
                .to_owned())
        })
    }

    fn finish_upload(&self, key: &str, upload: &str, parts: &[String]) -> Result<(), ObjectError> {
        let part = |(number, etag): (usize, &String)| {
            let etag = quick_xml::escape::escape(etag);
            format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>")
        };
        let parts: String = (1..).zip(parts).map(part).collect();
        let condition = self.conditions().remove(upload);
        let request = Request {
            method: Method::POST,
            key,
            query: &[("uploadId", upload)],
            headers: Headers::from_iter(condition.map(|value| (CONDITION.to_owned(), value))),
            body: format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>").into(),
            ..Request::default()
        };
        self.run(WRITE, key, request, |answer| {
            let body = String::from_utf8_lossy(answer.body());
            match body.contains("<CompleteMultipartUploadResult") {
                true => Ok(()),
                false => Err(Status::new(answer.status(), &body).into()),
            }
        })
    }

    fn abort_upload(&self, key: &str, upload: &str) -> bool {
        self.conditions().remove(upload);
        let request = Request {
            method: Method::DELETE,
            key,
            query: &[("uploadId", upload)],
            ..Request::default()
        };
        let abort = async { tokio::time::timeout(ABORT_TIMEOUT, self.send(request)).await };
        matches!(self.client.runtime.block_on(abort), Ok(Ok(_)))
    }

    fn delete(&self, key: &str) -> Result<(), ObjectError> {
        let request = Request {
            method: Method::DELETE,
            key,
            ..Request::default()
        };
        match self.run(DELETE, key, request, |_| Ok(())) {
            Err(error) if error.kind == Failure::Missing => Ok(()),
            deleted => deleted,
        }
    }
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

fn classify(error: StorageError) -> ObjectError {
    let message = error.to_string();
    let (kind, cause) = match error {
        StorageError::Interrupted => (Failure::Interrupted, None),
        StorageError::Denied { .. } => (Failure::Denied, None),
        StorageError::Archived { .. } => (Failure::Unreadable, None),
        StorageError::Request { cause, .. } => {
            let status = cause.downcast_ref::<Status>();
            let status = status
                .filter(|status| status.is_permanent() && !status.detail.contains("NoSuchBucket"));
            let kind = match status.map(|status| status.code) {
                Some(StatusCode::NOT_FOUND) => Failure::Missing,
                Some(StatusCode::PRECONDITION_FAILED | StatusCode::RANGE_NOT_SATISFIABLE) => {
                    Failure::Changed
                }
                // Objects that are encrypted with a key of the customer.
                Some(StatusCode::BAD_REQUEST) => Failure::Unreadable,
                _ => Failure::Unavailable,
            };
            (kind, Some(cause))
        }
        // The kind does not tell these from an outage, so callers need the type.
        StorageError::WrongKey { .. } | StorageError::Clock { .. } => {
            (Failure::Unavailable, Some(error.into()))
        }
        _ => (Failure::Unavailable, None),
    };
    ObjectError {
        kind,
        message,
        cause,
    }
}
