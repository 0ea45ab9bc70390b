//! Commands that outlive the server.
//!
//! A command prints JSON to a locked file, and so holds the lock until it ends. A new server finds everything there: whether
//! the command runs, its process id, its progress and its result.

use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write},
    path::PathBuf,
    process::Command,
    thread,
};

use serde::Serialize;
use serde_json::Value;
use store::{Disk, private_file};
use system::{
    locks::{self, Access},
    processes::{self, CommandExt, Ending},
};

use crate::{
    Failure,
    error::{Result, at},
};

/// Maximum length of a line in bytes. Longer ones are skipped.
const LINE_SIZE_MAX: u64 = 1 << 20;
/// Number of bytes at the end of a file that hold its latest news.
const TAIL_SIZE: i64 = 4096;

/// Directory of a command that is running, has ended, or has not started.
pub(crate) struct Process(pub(crate) PathBuf);

impl Process {
    /// Replaces the directory by an empty one.
    pub(crate) fn prepare(&self) -> Result<()> {
        self.remove()?;
        Disk::default().create_dir(&self.0).map_err(at(&self.0))
    }

    pub(crate) fn remove(&self) -> Result<()> {
        match fs::remove_dir_all(&self.0) {
            Err(cause) if cause.kind() != io::ErrorKind::NotFound => Err(at(&self.0)(cause)),
            _ => Ok(()),
        }
    }

    /// Returns a file in the prepared directory with a message in JSON. Unlike a pipe, it outlives the server.
    pub(crate) fn input(&self, message: &impl Serialize) -> Result<File> {
        let write = || {
            let mut file = tempfile::tempfile_in(&self.0)?;
            file.write_all(&serde_json::to_vec(message)?)?;
            file.rewind().map(|()| file)
        };
        write().map_err(at(&self.0))
    }

    /// Starts the program as the job `id`, in a prepared directory.
    pub(crate) fn start(&self, mut command: Command, id: &str, arguments: &[String]) -> Result<()> {
        let create = |name| {
            private_file()
                .create_new(true)
                .open(self.0.join(name))
                .map_err(at(&self.0))
        };
        let (output, errors) = (create("stdout")?, create("stderr")?);
        for file in [&output, &errors] {
            locks::lock(file, Access::Exclusive)?;
        }
        // In a group of its own, the command does not get the Ctrl-C that stops the server.
        command
            .args(["--json", "--job", id])
            .args(arguments)
            .env("TMPDIR", &self.0)
            .in_own_group();
        let mut child = command
            .stdout(output)
            .stderr(errors)
            .spawn()
            .map_err(at(command.get_program().as_ref()))?;
        thread::spawn(move || child.wait());
        Ok(())
    }

    /// Returns false only if the command is certainly not running.
    pub(crate) fn is_running(&self) -> bool {
        self.is_locked("stdout")
    }

    /// Returns true while the commands of a plan run, which inherit only standard error.
    pub(crate) fn has_descendants(&self) -> bool {
        self.is_locked("stderr")
    }

    fn is_locked(&self, name: &str) -> bool {
        match File::open(self.0.join(name)) {
            Ok(output) => !locks::is_granted(&output, Access::Shared),
            Err(cause) => cause.kind() != io::ErrorKind::NotFound,
        }
    }

    /// Asks the command to stop. A second request ends it at once. Returns false if it has not printed its id yet.
    pub(crate) fn stop(&self) -> bool {
        self.pid()
            .is_some_and(|pid| processes::end(pid, Ending::Request).is_ok())
    }

    pub(crate) fn kill(&self) {
        // This fails only if the command has ended.
        self.pid()
            .map(|pid| processes::end_group(pid, Ending::Kill));
    }

    fn pid(&self) -> Option<u32> {
        let pid = self.objects().next()?["pid"].as_u64()?.try_into().ok()?;
        // After the end, another process can have the id.
        self.is_running().then_some(pid)
    }

    /// Returns the objects that the command has printed.
    pub(crate) fn objects(&self) -> impl Iterator<Item = Value> + use<> {
        let mut output = File::open(self.0.join("stdout")).ok().map(BufReader::new);
        let lines = std::iter::from_fn(move || {
            let mut line = Vec::new();
            output
                .as_mut()?
                .take(LINE_SIZE_MAX)
                .read_until(b'\n', &mut line)
                .ok()
                .filter(|len| *len > 0)
                .map(|_| line)
        });
        lines.filter_map(|line| serde_json::from_slice(&line).ok())
    }

    /// Returns the end of `stdout` or `stderr`.
    pub(crate) fn tail(&self, name: &str) -> String {
        let mut bytes = Vec::new();
        if let Ok(mut file) = File::open(self.0.join(name)) {
            // A shorter file is read from its start.
            let _ = file.seek(SeekFrom::End(-TAIL_SIZE));
            let _ = file.take(TAIL_SIZE.unsigned_abs()).read_to_end(&mut bytes);
        }
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

/// Converts an object of the type `error`.
pub(crate) fn failure(object: &Value) -> Option<Failure> {
    const CHARACTERS_MAX: usize = 2000;
    let parts = [&object["error"]]
        .into_iter()
        .chain(object["causes"].as_array()?);
    let error = parts
        .filter_map(Value::as_str)
        .collect::<Vec<_>>()
        .join(": ");
    let cut = |text: &str| text.chars().take(CHARACTERS_MAX).collect();
    (object["type"] == "error").then(|| Failure {
        error: cut(&error),
        hint: object["hint"].as_str().map(cut),
        code: object["code"].as_str().map(cut),
        retryable: object["retryable"].as_bool(),
    })
}
