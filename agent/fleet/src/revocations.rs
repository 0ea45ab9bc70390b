//! Keeps the ids of revoked tokens in the bucket, because a restored database has those tokens again.

use std::io;

use crate::{bucket::Bucket, keys::Key};

const PREFIX: &str = "revoked/";

pub(crate) fn keep(bucket: &Bucket, key: &Key, token: &str) -> io::Result<()> {
    bucket.put(&name(key, token), b"\n".to_vec())
}

/// Ignores each object that was named without the key.
pub(crate) fn list(bucket: &Bucket, key: &Key) -> io::Result<Vec<String>> {
    let token_of = |object: &String| {
        let (token, _) = object.strip_prefix(PREFIX)?.rsplit_once('-')?;
        (name(key, token) == *object).then(|| token.to_owned())
    };
    Ok(bucket.list(PREFIX)?.iter().filter_map(token_of).collect())
}

fn name(key: &Key, token: &str) -> String {
    format!(
        "{PREFIX}{token}-{}",
        key.tag("revoked", &[token.as_bytes()])
    )
}
