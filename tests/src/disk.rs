//! Small disks for tests of full and read-only disks, and of exFAT, in a private mount namespace.

use std::{
    ffi::OsStr,
    fs,
    io::{BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use crate::child;

/// Disk that is visible only to commands started with [`SmallDisk::on`].
#[derive(Debug)]
pub struct SmallDisk {
    holder: Child,
    place: PathBuf,
    as_root: bool,
}

impl SmallDisk {
    /// Mounts a tmpfs of `mib` MiB on a directory. If that is not permitted, prints a note and returns `None`.
    #[must_use]
    pub fn mount(place: &Path, mib: u64) -> Option<Self> {
        let script =
            r#"mount -t tmpfs -o "size=$1m,mode=700" none "$2" && echo mounted && read line"#;
        let mounted = ["-m", "-rm"]
            .into_iter()
            .find_map(|how| Self::hold(how, script, place, mib));
        if mounted.is_none() {
            crate::program::note(
                "NOT TESTED: this user may not mount a tmpfs, so no disk is full here",
            );
        }
        mounted
    }

    /// Mounts an image with exFAT on a directory, and keeps the image beside it. Needs root, loop devices and FUSE: without
    /// them, prints a note and returns `None`.
    #[must_use]
    pub fn mount_exfat(place: &Path, mib: u64) -> Option<Self> {
        crate::part::needs_more("exFAT");
        // The kernel frees a detached loop device when it is unmounted.
        let script = r#"truncate -s "$1M" "$2.img" && mkfs.exfat "$2.img" >&2 && loop=$(losetup --find --show "$2.img") || exit
            mount.exfat-fuse "$loop" "$2" >&2; status=$?; losetup --detach "$loop"
            [ $status = 0 ] && echo mounted && read line; umount --lazy "$2""#;
        for program in ["mkfs.exfat", "mount.exfat-fuse"] {
            let found = ["/usr/sbin", "/sbin"].map(|folder| Path::new(folder).join(program));
            assert!(found.iter().any(|path| path.exists()), "install {program}");
        }
        let mounted = Self::hold("-m", script, place, mib);
        if mounted.is_none() {
            crate::program::note("NOT TESTED: this user may not mount an exFAT image");
        }
        mounted
    }

    /// Runs a script that mounts the disk, in the namespaces that `how` names.
    fn hold(how: &str, script: &str, place: &Path, mib: u64) -> Option<Self> {
        let mut holder = child::command("unshare")
            .args([how, "sh", "-c", script, "sh", &mib.to_string()])
            .arg(place)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("unshare runs");
        let mut line = String::new();
        let stdout = holder.stdout.take().expect("is captured");
        BufReader::new(stdout).read_line(&mut line).expect("reads");
        let disk = Self {
            holder,
            place: place.to_owned(),
            as_root: how == "-m",
        };
        (line == "mounted\n").then_some(disk)
    }

    /// Resizes the disk to `mib` MiB.
    pub fn grow(&self, mib: u64) {
        self.remount(&format!("size={mib}m"));
    }

    /// Remounts the disk read-only.
    pub fn make_read_only(&self) {
        self.remount("ro");
    }

    fn remount(&self, option: &str) {
        let options = format!("remount,{option}");
        let mut mount = self.enter("mount");
        // The present options name a user who does not exist in a user namespace.
        mount.args(["--options-mode", "ignore", "-o", &options]);
        assert!(mount.arg(&self.place).status().expect("runs").success());
    }

    /// Mounts a directory at a second place, where only programs on this disk see it.
    pub fn bind(&self, directory: &Path, place: &Path) {
        let mut mount = self.enter("mount");
        let mounted = mount.arg("--bind").args([directory, place]).status();
        assert!(mounted.expect("runs").success());
    }

    /// Fills the disk completely, and returns the path of the file to delete to free the space.
    #[must_use]
    pub fn fill(&self) -> PathBuf {
        let filler = self.outside().join("filler");
        let mut file = fs::File::create(&filler).expect("creates");
        let mut step = 1 << 20;
        while step > 0 {
            match file.write(&vec![7; step]) {
                Ok(written) if written > 0 => {}
                _ => step /= 2,
            }
        }
        filler
    }

    /// Returns a copy of a command that runs in the mount namespace of the disk.
    #[must_use]
    pub fn on(&self, command: &Command) -> Command {
        let mut inside = self.enter(command.get_program());
        inside
            .args(command.get_args())
            .env_clear()
            .stdin(Stdio::null());
        for (name, value) in command.get_envs() {
            if let Some(value) = value {
                inside.env(name, value);
            }
        }
        inside
    }

    fn enter(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = child::command("nsenter");
        let pid = self.holder.id().to_string();
        command.args(["--mount", "--target", &pid]);
        if !self.as_root {
            command.args(["--preserve-credentials", "--user"]);
        }
        if let Some(parent) = self.place.parent() {
            command.arg(format!("--wdns={}", parent.display()));
        }
        command.arg("--").arg(program);
        command
    }

    /// Returns a path by which processes outside the namespace reach the disk.
    #[must_use]
    pub fn outside(&self) -> PathBuf {
        let below = self.place.strip_prefix("/").expect("an absolute path");
        PathBuf::from(format!("/proc/{}/root", self.holder.id())).join(below)
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // The shell exits at the end of its input, and the namespace goes away with it.
        drop(self.holder.stdin.take());
        let _ = self.holder.wait();
    }
}
