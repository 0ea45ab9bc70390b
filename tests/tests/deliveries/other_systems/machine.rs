//! A tenant's machine with Windows under wine, or with an ARM processor under qemu.

use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox},
    tools::cross_build,
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Windows,
    Arm,
}

pub(super) struct Machine {
    pub(super) files: Sandbox,
    pub(super) kind: Kind,
    program: PathBuf,
}

impl Kind {
    pub(super) fn build(self) -> PathBuf {
        cross_build(match self {
            Self::Windows => "x86_64-pc-windows-gnu",
            Self::Arm => "aarch64-unknown-linux-gnu",
        })
    }
}

impl Machine {
    pub(super) fn new(kind: Kind) -> Self {
        let machine = Self {
            program: kind.build(),
            files: Sandbox::empty(),
            kind,
        };
        if kind == Kind::Windows {
            CommandOutput::run(cross().arg("wine").arg(machine.prefix())).succeeded();
            // Otherwise each command would start the services of Windows, and these would keep its output open.
            for (program, argument) in [("wineserver", "--persistent"), ("wine", "wineboot")] {
                let mut start = machine.start(program);
                let status = start
                    .arg(argument)
                    .stdout(Stdio::null())
                    .stderr(Stdio::null())
                    .status();
                assert!(status.expect("starts").success());
            }
        }
        machine
    }

    pub(super) fn prefix(&self) -> PathBuf {
        self.files.path("wine")
    }

    /// Returns the command for arguments that contain no spaces. Its home is the usual one of the system.
    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = match self.kind {
            Kind::Windows => self.start("wine"),
            Kind::Arm => self.start("qemu-aarch64"),
        };
        if self.kind == Kind::Arm {
            // A false clock is for the emulator.
            command.args(["-L", "/usr/aarch64-linux-gnu", "-U", "LD_PRELOAD"]);
        }
        command.arg(&self.program).args(line.split(' '));
        command
    }

    pub(super) fn run(&self, line: &str) -> CommandOutput {
        CommandOutput::run(&mut self.command(line))
    }

    pub(super) fn ok(&self, line: &str) -> String {
        self.run(line).succeeded().stdout
    }

    pub(super) fn start(&self, program: &str) -> Command {
        let mut command = child::command(program);
        command
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", self.files.path(""))
            .env("WINEPREFIX", self.prefix())
            .envs([("WINEDEBUG", "-all"), ("LANG", "C.UTF-8")])
            // Otherwise the program starts itself again, which only a kernel that knows the emulator can do.
            .env("MALLOC_ARENA_MAX", "1")
            .current_dir(self.files.path(""))
            .stdin(Stdio::null());
        command
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if self.kind == Kind::Windows {
            // It ends only the programs of this prefix.
            let _may_have_ended = self.start("wineserver").arg("--kill").output();
        }
    }
}

pub(super) fn cross() -> Command {
    child::command(Path::new(env!("CARGO_MANIFEST_DIR")).join("tools/cross"))
}
