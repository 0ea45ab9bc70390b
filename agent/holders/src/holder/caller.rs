//! State of the command or agent that uses holders.

use std::{collections::BTreeMap, path::PathBuf, sync::atomic::Ordering};

use secrecy::{ExposeSecret, SecretString};
use snapshot::{home::Home, progress::Progress};
use tlog::{Event, OwnLog, confirm_log, now_ms, submit_log};

use super::CopyError;

/// Command or agent that uses holders.
#[derive(Clone, Copy, Debug)]
pub struct Caller<'a> {
    pub home: &'a Home,
    /// UUIDv7 of the run of the program.
    pub session: [u8; 16],
    /// Id of the token that started the command as a job.
    pub actor: Option<&'a str>,
    pub environment: &'a Environment,
    /// Counts transferred bytes in `bytes_read`, of `bytes_total`.
    pub progress: &'a Progress,
}

impl Caller<'_> {
    /// Appends an entry to the log of the home, hands it to members and witnesses, and returns its index.
    pub fn record(&self, event: Event) -> Result<u64, CopyError> {
        let has_followers = confirm_log(self.home)?;
        let peer = event.peer.or(self.actor.map(str::to_owned));
        let event = Event { peer, ..event };
        let recorded = OwnLog::new(self.home, self.session).record(now_ms(), &[event])?;
        // The entry is durable, and others get it with the next one.
        if has_followers && let Err(error) = submit_log(self.home) {
            tracing::warn!(%error, "cannot submit the new log entry to members and witnesses");
        }
        Ok(recorded.first)
    }

    /// Fails if the user has asked to stop.
    pub fn stop_if_interrupted(&self) -> Result<(), CopyError> {
        match self.progress.stop.load(Ordering::Relaxed) {
            true => Err(CopyError::Interrupted),
            false => Ok(()),
        }
    }
}

/// Variables with credentials for holders, from the environment of the program or from a file.
#[derive(Clone, Debug, Default)]
pub struct Environment {
    variables: BTreeMap<String, SecretString>,
    /// Values of `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, which can be empty.
    pub(crate) proxies: BTreeMap<&'static str, SecretString>,
    /// Value of `HOME`, below which the tools of providers keep their files.
    pub(crate) user_directory: Option<PathBuf>,
}

impl Environment {
    /// Keeps those variables that holders use.
    pub fn new(variables: impl IntoIterator<Item = (String, SecretString)>) -> Self {
        let mut variables = BTreeMap::from_iter(variables);
        let user_directory = variables
            .get("HOME")
            .or(variables.get("USERPROFILE"))
            .map(|path| PathBuf::from(path.expose_secret()));
        let proxy = |name: &'static str| {
            let value = variables.get(&name.to_ascii_lowercase());
            Some((name, value.or(variables.get(name))?.clone()))
        };
        let proxies = ["HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"].map(proxy);
        variables.retain(|name, _| Self::uses(name));
        Self {
            variables,
            proxies: proxies.into_iter().flatten().collect(),
            user_directory: user_directory.filter(|path| path.is_absolute()),
        }
    }

    /// Returns true if holders use the variable with this name.
    pub(crate) fn uses(name: &str) -> bool {
        const PREFIXES: [&str; 5] = [
            "AWS_",
            "GOOGLE_",
            "AZURE_",
            "SOUVERAIN_KUBO_",
            "SOUVERAIN_CLUSTER_",
        ];
        PREFIXES.iter().any(|prefix| name.starts_with(prefix))
    }

    #[must_use]
    pub fn get(&self, name: &str) -> Option<&SecretString> {
        self.variables.get(name)
    }

    pub fn variables(&self) -> impl Iterator<Item = (&str, &SecretString)> {
        self.variables
            .iter()
            .map(|(name, value)| (name.as_str(), value))
    }

    /// Sets a variable unless it has a value.
    pub(crate) fn set_default(&mut self, name: &str, value: &str) {
        self.variables
            .entry(name.to_owned())
            .or_insert_with(|| value.into());
    }

    pub(crate) fn remove_empty(&mut self) {
        self.variables
            .retain(|_, value| !value.expose_secret().is_empty());
    }
}
