//! Shows a short text on the desktop of the user.

use std::{
    io,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use crate::System;

const TIMEOUT: Duration = Duration::from_secs(45);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The text is in a variable, so that it is never read as code. The notice goes with its icon, which therefore stays for a while.
const POWERSHELL: &str = "$ErrorActionPreference = 'Stop'; Add-Type -AssemblyName System.Windows.Forms, System.Drawing; \
    $icon = New-Object System.Windows.Forms.NotifyIcon; $icon.Icon = [System.Drawing.SystemIcons]::Warning; $icon.Visible = $true; \
    $icon.ShowBalloonTip(20000, 'Souverain', $env:SOUVERAIN_NOTICE, 'Warning'); Start-Sleep 20; $icon.Dispose()";
const APPLESCRIPT: &str =
    "on run texts\ndisplay notification (item 1 of texts) with title \"Souverain\"\nend run";

/// Shows a notice. Fails if the program for that is missing or fails, as on a machine without a desktop.
pub fn show(text: &str) -> io::Result<()> {
    let mut command = command(System::CURRENT, text);
    let name = command.get_program().display().to_string();
    let started = (command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null()))
    .spawn();
    let mut child =
        started.map_err(|cause| io::Error::other(format!("cannot run {name}: {cause}")))?;
    let began = Instant::now();
    while child.try_wait()?.is_none() {
        if began.elapsed() > TIMEOUT {
            child.kill()?;
        }
        thread::sleep(POLL_INTERVAL);
    }
    match child.wait()? {
        status if status.success() => Ok(()),
        status => Err(io::Error::other(format!("{name} failed: {status}"))),
    }
}

fn command(system: System, text: &str) -> Command {
    let mut command = Command::new(match system {
        System::Linux => "notify-send",
        System::MacOs => "osascript",
        System::Windows => "powershell",
    });
    match system {
        System::Linux => {
            // It reads markup, and escapes with a backslash.
            let text = crate::timers::xml_text(text).replace('\\', "\\\\");
            command.args(["--urgency=critical", "--", "Souverain", &text])
        }
        System::MacOs => command.args(["-e", APPLESCRIPT, "--", text]),
        System::Windows => command
            .args(["-NoProfile", "-NonInteractive", "-Command", POWERSHELL])
            .env("SOUVERAIN_NOTICE", text),
    };
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_never_part_of_a_script_an_option_or_markup() {
        let text = r#"-e '; <b>"$(x)"</b> \n"#;
        let arguments = |system| {
            let command = command(system, text);
            Vec::from_iter(command.get_args().map(|one| one.display().to_string()))
        };
        assert_eq!(
            arguments(System::Linux)[1..],
            ["--", "Souverain", r#"-e '; &lt;b&gt;"$(x)"&lt;/b&gt; \\n"#]
        );
        assert_eq!(arguments(System::MacOs)[2..], ["--", text]);
        assert!(
            arguments(System::Windows)
                .iter()
                .all(|one| !one.contains("(x)"))
        );
        let windows = command(System::Windows, text);
        assert!(
            windows
                .get_envs()
                .any(|(_, value)| value == Some(text.as_ref()))
        );
    }
}
