//! Options of an export that `souverain run` also has, for a single run of a plan.

use cid::Cid;
use snapshot::{
    catalog::circumstances,
    export::{ExportReport, PurgeDeleted},
};
use store::Store;

use crate::{Error, Session, input::PurgeAge, settings::text, text::Printable};

#[derive(Clone, Copy, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct OneTimeOptions {
    /// Encrypt parts of old data again so that rows and files deleted this long ago, such as 30d, are not in the snapshot; with `now`, none are [default: within 30 days]
    #[arg(long, value_name = "AGE|now")]
    #[serde(deserialize_with = "text::option")]
    pub purge_deleted: Option<PurgeAge>,
    /// Accept that sources are empty, much smaller than before or without a mounted disk, and compare the next exports with the new sizes
    #[arg(long)]
    pub accept_smaller: bool,
    /// Confirm that the clock is right, so that old snapshots can be forgotten despite a gap between exports
    #[arg(long)]
    pub accept_gap: bool,
    /// Encrypt all data again with new keys, which removed recipients never had
    #[arg(long)]
    pub new_keys: bool,
    /// Read all files again, even if their sizes and times are unchanged
    #[arg(long)]
    pub reread: bool,
    /// The export is a step of another command, whose user has nothing to accept.
    #[arg(skip)]
    #[serde(skip)]
    pub is_internal: bool,
    /// The plan has `accept-smaller`.
    #[arg(skip)]
    #[serde(skip)]
    always_accepts_smaller: bool,
}

/// Form in which the workers of a round get all of these options.
#[derive(serde::Serialize, serde::Deserialize)]
#[serde(remote = "OneTimeOptions")]
pub struct PortableOneTime {
    #[serde(
        serialize_with = "write_age",
        deserialize_with = "text::option",
        skip_serializing_if = "Option::is_none",
        default
    )]
    purge_deleted: Option<PurgeAge>,
    accept_smaller: bool,
    accept_gap: bool,
    new_keys: bool,
    reread: bool,
    is_internal: bool,
    always_accepts_smaller: bool,
}

/// Losses of a tenant's files that the operator accepts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AcceptedLosses {
    None,
    /// Losses that an earlier run has reported.
    Reported,
    All,
}

impl OneTimeOptions {
    /// Returns these options, with those of the plan as defaults.
    pub fn or(self, plan: Self) -> Self {
        Self {
            purge_deleted: self.purge_deleted.or(plan.purge_deleted),
            accept_smaller: self.accept_smaller || plan.accept_smaller,
            accept_gap: self.accept_gap || plan.accept_gap,
            new_keys: self.new_keys || plan.new_keys,
            reread: self.reread || plan.reread,
            is_internal: self.is_internal,
            always_accepts_smaller: plan.accept_smaller,
        }
    }

    pub(super) fn accepted_losses(self) -> AcceptedLosses {
        if self.always_accepts_smaller {
            AcceptedLosses::All
        } else if self.accept_smaller {
            AcceptedLosses::Reported
        } else {
            AcceptedLosses::None
        }
    }

    pub(super) fn purge_deleted(self) -> PurgeDeleted {
        self.purge_deleted.map(|age| age.0).unwrap_or_default()
    }

    /// Returns true if the next exports are compared with the sizes of this one.
    pub(super) fn accepts_sizes(self, report: &ExportReport) -> bool {
        self.accept_smaller || report.shrinkage.is_empty()
    }

    /// Records what these options accept of a new snapshot. Durable on return.
    pub(super) fn record_accepted(self, store: &Store, root: &Cid) -> Result<(), Error> {
        if self.accept_smaller {
            circumstances::set_lacks_data(store, root, false)?;
        }
        if self.accept_gap {
            circumstances::accept_times(store, |snapshot| snapshot.root == *root)?;
        }
        Ok(store.commit()?)
    }

    /// Warns about sources that may lack data.
    pub(super) fn warn_of_shrinkage(
        self,
        session: &Session,
        report: &ExportReport,
    ) -> Result<(), Error> {
        for warning in report.shrinkage.iter().filter(|_| !self.is_internal) {
            let warning = Printable(warning);
            match self.accept_smaller {
                true => session.note(format!("accepted: {warning}")),
                false => session.warn(
                    "smaller",
                    format!(
                        "{warning}; if this is correct, repeat the command with `--accept-smaller`"
                    ),
                )?,
            }
        }
        Ok(())
    }
}

fn write_age<S: serde::Serializer>(age: &Option<PurgeAge>, to: S) -> Result<S::Ok, S::Error> {
    match age {
        Some(PurgeAge(PurgeDeleted::AfterDays(days))) => to.serialize_str(&format!("{days}d")),
        _ => to.serialize_str("now"),
    }
}
