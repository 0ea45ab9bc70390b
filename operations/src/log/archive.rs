//! `souverain log archive`: moves old entries into CAR files.

use jiff::Span;
use operations::{Error, text::Size};
use protocol::log::entry::Action;
use serde::Serialize;
use tlog::ArchiveSelection;

use super::log_option::{LogOption, resolve_origin};
use crate::context::Context;

/// Move old log entries into CAR files
///
/// Moves bundles of 256 entries, in which all entries are old enough, to `log/own/archive` in the home, with their encrypted
/// details. Archived entries can still be read, proven and served. You can move an archive elsewhere, and put it back when
/// its entries are needed. The hashes for proofs stay in the log.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain log archive\n  \
    souverain log archive --older-than 30d --dry-run")]
pub(crate) struct Args {
    #[command(flatten)]
    log: LogOption,
    /// Archive entries that are at least this old, such as 12h, 90d or 1y
    #[arg(long, value_name = "AGE", default_value = "90d")]
    older_than: Span,
    /// Print how many entries would be archived, and write nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct JsonArchive {
    path: String,
    cid: String,
    from: u64,
    to: u64,
}

#[derive(Serialize)]
struct JsonPlan {
    entries: u64,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let selection = ArchiveSelection {
            followed: self
                .log
                .origin
                .as_deref()
                .map(|origin| resolve_origin(context, origin))
                .transpose()?,
            before_ms: tlog::age_to_time_ms(self.older_than)?,
        };
        let entries = tlog::archivable_entries(home.path(), selection)?;
        if self.dry_run {
            let text = format!("{entries} entries would be archived");
            return context
                .ui
                .print_result("planned", &JsonPlan { entries }, text);
        }
        if entries > 0 {
            context.log_entry.begin(&home, Action::ARCHIVE)?;
        }
        let bar = context.step("archiving");
        let done = tlog::archive(home.path(), selection, &context.progress);
        drop(bar);
        let done = done?;
        for archive in &done.archives {
            context.log_entry.add_subject(&archive.root);
        }
        context.log_entry.record_success()?;
        let dir = match &selection.followed {
            None => "own".to_owned(),
            Some(genesis) => genesis.to_string(),
        };
        let dir = home.path().join("log").join(dir).join("archive");
        for archive in &done.archives {
            let shown = JsonArchive {
                path: dir.join(archive.file_name()).display().to_string(),
                cid: archive.root.to_string(),
                from: archive.first,
                to: archive.end - 1,
            };
            let text = format!("{}  {}", shown.cid, shown.path);
            context.ui.print_result("archive", &shown, text)?;
        }
        context.note(match done.archives.is_empty() {
            true => "no entries are old enough to archive".to_owned(),
            false => format!("freed {} in the log file", Size(done.freed)),
        });
        if done.left > 0 {
            context.note(format!(
                "{} more entries are old enough; run the same command again",
                done.left
            ));
        }
        Ok(())
    }
}
