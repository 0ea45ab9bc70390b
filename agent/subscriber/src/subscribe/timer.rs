//! The timer of the system that gets the deliveries of a home. A home has one, for all its subscriptions.

use std::path::{self, Path, PathBuf};

use common::{Error, Session, text::shell_quoted};
use data_encoding::HEXLOWER;
use serde::Serialize;
use system::{
    names,
    timers::{Scheduler, Timer},
};

const PREFIX: &str = "souverain-sync-";
/// Comment in the files of a timer, before the path of the home in hexadecimal. Other files are never changed.
const MARK: &str = "Written by souverain subscribe for the home ";

/// A timer that was, or would be, installed or removed.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub name: String,
    /// Program of the system that runs it.
    pub scheduler: &'static str,
    pub files: Vec<String>,
    /// Contents of the files, if they are to be written.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub texts: Vec<String>,
}

/// Returns the timer that [`install`] would set up. Changes nothing, and needs no home.
pub fn describe(session: &Session, program: &Path) -> Result<Report, Error> {
    let scheduler = scheduler()?;
    report(&scheduler, &timer(session, &scheduler, program)?)
}

/// Lets the system run `program` each hour, to get the deliveries and to show a notice if one is overdue.
pub fn install(session: &Session, program: &Path) -> Result<Report, Error> {
    common::subscriptions::matching(&session.open_home()?, None)?;
    let scheduler = scheduler()?;
    let timer = timer(session, &scheduler, program)?;
    let report = report(&scheduler, &timer)?;
    if !scheduler.is_running() {
        let words = Vec::from_iter(timer.words.iter().map(|word| shell_quoted(word)));
        // Cron treats `%` as the end of the command, even in quotes.
        let line = words.join(" ").replace('%', "\\%");
        return Err(Error::failed("cannot install the timer: no systemd runs for this user").with_hint(format!(
            "the subscription stays; add this line with `crontab -e`, or to the tasks of your NAS: {} * * * * {line} >/dev/null",
            timer.minute
        )));
    }
    scheduler.install(&timer).map_err(|cause| {
        Error::failed("cannot install the timer")
            .with_cause(&cause)
            .with_hint("the subscription stays; `souverain subscribe --install` tries again")
    })?;
    Ok(report)
}

/// Stops and deletes the timer of the home. Returns `None` if it has none.
pub fn remove(session: &Session, dry_run: bool) -> Result<Option<Report>, Error> {
    let Some(scheduler) = Scheduler::of_user() else {
        return Ok(None);
    };
    let Some(name) = find(&scheduler, &session.home()?)? else {
        return Ok(None);
    };
    if !dry_run {
        let removed = scheduler.remove(&name);
        removed.map_err(|cause| {
            Error::failed(format!("cannot remove the timer {name}")).with_cause(&cause)
        })?;
    }
    let paths = scheduler.paths(&name);
    Ok(Some(Report {
        name,
        scheduler: scheduler.name(),
        files: paths
            .iter()
            .map(|path| path.display().to_string())
            .collect(),
        texts: Vec::new(),
    }))
}

fn scheduler() -> Result<Scheduler, Error> {
    Scheduler::of_user().ok_or_else(|| {
        Error::usage("cannot find the directory for timers")
            .with_hint("set HOME, or LOCALAPPDATA on Windows")
    })
}

fn timer(session: &Session, scheduler: &Scheduler, program: &Path) -> Result<Timer, Error> {
    let home = session.home()?;
    let home = path::absolute(&home).map_err(|cause| Error::cannot_read(&home, &cause))?;
    let home = PathBuf::from_iter(home.components());
    let (Some(program), Some(path)) = (program.to_str(), home.to_str()) else {
        return Err(Error::failed(
            "the path of the home or of this program cannot be in a timer: it is not UTF-8",
        ));
    };
    let digest = blake3::hash(path.as_bytes());
    let name = format!("{PREFIX}{}", &digest.to_hex()[..8]);
    let own = find(scheduler, &home)?;
    let taken = scheduler.paths(&name).into_iter().find(|one| one.exists());
    if let (None, Some(path)) = (&own, taken) {
        return Err(
            Error::failed(format!("{} was not written for this home", path.display()))
                .with_hint("rename or delete it"),
        );
    }
    // Each machine has its own minute, so that the tenants of a server do not all ask at once.
    let minute = getrandom::u32().unwrap_or_default() % 60;
    Ok(Timer {
        name: own.unwrap_or(name),
        words: [program, "--home", path, "--quiet", "sync", "--notify"]
            .map(str::to_owned)
            .into(),
        minute: minute as u8,
        mark: format!("{MARK}{}", HEXLOWER.encode(path.as_bytes())),
    })
}

/// Returns the name of the timer of a home. The old path of a moved home is a link to it.
fn find(scheduler: &Scheduler, home: &Path) -> Result<Option<String>, Error> {
    let resolve = |path: &Path| path.canonicalize().or_else(|_| path::absolute(path)).ok();
    let home_in = |text: &str| {
        let digits = text.split_once(MARK)?.1.split_whitespace().next()?;
        resolve(names::path(&HEXLOWER.decode(digits.as_bytes()).ok()?))
    };
    let home = resolve(home);
    let all = scheduler.list(PREFIX);
    let all = all.map_err(|cause| Error::failed("cannot read the timers").with_cause(&cause))?;
    let own = (all.into_iter()).find(|(_, text)| home.is_some() && home_in(text) == home);
    Ok(own.map(|(name, _)| name))
}

fn report(scheduler: &Scheduler, timer: &Timer) -> Result<Report, Error> {
    let files = scheduler.files(timer).map_err(|cause| {
        Error::failed("the path of the home or of this program cannot be in a timer")
            .with_cause(&cause)
    })?;
    let (files, texts) = (files
        .into_iter()
        .map(|(path, text)| (path.display().to_string(), text)))
    .unzip();
    Ok(Report {
        name: timer.name.clone(),
        scheduler: scheduler.name(),
        files,
        texts,
    })
}
