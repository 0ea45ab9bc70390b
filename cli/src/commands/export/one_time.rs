//! Options of an export that `souverain run` also has, for a single run of a plan.

use snapshot::export::{ExportReport, PurgeDeleted};

use crate::{context::Context, errors::CliError, input::PurgeAge, output::Printable};

#[derive(Clone, Copy, Debug, clap::Args)]
pub(in crate::commands) struct OneTimeOptions {
    /// Encrypt parts of old data again so that rows and files deleted this long ago, such as 30d, are not in the snapshot; with `now`, none are [default: after 180 to 360 days]
    #[arg(long, value_name = "AGE|now")]
    purge_deleted: Option<PurgeAge>,
    /// Accept that sources are empty or much smaller than before, and compare the next exports with the new sizes
    #[arg(long)]
    accept_smaller: bool,
    /// Encrypt all data again with new keys, which removed recipients never had
    #[arg(long)]
    pub(super) new_keys: bool,
}

impl OneTimeOptions {
    /// Returns these options, with those of the plan as defaults.
    pub(in crate::commands) fn or(self, plan: Self) -> Self {
        Self {
            purge_deleted: self.purge_deleted.or(plan.purge_deleted),
            accept_smaller: self.accept_smaller || plan.accept_smaller,
            new_keys: self.new_keys || plan.new_keys,
        }
    }

    pub(super) fn purge_deleted(self) -> PurgeDeleted {
        self.purge_deleted.map(|age| age.0).unwrap_or_default()
    }

    /// Returns true if the next exports are compared with the sizes of this one.
    pub(super) fn accepts_sizes(self, report: &ExportReport) -> bool {
        self.accept_smaller || report.shrinkage.is_empty()
    }

    /// Warns about sources that are empty or much smaller than before.
    pub(super) fn warn_of_shrinkage(
        self,
        context: &Context,
        report: &ExportReport,
    ) -> Result<(), CliError> {
        for warning in &report.shrinkage {
            let warning = Printable(warning);
            match self.accept_smaller {
                true => context.ui.note(format!("accepted: {warning}")),
                false => context.ui.warn(format!(
                    "{warning}; if this is correct, repeat the command with `--accept-smaller`"
                ))?,
            }
        }
        Ok(())
    }
}
