//! Adds and changes plans. The rest of the file stays as it is, with its comments.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
};

use snapshot::{disk::durable_file, name::Name};

use super::{
    Plan, Setting, Stage, file, select,
    setting::quoted_key,
    split_source,
};
use crate::{Error, Session, text::Printable};

/// Change of `plans.toml` that is checked, but not written. Other changes wait until it is dropped.
pub struct Planned {
    pub path: PathBuf,
    /// Lines of the plan after the change.
    pub text: String,
    plan: Plan,
    /// New text of the whole file.
    after: String,
    _lock: File,
}

/// Prepares a new plan. Relative paths in the settings become absolute.
pub fn prepare_add(session: &Session, name: &str, settings: &[Setting]) -> Result<Planned, Error> {
    let (home, mut settings) = (session.open_home()?, settings.to_vec());
    if home.identity_path().is_none() {
        // Otherwise each run would warn that the home has no key.
        let place = settings
            .iter()
            .position(|one| one.stage == Some(Stage::Verify));
        let keyless = Setting::flag(Some(Stage::Verify), "keyless");
        settings.insert(place.unwrap_or(settings.len()), keyless);
    }
    find_holders(home.path(), &settings)?;
    let (path, lock, before) = open(session, home.path())?;
    if file::parse(&path, &before)?
        .iter()
        .any(|plan| plan.name == name)
    {
        let message = format!("there is already a plan {name}");
        let hint = format!("choose another name, or edit {}", path.display());
        return Err(Error::failed(message).with_hint(hint));
    }
    let (mut text, mut current) = (format!("[{}]\n", quoted_key(name)), None);
    for setting in &settings {
        if setting.stage != current {
            current = setting.stage;
            let stage = current.map_or("", Stage::name);
            text.push_str(&format!("\n[{}.{stage}]\n", quoted_key(name)));
        }
        text.push_str(&format!("{} = {}\n", setting.key, setting.value()?));
    }
    let line_end = if before.is_empty() || before.ends_with('\n') {
        ""
    } else {
        "\n"
    };
    let separator = if before.trim_end().is_empty() {
        ""
    } else {
        "\n"
    };
    let after = format!("{before}{line_end}{separator}{text}");
    Planned::checked(path, lock, name, text, after, "the new plan")
}

impl Planned {
    fn checked(
        path: PathBuf,
        lock: File,
        name: &str,
        text: String,
        after: String,
        label: &str,
    ) -> Result<Self, Error> {
        // The file does not have these lines yet, so an error should not name it.
        let plans = file::parse(Path::new(label), &text)?;
        if after.len() > file::SIZE_MAX {
            let message = format!(
                "cannot write {}: it would be too large to read",
                path.display()
            );
            return Err(Error::failed(message));
        }
        Ok(Self {
            plan: select(plans, name)?,
            path,
            text,
            after,
            _lock: lock,
        })
    }

    /// Returns the plan after the change.
    #[must_use]
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Writes the file.
    pub fn apply(&self) -> Result<(), Error> {
        write(&self.path, &self.after)
    }

    /// Warns of settings that are valid, but probably a mistake.
    pub fn warn_of_doubts(&self, session: &Session) -> Result<(), Error> {
        let paths = self
            .plan
            .sources
            .iter()
            .filter_map(|source| split_source(source));
        for (_, path) in paths.filter(|(_, path)| !Path::new(path).exists()) {
            let path = Printable(path);
            let text = format!("{path} does not exist; runs of the plan fail until it does");
            session.warn("missing-source", text)?;
        }
        let consent = &self.plan.export.one_time;
        let guards = [
            (
                consent.accept_smaller,
                "accept-smaller",
                "an empty source can replace all good snapshots",
            ),
            (
                consent.accept_gap,
                "accept-gap",
                "a wrong clock can make the rules forget good snapshots",
            ),
        ];
        for (_, key, effect) in guards.into_iter().filter(|(is_set, ..)| *is_set) {
            let text = format!(
                "`{key}` applies to every run of the plan, so {effect}; to accept one run, remove it from plans.toml, and pass \
                 `--{key}` to `souverain run`"
            );
            session.warn("lasting-consent", text)?;
        }
        Ok(())
    }
}

/// Locks the file of a home. Returns its path, the lock and its text.
pub(super) fn open(session: &Session, home: &Path) -> Result<(PathBuf, File, String), Error> {
    let lock = session.lock(&home.join("plans.lock"), "another `souverain plan add`")?;
    let path = file::path(home);
    let text = file::text(&path)?;
    Ok((path, lock, text))
}

pub(super) fn write(path: &Path, text: &str) -> Result<(), Error> {
    // The file can be a link into a repository of settings.
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    durable_file::replace(&path, text.as_bytes()).map_err(|cause: io::Error| {
        Error::failed(format!("cannot write {}", path.display())).with_cause(&cause)
    })
}

fn find_holders(home: &Path, settings: &[Setting]) -> Result<(), Error> {
    let copies = settings.iter().filter(|one| one.stage == Some(Stage::Copy));
    // The check of the plan refuses other values.
    for name in copies
        .flat_map(|one| &one.values)
        .flat_map(|name| name.parse::<Name>())
    {
        holders::copies::Settings::find(home, &name)?;
    }
    Ok(())
}
