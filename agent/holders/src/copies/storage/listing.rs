//! Listings of S3. Each one is complete, or an error.

use bytes::Bytes;
use http::{Method, StatusCode};
use jiff::Timestamp;
use network::web::Cause;
use object_store::path::Path;
use percent_encoding::percent_decode_str;
use serde::{Deserialize, de::DeserializeOwned};
use snapshot::objects::{Page, Version};

use super::{FILES_MAX, Stamp, bare_etag, s3::S3, status::Status, xml::Root};

const PAGE_LEN: usize = 1000;
/// Maximum number of pages of a listing, which usually have 1,000 entries.
const PAGES_MAX: usize = FILES_MAX / 100;
/// Starts of [`Page::next`]: before the token of the server, and before the last key if the server gives none.
const BY_TOKEN: &str = "token ";
const BY_KEY: &str = "key ";
const INCOMPLETE: &str = "the listing is incomplete, and the server does not continue it";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListPage {
    #[serde(default)]
    contents: Vec<Listed>,
    is_truncated: Option<bool>,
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
struct VersionPage {
    #[serde(default)]
    version: Vec<ListedVersion>,
    #[serde(default)]
    is_truncated: bool,
    next_key_marker: Option<String>,
    next_version_id_marker: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedVersion {
    key: String,
    version_id: Option<String>,
    size: u64,
    e_tag: Option<String>,
    is_latest: Option<bool>,
    last_modified: Option<String>,
}

impl S3 {
    /// Returns up to `count` objects. `position` is the [`Page::next`] of the previous page.
    pub(super) async fn list_page(
        &self,
        prefix: &str,
        position: Option<&str>,
        count: usize,
    ) -> Result<Page, Cause> {
        let token = position.and_then(|text| text.strip_prefix(BY_TOKEN));
        let after = position.and_then(|text| text.strip_prefix(BY_KEY));
        let count = count.to_string();
        let query = [
            ("list-type", Some("2")),
            ("encoding-type", Some("url")),
            ("max-keys", Some(count.as_str())),
            ("prefix", Some(prefix)),
            ("continuation-token", token),
            ("start-after", after),
            // Old Ceph knows only the first version of this request.
            ("marker", after),
        ];
        let answer = self.send(Method::GET, "", &query, Bytes::new()).await?;
        let page = parse_page(answer.body())?;
        let repeats_keys = page
            .objects
            .iter()
            .any(|(key, _)| Some(key.as_str()) <= after);
        if repeats_keys || (position.is_some() && page.next.as_deref() == position) {
            return Err(INCOMPLETE.into());
        }
        Ok(page)
    }

    /// Returns the files in a folder, without those whose names no holder can have written.
    pub(super) async fn list(&self, folder: &str) -> Result<Vec<(String, Stamp)>, Cause> {
        let prefix = format!("{folder}/");
        let prefix = prefix.trim_start_matches('/');
        let mut files = Vec::new();
        let mut position = None::<String>;
        for _ in 0..PAGES_MAX {
            let page = self
                .list_page(prefix, position.as_deref(), PAGE_LEN)
                .await?;
            for (key, version) in page.objects {
                let stamp = Stamp {
                    size: version.size,
                    etag: (!version.etag.is_empty()).then(|| format!("\"{}\"", version.etag)),
                    changed: Timestamp::from_millisecond(version.modified_ms).ok(),
                    ..Stamp::default()
                };
                if !key.ends_with('/') && Path::parse(&key).is_ok() {
                    files.push((key, stamp));
                }
            }
            position = page.next;
            if position.is_none() || files.len() > FILES_MAX {
                return Ok(files);
            }
        }
        Err("the listing does not end".into())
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
            let page: VersionPage = parse(answer.body())?;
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
            let next = (page.next_key_marker, page.next_version_id_marker);
            if next.0.as_deref().is_none_or(str::is_empty) || next == markers {
                return Err(INCOMPLETE.into());
            }
            markers = next;
        }
        Err("the listing does not end".into())
    }
}

pub(super) fn parse_page(xml: &[u8]) -> Result<Page, Cause> {
    let page: ListPage = parse(xml)?;
    let mut objects = Vec::new();
    for listed in page.contents {
        let mut key = listed.key;
        if page.encoding_type.as_deref() == Some("url") {
            key = percent_decode_str(&key.replace('+', " "))
                .decode_utf8()?
                .into();
        }
        let version = Version {
            size: listed.size,
            etag: bare_etag(&listed.e_tag.unwrap_or_default()).into(),
            modified_ms: listed.last_modified.map_or(0, Timestamp::as_millisecond),
        };
        objects.push((key, version));
    }
    let token = page
        .next_continuation_token
        .filter(|token| !token.is_empty());
    let next = match (page.is_truncated, token, objects.last()) {
        (Some(false), ..) | (None, None, _) => None,
        (_, Some(token), _) => Some(format!("{BY_TOKEN}{token}")),
        (_, None, Some((last, _))) if objects.is_sorted_by(|a, b| a.0 < b.0) => {
            Some(format!("{BY_KEY}{last}"))
        }
        _ => return Err(INCOMPLETE.into()),
    };
    Ok(Page { objects, next })
}

/// Refuses other documents, such as the page of a proxy, which would look like an empty listing.
fn parse<T: DeserializeOwned>(xml: &[u8]) -> Result<T, Cause> {
    if !Root::of(xml).is_some_and(|root| root.name.starts_with("List")) {
        return Err("the answer is not a listing".into());
    }
    Ok(quick_xml::de::from_reader(xml)?)
}
