//! Reads the bytes of an object as they are stored, also through servers and proxies that change the answers.

use std::ops::Range;

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response};
use jiff::{Timestamp, fmt::rfc2822::DateTimeParser};
use md5::{Digest, Md5};
use network::web::printable;
use snapshot::objects::{
    Checksum, DESCRIPTIVE_HEADERS, Failure, Fetched, Headers, METADATA_PREFIX, ObjectError,
    Version, has_dot_part,
};

use super::{Objects, Request, classify, header};
use crate::copies::storage::{
    bare_etag, bucket::READ, encryption::hides_md5, status::Status, transport::is_too_large,
};

/// Values of `Accept-Encoding`. With the first, Google and Cloudflare unpack a compressed object. With the second, a proxy
/// can compress any other.
const PLAIN: &str = "identity";
const COMPRESSED: &str = "gzip, br, zstd, deflate";
const NOT_AS_STORED: &str = "the server does not return it as it is stored";

pub(super) struct Read<'a> {
    pub(super) objects: &'a Objects,
    pub(super) key: &'a str,
    pub(super) version: Option<&'a Version>,
    pub(super) range: Range<u64>,
}

/// Form of a request. A refusal can lead to another form.
#[derive(Clone, Copy)]
struct Form {
    encoding: &'static str,
    is_head: bool,
    is_conditional: bool,
    has_customer_key: bool,
}

impl Read<'_> {
    pub(super) fn run(&self) -> Result<Fetched, ObjectError> {
        if !has_dot_part(self.key) {
            return self.read_as_stored();
        }
        let dotted = self.refusal(Failure::Unreadable, "its key has a part `.` or `..`");
        if self.etag().is_empty() || !self.key.contains('/') {
            return Err(dotted);
        }
        self.read_as_stored().map_err(|error| {
            let is_passing = error.kind == Failure::Unavailable
                && error
                    .cause
                    .as_ref()
                    .is_some_and(|cause| !cause.downcast_ref().is_some_and(Status::is_permanent));
            if is_passing || error.kind == Failure::Interrupted {
                error
            } else {
                dotted
            }
        })
    }

    /// Reads until an answer has the version and the MD5 of the object. Otherwise returns the best one.
    fn read_as_stored(&self) -> Result<Fetched, ObjectError> {
        let compressed = || {
            self.objects
                .compressed
                .lock()
                .expect("no panic while it is held")
        };
        let [usual, other] = if *compressed() == self.key {
            [COMPRESSED, PLAIN]
        } else {
            [PLAIN, COMPRESSED]
        };
        let mut best = self.read_with(usual)?;
        for encoding in [other, usual, other, usual] {
            if best
                .as_ref()
                .is_ok_and(|found| found.checksum != Checksum::Differs)
            {
                break;
            }
            match self.read_with(encoding)? {
                Ok(found) if best.is_err() || found.checksum != Checksum::Differs => {
                    if best.is_ok() {
                        let key = printable(self.key);
                        tracing::warn!(
                            "{key:?} did not match the MD5 in its ETag until it was read again"
                        );
                    } else if encoding == COMPRESSED && self.range.end < found.version.size {
                        *compressed() = self.key.to_owned();
                    }
                    best = Ok(found);
                }
                Err(_) if best.is_err() => break,
                _ => {}
            }
        }
        best
    }

    /// The inner error is about an answer that another encoding may correct.
    fn read_with(
        &self,
        encoding: &'static str,
    ) -> Result<Result<Fetched, ObjectError>, ObjectError> {
        let mut form = Form {
            encoding,
            is_head: self.range.is_empty(),
            is_conditional: !self.etag().is_empty(),
            has_customer_key: !self.objects.s3().encryption.customer.is_empty(),
        };
        loop {
            let error = match self.send(form) {
                Ok(Some(answer)) => return Ok(self.accept(answer, form)),
                Ok(None) => return Ok(Err(self.refusal(Failure::Unreadable, NOT_AS_STORED))),
                Err(error) => error,
            };
            match error.kind {
                // The answer to HEAD does not tell a refusal from throttling, or from an expired key.
                Failure::Unreadable | Failure::Denied if form.is_head => form.is_head = false,
                // S3 refuses a key for an object that needs none.
                Failure::Unreadable if form.has_customer_key => form.has_customer_key = false,
                // No weak ETag passes `If-Match`.
                Failure::Changed if form.is_conditional => form.is_conditional = false,
                Failure::Changed => return Ok(Err(error)),
                _ => return Err(error),
            }
        }
    }

    /// Returns `None` if the server ignores the range, and sends too much.
    fn send(&self, form: Form) -> Result<Option<Response<Bytes>>, ObjectError> {
        let mut headers = Headers::from([("accept-encoding".into(), form.encoding.into())]);
        if !form.is_head && self.version.is_none_or(|version| version.size > 0) {
            let last = self.range.end.saturating_sub(1);
            headers.insert(
                "range".into(),
                format!("bytes={}-{last}", self.range.start).into(),
            );
        }
        if form.is_conditional {
            headers.insert("if-match".into(), format!("\"{}\"", self.etag()).into());
        }
        let request = Request {
            method: if form.is_head {
                Method::HEAD
            } else {
                Method::GET
            },
            key: self.key,
            headers,
            omits_customer_key: !form.has_customer_key,
            ..Request::default()
        };
        let answer = async {
            match self.objects.send(request).await {
                Err(error) if error.downcast_ref().is_some_and(is_too_large) => Ok(None),
                answer => answer.map(Some),
            }
        };
        let name = printable(self.key);
        self.objects
            .client
            .run(READ, &name, answer)
            .map_err(classify)
    }

    /// Fails unless the answer has the wanted range of the wanted version. Not every server knows `If-Match` and `Range`.
    fn accept(&self, answer: Response<Bytes>, form: Form) -> Result<Fetched, ObjectError> {
        let (head, body) = answer.into_parts();
        let text = |name| header(&head.headers, name);
        let extent = match text("content-range") {
            Some(sent) => start_and_size(sent),
            None if form.is_head => {
                text("content-length").and_then(|len| Some((0, len.parse().ok()?)))
            }
            None => Some((0, body.len() as u64)),
        };
        let (start, size) =
            extent.ok_or_else(|| self.refusal(Failure::Unreadable, NOT_AS_STORED))?;
        let etag = match text("etag") {
            Some(etag) => bare_etag(etag),
            // A proxy has removed it, after the server has compared it.
            None if form.is_conditional && !has_dot_part(self.key) => self.etag(),
            None => "",
        };
        if self.version.is_some_and(|version| version.size != size)
            || !["", etag].contains(&self.etag())
        {
            return Err(self.refusal(Failure::Changed, "it has changed"));
        }
        let part = self.range.start.checked_sub(start);
        let part = part.and_then(|from| body.get(from as usize..(self.range.end - start) as usize));
        let data = match part {
            Some(part) if part.len() == body.len() => body.clone(),
            // A slice would keep the whole answer in memory.
            Some(part) => Bytes::copy_from_slice(part),
            None => return Err(self.refusal(Failure::Unavailable, "the answer is incomplete")),
        };
        let modified = text("last-modified");
        let modified = modified.and_then(|date| DateTimeParser::new().parse_timestamp(date).ok());
        let version = Version {
            size,
            etag: etag.into(),
            modified_ms: modified.map_or(0, Timestamp::as_millisecond),
        };
        let checksum = match version
            .md5()
            .filter(|_| size > 0 && !hides_md5(&head.headers))
        {
            None => Checksum::Unknown,
            Some(md5) if (data.len() as u64) < size => Checksum::Expected(md5),
            Some(md5) if Md5::digest(&data)[..] == md5 => Checksum::Matches,
            Some(_) => Checksum::Differs,
        };
        Ok(Fetched {
            version,
            headers: stored_headers(&head.headers),
            data,
            checksum,
        })
    }

    fn etag(&self) -> &str {
        self.version.map_or("", |version| &version.etag)
    }

    fn refusal(&self, kind: Failure, reason: &str) -> ObjectError {
        ObjectError {
            kind,
            message: format!("cannot read {:?}: {reason}", printable(self.key)),
            cause: None,
        }
    }
}

/// Returns the first byte and the size of the object in a `Content-Range`.
fn start_and_size(range: &str) -> Option<(u64, u64)> {
    let (start, rest) = range.strip_prefix("bytes ")?.split_once('-')?;
    Some((start.parse().ok()?, rest.split_once('/')?.1.parse().ok()?))
}

fn stored_headers(answer: &HeaderMap) -> Headers {
    let mut headers = Headers::new();
    for name in answer.keys().map(HeaderName::as_str) {
        if name.starts_with(METADATA_PREFIX) || DESCRIPTIVE_HEADERS.contains(&name) {
            let values =
                Vec::from_iter(answer.get_all(name).into_iter().map(HeaderValue::as_bytes));
            headers.insert(name.to_owned(), values.join(&b','));
        }
    }
    headers
}
