//! Headers that ask S3 to encrypt objects. `object_store` checks the same variables, and adds them only to its own requests.

use data_encoding::BASE64;
use http::{HeaderMap, HeaderName, HeaderValue};
use md5::{Digest, Md5};
use network::web::Cause;

use super::credentials::{ENCRYPTION, first, is_true};
use crate::copies::Environment;

const HEADER: &str = "x-amz-server-side-encryption";

/// At most one of the two has headers.
#[derive(Default)]
pub(super) struct Encryption {
    /// For the request that creates an object, with a key of the provider.
    pub(super) managed: HeaderMap,
    /// For each request that writes or reads an object, with a key of the customer.
    pub(super) customer: HeaderMap,
}

impl Encryption {
    pub(super) fn new(variables: &Environment) -> Result<Self, Cause> {
        let [kind, key_id, bucket_key, key] = ENCRYPTION.map(|name| first(variables, &[name]));
        let mut found = Self::default();
        match kind.as_deref() {
            None => {
                if let Some(name) = ENCRYPTION.iter().find(|name| variables.get(name).is_some()) {
                    tracing::warn!("{name} has no effect without AWS_SERVER_SIDE_ENCRYPTION");
                }
            }
            Some("sse-c") => {
                let key = key.unwrap_or_default();
                let bytes = BASE64
                    .decode(key.as_bytes())
                    .ok()
                    .filter(|bytes| bytes.len() == 32);
                let bytes =
                    bytes.ok_or("sse-c needs a key of 32 bytes in AWS_SSE_CUSTOMER_KEY_BASE64")?;
                let md5 = BASE64.encode(&Md5::digest(bytes));
                add(&mut found.customer, "-customer-algorithm", "AES256")?;
                add(&mut found.customer, "-customer-key", &key)?;
                add(&mut found.customer, "-customer-key-md5", &md5)?;
            }
            Some(kind @ ("AES256" | "aws:kms" | "aws:kms:dsse")) => {
                add(&mut found.managed, "", kind)?;
                if let Some(id) = key_id {
                    add(&mut found.managed, "-aws-kms-key-id", &id)?;
                }
                if bucket_key.is_some() {
                    let value = is_true(bucket_key.as_deref()).to_string();
                    add(&mut found.managed, "-bucket-key-enabled", &value)?;
                }
            }
            Some(_) => {
                return Err(
                    "AWS_SERVER_SIDE_ENCRYPTION must be AES256, aws:kms, aws:kms:dsse or sse-c"
                        .into(),
                );
            }
        }
        Ok(found)
    }
}

/// Returns true if an answer shows an encryption under which the ETag is no MD5. Under `AES256`, the default of S3, it is one.
pub(super) fn hides_md5(answer: &HeaderMap) -> bool {
    answer.get(HEADER).is_some_and(|kind| kind != "AES256")
        || answer.contains_key("x-amz-server-side-encryption-customer-algorithm")
        || answer.contains_key("x-goog-encryption-kms-key-name")
}

fn add(headers: &mut HeaderMap, suffix: &str, value: &str) -> Result<(), Cause> {
    let mut value = HeaderValue::from_str(value)?;
    value.set_sensitive(true);
    headers.insert(HeaderName::try_from(format!("{HEADER}{suffix}"))?, value);
    Ok(())
}
