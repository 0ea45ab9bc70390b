//! Timers on macOS.

use std::{io, path::Path};

use super::{Timer, run, words, xml_text};
use crate::users;

/// launchd makes up for a time of the calendar after sleep. After the machine was off, the run at the login does.
pub(super) fn text(timer: &Timer) -> String {
    let Timer {
        name, minute, mark, ..
    } = timer;
    let element = |word: &String| format!("    <string>{}</string>\n", xml_text(word));
    let arguments = String::from_iter(timer.words.iter().map(element));
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<!-- {mark} -->
<plist version="1.0">
<dict>
  <key>Label</key><string>{name}</string>
  <key>ProgramArguments</key>
  <array>
{arguments}  </array>
  <key>StartCalendarInterval</key><dict><key>Minute</key><integer>{minute}</integer></dict>
  <key>RunAtLoad</key><true/>
</dict>
</plist>
"#
    )
}

pub(super) fn start(name: &str, file: &Path) -> io::Result<()> {
    stop(name)?;
    let file = file.display().to_string();
    run(&words(&["launchctl", "bootstrap", &domain(), &file]))
}

/// Does nothing unless the timer is loaded.
pub(super) fn stop(name: &str) -> io::Result<()> {
    let service = format!("{}/{name}", domain());
    match run(&words(&["launchctl", "print", &service])) {
        Ok(()) => run(&words(&["launchctl", "bootout", &service])),
        Err(_) => Ok(()),
    }
}

fn domain() -> String {
    format!("gui/{}", users::id())
}
