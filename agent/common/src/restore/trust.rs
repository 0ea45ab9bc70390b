//! `--trust-snapshot`: allows imports that a malicious snapshot could abuse.

use snapshot::{
    blocks::Blocks,
    import::{self, ImportError, PlannedSource},
    open::OpenSnapshot,
    target::{Deletion, Existing, ImportOptions, Target, TargetError},
};
use system::users;

use super::gaps::refuse_only_copies;
use crate::{Error, Session, own_sql};

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct TrustOptions {
    /// Trust a snapshot of others: allow accounts with rights beyond the database, SQLite databases of any size, and setuid programs
    #[arg(long)]
    pub trust_snapshot: bool,
    /// True if the snapshot was made from a folder of plain files.
    #[arg(skip)]
    pub(crate) is_for_folder: bool,
}

impl TrustOptions {
    /// Checks the targets, and returns the options to import with, and the data that this would delete.
    ///
    /// Unless the user trusts the snapshot or this home exported it, accounts with rights beyond the database are refused, and
    /// root restores no setuid bits, setgid bits and capabilities.
    pub(super) fn check(
        &self,
        session: &Session,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
        planned: &[PlannedSource<'_>],
        options: ImportOptions,
        open_targets: &dyn Fn() -> Result<Vec<Box<dyn Target>>, TargetError>,
    ) -> Result<(ImportOptions, Vec<Deletion>), Error> {
        if options.existing == Existing::Replace {
            refuse_only_copies(planned)?;
        }
        let check = |is_trusted| {
            let options = ImportOptions {
                is_trusted,
                ..options
            };
            let targets = open_targets()?;
            let progress = &session.progress;
            let deletions = import::check(blocks, snapshot, planned, targets, options, progress)?;
            Ok((options, deletions))
        };
        let refusal = match check(false) {
            Err(ImportError::Target(refusal @ TargetError::PowerfulRole { .. })) => refusal,
            checked => {
                let (mut options, deletions) = checked?;
                // Files with the setuid bit, which only root restores, could run programs of the exporter as root.
                let gives_privileges =
                    users::is_root() && planned.iter().any(|part| part.placement().is_tree);
                options.is_trusted = self.trust_snapshot
                    || (gives_privileges && session.is_own(&snapshot.root, snapshot)?);
                return Ok((options, deletions));
            }
        };
        if self.trust_snapshot {
            session.warn("powerful-role", &refusal)?;
        } else if !(session.is_own(&snapshot.root, snapshot)?
            || self.is_for_folder && own_sql::is_own(session, blocks, snapshot)?)
        {
            return Err(refusal.into());
        }
        Ok(check(true)?)
    }
}
