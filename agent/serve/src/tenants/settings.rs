//! Settings of a tenant: `tenant.toml` and `quota` in its home. For `status`, `delivery::homes` has their names too.

use std::path::Path;

use network::node::Multiaddr;
use operations::plan::Schedule;
use serde::{Deserialize, Serialize};
use snapshot::{disk::durable_file, location};
use utoipa::ToSchema;

use crate::{
    config::{parse_toml, read_text},
    error::{Refusal, Result, at},
};

pub(super) const FILE: &str = "tenant.toml";
/// Minimum of [`Quota::bandwidth`].
const BANDWIDTH_MIN: u64 = 64 << 10;

/// Rights and limits of a tenant.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TenantSettings {
    /// Stops all jobs and changes. The tenant can still read and download.
    #[serde(default)]
    pub suspended: bool,
    /// Directories below which the tenant may name sources.
    #[serde(default)]
    pub roots: Vec<String>,
    /// Databases, gateways, Kubo nodes and addresses of peers that the tenant may name, letter by letter.
    #[serde(default)]
    pub urls: Vec<String>,
    /// Multiaddrs at which the agent of the tenant listens. The default is loopback.
    #[serde(default)]
    pub listen: Vec<String>,
    #[serde(default)]
    pub quota: Quota,
    #[serde(default)]
    pub maintenance: Maintenance,
}

/// Limits of a tenant.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Quota {
    /// Size of the encrypted data in the home.
    pub bytes: Option<u64>,
    /// Number of waiting and running jobs from which the API refuses more. The default is 16.
    pub jobs: Option<u32>,
    /// Time after which a job is stopped. The default is 12 hours, and no limit for the home of the server.
    #[serde(alias = "job-seconds")]
    pub job_seconds: Option<u32>,
    /// Bytes per second of downloads, of pulls, and of the agent in each direction.
    pub bandwidth: Option<u64>,
}

/// Cron expressions for commands that concern the whole home.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Maintenance {
    pub verify: Option<String>,
    pub prune: Option<String>,
    #[serde(alias = "archive-log")]
    pub archive_log: Option<String>,
    /// The default is UTC.
    #[serde(alias = "time-zone")]
    pub time_zone: Option<String>,
}

impl TenantSettings {
    pub(crate) fn read(home: &Path) -> Result<Self> {
        let mut settings: Self = parse_toml(Path::new(FILE), &read_text(&home.join(FILE))?)?;
        if settings.quota.bytes.is_some() {
            return Err(Refusal::Invalid.with(
                "tenant.toml cannot limit bytes",
                "remove the line, and run `souverain tenant set NAME --max-bytes SIZE`",
            ));
        }
        settings.quota.bytes = store::quota::read(home)?;
        settings.check().map(|()| settings)
    }

    pub(crate) fn write(mut self, home: &Path) -> Result<()> {
        store::quota::set(home, self.quota.bytes.take())?;
        let (path, text) = (
            home.join(FILE),
            toml_edit::ser::to_string_pretty(&self).expect("`check` limits the numbers"),
        );
        durable_file::replace(&path, text.as_bytes()).map_err(at(&path))
    }

    pub(crate) fn check(&self) -> Result<()> {
        let invalid = |error, hint| Err(Refusal::Invalid.with(error, hint));
        if !self.roots.iter().all(|root| root.starts_with('/')) {
            return invalid("a root is not an absolute path", "begin it with `/`");
        }
        self.urls.iter().try_for_each(|url| refuse_password(url))?;
        if self
            .listen
            .iter()
            .any(|address| address.parse::<Multiaddr>().is_err())
        {
            return invalid(
                "an address of the agent is invalid",
                "write a multiaddr such as /ip4/0.0.0.0/tcp/4001",
            );
        }
        if self
            .quota
            .bandwidth
            .is_some_and(|rate| !(BANDWIDTH_MIN..1 << 40).contains(&rate))
        {
            return invalid(
                "the bandwidth is out of range",
                "choose at least 64 KiB and less than 1 TiB per second",
            );
        }
        let Maintenance {
            verify,
            prune,
            archive_log,
            time_zone,
        } = &self.maintenance;
        [verify, prune, archive_log]
            .into_iter()
            .flatten()
            .try_for_each(|cron| Schedule::new(cron, time_zone.as_deref()).map(drop))
            .map_err(Into::into)
    }
}

/// Refuses a URL with a password, which would be stored.
pub(crate) fn refuse_password(url: &str) -> Result<()> {
    match location::has_password(url) {
        true => Err(Refusal::Invalid.with(
            "a URL cannot contain a password",
            "the operator can put the password into `.pgpass` or `.my.cnf` in the home of the tenant",
        )),
        false => Ok(()),
    }
}
