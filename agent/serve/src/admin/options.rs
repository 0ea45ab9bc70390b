//! Combines serve.toml, the environment and the options, and opens the state of the server.

use std::{
    ffi::OsString,
    num::NonZeroUsize,
    path::{self, PathBuf},
};

use operations::{Error, Session, shared_state};
use snapshot::home::{Home, InitOptions};
use store::backing;

use crate::{Service, config::Config, database::Database, roster::Listing, tokens::restored};

#[derive(Clone, Debug, Default, clap::Args)]
pub struct Location {
    /// Read the settings of the server from this file [default: serve.toml in the home]
    #[arg(
        long,
        value_name = "FILE",
        env = "SOUVERAIN_CONFIG",
        hide_env_values = true
    )]
    pub config: Option<PathBuf>,
    /// Use this directory with a home for each tenant [default: that of the last server, if any]
    #[arg(
        long,
        value_name = "DIR",
        env = "SOUVERAIN_TENANTS",
        hide_env_values = true
    )]
    pub tenants: Option<PathBuf>,
}

#[derive(Clone, Debug, Default, clap::Args)]
pub struct ServerOptions {
    #[command(flatten)]
    pub location: Location,
    /// Listen on this address: IP:PORT, or PORT on 127.0.0.1 [default: 127.0.0.1:8480]
    #[arg(
        long,
        value_name = "ADDR",
        env = "SOUVERAIN_LISTEN",
        hide_env_values = true
    )]
    pub listen: Option<String>,
    /// Answer requests for this host name, beside localhost and IP addresses; can be repeated
    #[arg(
        long,
        value_name = "NAME",
        env = "SOUVERAIN_HOSTS",
        hide_env_values = true,
        value_delimiter = ','
    )]
    pub host: Vec<String>,
    /// Serve the deliveries of all tenants at this address, such as /ip4/0.0.0.0/tcp/4001; can be repeated
    #[arg(
        long,
        value_name = "MULTIADDR",
        env = "SOUVERAIN_P2P",
        hide_env_values = true,
        value_delimiter = ','
    )]
    pub p2p: Vec<String>,
    /// Put this address into tickets; can be repeated [default: the addresses at which the server listens]
    #[arg(
        long,
        value_name = "MULTIADDR|URL",
        env = "SOUVERAIN_ANNOUNCE",
        hide_env_values = true,
        value_delimiter = ','
    )]
    pub announce: Vec<String>,
    /// Let tenants name their own buckets at this S3 server; can be repeated
    #[arg(
        long,
        value_name = "URL",
        env = "SOUVERAIN_BUCKET_ENDPOINTS",
        hide_env_values = true,
        value_delimiter = ','
    )]
    pub bucket_endpoint: Vec<String>,
    /// Use TLS with the certificates in this PEM file
    #[arg(
        long,
        value_name = "FILE",
        env = "SOUVERAIN_TLS_CERT",
        hide_env_values = true
    )]
    pub tls_cert: Option<PathBuf>,
    /// Use TLS with the key in this PEM file
    #[arg(
        long,
        value_name = "FILE",
        env = "SOUVERAIN_TLS_KEY",
        hide_env_values = true
    )]
    pub tls_key: Option<PathBuf>,
    /// Run at most this many jobs at once; a hosted tenant gets at most half of them, and at most 2 [default: 4]
    #[arg(long, value_name = "N", env = "SOUVERAIN_JOBS", hide_env_values = true)]
    pub jobs: Option<NonZeroUsize>,
}

fn open_service(session: &Session, config: Config) -> Result<Service, Error> {
    let service = Service::open(&session.open_home()?, config, session.id)?;
    restored::notice(&service)?;
    Ok(service)
}

impl Location {
    pub fn open(&self, session: &Session) -> Result<Service, Error> {
        open_service(session, self.config(session)?)
    }

    /// Lists the tenants without the database of the server, which cannot be opened on a full disk.
    pub fn list_tenants(&self, session: &Session) -> Result<Listing, Error> {
        let home = session.open_home()?;
        let config = self.config(session)?;
        let service = Service::open_with(&home, config, session.id, |_| Database::unused())?;
        Ok(service.list_tenants(self.tenants.is_none())?)
    }

    /// Creates the home of a server for tenants, which needs one only for its tokens and its own log.
    pub(super) fn create_home_for_tenants(&self, session: &Session) -> Result<(), Error> {
        let _lease = shared_state::lease_for_creation(&session.home()?)?;
        if self.config(session)?.tenants.is_some() && session.open_home_if_any()?.is_none() {
            let home = Home::init(&session.home()?, &InitOptions::default())?;
            drop(store::Store::open(home.path(), "init")?);
            session.note(format!(
                "created the home {} for the tokens and the log of the server",
                home.path().display()
            ));
            if shared_state::is_used() {
                session.note("keep a copy of its identity offline: `souverain home file identity.txt` prints it");
                session.note("move the recovery key of its log offline too: `souverain home file log-recovery-1.key` prints it after the first entry, and with `--remove` deletes it");
            }
        }
        Ok(())
    }

    pub(super) fn config(&self, session: &Session) -> Result<Config, Error> {
        let path = match &self.config {
            Some(path) => path
                .canonicalize()
                .map_err(|cause| Error::cannot_read(path, &cause))?,
            None => session.home()?.join("serve.toml"),
        };
        let mut config = Config::read(&path)?;
        config.tenants = self.tenants.clone().or(config.tenants);
        if let Some(state) = backing::of(&session.home()?) {
            // An image can set the variable for servers with a disk.
            if self.tenants.is_some()
                && self.tenants != std::env::var_os("SOUVERAIN_TENANTS").map(PathBuf::from)
            {
                return Err(shared_state::needs_local_home("`--tenants`")
                    .with_hint("leave it out: the state has the tenants"));
            }
            if session.home()? != state.root().join(backing::SERVER) {
                return Err(Error::usage(
                    "this command is for the server, and not for one of its tenants",
                )
                .with_hint("leave `--home` out"));
            }
            config.tenants = Some(state.root().join(backing::TENANTS));
        }
        Ok(config)
    }
}

impl ServerOptions {
    pub fn open(&self, session: &Session) -> Result<Service, Error> {
        let mut config = self.location.config(session)?;
        config.listen = self.listen.clone().unwrap_or(config.listen);
        for (given, configured) in [
            (&self.host, &mut config.hosts),
            (&self.p2p, &mut config.p2p),
            (&self.announce, &mut config.announce),
            (&self.bucket_endpoint, &mut config.bucket_endpoints),
        ] {
            if !given.is_empty() {
                configured.clone_from(given);
            }
        }
        config.tls_cert = self.tls_cert.clone().or(config.tls_cert);
        config.tls_key = self.tls_key.clone().or(config.tls_key);
        config.jobs = self.jobs.unwrap_or(config.jobs);
        open_service(session, config)
    }

    /// Returns the options for a command in another directory.
    pub(super) fn arguments(&self) -> Result<Vec<OsString>, Error> {
        let mut arguments = Vec::new();
        for (name, path) in [
            ("--config", &self.location.config),
            ("--tenants", &self.location.tenants),
            ("--tls-cert", &self.tls_cert),
            ("--tls-key", &self.tls_key),
        ] {
            if let Some(path) = path {
                arguments.extend([name.into(), path::absolute(path)?.into()]);
            }
        }
        arguments.extend(
            self.listen
                .iter()
                .map(|address| format!("--listen={address}").into()),
        );
        for (name, values) in [
            ("--host", &self.host),
            ("--p2p", &self.p2p),
            ("--announce", &self.announce),
            ("--bucket-endpoint", &self.bucket_endpoint),
        ] {
            arguments.extend(values.iter().map(|value| format!("{name}={value}").into()));
        }
        arguments.extend(self.jobs.map(|jobs| format!("--jobs={jobs}").into()));
        Ok(arguments)
    }
}
