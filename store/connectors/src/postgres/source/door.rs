//! The place at which only `pg_dump` reaches [its relay](super::relay).

use std::{
    io::{self, ErrorKind, Read, Write},
    net::{Ipv4Addr, TcpListener, TcpStream},
    process::Command,
    time::Duration,
};

use data_encoding::HEXLOWER;
use system::{
    access, processes,
    sockets::{self, waiting::is_readable},
};
use tempfile::TempDir;

use crate::postgres::{client::message::frame, failure::Failure};

const SOCKET: &str = ".s.PGSQL.5432";
/// Maximum length of the path of a socket.
const PATH_LEN_MAX: usize = 107;
/// Maximum size of a message of the login.
const LOGIN_SIZE_MAX: usize = 4 << 10;
/// Time for which a silent client of a port holds up the others.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) trait Connection: Read + Write {}

impl<T: Read + Write> Connection for T {}

pub(super) struct Door {
    kind: Kind,
    directory: TempDir,
}

enum Kind {
    /// A socket in the private directory.
    Socket(sockets::Listener),
    /// A port of the loopback address, which other users reach too.
    Port {
        listener: TcpListener,
        password: String,
    },
}

impl Door {
    pub(super) fn open() -> Result<Self, Failure> {
        Self::listen(sockets::SERVE_OTHER_PROGRAMS).map_err(|error| {
            let directory = std::env::temp_dir();
            Failure::new(
                format!(
                    "cannot create a socket for pg_dump in {}: {error}",
                    directory.display()
                ),
                "set TMPDIR to a writable directory on a local file system",
            )
        })
    }

    fn listen(has_sockets: bool) -> io::Result<Self> {
        let parent = std::path::absolute(std::env::temp_dir())?;
        let directory = access::private_temporary_directory(".tmp", &parent)?;
        let kind = if has_sockets {
            Kind::Socket(sockets::Address::new(directory.path(), SOCKET)?.bind()?)
        } else {
            let mut secret = [0; 16];
            getrandom::fill(&mut secret).map_err(|error| io::Error::other(error.to_string()))?;
            Kind::Port {
                listener: TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?,
                password: HEXLOWER.encode(&secret),
            }
        };
        Ok(Self { kind, directory })
    }

    /// Makes a command connect here. It must have no other `PG…` variables.
    pub(super) fn direct(&self, command: &mut Command) -> io::Result<()> {
        let path = self.directory.path();
        command
            .envs([
                ("PGPORT", "5432"),
                ("PGUSER", "export"),
                ("PGDATABASE", "export"),
            ])
            .env("PGPASSFILE", path.join("none"));
        // For libpq, a comma separates hosts.
        let is_deep = path.join(SOCKET).as_os_str().len() > PATH_LEN_MAX
            || path.to_string_lossy().contains(',');
        match &self.kind {
            Kind::Socket(_) if is_deep => command
                .current_dir(path)
                .env("PGHOST", processes::WORKING_DIRECTORY),
            Kind::Socket(_) => command.env("PGHOST", path),
            Kind::Port { listener, password } => command
                .envs([
                    ("PGHOST", "127.0.0.1"),
                    ("PGPASSWORD", password),
                    ("PGSSLMODE", "disable"),
                    ("PGGSSENCMODE", "disable"),
                ])
                .env("PGPORT", listener.local_addr()?.port().to_string()),
        };
        Ok(())
    }

    /// Waits for a moment. Returns the connection of the program, if it has come and waits for the end of its login.
    pub(super) fn admit(&self) -> io::Result<Option<Box<dyn Connection>>> {
        Ok(match &self.kind {
            Kind::Socket(listener) if is_readable(listener, POLL_INTERVAL) => {
                let mut program = listener.accept()?;
                let has_begun = read_body(&mut program, LOGIN_SIZE_MAX).is_ok();
                has_begun.then(|| Box::new(program) as _)
            }
            Kind::Port { listener, password } if is_readable(listener, POLL_INTERVAL) => {
                let (mut program, _) = listener.accept()?;
                let knows_it = ask_for(password, &mut program).unwrap_or(false);
                knows_it.then(|| Box::new(program) as _)
            }
            _ => None,
        })
    }
}

/// Returns true if a new client knows a password.
fn ask_for(password: &str, program: &mut TcpStream) -> io::Result<bool> {
    const CLEAR_TEXT: u32 = 3;
    program.set_nodelay(true)?;
    program.set_read_timeout(Some(LOGIN_TIMEOUT))?;
    read_body(program, LOGIN_SIZE_MAX)?;
    let mut question = Vec::new();
    frame(b'R', &[&CLEAR_TEXT.to_be_bytes()], &mut question);
    program.write_all(&question)?;
    let answer = read_text(program, b'p', LOGIN_SIZE_MAX)?;
    program.set_read_timeout(None)?;
    // Hashes are compared in constant time.
    Ok(answer.is_some_and(|answer| blake3::hash(&answer) == blake3::hash(password.as_bytes())))
}

/// Reads a message that has one text. Returns `None` for a message of another kind.
pub(super) fn read_text(
    program: &mut dyn Connection,
    wanted: u8,
    size_max: usize,
) -> io::Result<Option<Vec<u8>>> {
    let mut kind = [0];
    program.read_exact(&mut kind)?;
    let mut text = read_body(program, size_max)?;
    Ok((kind == [wanted] && text.pop() == Some(0)).then_some(text))
}

fn read_body(program: &mut dyn Connection, size_max: usize) -> io::Result<Vec<u8>> {
    let mut size = [0; 4];
    program.read_exact(&mut size)?;
    let len = (u32::from_be_bytes(size) as usize).checked_sub(size.len());
    let len = len.filter(|len| *len <= size_max);
    let mut body = vec![0; len.ok_or(ErrorKind::InvalidData)?];
    program.read_exact(&mut body).map(|()| body)
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    /// Logs in with the real `pg_dump`, and returns true if it is admitted.
    fn is_admitted(door: &Door, password: Option<&str>) -> bool {
        let mut command = Command::new("pg_dump");
        command
            .env_clear()
            .envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        door.direct(command.arg("--no-password")).expect("is open");
        command.envs(password.map(|password| ("PGPASSWORD", password)));
        thread::scope(|scope| {
            let program = scope.spawn(|| command.output().expect("starts"));
            while !program.is_finished() {
                if door.admit().expect("accepts").is_some() {
                    return true;
                }
            }
            false
        })
    }

    #[test]
    fn port_admits_only_the_program_with_its_password() {
        let door = Door::listen(false).expect("listens");
        assert!(!is_admitted(&door, Some("guessed")));
        assert!(!is_admitted(&door, Some("")));
        assert!(is_admitted(&door, None));
    }
}
