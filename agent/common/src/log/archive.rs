//! Moves old log entries into CAR files.

use jiff::Span;
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::home::Home;
use tlog::ArchiveSelection;

use super::log_option::{LogOption, resolve_origin};
use crate::{Error, Session, settings::text};

#[derive(Clone, Debug, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[command(mut_arg("all_tenants", |arg| arg.hide(true)))]
#[non_exhaustive]
pub struct Options {
    #[command(flatten)]
    pub log: LogOption,
    /// Archive entries that are at least this old, such as 12h, 90d or 1y
    #[arg(long, value_name = "AGE", default_value = "90d")]
    #[serde(deserialize_with = "text::one")]
    pub older_than: Span,
    /// Print how many entries would be archived, and write nothing
    #[arg(long)]
    pub dry_run: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            log: LogOption::default(),
            older_than: Span::new().days(90),
            dry_run: false,
        }
    }
}

/// CAR file with the entries `from` to `to`, both included.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Archive {
    pub path: String,
    pub cid: String,
    pub from: u64,
    pub to: u64,
}

/// Entries that are old enough.
#[derive(Serialize)]
pub struct Planned<'a> {
    pub entries: u64,
    #[serde(skip)]
    session: &'a Session,
    #[serde(skip)]
    home: Home,
    #[serde(skip)]
    selection: ArchiveSelection,
    #[serde(skip)]
    dry_run: bool,
}

#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Report {
    pub archives: Vec<Archive>,
    /// Bytes that were freed in the log file.
    pub freed: u64,
    /// Number of old entries that are left for another run.
    pub left: u64,
}

/// Counts the entries to archive, and writes nothing.
pub fn prepare<'a>(session: &'a Session, options: &Options) -> Result<Planned<'a>, Error> {
    if options.log.all_tenants {
        return Err(Error::usage(
            "the log of rounds cannot be archived: each audit needs all of its entries",
        ));
    }
    let home = session.open_home()?;
    let selection = ArchiveSelection {
        followed: options
            .log
            .origin
            .as_deref()
            .map(|origin| resolve_origin(session, origin))
            .transpose()?,
        before_ms: tlog::age_to_time_ms(options.older_than)?,
    };
    let entries = tlog::archivable_entries(home.path(), selection)?;
    Ok(Planned {
        entries,
        session,
        home,
        selection,
        dry_run: options.dry_run,
    })
}

impl Planned<'_> {
    /// Writes the archives, unless the options ask for a dry run.
    pub fn apply(self) -> Result<Report, Error> {
        let Self {
            entries,
            session,
            home,
            selection,
            dry_run,
        } = self;
        if dry_run {
            return Ok(Report {
                left: entries,
                ..Report::default()
            });
        }
        let done = session.logged(|| {
            if entries > 0 {
                session.log_entry.begin(&home, Action::ARCHIVE)?;
            }
            let step = session.step("archiving");
            let done = tlog::archive(home.path(), selection, &session.progress)?;
            drop(step);
            for archive in &done.archives {
                session.log_entry.add_subject(&archive.root);
            }
            session.log_entry.record_success()?;
            Ok(done)
        })?;
        let dir = (selection.followed).map_or("own".to_owned(), |genesis| genesis.to_string());
        let dir = home.path().join("log").join(dir).join("archive");
        let archives = done.archives.iter().map(|archive| Archive {
            path: dir.join(archive.file_name()).display().to_string(),
            cid: archive.root.to_string(),
            from: archive.first,
            to: archive.end - 1,
        });
        Ok(Report {
            archives: archives.collect(),
            freed: done.freed,
            left: done.left,
        })
    }
}
