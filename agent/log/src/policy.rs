//! Witness policy of the node's own log: `HOME/log/policy.txt`, in the format of C2SP's `tlog-policy`.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use network::node::peer_of;
use protocol::log::{
    cosignature::CosignerKey,
    policy::{POLICY_SIZE_MAX, Policy, PolicyError},
};
use reqwest::Url;
use snapshot::disk::durable_file;

use super::paths::policy_file;

/// Error when a policy is read or replaced.
#[derive(Debug, thiserror::Error)]
pub enum PolicyFileError {
    #[error("cannot read {}", path.display())]
    Read {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("cannot write {}", path.display())]
    Write {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("{} is not a valid witness policy", path.display())]
    Policy {
        path: PathBuf,
        #[source]
        error: PolicyError,
    },
    #[error("{} is not UTF-8 text", path.display())]
    NotText { path: PathBuf },
    #[error("{url:?} is not the http:// or https:// URL of a witness")]
    Url { url: String },
}

/// Witness with a URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Witness {
    /// Key that verifies its cosignatures.
    pub key: CosignerKey,
    /// Prefix for `/add-checkpoint`.
    pub url: Url,
}

/// Policy with its original text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnPolicy {
    policy: Policy,
    text: String,
    urls: Vec<Option<Url>>,
}

impl OwnPolicy {
    /// Reads a policy from a file.
    ///
    /// # Errors
    /// The file cannot be read, is not a policy, or contains an invalid URL.
    pub fn read(path: &Path) -> Result<Self, PolicyFileError> {
        let failed = |cause| PolicyFileError::Read {
            path: path.to_owned(),
            cause,
        };
        let mut bytes = Vec::new();
        let file = File::open(path).map_err(failed)?;
        let read = file
            .take(4 * POLICY_SIZE_MAX as u64 + 4)
            .read_to_end(&mut bytes);
        read.map_err(failed)?;
        let bytes = protocol::text::as_written(&bytes);
        let policy = Policy::parse(&bytes).map_err(|error| PolicyFileError::Policy {
            path: path.to_owned(),
            error,
        })?;
        let text = String::from_utf8(bytes).map_err(|_| PolicyFileError::NotText {
            path: path.to_owned(),
        })?;
        let witnesses = policy.witnesses().iter();
        let urls = witnesses.map(|witness| {
            let url = witness.url.as_deref().filter(|url| !is_node(url));
            url.map(parse_url).transpose()
        });
        let urls = urls.collect::<Result<_, _>>()?;
        Ok(Self { policy, text, urls })
    }

    /// Returns the policy of a home, or `None` if it has none.
    ///
    /// # Errors
    /// Same as [`OwnPolicy::read`].
    pub fn read_home(home: &Path) -> Result<Option<Self>, PolicyFileError> {
        match Self::read(&policy_file(home)) {
            Err(PolicyFileError::Read { cause, .. }) if cause.kind() == io::ErrorKind::NotFound => {
                Ok(None)
            }
            read => read.map(Some),
        }
    }

    /// Replaces the policy of a home. Durable on return.
    pub fn write(&self, home: &Path) -> Result<(), PolicyFileError> {
        let path = policy_file(home);
        let kept = durable_file::replace(&path, self.text.as_bytes());
        kept.map_err(|cause| PolicyFileError::Write { path, cause })
    }

    #[must_use]
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the witnesses that have a URL, with their indices in [`Policy::witnesses`].
    #[must_use]
    pub fn reachable_witnesses(&self) -> Vec<(usize, Witness)> {
        let witnesses = self.policy.witnesses().iter().zip(&self.urls);
        let asked = witnesses.enumerate().filter_map(|(index, (witness, url))| {
            let (key, url) = (witness.key.clone(), url.clone()?);
            Some((index, Witness { key, url }))
        });
        asked.collect()
    }
}

/// Returns true for the multiaddr of a node, which only a log of rounds can ask.
fn is_node(bytes: &[u8]) -> bool {
    String::from_utf8_lossy(bytes)
        .parse()
        .is_ok_and(|address| peer_of(&address).is_ok())
}

fn parse_url(bytes: &[u8]) -> Result<Url, PolicyFileError> {
    let text = String::from_utf8_lossy(bytes);
    let url = Url::parse(&text).ok().filter(|url| {
        let plain = url.username().is_empty() && url.password().is_none();
        let ends = url.query().is_none() && url.fragment().is_none();
        matches!(url.scheme(), "http" | "https") && plain && ends
    });
    url.ok_or_else(|| PolicyFileError::Url {
        url: text.into_owned(),
    })
}
