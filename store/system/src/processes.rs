//! Starts and stops other programs, and starts this one again.

use std::{io, process::Command};

/// True if the allocator is that of glibc, which variables of the environment tune.
pub const USES_GLIBC: bool = cfg!(all(target_os = "linux", target_env = "gnu"));
/// Path by which a process on Linux reaches its working directory, however long that one's path is.
pub const WORKING_DIRECTORY: &str = "/proc/self/cwd";

/// Way to end a process. Windows has only [`Ending::Kill`], and uses it for both.
#[derive(Clone, Copy, Debug)]
pub enum Ending {
    /// SIGTERM, which lets it stop cleanly.
    Request,
    Kill,
}

pub trait CommandExt {
    /// Starts the program in a group of its own. Ctrl-C does not reach it, and [`end_group`] also ends what it starts.
    fn in_own_group(&mut self) -> &mut Self;

    /// Starts the program as another user and group. It needs root, which Windows does not have.
    fn as_user(&mut self, user: u32, group: u32) -> &mut Self;
}

#[cfg(unix)]
impl CommandExt for Command {
    fn in_own_group(&mut self) -> &mut Self {
        std::os::unix::process::CommandExt::process_group(self, 0)
    }

    fn as_user(&mut self, user: u32, group: u32) -> &mut Self {
        use std::os::unix::process::CommandExt;
        self.uid(user).gid(group)
    }
}

#[cfg(windows)]
impl CommandExt for Command {
    fn in_own_group(&mut self) -> &mut Self {
        use windows_sys::Win32::System::Threading::CREATE_NEW_PROCESS_GROUP;
        std::os::windows::process::CommandExt::creation_flags(self, CREATE_NEW_PROCESS_GROUP)
    }

    fn as_user(&mut self, _user: u32, _group: u32) -> &mut Self {
        unreachable!("no user of Windows is root")
    }
}

/// Returns the shell of the system, about to run a line: `sh`, or `cmd` on Windows.
#[must_use]
pub fn shell(line: &str) -> Command {
    let mut shell = Command::new(if cfg!(windows) { "cmd" } else { "sh" });
    #[cfg(unix)]
    shell.args(["-c", line]);
    // It removes the outer quotes, and reads the rest as typed.
    #[cfg(windows)]
    std::os::windows::process::CommandExt::raw_arg(&mut shell, format!("/d /s /c \"{line}\""));
    shell
}

/// Ends a process. Fails if it has ended.
pub fn end(id: u32, ending: Ending) -> io::Result<()> {
    #[cfg(unix)]
    return signal(id, ending, rustix::process::kill_process);
    #[cfg(windows)]
    return taskkill(id, ending, &[]);
}

/// Ends a process that was started [in its own group](CommandExt::in_own_group), and all that it has started.
pub fn end_group(id: u32, ending: Ending) -> io::Result<()> {
    #[cfg(unix)]
    return signal(id, ending, rustix::process::kill_process_group);
    #[cfg(windows)]
    return taskkill(id, ending, &["/T"]);
}

#[cfg(unix)]
fn signal(
    id: u32,
    ending: Ending,
    send: fn(rustix::process::Pid, rustix::process::Signal) -> rustix::io::Result<()>,
) -> io::Result<()> {
    use rustix::process::{Pid, Signal};
    let pid = id.try_into().ok().and_then(Pid::from_raw);
    let signal = match ending {
        Ending::Request => Signal::TERM,
        Ending::Kill => Signal::KILL,
    };
    Ok(send(pid.ok_or(io::ErrorKind::InvalidInput)?, signal)?)
}

#[cfg(windows)]
fn taskkill(id: u32, _ending: Ending, options: &[&str]) -> io::Result<()> {
    let mut command = Command::new("taskkill");
    command.args(["/F", "/PID", &id.to_string()]).args(options);
    if command.output()?.status.success() {
        Ok(())
    } else {
        Err(io::ErrorKind::NotFound.into())
    }
}

/// Replaces this process by a program with the same name and arguments. Returns only if that fails, as it always does on Windows.
pub fn restart_as(command: &mut Command) -> io::Error {
    #[cfg(unix)]
    {
        use std::os::unix::process::CommandExt;
        let mut arguments = std::env::args_os();
        let Some(name) = arguments.next() else {
            return io::ErrorKind::InvalidInput.into();
        };
        command.arg0(name).args(arguments).exec()
    }
    #[cfg(windows)]
    {
        let _ = command;
        io::ErrorKind::Unsupported.into()
    }
}

/// Collects the children that have ended, after [`restart_as`] has lost their handles.
pub fn reap_children() {
    #[cfg(unix)]
    while let Ok(Some(_)) = rustix::process::wait(rustix::process::WaitOptions::NOHANG) {}
}

/// Returns the name of this machine, as its kernel has it. It is empty on other systems than Linux.
#[must_use]
pub fn host_name() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname");
    name.unwrap_or_default().trim().to_owned()
}
