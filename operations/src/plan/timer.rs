//! `souverain plan timer`: runs a plan every day, with systemd or cron.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use jiff::civil::Time;
use operations::{Error, text::Printable};
use serde::Serialize;
use snapshot::disk::durable_file;

use crate::context::Context;

/// First line of the files that this command writes, before the home. It never changes other files.
const MARK: &str = "# Written by `souverain plan timer` for the home ";

/// Run a plan every day
///
/// Installs a timer of systemd for the current user. After the machine was off at that time, the timer runs the plan as soon as
/// possible. Without systemd, or with --cron, prints a line for `crontab -e`.
#[derive(Debug, clap::Args)]
pub(crate) struct TimerArgs {
    /// Name of the plan
    #[arg(value_name = "NAME")]
    name: String,
    /// Time of day in the time zone of the system, such as 03:15
    #[arg(long, value_name = "HH:MM", value_parser = parse_time, required_unless_present = "remove")]
    at: Option<Time>,
    /// Print a line for cron instead of installing a timer
    #[arg(long)]
    cron: bool,
    /// Print the files of the timer, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Stop and delete the timer of the plan
    #[arg(long, conflicts_with_all = ["at", "cron"])]
    remove: bool,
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

#[derive(Serialize)]
struct Installed<'a> {
    plan: &'a str,
    files: Vec<String>,
    /// Line for cron, if no files were written.
    cron: Option<&'a str>,
}

/// Files of a timer.
struct Units {
    home: PathBuf,
    /// Name without extension.
    name: String,
    directory: PathBuf,
}

impl TimerArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let home = fs::canonicalize(home.path())
            .map_err(|cause| Error::cannot_read(home.path(), &cause))?;
        let units = Units {
            name: format!("souverain-{}", self.name),
            directory: unit_directory()?,
            home,
        };
        if self.remove {
            return self.remove(context, &units);
        }
        let plan = super::find(&units.home, &self.name)?;
        let at = self.at.expect("the argument parser requires it");
        let program = env::current_exe()
            .map_err(|cause| Error::failed("cannot find this program").with_cause(&cause))?;
        let words = [
            &program,
            Path::new("--home"),
            &units.home,
            Path::new("run"),
            Path::new(&plan.name),
        ];
        let words: Option<Vec<&str>> = words.iter().map(|word| word.to_str()).collect();
        let Some(words) = words.filter(|words| !words.concat().contains(char::is_control)) else {
            return Err(Error::failed(
                "the path of the home or of this program cannot be in a timer: it is not plain UTF-8",
            ));
        };
        if self.cron || (!self.dry_run && !has_systemd()) {
            return self.print_cron_line(context, at, &words);
        }
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        if !self.name.bytes().all(is_allowed) {
            return Err(Error::failed(format!(
                "systemd accepts no timer with the name {}",
                Printable(&self.name)
            ))
            .with_hint("name the plan with letters, digits, `-` and `_`, or pass `--cron`"));
        }
        let files = units.files(at, &words);
        if self.dry_run {
            for (path, text) in &files {
                context
                    .ui
                    .print_raw(format!("# {}\n{text}\n", path.display()).as_bytes())?;
            }
            context.note("nothing was changed");
            return Ok(());
        }
        units.refuse_foreign()?;
        files
            .iter()
            .try_for_each(|(path, text)| refuse_edited(path, text))?;
        fs::create_dir_all(&units.directory)
            .map_err(|cause| cannot_write(&units.directory, &cause))?;
        for (path, text) in &files {
            durable_file::replace(path, text.as_bytes())
                .map_err(|cause| cannot_write(path, &cause))?;
        }
        systemctl(&["daemon-reload"])?;
        systemctl(&["enable", "--now", &units.timer()])?;
        let installed = Installed {
            plan: &self.name,
            files: files
                .iter()
                .map(|(path, _)| path.display().to_string())
                .collect(),
            cron: None,
        };
        let text = format!(
            "{} runs every day at {}",
            units.timer(),
            at.strftime("%H:%M")
        );
        context.ui.print_result("timer", &installed, text)?;
        if !lingers() {
            context.note(
                "the timer runs only while you are logged in; `loginctl enable-linger` lets it run at any time",
            );
        }
        Ok(())
    }

    fn print_cron_line(&self, context: &Context, at: Time, words: &[&str]) -> Result<(), Error> {
        let words: Vec<String> = words.iter().map(|word| shell_quoted(word)).collect();
        // Cron treats `%` as the end of the command, even in quotes. It mails what is left of the output: warnings and errors.
        let command = words.join(" ").replace('%', "\\%");
        let line = format!(
            "{} {} * * * {command} -q >/dev/null",
            at.minute(),
            at.hour()
        );
        let printed = Installed {
            plan: &self.name,
            files: Vec::new(),
            cron: Some(&line),
        };
        context.ui.print_result("timer", &printed, &line)?;
        context.note("add this line with `crontab -e`; nothing was changed");
        Ok(())
    }

    fn remove(&self, context: &Context, units: &Units) -> Result<(), Error> {
        let paths = units.paths();
        if !paths.iter().any(|path| path.exists()) {
            let message = format!("the plan {} has no timer", Printable(&self.name));
            return Err(Error::failed(message).with_hint(format!(
                "there is no {}; `crontab -e` edits the lines of cron",
                paths[1].display()
            )));
        }
        units.refuse_foreign()?;
        if !self.dry_run {
            systemctl(&["disable", "--now", &units.timer()])?;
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
        let removed = Installed {
            plan: &self.name,
            files: paths
                .iter()
                .map(|path| path.display().to_string())
                .collect(),
            cron: None,
        };
        let text = match self.dry_run {
            true => format!("would remove {}", units.timer()),
            false => format!("removed {}", units.timer()),
        };
        context.ui.print_result("timer_removed", &removed, text)
    }
}

impl Units {
    fn timer(&self) -> String {
        format!("{}.timer", self.name)
    }

    fn paths(&self) -> [PathBuf; 2] {
        ["service", "timer"].map(|kind| self.directory.join(format!("{}.{kind}", self.name)))
    }

    fn mark(&self) -> String {
        format!("{MARK}{}", self.home.display())
    }

    fn files(&self, at: Time, words: &[&str]) -> [(PathBuf, String); 2] {
        let [service, timer] = self.paths();
        let mark = self.mark();
        let command: Vec<String> = words.iter().map(|word| unit_quoted(word)).collect();
        let command = command.join(" ");
        let name = &self.name;
        [
            (
                service,
                format!(
                    "{mark}\n[Unit]\nDescription={name}\n\n\
                     [Service]\nType=oneshot\nExecStart={command}\n"
                ),
            ),
            (
                timer,
                format!(
                    "{mark}\n[Unit]\nDescription={name}\n\n\
                     [Timer]\nOnCalendar=*-*-* {}\nPersistent=true\n\n\
                     [Install]\nWantedBy=timers.target\n",
                    at.strftime("%H:%M:%S")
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
        [MARK, "ExecStart=", "OnCalendar="]
            .iter()
            .any(|start| line.starts_with(start))
    };
    match old.lines().position(|line| !varies(line) && !new.lines().any(|kept| kept == line)) {
        None => Ok(()),
        Some(index) => Err(Error::failed(format!("cannot replace {}: line {} was edited", path.display(), index + 1))
            .with_hint("move your settings to a file of their own, with `systemctl --user edit`; nothing was changed")),
    }
}

/// Returns the directory for units of the current user.
fn unit_directory() -> Result<PathBuf, Error> {
    let absolute = |name| {
        env::var_os(name)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    };
    let config = absolute("XDG_CONFIG_HOME").or_else(|| Some(absolute("HOME")?.join(".config")));
    let config = config.ok_or_else(|| {
        Error::usage("cannot find the directory for timers: HOME is not set")
            .with_hint("set HOME, or pass `--cron`")
    })?;
    Ok(config.join("systemd/user"))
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

/// Returns true if systemd starts the timers of this user without a login.
fn lingers() -> bool {
    let user = env::var_os("USER").or_else(|| env::var_os("LOGNAME"));
    user.is_some_and(|user| Path::new("/var/lib/systemd/linger").join(user).exists())
}

/// Quotes a word for `ExecStart=`, where `%` begins a specifier and `$` a variable.
pub(in crate::commands) fn unit_quoted(word: &str) -> String {
    let escaped = word.replace('\\', "\\\\").replace('"', "\\\"");
    let escaped = escaped.replace('%', "%%").replace('$', "$$");
    match escaped == word && !word.contains([' ', '\'', ';']) {
        true => escaped,
        false => format!("\"{escaped}\""),
    }
}

pub(in crate::commands) fn shell_quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "/._-+,:@".contains(c);
    match !word.is_empty() && word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', "'\\''")),
    }
}

fn cannot_write(path: &Path, cause: &std::io::Error) -> Error {
    Error::failed(format!("cannot write {}", path.display())).with_cause(cause)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_paths_for_systemd_and_the_shell() {
        assert_eq!(unit_quoted("/a/b"), "/a/b");
        assert_eq!(unit_quoted("/a b/50%\"$x"), "\"/a b/50%%\\\"$$x\"");
        assert_eq!(shell_quoted("/a/b"), "/a/b");
        assert_eq!(shell_quoted("/it's"), "'/it'\\''s'");
    }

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
