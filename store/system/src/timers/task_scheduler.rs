//! Timers on Windows.

use std::{io, path::Path};

use super::{Timer, run, words, xml_text};

/// The task runs as the user while that user is logged in, so that it needs no password and can show a notice.
pub(super) fn text(timer: &Timer) -> io::Result<String> {
    let Timer { minute, mark, .. } = timer;
    let quoted = Vec::from_iter(timer.words.iter().map(|word| quoted(word)));
    let (program, arguments) = (&quoted[0], quoted[1..].join(" "));
    if [program, &arguments]
        .iter()
        .any(|text| text.matches('%').count() > 1)
    {
        return Err(io::Error::other(
            "the Task Scheduler would read the text between two `%` as a variable",
        ));
    }
    let program = xml_text(program);
    let arguments = xml_text(&arguments);
    Ok(format!(
        r#"<?xml version="1.0" encoding="UTF-16"?>
<!-- {mark} -->
<Task version="1.2" xmlns="http://schemas.microsoft.com/windows/2004/02/mit/task">
  <Triggers>
    <TimeTrigger>
      <StartBoundary>2020-01-01T00:{minute:02}:00</StartBoundary>
      <Repetition><Interval>PT1H</Interval></Repetition>
    </TimeTrigger>
  </Triggers>
  <Principals>
    <Principal id="User"><LogonType>InteractiveToken</LogonType></Principal>
  </Principals>
  <Settings>
    <MultipleInstancesPolicy>IgnoreNew</MultipleInstancesPolicy>
    <DisallowStartIfOnBatteries>false</DisallowStartIfOnBatteries>
    <StopIfGoingOnBatteries>false</StopIfGoingOnBatteries>
    <StartWhenAvailable>true</StartWhenAvailable>
  </Settings>
  <Actions Context="User">
    <Exec>
      <Command>{program}</Command>
      <Arguments>{arguments}</Arguments>
    </Exec>
  </Actions>
</Task>
"#
    ))
}

pub(super) fn start(name: &str, file: &Path) -> io::Result<()> {
    let file = file.display().to_string();
    run(&words(&[
        "schtasks", "/Create", "/TN", name, "/XML", &file, "/F",
    ]))
}

/// Succeeds also if the user has deleted the task.
pub(super) fn stop(name: &str) -> io::Result<()> {
    run(&words(&["schtasks", "/Delete", "/TN", name, "/F"])).or_else(|cause| {
        match run(&words(&["schtasks", "/Query", "/TN", name])) {
            Ok(()) => Err(cause),
            Err(_) => Ok(()),
        }
    })
}

/// Returns UTF-16 with its mark, the only encoding that `schtasks` always reads.
pub(super) fn encode(text: &str) -> Vec<u8> {
    let units = "\u{feff}".encode_utf16().chain(text.encode_utf16());
    units.flat_map(u16::to_le_bytes).collect()
}

pub(super) fn decode(bytes: &[u8]) -> String {
    let units = bytes.as_chunks().0.iter().copied().map(u16::from_le_bytes);
    String::from_utf16_lossy(&Vec::from_iter(units))
}

/// Quotes a path or a plain word. No path on Windows has a quotation mark.
fn quoted(word: &str) -> String {
    if word
        .chars()
        .all(|one| one.is_ascii_alphabetic() || one == '-')
    {
        return word.to_owned();
    }
    // Backslashes before the closing mark count in pairs.
    let last = &word[word.trim_end_matches('\\').len()..];
    format!("\"{word}{last}\"")
}
