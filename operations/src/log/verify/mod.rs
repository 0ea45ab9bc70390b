//! `souverain log verify`: verifies a log, or a file made from one, without trusting its source.

mod file;
mod requirements;
mod whole_log;

use std::path::PathBuf;

use operations::{Error, input::SnapshotRef};
use tlog::{LogFolder, LogSource};

use self::whole_log::verify_log;
use super::{
    known_logs::own_key,
    log_option::{LogOption, resolve_origin},
};
use crate::context::Context;

pub(super) use self::requirements::warn_of_revoked_entries;
pub(in crate::commands) use self::{
    file::{verify_folder, verify_path},
    requirements::Requirements,
};

/// Verify a log, or a proof, bundle, archive or checkpoint of one
///
/// For a log, this checks every entry: its format, its signature and its link to the previous entry; then the hash tree of
/// the entries, its tiles, and the signed checkpoint. It needs no home, and a network only for a URL. If something is wrong,
/// it names the entry, and the exit code is 3. Without the public key of the log, it can only find that the log is
/// consistent: anyone can make such a log under another name.
#[derive(Debug, Default, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain log verify\n  \
    souverain log verify https://log.example/log --vkey souverain/bafy…+1a2b3c4d+AQ…\n  \
    souverain log verify proof.txt --vkey souverain/bafy…+1a2b3c4d+AQ…")]
pub(crate) struct Args {
    /// Log to verify: the name or origin of a peer, a CID of `log publish`, a folder, or a URL; or a file made from a log
    /// [default: the home's own log]
    #[arg(value_name = "ORIGIN|CID|FILE|DIR|URL")]
    what: Option<String>,
    #[command(flatten)]
    requirements: Requirements,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let Some(what) = &self.what else {
            return self.verify_own(context);
        };
        let vkey = self.requirements.key(context)?;
        let vkey = vkey.as_ref();
        if what.starts_with("http://") || what.starts_with("https://") {
            return verify_log(context, &LogSource::web(what)?, vkey, &self.requirements);
        }
        let path = PathBuf::from(what);
        if path.exists() && !context.find_peer(what).is_ok_and(|peer| peer.is_some()) {
            return verify_path(context, &path, &self.requirements);
        }
        if self.verify_published(context, what)? {
            return Ok(());
        }
        resolve_origin(context, what).map_err(|_| {
            Error::failed(format!("cannot find a log named {what}")).with_hint(
                "pass an origin (souverain/CID) that this home follows, the CID of a \
                 published log in this home, a file, a folder or a URL",
            )
        })?;
        let log = LogOption {
            origin: Some(what.clone()),
        };
        let source = LogSource::Files(Box::new(log.open(context)?));
        verify_log(context, &source, vkey, &self.requirements)
    }

    /// Verifies a log that `log publish` put into the store. Returns false if the store has no such log.
    fn verify_published(&self, context: &Context, what: &str) -> Result<bool, Error> {
        let (Ok(SnapshotRef::Cid(root)), Some(_)) = (what.parse(), context.open_home_if_any()?)
        else {
            return Ok(false);
        };
        let store = context.open_store_to_read("log verify")?;
        if !store.contains(&root)? {
            return Ok(false);
        }
        let Some(folder) = LogFolder::find(&store, root)? else {
            return Ok(false);
        };
        verify_folder(context, folder, &self.requirements)?;
        Ok(true)
    }

    /// Verifies the home's own log with the key of the home.
    fn verify_own(&self, context: &Context) -> Result<(), Error> {
        let reader = LogOption::default().open(context)?;
        let vkey = match self.requirements.key(context)? {
            Some(vkey) => vkey,
            None => own_key(&context.open_home()?)?,
        };
        let source = LogSource::Files(Box::new(reader));
        verify_log(context, &source, Some(&vkey), &self.requirements)
    }
}
