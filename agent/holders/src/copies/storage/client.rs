//! Configures the clients of `object_store`.

use std::sync::Arc;

use network::web::Cause;
use object_store::{
    ObjectStore, RetryConfig, aws::AmazonS3Builder, azure::MicrosoftAzureBuilder,
    gcp::GoogleCloudStorageBuilder,
};
use secrecy::ExposeSecret;

use super::{s3::S3, transport::Transport};
use crate::copies::{Bucket, Cloud, Environment};

pub(super) fn clients(
    bucket: &Bucket,
    variables: &Environment,
    endpoint: Option<String>,
    region: Option<String>,
    transport: &Transport,
) -> Result<(Arc<dyn ObjectStore>, Option<S3>), Cause> {
    let retry = RetryConfig {
        // The transport repeats requests.
        max_retries: 0,
        ..RetryConfig::default()
    };
    // The three builders have the same methods, but no common trait.
    macro_rules! configured {
        ($builder:ident, $prefix:literal) => {{
            let known = variables
                .variables()
                .filter(|(name, _)| name.starts_with($prefix));
            let builder = known.fold($builder::new(), |builder, (name, value)| {
                match name.to_ascii_lowercase().parse() {
                    Ok(key) => builder.with_config(key, value.expose_secret()),
                    Err(_) => builder,
                }
            });
            builder
                .with_retry(retry)
                .with_http_connector(transport.clone())
        }};
    }
    Ok(match bucket.cloud {
        Cloud::S3 => {
            let builder = configured!(AmazonS3Builder, "AWS_");
            let (store, s3) = S3::new(
                builder,
                &bucket.name,
                variables,
                endpoint,
                region,
                transport,
            )?;
            (Arc::new(store), Some(s3))
        }
        Cloud::Google => {
            let builder =
                configured!(GoogleCloudStorageBuilder, "GOOGLE_").with_bucket_name(&bucket.name);
            let builder = endpoint
                .iter()
                .fold(builder, |builder, url| builder.with_base_url(url));
            (Arc::new(builder.build()?), None)
        }
        Cloud::Azure => {
            let builder =
                configured!(MicrosoftAzureBuilder, "AZURE_").with_container_name(&bucket.name);
            let builder = endpoint
                .into_iter()
                .fold(builder, MicrosoftAzureBuilder::with_endpoint);
            (Arc::new(builder.build()?), None)
        }
    })
}
