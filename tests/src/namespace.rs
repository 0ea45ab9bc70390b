//! Namespaces for programs that choose their own addresses or paths.

use std::{
    env,
    path::Path,
    process::{Command, Stdio},
    thread,
};

use crate::{
    program::{CommandOutput, note},
    skip,
};

/// Variable that is set in the process that [`isolated`] starts.
const MARKER: &str = "SOUVERAIN_TEST_ISOLATED";

/// An ordinary user needs the capabilities of its user namespace only to start the loopback device.
const START_LOOPBACK: &str = r#"PATH=$PATH:/usr/sbin:/sbin ip link set lo up
exec setpriv --inh-caps=-all --ambient-caps=-all "$@""#;

const ENTER_EMPTY_ROOT: &str = r#"root=$1 folder=$2
shift 2
mount -t tmpfs -o mode=755 none "$root"
mkdir -p "$root/dev" "$root/proc" "$root/tmp" "$root/var/tmp" "$root$folder"
mount --bind "$folder" "$root$folder"
for program in "$1" /bin/true; do
    cp --parents "$program" $(ldd "$program" | grep -o '/[^ ]*') "$root"
done
touch "$root/dev/null"
mount --bind /dev/null "$root/dev/null"
mount -t proc -o ro proc "$root/proc"
exec unshare --root="$root" --wd="$folder" "$@""#;

/// Runs `test` in a network namespace that has only a loopback device. `install` runs first, with the usual network.
///
/// This call must be the whole body of the test, which runs again in a new process.
///
/// # Panics
///
/// If `test` fails, or if this user may not make the namespace. In that case, the message marks the test as skipped.
pub fn isolated<T>(install: impl FnOnce() -> T, test: impl FnOnce()) {
    if is_isolated() {
        return test();
    }
    let mut command = if rustix::process::geteuid().is_root() {
        skip::unshare("--net")
    } else {
        skip::unshare("--net --map-current-user --keep-caps")
    };
    install();
    let thread = thread::current();
    command
        .args(["sh", "-ec", START_LOOPBACK, "sh"])
        .arg(env::current_exe().expect("a running test has a path"))
        .args(["--exact", "--include-ignored", "--nocapture"])
        .arg(thread.name().expect("a test names its thread"))
        .env(MARKER, "1");
    let output = CommandOutput::run(&mut command);
    // The runner would count the lines of the standard output as another test.
    note(&output.stderr);
    assert!(
        output.code == Some(0) && output.stdout.contains(" 1 passed;"),
        "the test failed in its network namespace"
    );
}

/// Returns a copy of a command that sees no files but its working directory, and copies of its program, of `/bin/true` and of their
/// libraries. It has its own `/proc`, and its children end with it. `root` is an empty directory.
///
/// # Panics
///
/// If this user may not make the namespaces. The message marks the test as skipped.
#[must_use]
pub fn in_empty_root(command: &Command, root: &Path) -> Command {
    let variables = command.get_envs();
    let mut inside = skip::unshare("--map-root-user --pid --kill-child --mount-proc");
    inside
        .args(["sh", "-ec", ENTER_EMPTY_ROOT, "sh"])
        .arg(root)
        .arg(command.get_current_dir().expect("a working directory"))
        .arg(command.get_program())
        .args(command.get_args())
        .env_clear()
        .envs(variables.filter_map(|(name, value)| Some((name, value?))))
        .stdin(Stdio::null());
    inside
}

/// Returns true in a test that [`isolated`] runs.
pub(crate) fn is_isolated() -> bool {
    env::var_os(MARKER).is_some()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::{child, loopback::Trap};

    #[test]
    fn isolated_test_has_only_loopback() {
        let test = || {
            let mut list = child::command("ip");
            let devices = CommandOutput::run(list.args(["-brief", "link", "show", "up"])).stdout;
            let names = devices.lines().filter_map(|line| line.split(' ').next());
            assert_eq!(Vec::from_iter(names), ["lo"]);
            Trap::start().assert_unused();
        };
        isolated(|| (), test);
    }

    #[test]
    fn command_in_an_empty_root_reaches_only_its_directory() {
        let [root, own, other] = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
        let decoy = other.path().join("decoy");
        fs::write(&decoy, "as it was").expect("writes");
        let script = r#"echo x > file; echo x > "$0"; test ! -e "$0""#;
        let mut shell = child::command("/bin/sh");
        shell.args(["-c", script]).arg(&decoy).current_dir(&own);
        CommandOutput::run(&mut in_empty_root(&shell, root.path())).succeeded();
        assert!(own.path().join("file").exists());
        assert_eq!(fs::read(decoy).expect("reads"), b"as it was");
    }
}
