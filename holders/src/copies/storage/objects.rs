//! Objects of an application in S3, as sources and targets use them.
//!
//! Their keys can be any text, which the paths of `object_store` cannot express. So these requests are made here.

use std::{fmt::Write, ops::Range, time::Duration};

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response, StatusCode};
use jiff::{Timestamp, fmt::rfc2822::DateTimeParser};
use network::web::{Cause, printable};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde::Deserialize;
use snapshot::{
    objects::{
        DESCRIPTIVE_HEADERS, Failure, Fetched, Headers, METADATA_PREFIX, ObjectError, ObjectStore,
        Page, Version, has_dot_part,
    },
    progress::Progress,
};

use super::{
    StorageError,
    bucket::{Action, BucketClient, DELETE, LIST, READ, WRITE},
    s3::S3,
    status::Status,
};
use crate::{
    copies::{Bucket, Cloud, Environment, Options},
    meter::Meter,
};

/// Characters that signatures encode in a query, and in a path.
const IN_QUERY: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
const IN_PATH: &AsciiSet = &IN_QUERY.remove(b'/');
/// Time to wait for the deletion of an incomplete upload.
const ABORT_TIMEOUT: Duration = Duration::from_secs(10);

/// Client for all keys of a bucket.
#[derive(Debug)]
pub struct Objects(BucketClient);

#[derive(Default)]
struct Request<'a> {
    method: Method,
    key: &'a str,
    query: &'a [(&'a str, &'a str)],
    headers: Headers,
    body: Bytes,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListPage {
    #[serde(default)]
    contents: Vec<Listed>,
    is_truncated: bool,
    next_continuation_token: Option<String>,
    encoding_type: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    key: String,
    size: u64,
    e_tag: Option<String>,
    last_modified: Option<Timestamp>,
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
        BucketClient::new(&bucket, options, environment, meter).map(Self)
    }

    /// Parses a page of a listing.
    pub fn parse_page(xml: &[u8]) -> Result<Page, Cause> {
        let page: ListPage = quick_xml::de::from_reader(xml)?;
        let is_encoded = page.encoding_type.as_deref() == Some("url");
        let object = |listed: Listed| -> Result<_, Cause> {
            let key = match is_encoded {
                true => (percent_decode_str(&listed.key.replace('+', " ")).decode_utf8()?).into(),
                false => listed.key,
            };
            let version = Version {
                size: listed.size,
                etag: listed.e_tag.unwrap_or_default().trim_matches('"').into(),
                modified_ms: listed.last_modified.map_or(0, Timestamp::as_millisecond),
            };
            Ok((key, version))
        };
        let next = page.next_continuation_token;
        let next = next.filter(|token| page.is_truncated && !token.is_empty());
        if page.is_truncated && next.is_none() {
            return Err("the listing is incomplete, and the server does not continue it".into());
        }
        let objects = page.contents.into_iter().map(object);
        Ok(Page {
            objects: objects.collect::<Result<_, _>>()?,
            next,
        })
    }

    fn s3(&self) -> &S3 {
        self.0.s3.as_ref().expect("the cloud is S3")
    }

    async fn send(&self, request: Request<'_>) -> Result<Response<Bytes>, Cause> {
        let is_dotted = has_dot_part(request.key);
        // A server that resolves the dots would change another object. A read notices that by the ETag.
        if is_dotted && !request.method.is_safe() {
            return Err("its key has a part `.` or `..`".into());
        }
        // With encoded slashes, the dots are no parts of the URL.
        let encoded = if is_dotted { IN_QUERY } else { IN_PATH };
        let mut url = self.s3().url.clone();
        if !request.key.is_empty() {
            write!(url, "/{}", utf8_percent_encode(request.key, encoded))?;
        }
        for (index, (name, value)) in request.query.iter().enumerate() {
            let separator = if index == 0 { '?' } else { '&' };
            let value = utf8_percent_encode(value, IN_QUERY);
            write!(url, "{separator}{name}={value}")?;
        }
        let mut headers = HeaderMap::new();
        for (name, value) in &request.headers {
            // The signer panics on other bytes.
            let value = HeaderValue::from_bytes(str::from_utf8(value)?.as_bytes())?;
            headers.insert(HeaderName::try_from(name)?, value);
        }
        if matches!(request.method, Method::PUT | Method::POST) {
            headers.insert("content-length", request.body.len().into());
        }
        (self
            .s3()
            .send_to(request.method, &url, headers, request.body))
        .await
    }

    fn run<T>(
        &self,
        action: Action,
        name: &str,
        request: Request<'_>,
        parse: impl FnOnce(Response<Bytes>) -> Result<T, Cause>,
    ) -> Result<T, ObjectError> {
        let answer = async { parse(self.send(request).await?) };
        let name = printable(name);
        self.0.run(action, &name, answer).map_err(classify)
    }
}

impl ObjectStore for Objects {
    fn list(&self, prefix: &str, token: Option<&str>, count: usize) -> Result<Page, ObjectError> {
        let count = count.to_string();
        let mut query = vec![
            ("list-type", "2"),
            ("encoding-type", "url"),
            ("max-keys", &count),
            ("prefix", prefix),
        ];
        query.extend(token.map(|token| ("continuation-token", token)));
        let request = Request {
            query: &query,
            ..Request::default()
        };
        self.run(LIST, prefix, request, |page| Self::parse_page(page.body()))
    }

    fn read(
        &self,
        key: &str,
        version: Option<&Version>,
        range: Range<u64>,
    ) -> Result<Fetched, ObjectError> {
        let mut request = Request {
            method: Method::HEAD,
            key,
            ..Request::default()
        };
        if !range.is_empty() {
            let bytes = format!("bytes={}-{}", range.start, range.end - 1);
            request.method = Method::GET;
            request.headers.insert("range".into(), bytes.into());
        }
        let etag = version.map_or("", |version| &version.etag);
        if !etag.is_empty() {
            let quoted = format!("\"{etag}\"");
            request.headers.insert("if-match".into(), quoted.into());
        }
        let refusal = |kind, reason: &str| ObjectError {
            kind,
            message: format!("cannot read {:?}: {reason}", printable(key)),
            cause: None,
        };
        let is_dotted = has_dot_part(key);
        let dotted = || refusal(Failure::Unreadable, "its key has a part `.` or `..`");
        if is_dotted && (etag.is_empty() || !key.contains('/')) {
            return Err(dotted());
        }
        let read = self.run(READ, key, request, |answer| fetched(answer, &range));
        // Not every server knows `If-Match`.
        let read = read.and_then(|found| {
            let is_same = version.is_none_or(|version| version.size == found.version.size)
                && (etag.is_empty() || *found.version.etag == *etag);
            let is_whole = found.data.len() as u64 == range.end - range.start;
            match (is_same, is_whole) {
                (true, true) => Ok(found),
                (false, _) => Err(refusal(Failure::Changed, "it has changed")),
                (true, false) => Err(refusal(Failure::Unavailable, "the answer is incomplete")),
            }
        });
        read.map_err(|error| match error.kind {
            Failure::Interrupted => error,
            _ if is_dotted => dotted(),
            _ => error,
        })
    }

    fn write(&self, key: &str, headers: &Headers, data: Bytes) -> Result<(), ObjectError> {
        let request = Request {
            method: Method::PUT,
            key,
            headers: headers.clone(),
            body: data,
            ..Request::default()
        };
        self.run(WRITE, key, request, |_| Ok(()))
    }

    fn begin_upload(&self, key: &str, headers: &Headers) -> Result<String, ObjectError> {
        let request = Request {
            method: Method::POST,
            key,
            query: &[("uploads", "")],
            headers: headers.clone(),
            ..Request::default()
        };
        self.run(WRITE, key, request, |answer| {
            Ok(quick_xml::de::from_reader::<_, Upload>(&answer.body()[..])?.upload_id)
        })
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
            Ok(etag.ok_or("the answer has no ETag")?.to_owned())
        })
    }

    fn finish_upload(&self, key: &str, upload: &str, parts: &[String]) -> Result<(), ObjectError> {
        let part = |(number, etag): (usize, &String)| {
            let etag = quick_xml::escape::escape(etag);
            format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>")
        };
        let parts: String = (1..).zip(parts).map(part).collect();
        let request = Request {
            method: Method::POST,
            key,
            query: &[("uploadId", upload)],
            body: format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>").into(),
            ..Request::default()
        };
        self.run(WRITE, key, request, |answer| {
            // S3 sends the status before it knows the result.
            let body = String::from_utf8_lossy(answer.body());
            match body.contains("<CompleteMultipartUploadResult") {
                true => Ok(()),
                false => Err(Status::new(answer.status(), &body).into()),
            }
        })
    }

    fn abort_upload(&self, key: &str, upload: &str) -> bool {
        let request = Request {
            method: Method::DELETE,
            key,
            query: &[("uploadId", upload)],
            ..Request::default()
        };
        let abort = async { tokio::time::timeout(ABORT_TIMEOUT, self.send(request)).await };
        matches!(self.0.runtime.block_on(abort), Ok(Ok(_)))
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

fn fetched(answer: Response<Bytes>, range: &Range<u64>) -> Result<Fetched, Cause> {
    let (parts, data) = answer.into_parts();
    let text = |name| header(&parts.headers, name);
    let start = format!("bytes {}-", range.start);
    let size = match text("content-range") {
        Some(sent) => (sent.strip_prefix(&start)).and_then(|rest| Some(rest.split_once('/')?.1)),
        None => text("content-length").filter(|_| range.start == 0),
    };
    let modified = text("last-modified");
    let modified = modified.and_then(|date| DateTimeParser::new().parse_timestamp(date).ok());
    let mut headers = Headers::new();
    for name in parts.headers.keys().map(HeaderName::as_str) {
        if name.starts_with(METADATA_PREFIX) || DESCRIPTIVE_HEADERS.contains(&name) {
            let values = parts.headers.get_all(name).into_iter();
            let values = Vec::from_iter(values.map(HeaderValue::as_bytes));
            headers.insert(name.to_owned(), values.join(&b','));
        }
    }
    let version = Version {
        size: size.ok_or("the server sends another range")?.parse()?,
        etag: text("etag").unwrap_or_default().trim_matches('"').into(),
        modified_ms: modified.map_or(0, Timestamp::as_millisecond),
    };
    Ok(Fetched {
        version,
        headers,
        data,
    })
}

fn classify(error: StorageError) -> ObjectError {
    let message = error.to_string();
    let (kind, cause) = match error {
        StorageError::Interrupted => (Failure::Interrupted, None),
        StorageError::Denied { .. } => (Failure::Denied, None),
        StorageError::Archived { .. } => (Failure::Unreadable, None),
        StorageError::Request { cause, .. } => {
            let status = cause.downcast_ref::<Status>();
            let status = status.filter(|status| !status.detail.contains("NoSuchBucket"));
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
        _ => (Failure::Unavailable, None),
    };
    ObjectError {
        kind,
        message,
        cause,
    }
}
