//! Everything that a command needs: the session of its use case, and the output.

mod options;
pub(crate) mod signals;
mod state;

use std::{env, ops::Deref, path::PathBuf, time::Duration};

use operations::{Error, Session, session::SessionOptions};
use system::users;

use crate::output::Ui;

pub(crate) use options::GlobalOptions;
pub(crate) use state::{State, StateUse};

pub(crate) struct Context {
    session: Session,
    is_default_home: bool,
    pub(crate) ui: Ui,
}

impl Context {
    /// Creates the context of a command, and installs the signal handlers that interrupt it.
    pub(crate) fn new(options: GlobalOptions, ui: Ui) -> Result<Self, Error> {
        let is_default_home = options.home.is_none() && env::var_os("SOUVERAIN_HOME").is_none();
        if let Some(days) = options.days_ahead {
            snapshot::clock::set_lead(Duration::from_secs(86_400 * u64::from(days)));
        }
        let mut settings = SessionOptions::default();
        settings.home = options.home.or_else(default_home);
        settings.id = options.output.job;
        settings.actor = options.actor;
        settings.within = options.within;
        settings.wait_time = match options.wait {
            _ if options.no_wait => Some(Duration::ZERO),
            // Zero is for pinning services: the command does not wait for them.
            limit => limit.map(|limit| limit.0).filter(|time| !time.is_zero()),
        };
        let session = Session::new(settings, ui.clone());
        signals::install(session.interrupted(), &session.progress.stop)?;
        Ok(Self {
            session,
            is_default_home,
            ui,
        })
    }

    /// Returns true if the command finds the home without an option or a variable of its own.
    pub(crate) fn is_default_home(&self) -> bool {
        self.is_default_home
    }
}

impl Deref for Context {
    type Target = Session;

    fn deref(&self) -> &Session {
        &self.session
    }
}

/// Returns the directory of `SOUVERAIN_HOME`, else `souverain` in the user's folder for data.
fn default_home() -> Option<PathBuf> {
    let named = env::var_os("SOUVERAIN_HOME").filter(|home| !home.is_empty());
    (named.map(PathBuf::from)).or_else(|| Some(users::data_folder()?.join("souverain")))
}
