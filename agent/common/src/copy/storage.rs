//! `--credentials`, `--endpoint` and `--region`: the access to a holder.

use std::path::PathBuf;

use holders::copies::{Address, Cloud, Options, endpoint_in, profile_in, region_in};

use crate::{Error, Session, input::secrets};

/// Access to a directory, a bucket, Kubo or a cluster.
#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct StorageOptions {
    /// Read the credentials from this file of mode 0600; for a bucket, lines such as AWS_ACCESS_KEY_ID=… [default: the environment]
    #[arg(long, value_name = "FILE")]
    pub credentials: Option<PathBuf>,
    /// Use the server for object storage at this URL [default: AWS_ENDPOINT_URL, or that of the provider]
    #[arg(long, value_name = "URL")]
    pub endpoint: Option<String>,
    /// Use this region of S3 [default: AWS_REGION, or us-east-1]
    #[arg(long, value_name = "REGION")]
    pub region: Option<String>,
}

impl StorageOptions {
    /// Returns `earlier` with the options that the user has passed.
    pub fn apply_to(&self, earlier: Options) -> Result<Options, Error> {
        let credentials = match &self.credentials {
            Some(path) => Some(std::path::absolute(secrets::require_file(
                "--credentials",
                &store::backing::local_path(path),
            )?)?),
            None => earlier.credentials,
        };
        Ok(Options {
            credentials,
            endpoint: self.endpoint.clone().or(earlier.endpoint),
            region: self.region.clone().or(earlier.region),
            ..earlier
        })
    }

    /// Returns the options of a new holder. They keep the endpoint, the region and the profile of the environment, because the agent and timers have another one.
    pub fn defaults(session: &Session, address: &Address) -> Options {
        let variables = Some(session.environment()).filter(|_| is_s3(address));
        Options {
            endpoint: variables.and_then(endpoint_in),
            region: variables.and_then(region_in),
            profile: variables.and_then(profile_in),
            ..Options::default()
        }
    }
}

pub(super) fn is_s3(address: &Address) -> bool {
    matches!(address, Address::Bucket(bucket) if bucket.cloud == Cloud::S3)
}
