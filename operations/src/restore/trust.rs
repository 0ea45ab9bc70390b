//! `--trust-snapshot`: allows imports that a malicious snapshot could abuse.

use cid::Cid;
use operations::Error;
use protocol::manifest::Engine;
use snapshot::{
    blocks::Blocks,
    import::{self, ImportError, PlannedSource},
    open::OpenSnapshot,
    target::{Deletion, Existing, ImportOptions, TargetError},
};

use super::gaps::refuse_only_copies;
use crate::context::Context;

#[derive(Debug, clap::Args)]
pub(crate) struct TrustOptions {
    /// Trust a snapshot of others: allow PostgreSQL roles that can run programs, SQLite databases of any size, and setuid programs
    #[arg(long)]
    trust_snapshot: bool,
}

impl TrustOptions {
    /// Checks the targets, and returns the options to import with, and the data that this would delete.
    ///
    /// Unless the user trusts the snapshot or this home exported it, PostgreSQL roles that can run programs are refused, and
    /// root restores no setuid bits, setgid bits and capabilities.
    pub(crate) fn check(
        &self,
        context: &Context,
        blocks: &dyn Blocks,
        root: &Cid,
        snapshot: &OpenSnapshot,
        planned: &[PlannedSource<'_>],
        options: ImportOptions,
    ) -> Result<(ImportOptions, Vec<Deletion>), Error> {
        if options.existing == Existing::Replace {
            refuse_only_copies(planned)?;
        }
        let check = |is_trusted| {
            let options = ImportOptions {
                is_trusted,
                ..options
            };
            let targets = connectors::open_targets(planned)?;
            let progress = &context.progress;
            let deletions = import::check(blocks, snapshot, planned, targets, options, progress)?;
            Ok((options, deletions))
        };
        let refusal = match check(false) {
            Err(ImportError::Target(refusal @ TargetError::PowerfulRole { .. })) => refusal,
            checked => {
                let (mut options, deletions) = checked?;
                // Files with the setuid bit, which only root restores, could run programs of the exporter as root.
                let gives_privileges = rustix::process::geteuid().is_root()
                    && planned
                        .iter()
                        .any(|part| part.source.engine == Engine::TREE);
                options.is_trusted =
                    self.trust_snapshot || (gives_privileges && context.is_own(root, snapshot)?);
                return Ok((options, deletions));
            }
        };
        if self.trust_snapshot {
            context.ui.warn(&refusal)?;
        } else if !context.is_own(root, snapshot)? {
            return Err(refusal.into());
        }
        Ok(check(true)?)
    }
}
