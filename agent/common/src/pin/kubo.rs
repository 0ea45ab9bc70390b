//! `--backend` and `--kubo-auth`: connects to a Kubo node.

use std::path::PathBuf;

use holders::{
    copies::KuboHolder,
    kubo::{Credentials, Endpoint, Kubo},
};
use secrecy::SecretString;
use snapshot::{home::Home, keys::secret_file};
use zeroize::Zeroizing;

use crate::{Error, Session, input::secrets};

/// Environment variable with the Kubo API credentials.
const VARIABLE: &str = "SOUVERAIN_KUBO_AUTH";
const FORM: &str =
    "write `bearer:TOKEN` or `basic:USER:PASSWORD`, as in API.Authorizations of Kubo";

/// Options of commands that can use a Kubo node.
#[derive(Clone, Debug, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct KuboOptions {
    /// Use only this home (embedded), or also a Kubo node, by the URL, multiaddr or unix:PATH of its RPC API
    // Parsed later: clap prints values that it rejects, and this one can contain a password.
    #[arg(long, value_name = "embedded|kubo=URL", default_value = "embedded")]
    pub backend: String,
    /// File with the Kubo API credentials, bearer:TOKEN or basic:USER:PASSWORD (or set SOUVERAIN_KUBO_AUTH to them)
    #[arg(long, value_name = "FILE")]
    pub kubo_auth: Option<PathBuf>,
}

impl Default for KuboOptions {
    fn default() -> Self {
        Self {
            backend: "embedded".to_owned(),
            kubo_auth: None,
        }
    }
}

impl KuboOptions {
    /// Returns the address of the Kubo node, which names it as a holder.
    pub fn holder(&self) -> &str {
        self.backend.strip_prefix("kubo=").unwrap_or(&self.backend)
    }

    /// Connects to the Kubo node as a holder without a name. Returns `None` for `embedded`.
    pub(crate) fn open<'a>(
        &self,
        session: &'a Session,
        home: &'a Home,
    ) -> Result<Option<KuboHolder<'a>>, Error> {
        Ok(self
            .connect(session)?
            .map(|kubo| KuboHolder::unnamed(session.caller(home), kubo)))
    }

    /// Connects to the Kubo node. Returns `None` for `embedded`.
    pub fn connect(&self, session: &Session) -> Result<Option<Kubo>, Error> {
        let Some(endpoint) = self.endpoint()? else {
            return Ok(None);
        };
        let credentials = self.credentials()?;
        if credentials.is_some() && endpoint.is_in_clear() {
            session.warn(
                "credentials-in-clear",
                format!(
                    "the Kubo API credentials are sent to {endpoint} unencrypted; use https://"
                ),
            )?;
        }
        let stop = session.progress.stop.clone();
        Ok(Some(Kubo::connect(&endpoint, credentials, stop)?))
    }

    fn endpoint(&self) -> Result<Option<Endpoint>, Error> {
        if self.backend == "embedded" {
            return Ok(None);
        }
        let Some(address) = self.backend.strip_prefix("kubo=") else {
            return Err(Error::usage("`--backend` takes `embedded` or `kubo=URL`")
                .with_hint("for example `--backend kubo=http://127.0.0.1:5001`"));
        };
        Ok(Some(address.parse()?))
    }

    fn credentials(&self) -> Result<Option<Credentials>, Error> {
        let (from, secret) = match (&self.kubo_auth, std::env::var(VARIABLE)) {
            (Some(path), _) => {
                let path = secrets::require_file("--kubo-auth", path)?;
                (path.display().to_string(), secret_file::read(path)?)
            }
            (None, Ok(text)) => {
                let text = Zeroizing::new(text);
                (VARIABLE.to_owned(), SecretString::from(text.as_str()))
            }
            (None, Err(std::env::VarError::NotPresent)) => return Ok(None),
            (None, Err(std::env::VarError::NotUnicode(_))) => {
                return Err(Error::failed(format!("{VARIABLE} is not UTF-8")).with_hint(FORM));
            }
        };
        let credentials = Credentials::parse(&secret).map_err(|cause| {
            Error::failed(format!("cannot use the Kubo credentials in {from}"))
                .with_cause(&cause)
                .with_hint(FORM)
        })?;
        Ok(Some(credentials))
    }
}
