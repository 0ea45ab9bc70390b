//! Service files of libpq: sections such as `[shop]`, with a `key=value` on each line.

use std::{
    fs::File,
    io::{ErrorKind, Read},
    path::{Path, PathBuf},
};

use zeroize::Zeroizing;

use super::{Environment, Parameters};
use crate::postgres::failure::Failure;

/// Maximum size of a service file in bytes.
const SIZE_MAX: u64 = 1 << 20;
/// Directories in which distributions keep `pg_service.conf`.
const SYSTEM_DIRECTORIES: [&str; 3] = ["/etc/postgresql-common", "/etc/sysconfig/pgsql", "/etc"];

/// Returns the parameters of a service, from the file of the user or else from that of the system.
pub(super) fn find(name: &str, variable: Environment<'_>) -> Result<Parameters, Failure> {
    let named = variable("PGSERVICEFILE").map(PathBuf::from);
    let in_home = || variable("HOME").map(|home| Path::new(&home).join(".pg_service.conf"));
    let directories = match variable("PGSYSCONFDIR") {
        Some(directory) => vec![directory],
        // On Windows, `/etc` is not absolute, and any user can create it.
        None => (SYSTEM_DIRECTORIES.into_iter().map(str::to_owned))
            .filter(|path| Path::new(path).is_absolute())
            .collect(),
    };
    let of_system = directories
        .iter()
        .map(|directory| Path::new(directory).join("pg_service.conf"));
    for path in named.clone().or_else(in_home).into_iter().chain(of_system) {
        let mut bytes = Zeroizing::new(Vec::new());
        let read = File::open(&path).and_then(|file| file.take(SIZE_MAX).read_to_end(&mut bytes));
        let what = format!("cannot read the service file {}", path.display());
        match read {
            Ok(_) => {}
            Err(cause) if cause.kind() == ErrorKind::NotFound && named.as_ref() != Some(&path) => {
                continue;
            }
            Err(cause) => {
                let hint = "check the file, or name another one in PGSERVICEFILE";
                return Err(Failure::new(format!("{what}: {cause}"), hint));
            }
        }
        // As in libpq, a comment can be in any encoding.
        let bytes = protocol::text::decode_unless_binary(&bytes);
        let text = Zeroizing::new(String::from_utf8_lossy(&bytes).into_owned());
        if let Some(found) = section(&text, name).map_err(|failure| failure.within(&what))? {
            return Ok(found);
        }
    }
    Err(Failure::new(
        format!("no service file defines the service {name:?}"),
        "add it to ~/.pg_service.conf or to the file in PGSERVICEFILE, or correct `service=` or PGSERVICE",
    ))
}

/// Returns the parameters in the section of a service. The first value of a parameter counts.
pub(super) fn section(text: &str, name: &str) -> Result<Option<Parameters>, Failure> {
    let lines = text.lines().map(protocol::text::trim);
    let mut lines = (1..).zip(lines);
    let title = format!("[{name}]");
    if !lines.any(|(_, line)| line.starts_with(&title)) {
        return Ok(None);
    }
    let lines = lines.take_while(|(_, line)| !line.starts_with('['));
    let lines: Vec<_> = lines.collect();
    let mut found = Parameters::default();
    for (number, line) in lines.into_iter().rev() {
        let set = match line.split_once('=') {
            _ if line.is_empty() || line.starts_with('#') => Ok(()),
            Some((key, value)) if key != "service" => found.set(key, value.to_owned()),
            _ => Err(Failure::new(
                "it is not a parameter",
                "write KEY=VALUE, without spaces around `=`; a service cannot name another one",
            )),
        };
        set.map_err(|failure| failure.within(&format!("line {number}")))?;
    }
    Ok(Some(found))
}
