//! The terminal of the user, also if the standard streams lead elsewhere.

use std::{fs::File, io};

/// Keys that end typed input.
pub const END_OF_INPUT: &str = if cfg!(windows) {
    "Enter, Ctrl-Z and Enter"
} else {
    "Enter and Ctrl-D"
};

/// Hides the window that Windows opens for a program which no terminal has started.
pub fn hide_own_window() {
    #[cfg(windows)]
    crate::windows::console::hide_if_own();
}

/// Opens the terminal: first the file to read answers, then the one to write questions.
pub fn open() -> io::Result<(File, File)> {
    let open = |path| File::options().read(true).write(true).open(path);
    if cfg!(windows) {
        Ok((open("CONIN$")?, open("CONOUT$")?))
    } else {
        Ok((open("/dev/tty")?, open("/dev/tty")?))
    }
}
