//! Adds, changes and removes the live copies and the command of a subscription.

use std::{
    env,
    ffi::{OsStr, OsString},
    path::Path,
};

use clap::ValueEnum;
use common::{
    Error, ErrorCode, Session, restore::Format, stored_secret::refuse_secret, text::Printable,
};
use connectors::live;
use delivery::{
    live_copy::{Command, LiveCopies, LiveCopy, Lock, Positions},
    subscription::Subscription,
};
use protocol::log::entry::Action;
use snapshot::{
    clock::now_ms,
    disk::parents::{self, CreatedParents},
    home::Home,
    import::Targets,
    location::has_password,
    target::TableFormat,
};

use super::{database, lock};

const PASSWORD_HINT: &str = "leave the password out, and put it into ~/.pgpass or ~/.my.cnf; or pass `--into env:VARIABLE` with the whole URL in that variable";

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct LiveOptions {
    /// Keep this database or folder equal to the newest delivery; can be repeated
    #[arg(long, value_name = "TARGET")]
    pub into: Vec<String>,
    /// Stop updating this database or folder; its data stays; can be repeated
    #[arg(long, value_name = "TARGET")]
    pub not_into: Vec<String>,
    /// Write the tables to a folder in this format [default: parquet]
    #[arg(long, value_name = "FORMAT", value_enum, requires = "into")]
    pub format: Option<Format>,
    /// Write only the deliveries of this plan of the operator to the target [default: all]
    #[arg(long, value_name = "NAME", requires = "into")]
    pub plan: Option<String>,
    /// Write this column to the database although it loses something; can be repeated
    #[arg(long, value_name = "TABLE.COLUMN", requires = "into")]
    pub allow_loss: Vec<String>,
    /// Run this shell command after each delivery, when the targets have it; '' removes the command
    #[arg(long, value_name = "COMMAND")]
    pub after: Option<String>,
}

/// Options whose targets can be written.
pub(crate) struct CheckedOptions<'a> {
    options: &'a LiveOptions,
    copies: Vec<LiveCopy>,
    command: Option<Command>,
}

impl LiveOptions {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.into.is_empty() && self.not_into.is_empty() && self.after.is_none()
    }

    /// Tries the targets. Needs no home, and changes nothing.
    pub(crate) fn check(&self, session: &Session) -> Result<CheckedOptions<'_>, Error> {
        let copies = self.into.iter().map(|given| check_target(session, given));
        let copies = copies.collect::<Result<Vec<_>, _>>()?;
        if self.format.is_some() && copies.iter().all(|copy| copy.format.is_none()) {
            return Err(Error::usage("`--format` needs `--into` with a folder")
                .with_hint("leave it out: a database gets tables"));
        }
        if !self.allow_loss.is_empty() && copies.iter().all(|copy| copy.format.is_some()) {
            return Err(
                Error::usage("`--allow-loss` needs `--into` with a database")
                    .with_hint("leave it out: a folder takes all columns"),
            );
        }
        let command = self.after.as_deref().filter(|text| !text.trim().is_empty());
        Ok(CheckedOptions {
            options: self,
            copies,
            command: command.map(check_command).transpose()?,
        })
    }
}

impl CheckedOptions<'_> {
    /// Does the same as [`CheckedOptions::save`], with a log entry of its own.
    pub(crate) fn save_logged(
        &self,
        session: &Session,
        home: &Home,
        subscription: &Subscription,
    ) -> Result<(), Error> {
        if self.options.is_empty() {
            return Ok(());
        }
        session.logged(|| {
            session.log_entry.begin(home, Action::CONFIG)?;
            self.save(session, home, subscription)?;
            session.log_entry.record_success()
        })
    }

    /// Stores the changes, and adds them to the open log entry. A known target keeps the settings that are not given.
    pub(crate) fn save(
        &self,
        session: &Session,
        home: &Home,
        subscription: &Subscription,
    ) -> Result<(), Error> {
        if self.options.is_empty() {
            return Ok(());
        }
        let _lock = lock(session, home, subscription, Lock::State)?;
        let mut live = LiveCopies::read(home.path(), subscription)?;
        let mut removed = Vec::new();
        for given in &self.options.not_into {
            let target = stored_name(given)?;
            let index = live
                .copies
                .iter()
                .position(|copy| copy.target == target || copy.target == *given);
            removed.push(live.copies.remove(index.ok_or_else(|| {
                Error::failed("the subscription has no such live copy")
                    .with_code(ErrorCode::NotFound)
                    .with_hint("`souverain status` lists its live copies")
            })?));
        }
        for new in &self.copies {
            let known = live
                .copies
                .iter()
                .position(|copy| copy.target == new.target);
            let index = known.unwrap_or_else(|| {
                live.copies.push(new.clone());
                live.copies.len() - 1
            });
            self.apply_to(&mut live.copies[index]);
            session.log_entry.add_detail("target", &new.target);
        }
        if let Some(text) = &self.options.after {
            live.after.clone_from(&self.command);
            session
                .log_entry
                .add_detail("after", if self.command.is_some() { text } else { "none" });
        }
        live.revision += 1;
        live.save(home.path(), subscription)?;
        report_removed(session, &removed);
        for copy in &self.copies {
            session.note(format!(
                "each sync now updates {}, which is not encrypted",
                Printable(&copy.target)
            ));
        }
        Ok(())
    }

    fn apply_to(&self, copy: &mut LiveCopy) {
        let before = copy.clone();
        if copy.format.is_none() {
            copy.allow_loss.extend_from_slice(&self.options.allow_loss);
            copy.allow_loss.sort();
            copy.allow_loss.dedup();
        } else if let Some(format) = self.options.format {
            copy.format = Some(TableFormat::from(format).name().to_owned());
        }
        if let Some(plan) = &self.options.plan {
            copy.positions.retain(|_, position| position.held.is_some());
            if copy.former_plan.is_none() && copy.positions.len() == 1 {
                copy.former_plan = copy.positions.keys().next().cloned();
            }
            copy.positions.retain(|known, _| known == plan);
            copy.plan = Some(plan.clone());
        }
        if *copy != before {
            for position in copy.positions.values_mut() {
                position.unfinished_ms = Some(now_ms());
            }
        }
    }
}

/// Removes the live copies and the command of a subscription that ends.
pub fn remove_all(
    session: &Session,
    home: &Home,
    subscription: &Subscription,
) -> Result<(), Error> {
    let _lock = lock(session, home, subscription, Lock::State)?;
    // Damaged settings must not keep a subscription from ending.
    let live = LiveCopies::read(home.path(), subscription).unwrap_or_default();
    LiveCopies::remove(home.path(), subscription)?;
    report_removed(session, &live.copies);
    Ok(())
}

fn report_removed(session: &Session, copies: &[LiveCopy]) {
    for LiveCopy { target, .. } in copies {
        session.log_entry.add_detail("removed", target);
        session.note(format!(
            "{} keeps its data, but gets no more deliveries and erasures",
            Printable(target)
        ));
    }
}

fn check_command(text: &str) -> Result<Command, Error> {
    if refuse_secret(text).is_err() {
        return Err(Error::usage("the command of `--after` cannot contain a secret")
            .with_hint("let the command read it from a file with mode 0600, or from an environment variable"));
    }
    Ok(Command {
        text: text.to_owned(),
        directory: as_text(env::current_dir()?.into())?,
        positions: Positions::new(),
    })
}

fn check_target(session: &Session, given: &str) -> Result<LiveCopy, Error> {
    let name = OsStr::new(given);
    if refuse_secret(given).is_err() || (connectors::has_prefix(name) && has_password(given)) {
        return Err(
            Error::usage("the target of `--into` cannot contain a password")
                .with_hint(PASSWORD_HINT),
        );
    }
    connectors::check_target_names(&Targets::Common(given.into()))?;
    let is_database = live::is_database(name);
    let is_folder = !connectors::has_prefix(name)
        && !connectors::is_bucket(name)
        && given != "-"
        && matches!(Targets::parse(&[given.into()]), Ok(Targets::Common(_)));
    if !is_database && !is_folder {
        return Err(
            Error::usage("the target of `--into` is neither a database nor a folder")
                .with_hint("begin a folder with such a name with ./"),
        );
    }
    if Path::new(given).starts_with("~") || given.contains(":~/") {
        return Err(Error::usage("the shell has not expanded `~` in a target")
            .with_hint("write $HOME instead of `~`"));
    }
    let target = stored_name(given)?;
    if !is_database && looks_like_file(given) {
        return Err(Error::usage(
            "the target of `--into` would be a folder with the name of a file",
        )
        .with_hint("write sqlite:PATH for a database, or end the name with / for a folder"));
    }
    let home = parents::resolve(&session.home()?)?;
    if connectors::source_path(&target)
        .is_some_and(|path| path.starts_with(&home) || home.starts_with(&path))
    {
        return Err(
            Error::usage("a live copy can neither be in the home nor contain it")
                .with_hint("choose a new folder beside the home"),
        );
    }
    let tried = if is_database {
        database::check(&target)
    } else {
        check_folder(Path::new(&target))
    };
    tried.map_err(|error| {
        error.within(format!("cannot keep a live copy in {}", Printable(&target)))
    })?;
    Ok(LiveCopy {
        target,
        format: (!is_database).then(|| TableFormat::Parquet.name().to_owned()),
        ..LiveCopy::default()
    })
}

/// Returns true for a new path that ends like a database or a table.
fn looks_like_file(given: &str) -> bool {
    let ending = given.rsplit_once('.').map_or("", |(_, ending)| ending);
    let is_known = ending.ends_with("db")
        || ending.starts_with("sql")
        || Format::from_str(ending, true).is_ok();
    is_known && !Path::new(given).exists()
}

fn check_folder(path: &Path) -> Result<(), Error> {
    if path.symlink_metadata().is_ok() && !path.is_dir() {
        return Err(Error::failed("it is not a folder")
            .with_hint("for a database in a file, write sqlite:PATH"));
    }
    CreatedParents::check(path)
        .map_err(|cause| Error::failed("cannot write there").with_cause(&cause))
}

/// Returns a name for a target that means the same in each working directory.
fn stored_name(given: &str) -> Result<String, Error> {
    let name = OsStr::new(given);
    let Some(path) = connectors::source_path(given).filter(|_| !connectors::is_remote(name)) else {
        return Ok(given.to_owned());
    };
    as_text(match connectors::engine_of(name) {
        Some(engine) => connectors::with_prefix(&engine, path.as_os_str()),
        None => path.into(),
    })
}

fn as_text(path: OsString) -> Result<String, Error> {
    path.into_string().map_err(|path| {
        Error::usage(format!(
            "cannot store the path {}: it is not UTF-8",
            Printable(&path.to_string_lossy())
        ))
    })
}
