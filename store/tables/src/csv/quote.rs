//! Writes single values of CSV.

/// Writes text as a CSV value. Only NULL is empty: empty text is `""`.
#[inline]
pub fn put_csv(out: &mut Vec<u8>, text: &str) {
    let rest = text.as_bytes();
    let is_plain = !rest.is_empty()
        && memchr::memchr3(b',', b'"', b'\n', rest).is_none()
        && memchr::memchr(b'\r', rest).is_none()
        // On a line of its own, PostgreSQL takes this for the end of the data.
        && rest != b"\\.";
    if is_plain {
        return out.extend_from_slice(rest);
    }
    put_quoted_csv(out, text);
}

/// Writes text as a CSV value in quotes, even if it needs none.
pub fn put_quoted_csv(out: &mut Vec<u8>, text: &str) {
    let mut rest = text.as_bytes();
    out.push(b'"');
    while let Some(quote) = memchr::memchr(b'"', rest) {
        out.extend_from_slice(&rest[..=quote]);
        out.push(b'"');
        rest = &rest[quote + 1..];
    }
    out.extend_from_slice(rest);
    out.push(b'"');
}
