//! `--credentials`, `--endpoint` and `--region`: the access to a holder.

use std::path::PathBuf;

use holders::copies::{Address, Cloud, Options, endpoint_in, profile_in, region_in};
use operations::{Error, input::secrets};

use crate::context::Context;

#[derive(Debug, clap::Args)]
pub(crate) struct StorageOptions {
    /// Read the credentials from this file of mode 0600; for a bucket, lines such as AWS_ACCESS_KEY_ID=… [default: the environment]
    #[arg(long, value_name = "FILE")]
    pub(crate) credentials: Option<PathBuf>,
    /// Use the server for object storage at this URL [default: AWS_ENDPOINT_URL, or that of the provider]
    #[arg(long, value_name = "URL")]
    pub(crate) endpoint: Option<String>,
    /// Use this region of S3 [default: AWS_REGION, or us-east-1]
    #[arg(long, value_name = "REGION")]
    pub(crate) region: Option<String>,
}

impl StorageOptions {
    /// Returns `earlier` with the options that the user has passed.
    pub(crate) fn apply_to(&self, earlier: Options) -> Result<Options, Error> {
        let credentials = match &self.credentials {
            Some(path) => Some(std::path::absolute(secrets::require_file(
                "--credentials",
                path,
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
    pub(crate) fn defaults(context: &Context, address: &Address) -> Options {
        let variables = Some(context.environment()).filter(|_| is_s3(address));
        Options {
            endpoint: variables.and_then(endpoint_in),
            region: variables.and_then(region_in),
            profile: variables.and_then(profile_in),
            ..Options::default()
        }
    }
}

pub(crate) fn is_s3(address: &Address) -> bool {
    matches!(address, Address::Bucket(bucket) if bucket.cloud == Cloud::S3)
}
