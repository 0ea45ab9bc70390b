//! Downloads that resume, as in RFC 9110: `Range`, `If-Range` and `ETag`.

use std::ops::Range;

use axum::{
    body::Body,
    http::{HeaderMap, HeaderName, StatusCode, header},
    response::{AppendHeaders, IntoResponse, Response},
};

use crate::error::Refusal;

/// Part of a file that a request asks for.
#[derive(Debug)]
pub(crate) struct Part {
    size: u64,
    /// With its quotes.
    etag: String,
    /// `None` for the whole file. An empty range is one that the file does not have.
    range: Option<Range<u64>>,
}

impl Part {
    /// Reads the headers of a request for a file of `size` bytes. `version` must change whenever a byte of the file does.
    ///
    /// A request gets the whole file if it names another version, several ranges, or an invalid one.
    pub(crate) fn wanted(headers: &HeaderMap, size: u64, version: &str) -> Self {
        let etag = format!("\"{version}\"");
        let is_current = (headers.get(header::IF_RANGE)).is_none_or(|known| *known == *etag);
        let text = headers.get(header::RANGE).filter(|_| is_current);
        let range = text.and_then(|text| parse(text.to_str().ok()?, size));
        Self { size, etag, range }
    }

    /// Returns the bytes to send, or `None` if the range is outside of the file.
    pub(crate) fn bytes(&self) -> Option<Range<u64>> {
        match &self.range {
            Some(range) => Some(range.clone()).filter(|range| !range.is_empty()),
            None => Some(0..self.size),
        }
    }

    /// Returns the response with the status 200, 206 or 416. `body` must have exactly [`Part::bytes`].
    pub(crate) fn respond(&self, media_type: &str, file_name: &str, body: Body) -> Response {
        let size = self.size;
        let Some(Range { start, end }) = self.bytes() else {
            let error = Refusal::OutOfRange.with(
                format!("the range is outside of the file, which has {size} bytes"),
                "a file of this size is complete; otherwise download it again from the start",
            );
            return ([(header::CONTENT_RANGE, format!("bytes */{size}"))], error).into_response();
        };
        let range = (self.range.is_some()).then(|| format!("bytes {start}-{}/{size}", end - 1));
        let status = match range {
            Some(_) => StatusCode::PARTIAL_CONTENT,
            None => StatusCode::OK,
        };
        let headers = [
            (header::ACCEPT_RANGES, "bytes".to_owned()),
            (header::ETAG, self.etag.clone()),
            (header::CONTENT_LENGTH, (end - start).to_string()),
        ];
        let range = AppendHeaders(range.map(|range| (header::CONTENT_RANGE, range)));
        let file = attachment(media_type, file_name);
        (status, headers, range, file, body).into_response()
    }
}

/// Returns the headers that make a browser save a response. The name must be plain ASCII, without quotes.
pub(crate) fn attachment(media_type: &str, file_name: &str) -> [(HeaderName, String); 2] {
    let disposition = format!("attachment; filename=\"{file_name}\"");
    [
        (header::CONTENT_TYPE, media_type.to_owned()),
        (header::CONTENT_DISPOSITION, disposition),
    ]
}

/// Parses a single range, and cuts it at the end of the file.
fn parse(text: &str, size: u64) -> Option<Range<u64>> {
    let (unit, range) = text.split_once('=')?;
    let (first, last) = range.trim().split_once('-')?;
    let number = |text: &str| {
        let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        is_number.then(|| text.parse().unwrap_or(u64::MAX))
    };
    let (start, end) = match (first, last) {
        _ if !unit.eq_ignore_ascii_case("bytes") => return None,
        ("", count) => (size.saturating_sub(number(count)?), size),
        (first, "") => (number(first)?, size),
        (first, last) => {
            let first = number(first)?;
            let last = number(last).filter(|last| *last >= first)?;
            (first, last.saturating_add(1))
        }
    };
    Some(start.min(size)..end.min(size))
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn reads_one_range_and_ignores_everything_else() {
        for (text, expected) in [
            ("bytes=0-0", Some(0..1)),
            ("Bytes=10-", Some(10..100)),
            ("bytes=90-99999999999999999999999", Some(90..100)),
            ("bytes=-10", Some(90..100)),
            ("bytes=-1000", Some(0..100)),
            ("bytes=-0", Some(100..100)),
            ("bytes=100-", Some(100..100)),
            ("bytes=200-300", Some(100..100)),
            ("bytes=5-4", None),
            ("bytes=0-1,5-6", None),
            ("bytes=+1-", None),
            ("bytes=-", None),
            ("rows=0-1", None),
            ("", None),
        ] {
            assert_eq!(parse(text, 100), expected, "{text}");
        }
    }
}
