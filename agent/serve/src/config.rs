//! Settings of the server, from `serve.toml`.

use std::{
    collections::BTreeMap,
    fs::File,
    io,
    num::NonZeroUsize,
    path::{Path, PathBuf},
};

use operations::ErrorCode;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use utoipa::ToSchema;

use crate::error::{Refusal, Result, at};

/// Maximum size of a file with settings, in bytes.
pub(crate) const FILE_SIZE_MAX: usize = 1 << 20;

#[derive(Clone, Debug, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Config {
    pub(crate) listen: String,
    /// Directory with a home for each tenant.
    pub(crate) tenants: Option<PathBuf>,
    /// Names under which clients reach the server, beside `localhost` and IP addresses.
    pub(crate) hosts: Vec<String>,
    /// Multiaddrs at which the nodes of tenants fetch their deliveries.
    pub(crate) p2p: Vec<String>,
    /// Multiaddrs and URLs for tickets, instead of the addresses at which the server listens.
    pub(crate) announce: Vec<String>,
    /// URLs of the S3 servers at which a tenant may name a bucket, letter by letter.
    pub(crate) bucket_endpoints: Vec<String>,
    pub(crate) tls_cert: Option<PathBuf>,
    pub(crate) tls_key: Option<PathBuf>,
    /// Maximum number of running jobs.
    pub(crate) jobs: NonZeroUsize,
    /// Free disk space below which the server sends an alert.
    #[serde(deserialize_with = "size")]
    pub(crate) min_free_space: u64,
    pub(crate) alerts: BTreeMap<String, Channel>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            listen: "127.0.0.1:8480".to_owned(),
            tenants: None,
            hosts: Vec::new(),
            p2p: Vec::new(),
            announce: Vec::new(),
            bucket_endpoints: Vec::new(),
            tls_cert: None,
            tls_key: None,
            jobs: NonZeroUsize::new(4).expect("it is not zero"),
            min_free_space: 1 << 30,
            alerts: BTreeMap::new(),
        }
    }
}

/// Receiver of alerts.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Channel {
    /// Minimum severity.
    #[serde(default)]
    pub(crate) severity: Severity,
    /// Limits the channel to the incidents of one tenant.
    pub(crate) tenant: Option<String>,
    #[serde(flatten)]
    pub(crate) transport: Transport,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(
    tag = "type",
    rename_all = "kebab-case",
    rename_all_fields = "kebab-case",
    deny_unknown_fields
)]
pub(crate) enum Transport {
    Webhook {
        url: String,
        secret_file: PathBuf,
        #[serde(default)]
        allow_private: bool,
    },
    /// The URL of such a webhook is a secret.
    Slack {
        url_file: PathBuf,
        #[serde(default)]
        allow_private: bool,
    },
    Email {
        url: String,
        from: String,
        to: Vec<String>,
        user: Option<String>,
        password_file: Option<PathBuf>,
    },
    Command {
        run: Vec<String>,
    },
}

/// Urgency of an incident.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Severity {
    #[default]
    Warning,
    Error,
    Critical,
}

impl Config {
    /// Reads a file, which need not exist. Relative paths in it begin at its directory.
    pub(crate) fn read(path: &Path) -> Result<Self> {
        let mut config: Self = parse_toml(path, &read_text(path)?)?;
        let secrets = config
            .alerts
            .values_mut()
            .map(|channel| match &mut channel.transport {
                Transport::Webhook {
                    secret_file: file, ..
                }
                | Transport::Slack { url_file: file, .. } => Some(file),
                Transport::Email { password_file, .. } => password_file.as_mut(),
                Transport::Command { .. } => None,
            });
        let others = [
            config.tenants.as_mut(),
            config.tls_cert.as_mut(),
            config.tls_key.as_mut(),
        ];
        for file in secrets.chain(others).flatten() {
            *file = store::backing::local_path(&path.with_file_name(&file));
        }
        Ok(config)
    }
}

/// Returns the content of a file with settings, or an empty text if there is no file.
pub(crate) fn read_text(path: &Path) -> Result<String> {
    match File::open(path).and_then(|file| protocol::text::read(file, FILE_SIZE_MAX)) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        read => Ok(read.map_err(at(path))?.to_string()),
    }
}

/// Parses TOML. An error names the line, but does not quote it, because it can contain a secret.
pub(crate) fn parse_toml<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T> {
    toml_edit::de::from_str(text).map_err(|error| {
        let before = error.span().and_then(|span| text.get(..span.start));
        let line = before.unwrap_or_default().matches('\n').count() + 1;
        Refusal::Invalid.with_code(
            ErrorCode::InvalidSettings,
            format!(
                "{}, line {line}: {}",
                path.display(),
                error.message().trim_end()
            ),
            "correct the file: see docs/serve.md",
        )
    })
}

fn size<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    protocol::size::parse(&String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
}
