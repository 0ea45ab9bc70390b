//! `souverain completions`: the shells accept the scripts.

use std::{io::Write, process::Stdio};

use souverain_tests::child;

use crate::souverain::Sandbox;

#[test]
fn completions_contain_all_commands() {
    for shell in ["bash", "zsh", "fish"] {
        let script = Sandbox::empty().ok(&["completions", shell]);
        for verb in ["export", "recipients", "quickstart", "skip-damaged"] {
            assert!(script.contains(verb), "{shell}: {verb}");
        }
    }
}

#[test]
fn bash_completions_are_valid() {
    let script = Sandbox::empty().ok(&["completions", "bash"]);
    let mut bash = child::command("bash")
        .args(["--norc", "-n"])
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("bash is there");
    let mut stdin = bash.stdin.take().expect("piped");
    stdin.write_all(script.as_bytes()).expect("reads all");
    drop(stdin);
    let output = bash.wait_with_output().expect("ends");
    assert!(output.status.success(), "{output:?}");
    assert!(output.stderr.is_empty(), "{output:?}");
}
