//! Starts and ends the cache of a process.

use std::{path::PathBuf, sync::Arc};

use secrecy::SecretString;
use sql::{params, shared::Pool};
use store::backing::{self, Backing, SERVER, TENANTS};

use crate::{
    BucketSettings, FleetError, deadline, directory::CacheDirectory, error::describe,
    keeper::Keeper, marks::Mark, pool::PostgresPool, restart, session::Session, setup, socket,
    upkeep,
};

pub struct Settings {
    /// URL of the state database.
    pub state: SecretString,
    pub secret: SecretString,
    /// Only a new state needs its bucket.
    pub blocks: Option<BucketSettings>,
    /// The default is the directory for temporary files.
    pub cache_directory: Option<PathBuf>,
    /// Bytes for hosted homes that are not in use.
    pub cache_size: u64,
    /// A server starts anew when it loses its leases, whereas a command fails.
    pub is_server: bool,
    pub may_create: bool,
}

/// The cache of this process. Dropping it frees all leases, and deletes the directory.
pub struct Host {
    keeper: Arc<Keeper>,
    seen_at_start: Mark,
}

impl Host {
    /// Installs the backing and the connections of this process. Call it only once.
    pub fn start(settings: Settings) -> Result<Self, FleetError> {
        let pool: Arc<dyn Pool> = Arc::new(PostgresPool::new(&settings.state)?);
        let opening = settings.is_server.then(deadline::watch).transpose()?;
        let host = if settings.is_server && restart::has_started_anew() {
            Self::open_again(&settings, &pool)
        } else {
            Self::open(&settings, &pool, settings.may_create)?
        };
        let keeper = &host.keeper;
        sql::shared::install(pool, keeper.session.id);
        backing::install(keeper.clone());
        socket::listen(keeper.clone(), settings.state)?;
        upkeep::start_others(keeper)?;
        if let Some(opening) = opening {
            opening.call_once(|| ());
        }
        Ok(host)
    }

    /// Returns false if the state exists, and fails if it cannot be created. Writes nothing.
    pub fn would_create(settings: &Settings) -> Result<bool, FleetError> {
        setup::key_of(&settings.secret)?;
        let connection = PostgresPool::new(&settings.state)?.connection()?;
        setup::would_create(&*connection, settings.blocks.as_ref())
    }

    /// Returns the URL of the blocks.
    #[must_use]
    pub fn blocks(&self) -> &str {
        &self.keeper.bucket.url
    }

    #[must_use]
    pub fn server_home(&self) -> PathBuf {
        self.keeper.root().join(SERVER)
    }

    #[must_use]
    pub fn tenants(&self) -> PathBuf {
        self.keeper.root().join(TENANTS)
    }

    /// Returns the names of all other servers that have a session.
    pub fn other_servers(&self) -> Result<Vec<String>, FleetError> {
        let session = &self.keeper.session;
        // This ends overdue sessions, which could otherwise come back.
        session.renew()?;
        let query =
            "SELECT name FROM souverain.sessions WHERE is_server AND id <> ?1 ORDER BY name";
        Ok(session.ask(|connection| {
            connection
                .query(query, params![session.id])?
                .iter()
                .map(|row| row.get(0))
                .collect()
        })?)
    }

    /// Commits what nobody has synced.
    pub fn finish(self) -> Result<(), FleetError> {
        self.keeper.cache.commit_visited()?;
        let seen = self.keeper.session.seen();
        if seen > self.seen_at_start
            && let Err(error) = seen.write(&self.keeper.bucket)
        {
            tracing::warn!("cannot mark the bucket: {error}");
        }
        Ok(())
    }

    fn open(
        settings: &Settings,
        pool: &Arc<dyn Pool>,
        may_create: bool,
    ) -> Result<Self, FleetError> {
        let secret = setup::key_of(&settings.secret)?;
        let opened = setup::open(
            &*pool.connection()?,
            &secret,
            settings.blocks.as_ref(),
            may_create,
        )?;
        let path = settings
            .cache_directory
            .clone()
            .unwrap_or_else(std::env::temp_dir);
        let directory = CacheDirectory::create(&path)
            .map_err(|source| FleetError::Directory { path, source })?;
        let session = Arc::new(Session::begin(
            pool.clone(),
            &settings.state,
            directory,
            settings.is_server,
        )?);
        let mut host = Self {
            keeper: Arc::new(Keeper::new(session, opened, settings.cache_size)),
            seen_at_start: Mark::default(),
        };
        host.keeper.session.renew()?;
        upkeep::start_renewing(&host.keeper)?;
        host.keeper.cache.enter(SERVER)?;
        host.keeper.cache.refresh()?;
        host.seen_at_start = host.keeper.session.seen();
        Ok(host)
    }

    /// Waits without a limit, because these settings have worked before. The database may be in the middle of a restore.
    fn open_again(settings: &Settings, pool: &Arc<dyn Pool>) -> Self {
        let mut reported = String::new();
        loop {
            restart::settle();
            match Self::open(settings, pool, false).map_err(|error| describe(&error)) {
                Ok(host) => return host,
                Err(message) if message == reported => {}
                Err(message) => {
                    tracing::warn!("the server waits: {message}");
                    reported = message;
                }
            }
        }
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.keeper.session.end();
    }
}
