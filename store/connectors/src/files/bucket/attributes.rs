//! Keeps the headers and the key of an object as extended attributes.

use snapshot::objects::{DESCRIPTIVE_HEADERS, Headers, METADATA_PREFIX};

/// Attribute of freedesktop.org for the content type.
const MIME_TYPE: &str = "user.mime_type";
const PREFIX: &str = "user.s3.";
const METADATA: &str = "user.s3.meta.";
/// Attribute with the key below the prefix of the source, unless it is the path.
const KEY: &str = "user.s3.key";

pub(in crate::files) type Xattrs = Vec<(Vec<u8>, Vec<u8>)>;

/// Returns the attributes in the order in which the export of a directory has them.
pub(in crate::files) fn encode(headers: &Headers, key: Option<&str>) -> Xattrs {
    let name = |header: &str| match header.strip_prefix(METADATA_PREFIX) {
        Some(name) => [METADATA, name].concat(),
        None if header == "content-type" => MIME_TYPE.to_owned(),
        None => [PREFIX, header].concat(),
    };
    let headers = headers.iter();
    let mut xattrs = Vec::from_iter(headers.map(|(one, value)| (name(one).into(), value.clone())));
    xattrs.extend(key.map(|key| (KEY.into(), key.into())));
    xattrs.sort();
    xattrs
}

pub(in crate::files) fn key(xattrs: &Xattrs) -> Option<&str> {
    let (_, key) = xattrs.iter().find(|(name, _)| name == KEY.as_bytes())?;
    str::from_utf8(key).ok()
}

/// Returns the headers in untrusted attributes, and true if any is left out because no request can carry it.
pub(in crate::files) fn decode(xattrs: &Xattrs) -> (Headers, bool) {
    let (mut headers, mut has_invalid) = (Headers::new(), false);
    for (name, value) in xattrs {
        let name = String::from_utf8_lossy(name);
        let header = match (name.strip_prefix(METADATA), name.strip_prefix(PREFIX)) {
            (Some(name), _) => [METADATA_PREFIX, &name.to_ascii_lowercase()].concat(),
            (_, Some(name)) if DESCRIPTIVE_HEADERS.contains(&name) => name.to_owned(),
            _ if name == MIME_TYPE => "content-type".to_owned(),
            _ => continue,
        };
        let is_token = |c: char| c.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(c);
        let is_text = |text: &str| !text.contains(|c: char| c.is_ascii_control() && c != '\t');
        match header.chars().all(is_token) && str::from_utf8(value).is_ok_and(is_text) {
            true => drop(headers.insert(header, value.clone())),
            false => has_invalid = true,
        }
    }
    (headers, has_invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_cannot_grant_access_or_add_headers() {
        let xattrs = [
            ("user.s3.x-amz-acl", "public-read"),
            ("user.s3.meta.a", "1\r\nx-amz-acl: public-read"),
            ("user.s3.meta.b c", "1"),
            ("user.s3.meta.Owner", "Zoé"),
        ];
        let xattrs = xattrs.map(|(name, value)| (name.into(), value.into()));
        let expected = Headers::from([("x-amz-meta-owner".into(), "Zoé".into())]);
        assert_eq!(decode(&xattrs.into()), (expected, true));
    }
}
