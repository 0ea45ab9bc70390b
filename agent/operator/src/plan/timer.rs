//! Runs a plan every day, or continuously, with systemd or cron.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use common::{
    Error, Session,
    text::{Printable, shell_quoted, unit_quoted},
};
use jiff::civil::Time;
use snapshot::disk::durable_file;

/// First line of the files that this command writes, before the home. It never changes other files.
const MARK: &str = "# Written by `souverain plan timer` for the home ";
const CONTINUOUS: &str = "--continuous";

/// Plan, and what to do with its timer.
#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Name of the plan
    #[arg(value_name = "NAME")]
    pub name: String,
    /// Time of day in the time zone of the system, such as 03:15; not for a plan with --every
    #[arg(long, value_name = "HH:MM", value_parser = parse_time)]
    pub at: Option<Time>,
    /// Print a line for cron instead of installing a timer
    #[arg(long)]
    pub cron: bool,
    /// Print the files of the timer, and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Stop and delete the timer of the plan
    #[arg(long, conflicts_with_all = ["at", "cron"])]
    pub remove: bool,
}

impl Options {
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            at: None,
            cron: false,
            dry_run: false,
            remove: false,
        }
    }
}

fn parse_time(text: &str) -> Result<Time, &'static str> {
    let error = "not a time of day, such as 03:15";
    let (hours, minutes) = text.split_once(':').ok_or(error)?;
    let number = |text: &str| match text.len() {
        1 | 2 if text.bytes().all(|b| b.is_ascii_digit()) => text.parse().ok(),
        _ => None,
    };
    let (hours, minutes) = (number(hours).ok_or(error)?, number(minutes).ok_or(error)?);
    Time::new(hours, minutes, 0, 0).map_err(|_| error)
}

/// Paths that a timer needs.
#[derive(Clone, Debug)]
pub struct Machine {
    /// Directory for the units of the user.
    pub unit_directory: PathBuf,
    /// Path of `souverain`.
    pub program: PathBuf,
}

#[derive(Debug)]
pub enum Report {
    /// Line for `crontab -e`. Nothing was changed.
    Cron(String),
    /// Paths and texts of the units, in a dry run.
    Units([(PathBuf, String); 2]),
    Installed {
        timer: String,
        files: [PathBuf; 2],
        /// Midnight for a plan with `every`, whose timer starts the run whenever it has ended.
        at: Time,
    },
    /// The timer was removed, or would be in a dry run.
    Removed { timer: String, files: [PathBuf; 2] },
}

/// Files of a timer.
#[derive(Debug)]
pub(super) struct Units {
    home: PathBuf,
    /// Name without extension.
    name: String,
    directory: PathBuf,
}

/// Installs or removes the timer of a plan. Without systemd, returns a line for cron.
pub fn run(session: &Session, options: &Options, machine: &Machine) -> Result<Report, Error> {
    let units = Units::new(session, &options.name, &machine.unit_directory)?;
    if options.remove {
        return remove(&options.name, options.dry_run, &units);
    }
    let plan = super::find(&units.home, &options.name)?;
    let at = options.at;
    if at.is_none() && plan.every.is_none() {
        return Err(Error::usage("the time of day is missing").with_hint("pass `--at HH:MM`"));
    }
    if at.is_some() && plan.every.is_some() {
        return Err(Error::usage("a plan with `every` runs all day").with_hint("leave out `--at`"));
    }
    let words = [
        &machine.program,
        Path::new("--home"),
        &units.home,
        Path::new("run"),
        Path::new(&plan.name),
    ];
    let words: Option<Vec<&str>> = words.iter().map(|word| word.to_str()).collect();
    let Some(mut words) = words.filter(|words| !words.concat().contains(char::is_control)) else {
        return Err(Error::failed(
            "the path of the home or of this program cannot be in a timer: it is not plain UTF-8",
        ));
    };
    words.extend(plan.every.map(|_| CONTINUOUS));
    if options.cron || (!options.dry_run && !has_systemd()) {
        let lock = units.home.join(format!("cron-{}.lock", plan.name));
        return Ok(Report::Cron(cron_line(at, &lock, &words)));
    }
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    if !options.name.bytes().all(is_allowed) {
        return Err(Error::failed(format!(
            "systemd accepts no timer with the name {}",
            Printable(&options.name)
        ))
        .with_hint("name the plan with letters, digits, `-` and `_`, or pass `--cron`"));
    }
    let files = units.files(at, &words);
    if options.dry_run {
        return Ok(Report::Units(files));
    }
    units.refuse_foreign()?;
    files
        .iter()
        .try_for_each(|(path, text)| refuse_edited(path, text))?;
    fs::create_dir_all(&units.directory).map_err(|cause| cannot_write(&units.directory, &cause))?;
    for (path, text) in &files {
        durable_file::replace(path, text.as_bytes()).map_err(|cause| cannot_write(path, &cause))?;
    }
    systemctl(&["daemon-reload"])?;
    systemctl(&["enable", "--now", &units.timer()])?;
    let (timer, files) = (units.timer(), units.paths());
    let at = at.unwrap_or_default();
    Ok(Report::Installed { timer, files, at })
}

/// Without a time, the line starts the command each minute, unless it still has the `lock`.
fn cron_line(at: Option<Time>, lock: &Path, words: &[&str]) -> String {
    let start = match at {
        Some(at) => format!("{} {} * * *", at.minute(), at.hour()),
        None => format!(
            "* * * * * flock -n {}",
            shell_quoted(&lock.to_string_lossy())
        ),
    };
    let words: Vec<String> = words.iter().map(|word| shell_quoted(word)).collect();
    // Cron treats `%` as the end of the command, even in quotes. It mails what is left of the output: warnings and errors.
    format!("{start} {} -q >/dev/null", words.join(" ")).replace('%', "\\%")
}

pub(super) fn remove(plan: &str, dry_run: bool, units: &Units) -> Result<Report, Error> {
    let paths = units.paths();
    if !paths.iter().any(|path| path.exists()) {
        let message = format!("the plan {} has no timer", Printable(plan));
        return Err(Error::failed(message).with_hint(format!(
            "there is no {}; `crontab -e` edits the lines of cron",
            paths[1].display()
        )));
    }
    units.refuse_foreign()?;
    if !dry_run {
        systemctl(&["disable", "--now", &units.timer()])?;
        if fs::read_to_string(&paths[0]).is_ok_and(|text| text.contains(CONTINUOUS)) {
            systemctl(&["stop", &format!("{}.service", units.name)])?;
        }
        for path in &paths {
            match fs::remove_file(path) {
                Err(cause) if cause.kind() != std::io::ErrorKind::NotFound => {
                    return Err(cannot_write(path, &cause));
                }
                _ => {}
            }
        }
        systemctl(&["daemon-reload"])?;
    }
    Ok(Report::Removed {
        timer: units.timer(),
        files: paths,
    })
}

impl Units {
    pub(super) fn new(session: &Session, plan: &str, directory: &Path) -> Result<Self, Error> {
        let home = session.open_home()?;
        Ok(Self {
            name: format!("souverain-{plan}"),
            directory: directory.to_owned(),
            home: fs::canonicalize(home.path())
                .map_err(|cause| Error::cannot_read(home.path(), &cause))?,
        })
    }

    /// Returns the files that exist, if all of them were written for this home.
    pub(super) fn own_files(&self) -> Vec<PathBuf> {
        let paths = self.paths().into_iter().filter(|path| path.exists());
        self.refuse_foreign()
            .map_or_else(|_| Vec::new(), |()| paths.collect())
    }

    fn timer(&self) -> String {
        format!("{}.timer", self.name)
    }

    fn paths(&self) -> [PathBuf; 2] {
        ["service", "timer"].map(|kind| self.directory.join(format!("{}.{kind}", self.name)))
    }

    fn mark(&self) -> String {
        format!("{MARK}{}", self.home.display())
    }

    fn files(&self, at: Option<Time>, words: &[&str]) -> [(PathBuf, String); 2] {
        let [service, timer] = self.paths();
        let mark = self.mark();
        let command: Vec<String> = words.iter().map(|word| unit_quoted(word)).collect();
        let command = command.join(" ");
        let name = &self.name;
        // A timer does not start a service that still runs.
        let (kind, time) = match at {
            Some(at) => ("oneshot", at.strftime("%H:%M:%S").to_string()),
            None => ("simple", "*:*:00".to_owned()),
        };
        [
            (
                service,
                format!(
                    "{mark}\n[Unit]\nDescription={name}\n\n\
                     [Service]\nType={kind}\nExecStart={command}\n"
                ),
            ),
            (
                timer,
                format!(
                    "{mark}\n[Unit]\nDescription={name}\n\n\
                     [Timer]\nOnCalendar=*-*-* {time}\nPersistent=true\n\n\
                     [Install]\nWantedBy=timers.target\n"
                ),
            ),
        ]
    }

    /// Fails if one of the files exists, and was not written by this command for this home.
    fn refuse_foreign(&self) -> Result<(), Error> {
        for path in self.paths() {
            let text = match fs::read_to_string(&path) {
                Err(cause) if cause.kind() == std::io::ErrorKind::NotFound => continue,
                read => read.map_err(|cause| Error::cannot_read(&path, &cause))?,
            };
            let first = text.lines().next().unwrap_or_default();
            // The old path of a moved home is a link to it.
            let is_own = |home: &str| fs::canonicalize(home).is_ok_and(|home| home == self.home);
            if first.strip_prefix(MARK).is_some_and(is_own) {
                continue;
            }
            let path = path.display();
            return Err(match first.strip_prefix(MARK) {
                Some(home) => {
                    Error::failed(format!("{path} belongs to another home")).with_hint(format!(
                        "its home is {}; choose another name for the plan, or pass `--cron`",
                        Printable(home)
                    ))
                }
                None => Error::failed(format!("{path} was not written by this program")).with_hint(
                    "rename or delete it, choose another name for the plan, or pass `--cron`",
                ),
            });
        }
        Ok(())
    }
}

/// Fails if replacing a unit with `new` would delete a line that the user has added.
fn refuse_edited(path: &Path, new: &str) -> Result<(), Error> {
    let old = fs::read_to_string(path).unwrap_or_default();
    let varies = |line: &str| {
        [
            MARK,
            "ExecStart=",
            "OnCalendar=",
            "Type=oneshot",
            "Type=simple",
        ]
        .iter()
        .any(|start| line.starts_with(start))
    };
    match old.lines().position(|line| !varies(line) && !new.lines().any(|kept| kept == line)) {
        None => Ok(()),
        Some(index) => Err(Error::failed(format!("cannot replace {}: line {} was edited", path.display(), index + 1))
            .with_hint("move your settings to a file of their own, with `systemctl --user edit`; nothing was changed")),
    }
}

/// Returns true if a systemd manager runs for this user.
fn has_systemd() -> bool {
    let mut command = Command::new("systemctl");
    command.args(["--user", "show-environment"]);
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success())
}

fn systemctl(arguments: &[&str]) -> Result<(), Error> {
    let command = format!("systemctl --user {}", arguments.join(" "));
    let output = Command::new("systemctl")
        .arg("--user")
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .map_err(|cause| Error::failed(format!("cannot run `{command}`")).with_cause(&cause))?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    let message = format!("`{command}` failed: {}", Printable(said.trim()));
    Err(Error::failed(message).with_hint("`--cron` prints a line for cron instead"))
}

fn cannot_write(path: &Path, cause: &std::io::Error) -> Error {
    Error::failed(format!("cannot write {}", path.display())).with_cause(cause)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_times_of_day() {
        for (text, expected) in [("03:15", "03:15"), ("3:05", "03:05"), ("23:59", "23:59")] {
            let time = parse_time(text).expect(text);
            assert_eq!(time.strftime("%H:%M").to_string(), expected);
        }
        for bad in ["24:00", "3", "03:60", "03:15:00", "+3:15", "", "noon"] {
            assert!(parse_time(bad).is_err(), "{bad}");
        }
    }
}
