//! Adds and changes plans. The rest of the file stays as it is, with its comments.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use common::{
    Error, ErrorCode, Session, export::whole_database::refuse_in_hosted_home,
    shared_state::needs_local_home, text::Printable,
};
use owners::map::Map;
use snapshot::{disk::durable_file, name::Name};
use store::{backing, file_lock::FileLock};
use toml_edit::{Document, DocumentMut, Item, TableLike};

use super::{
    Intake, Plan, Setting, Stage, file, frequent, lines, select,
    setting::{quoted_key, spelling, split_key, table_of},
    split_source, state,
};

/// Change of `plans.toml` that is checked, but not written. Other changes wait until it is dropped.
pub struct Planned {
    pub path: PathBuf,
    /// Lines of the plan after the change.
    pub text: String,
    plan: Plan,
    /// New text of the whole file.
    after: String,
    /// Id of the session, if the change drops or lengthens a short promise.
    ends_promise: Option<[u8; 16]>,
    intake: Intake,
    _lock: FileLock,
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
        let hint = format!("choose another name, or change it with `souverain plan set {name}`");
        return Err(Error::failed(message)
            .with_code(ErrorCode::NameTaken)
            .with_hint(hint));
    }
    let text = text_of(name, &settings)?;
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

/// Prepares changes of a plan. `removed` has keys such as `max-age`, `export.pad`, or `pin` for a whole table.
///
/// Only the changed plan must be valid, so this can also correct one.
pub fn prepare_set(
    session: &Session,
    name: &str,
    settings: &[Setting],
    removed: &[String],
) -> Result<Planned, Error> {
    let home = session.open_home()?;
    find_holders(home.path(), settings)?;
    let (path, lock, mut after) = open(session, home.path())?;
    for key in removed {
        after = unset(&path, &after, name, key)?;
    }
    after = edited(&path, &after, name, |plan| {
        settings.iter().try_for_each(|setting| setting.put(plan))
    })?;
    let (text, _) = lines::cut(&after, document_with(&path, &after, name)?.as_table(), name);
    let after = in_form_of(&path, &after);
    let mut planned = Planned::checked(path, lock, name, text, after, "the changed plan")?;
    let promised = super::find(home.path(), name)
        .ok()
        .and_then(|plan| plan.short_promise());
    if let Some(old) = promised
        && planned
            .plan
            .short_promise()
            .is_none_or(|new| new.max_age_s > old.max_age_s)
    {
        planned.ends_promise = Some(session.id.into_bytes());
    }
    let is_to = |one: &&Setting| one.stage == Some(Stage::Export) && one.key == "to";
    if let Some(to) = settings.iter().find(is_to) {
        session.recipients(&to.values)?;
    }
    Ok(planned)
}

impl Plan {
    /// Refuses settings that only existing plans may keep. `before` is the text of `plans.toml` before the change.
    pub fn check_change(&self, before: &str) -> Result<(), Error> {
        if backing::installed().is_some() {
            self.check_shareable()?;
            if self.export.tenant.tenants.is_some() {
                return Err(needs_local_home("`--tenants`")
                    .with_hint("leave it out: the state has the tenants"));
            }
        }
        let plans = file::parse(Path::new(""), before).unwrap_or_default();
        let earlier = plans.iter().find(|plan| plan.name == self.name);
        (self.export.tenant).refuse_unnamed_files(earlier.map(|plan| &plan.export.tenant))
    }
}

impl Planned {
    fn checked(
        path: PathBuf,
        lock: FileLock,
        name: &str,
        mut text: String,
        mut after: String,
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
        let plan = select(plans, name)?;
        let before = file::text(&path)?;
        plan.check_change(&before)?;
        // `plan` keeps the original files, so that a dry run can try it.
        let intake = Intake::prepare(&path.with_file_name(""), &mut after, Some(name), &before)?;
        if backing::of(&path).is_some() {
            (text, _) = lines::cut(&after, document_with(&path, &after, name)?.as_table(), name);
        }
        Ok(Self {
            intake,
            plan,
            path,
            text,
            after,
            ends_promise: None,
            _lock: lock,
        })
    }

    /// Returns the plan after the change.
    #[must_use]
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Writes the file. In the home of a hosted tenant, a database needs a row filter or the key `whole-database`.
    pub fn apply(&self) -> Result<(), Error> {
        if !self.plan.whole_database && !self.plan.export.tenant.has_tenant() {
            refuse_in_hosted_home(&self.path.with_file_name(""), &self.plan.sources)?;
        }
        self.apply_admitted()
    }

    /// Writes the file, for a caller that has checked which databases the tenants of a server share.
    #[doc(hidden)]
    pub fn apply_admitted(&self) -> Result<(), Error> {
        self.intake.apply()?;
        let saved = select(super::parse(&self.text)?, &self.plan.name)?;
        // No round has shown yet what the map withholds, so the first one must at least find its owners.
        if let Some(map) = &saved.export.tenant.rows.map_file()
            && Map::read(map).is_ok_and(|map| map.has_owners())
        {
            let home = self.path.with_file_name("");
            state::keep(
                &home,
                &self.plan.name,
                "owners",
                backing::portable_path(map).as_os_str().as_encoded_bytes(),
            )?;
        }
        write(&self.path, &self.after)?;
        self.ends_promise.map_or(Ok(()), |session| {
            frequent::end_short_promise(&self.path.with_file_name(""), &self.plan.name, session)
                .map_err(|error| {
                    error.within("the plan is changed, but its promise only with the next run")
                })
        })
    }

    /// Warns of settings that are valid, but probably a mistake.
    pub fn warn_of_doubts(&self, session: &Session) -> Result<(), Error> {
        let paths = self
            .plan
            .sources
            .iter()
            .filter_map(|source| split_source(source));
        let missing = Vec::from_iter(paths.filter(|(_, path)| !Path::new(path).exists()));
        // The snapshot of `from` usually comes later.
        if missing.is_empty() && self.plan.delivers() && self.plan.export.tenant.from.is_none() {
            let trial = self.plan.export.first_trial(session, &session.open_home()?);
            trial.report(session)?;
        }
        for (_, path) in missing {
            let path = Printable(path);
            let text = format!("{path} does not exist; runs of the plan fail until it does");
            session.warn("missing-source", text)?;
        }
        for source in self
            .plan
            .sources
            .iter()
            .filter(|_| self.plan.every.is_some())
        {
            if let Some(remedy) = connectors::remedy_for_locks(source.as_ref()) {
                let source = Printable(source);
                let text = format!(
                    "each round briefly stops all commits in {source}; to avoid that, run `{remedy}` in it once"
                );
                session.caution("locks-writers", text)?;
            }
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
        if self
            .plan
            .accepted_warnings
            .iter()
            .any(|one| one == "smaller")
        {
            let text = "the plan accepts the warning `smaller` in every run, so an empty source can replace all good snapshots";
            session.warn("lasting-consent", text)?;
        }
        Ok(())
    }
}

/// Returns the lines of a new plan.
fn text_of(name: &str, settings: &[Setting]) -> Result<String, Error> {
    let mut text = format!("[{}]\n", quoted_key(name));
    let mut current = None;
    for setting in settings {
        if setting.stage != current {
            current = setting.stage;
            let stage = current.map_or("", Stage::name);
            text.push_str(&format!("\n[{}.{stage}]\n", quoted_key(name)));
        }
        text.push_str(&format!("{} = {}\n", setting.key, setting.value()?));
    }
    Ok(text)
}

/// Locks the file of a home. Returns its path, the lock and its text.
pub(super) fn open(session: &Session, home: &Path) -> Result<(PathBuf, FileLock, String), Error> {
    let lock = session.take_lock(&home.join("plans.lock"), "another `souverain plan add`")?;
    let path = file::path(home);
    let text = file::text(&path)?;
    Ok((path, lock, text))
}

/// Returns a text with the byte order mark of UTF-8 and with CRLF, if the file has them.
pub(super) fn in_form_of(path: &Path, text: &str) -> String {
    let saved = fs::read(path).unwrap_or_default();
    let mark = Some("\u{feff}").filter(|mark| saved.starts_with(mark.as_bytes()));
    let first_line = saved.split_inclusive(|byte| *byte == b'\n').next();
    let line_end = first_line
        .filter(|line| line.ends_with(b"\r\n"))
        .map_or("\n", |_| "\r\n");
    mark.unwrap_or_default().to_owned() + &text.replace('\n', line_end)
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

/// Parses the syntax of a file. Fails unless it has this plan.
pub(super) fn document_with<'a>(
    path: &Path,
    text: &'a str,
    name: &str,
) -> Result<Document<&'a str>, Error> {
    let document = file::document(path, text)?;
    match document.contains_key(name) {
        true => Ok(document),
        false => Err(super::unknown(name, document.iter().map(|(name, _)| name))),
    }
}

/// Returns the text of a file after a change to the table of a plan.
fn edited(
    path: &Path,
    text: &str,
    name: &str,
    change: impl FnOnce(&mut dyn TableLike) -> Result<(), Error>,
) -> Result<String, Error> {
    let mut document: DocumentMut = document_with(path, text, name)?.into_mut();
    let plan = document[name].as_table_like_mut();
    change(plan.ok_or_else(|| Error::usage(format!("`{}` is not a plan", Printable(name))))?)?;
    Ok(document.to_string())
}

/// Returns the text of a file without a key or a table of a plan.
fn unset(path: &Path, text: &str, name: &str, key: &str) -> Result<String, Error> {
    let (stage, last) = split_key(key)?;
    let document = document_with(path, text, name)?;
    let plan = &document[name];
    let parent = stage.map_or(Some(plan), |stage| plan.get(stage.name()));
    let found = (parent.and_then(Item::as_table_like)).and_then(|table| spelling(table, last));
    let found = found
        .ok_or_else(|| Error::usage(format!("the plan has no setting `{}`", Printable(key))))?;
    let after = match parent.and_then(Item::as_table) {
        // The editor of TOML would also remove the comments above the key.
        Some(table) => lines::cut(text, table, &found).1,
        None => edited(path, text, name, |plan| {
            table_of(plan, stage)?.remove(&found);
            Ok(())
        })?,
    };
    // A stage stays on, also if its table had no header and no other key.
    edited(path, &after, name, |plan| table_of(plan, stage).map(drop))
}
