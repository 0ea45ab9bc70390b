//! Timers of the user, which run a command each hour, and soon after the machine wakes if it has slept through one.
//!
//! Each system describes a timer in files of one folder. Nothing here depends on the target of the build, so that all three are tested everywhere.

mod launchd;
mod systemd;
mod task_scheduler;
#[cfg(test)]
mod tests;

use std::{
    fs,
    io::{self, Read, Seek, Write},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

pub use self::systemd::{lingers, quoted as unit_quoted};
use crate::{System, users};

/// A command, and when it runs.
#[derive(Clone, Debug)]
pub struct Timer {
    /// Has only letters, digits and `-`.
    pub name: String,
    /// The path of the program, and its arguments.
    pub words: Vec<String>,
    /// Minute of each hour.
    pub minute: u8,
    /// Becomes a comment in each file. Has nothing that XML would read, and no `--`.
    pub mark: String,
}

/// The program of a system that runs timers.
#[derive(Clone, Debug)]
pub struct Scheduler {
    system: System,
    folder: PathBuf,
}

impl Scheduler {
    /// Returns `None` if the variables do not name the folders of the user.
    #[must_use]
    pub fn of_user() -> Option<Self> {
        let system = System::CURRENT;
        let folder = match system {
            System::Linux => users::config_folder()?.join("systemd/user"),
            System::MacOs => users::home_folder()?.join("Library/LaunchAgents"),
            // The Task Scheduler keeps a copy. This one says whose timer it is.
            System::Windows => users::config_folder()?.join("souverain-timers"),
        };
        Some(Self { system, folder })
    }

    #[must_use]
    pub fn name(&self) -> &'static str {
        match self.system {
            System::Linux => "systemd",
            System::MacOs => "launchd",
            System::Windows => "the Task Scheduler",
        }
    }

    /// Returns false on Linux if no systemd runs for this user, as on many a NAS.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.system != System::Linux || run(&systemd::command(&["show-environment"])).is_ok()
    }

    /// Returns the paths and texts of the files of a timer. Fails if this system would misread its command.
    pub fn files(&self, timer: &Timer) -> io::Result<Vec<(PathBuf, String)>> {
        if timer.words.concat().contains(char::is_control) {
            return Err(io::Error::other("a path has a control character"));
        }
        let texts = match self.system {
            System::Linux => Vec::from(systemd::texts(timer)),
            System::MacOs => vec![launchd::text(timer)],
            System::Windows => vec![task_scheduler::text(timer)?],
        };
        Ok(self.paths(&timer.name).into_iter().zip(texts).collect())
    }

    /// Writes a timer, replaces one with its name, and starts it. A new timer that cannot be started leaves no file.
    pub fn install(&self, timer: &Timer) -> io::Result<()> {
        let files = self.files(timer)?;
        let is_new = files.iter().all(|(path, _)| !path.exists());
        fs::create_dir_all(&self.folder)?;
        let installed = (files
            .iter()
            .try_for_each(|(path, text)| self.write(path, text)))
        .and_then(|()| self.start(&timer.name));
        if installed.is_err() && is_new {
            let _first_error_counts = self.delete_files(&timer.name);
        }
        installed
    }

    /// Stops a timer, and deletes its files.
    pub fn remove(&self, name: &str) -> io::Result<()> {
        match self.system {
            System::Linux => run(&systemd::command(&[
                "disable",
                "--now",
                &format!("{name}.timer"),
            ]))?,
            System::MacOs => launchd::stop(name)?,
            System::Windows => task_scheduler::stop(name)?,
        }
        self.delete_files(name)?;
        match self.system {
            System::Linux => run(&systemd::command(&["daemon-reload"])),
            _ => Ok(()),
        }
    }

    /// Returns the name and the text of the first file of each timer whose name begins with `prefix`.
    pub fn list(&self, prefix: &str) -> io::Result<Vec<(String, String)>> {
        let entries = match self.folder.read_dir() {
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let mut found = Vec::new();
        for entry in entries {
            let path = entry?.path();
            let name = path.file_stem().unwrap_or_default().display().to_string();
            if name.starts_with(prefix) && self.paths(&name)[0] == path {
                found.push((name, self.read(&path)?));
            }
        }
        found.sort_unstable();
        Ok(found)
    }

    #[must_use]
    pub fn paths(&self, name: &str) -> Vec<PathBuf> {
        let extensions: &[&str] = match self.system {
            System::Linux => &["service", "timer"],
            System::MacOs => &["plist"],
            System::Windows => &["xml"],
        };
        let path = |extension| self.folder.join(format!("{name}.{extension}"));
        extensions.iter().map(path).collect()
    }

    fn start(&self, name: &str) -> io::Result<()> {
        let path = &self.paths(name)[0];
        match self.system {
            System::Linux => {
                run(&systemd::command(&["daemon-reload"]))?;
                run(&systemd::command(&[
                    "enable",
                    "--now",
                    &format!("{name}.timer"),
                ]))
            }
            System::MacOs => launchd::start(name, path),
            System::Windows => task_scheduler::start(name, path),
        }
    }

    fn write(&self, path: &Path, text: &str) -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(&self.folder)?;
        let bytes = match self.system {
            System::Windows => task_scheduler::encode(text),
            _ => text.into(),
        };
        file.write_all(&bytes)?;
        file.as_file().sync_all()?;
        crate::files::persist(file.into_temp_path(), path)
    }

    fn read(&self, path: &Path) -> io::Result<String> {
        let bytes = fs::read(path)?;
        Ok(match self.system {
            System::Windows => task_scheduler::decode(&bytes),
            _ => String::from_utf8_lossy(&bytes).into(),
        })
    }

    /// Deletes the first file last, by which a timer is found.
    fn delete_files(&self, name: &str) -> io::Result<()> {
        let paths = self.paths(name).into_iter().rev();
        paths
            .filter(|path| path.exists())
            .try_for_each(fs::remove_file)
    }
}

/// Runs a program. Its error has the command, and what the program has said.
fn run(words: &[String]) -> io::Result<()> {
    let line = words.join(" ");
    // A pipe would stay open in a service that the program starts.
    let mut errors = tempfile::tempfile()?;
    let mut command = Command::new(&words[0]);
    command
        .args(&words[1..])
        .stdin(Stdio::null())
        .stdout(Stdio::null());
    let status = command.stderr(errors.try_clone()?).status();
    if status
        .map_err(|cause| io::Error::other(format!("cannot run `{line}`: {cause}")))?
        .success()
    {
        return Ok(());
    }
    let mut said = Vec::new();
    errors
        .rewind()
        .and_then(|()| errors.read_to_end(&mut said))?;
    let said = String::from_utf8_lossy(&said);
    Err(io::Error::other(format!(
        "`{line}` failed: {}",
        said.trim()
    )))
}

fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

pub(crate) fn xml_text(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
}
