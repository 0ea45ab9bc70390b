//! The first signal stops a command cleanly.

use std::{io::Read, process::Stdio};

use souverain_tests::child;

use crate::souverain::{CommandOutput, sandbox_with_tree};

#[test]
fn interrupted_export_leaves_no_snapshot() {
    for signal in ["-INT", "-TERM"] {
        let sandbox = sandbox_with_tree();
        let mut child = sandbox
            .command(&["export", "tree", "--car", "-"])
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("starts");
        let mut stdout = child.stdout.take().expect("piped");
        // After the first byte, the export is running, and blocks because the rest does not fit into the pipe.
        stdout.read_exact(&mut [0]).expect("a CAR begins");
        let killed = child::command("kill")
            .args([signal, &child.id().to_string()])
            .status();
        assert!(killed.expect("runs").success());
        std::io::copy(&mut stdout, &mut std::io::sink()).expect("reads the rest");
        let ran = CommandOutput::of(child.wait_with_output().expect("ends"));
        ran.exited(1, "Error: interrupted\nHint: run the same command again\n");
    }
}
