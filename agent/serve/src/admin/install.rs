//! Writes a unit for systemd that runs the server.

use std::{ffi::OsStr, fs, io, path::PathBuf};

use operations::{Error, Session, text::unit_quoted};
use snapshot::disk::durable_file;
use system::{Status, access};

use super::options::ServerOptions;
use crate::service::LastStart;

/// Start of the first line of a unit. The hash of the other lines follows, so that edits are never overwritten.
const MARK: &str =
    "# Written by `souverain serve install`; `systemctl edit` adds settings. Checksum:";

#[derive(Clone, Debug, clap::Args)]
#[group(id = "install")]
pub struct Options {
    #[command(flatten)]
    pub server: ServerOptions,
    /// Let the service write below this directory, for CAR files and SQLite databases in WAL mode; can be repeated
    #[arg(long, value_name = "DIR")]
    pub writable: Vec<PathBuf>,
    /// Write the unit to this file
    #[arg(
        long,
        value_name = "FILE",
        default_value = "/etc/systemd/system/souverain.service"
    )]
    pub unit: PathBuf,
    /// Print the unit, and change nothing
    #[arg(long)]
    pub dry_run: bool,
}

/// Unit that is not written yet.
#[derive(Debug)]
pub struct Planned {
    pub path: PathBuf,
    pub text: String,
}

/// Checks the directories, and returns the unit.
pub fn prepare(session: &Session, options: &Options) -> Result<Planned, Error> {
    Ok(Planned {
        path: std::path::absolute(&options.unit)?,
        text: with_mark(&options.text(session)?),
    })
}

impl Planned {
    /// Writes the unit, unless its file has a text that this program did not write.
    pub fn apply(&self) -> Result<(), Error> {
        let Self { path, text } = self;
        match fs::read_to_string(path) {
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => {}
            Ok(old)
                if old
                    .split_once('\n')
                    .is_some_and(|(_, rest)| with_mark(rest) == old) => {}
            _ => {
                return Err(Error::failed(format!(
                    "{} was edited, or not written by this program",
                    path.display()
                ))
                .with_hint("rename it, or choose another file with `--unit`"));
            }
        }
        durable_file::replace(path, text.as_bytes())
            .and_then(|()| access::set_mode(path, 0o644))
            .map_err(|cause| {
                Error::failed(format!("cannot write {}", path.display()))
                    .with_cause(&cause)
                    .with_hint("run this command as root, with `--home DIR`")
            })
    }
}

impl Options {
    /// Writes nothing to the home, because root would own the new files.
    fn text(&self, session: &Session) -> Result<String, Error> {
        let resolve = |path: &PathBuf| {
            path.canonicalize()
                .map_err(|cause| Error::cannot_read(path, &cause))
        };
        let home = resolve(&session.home()?)?;
        let owner = Status::of(&home)?;
        if owner.user == 0 {
            session.warn(
"service-as-root",
                "the service will run as root, who owns the home, but cannot read the private files of other users; a user of its own is safer",
            )?;
        }
        let tenants = self
            .server
            .location
            .config(session)?
            .tenants
            .or(LastStart::read(&home)?.tenants);
        if let Some(directory) = tenants
            .as_ref()
            .filter(|path| !Status::of(path).is_ok_and(|found| found.user == owner.user))
        {
            let directory = directory.display();
            return Err(Error::failed(format!(
                "{directory} is missing, or has another owner than the home"
            ))
            .with_hint(format!(
                "run `install -d -m 700 -o {} {directory}`",
                owner.user
            )));
        }
        let writable = [&home]
            .into_iter()
            .chain(&tenants)
            .chain(&self.writable)
            .map(resolve)
            .collect::<Result<Vec<_>, _>>()?;
        let program = std::env::current_exe()?;
        if writable
            .iter()
            .chain([&program])
            .any(|path| path.starts_with("/var/tmp"))
        {
            session.warn(
                "service-files-hidden",
                "the service has its own /var/tmp, and will not find its files there",
            )?;
        }
        let command = [
            vec![program.into(), "--home".into(), home.into(), "serve".into()],
            self.server.arguments()?,
        ]
        .concat();
        // Only commands have variables.
        let (command, writable) = (quoted(&command)?, quoted(&writable)?.replace("$$", "$"));
        Ok(format!(
            "{}User={}\nGroup={}\nReadWritePaths={writable}\nExecStart={command}\n",
            include_str!("souverain.service"),
            owner.user,
            owner.group
        ))
    }
}

fn with_mark(text: &str) -> String {
    format!(
        "{MARK} {:.16}\n{text}",
        blake3::hash(text.as_bytes()).to_string()
    )
}

fn quoted(words: &[impl AsRef<OsStr>]) -> Result<String, Error> {
    let words = words.iter().map(|word| {
        word.as_ref()
            .to_str()
            .filter(|word| !word.contains(char::is_control))
            .map(unit_quoted)
    });
    Ok(words
        .collect::<Option<Vec<_>>>()
        .ok_or_else(|| Error::usage("a path cannot be in a unit: it is not plain UTF-8"))?
        .join(" "))
}
