//! The window of the console.

#![expect(unsafe_code, reason = "calls functions of Windows")]

use windows_sys::Win32::{
    System::Console::{GetConsoleProcessList, GetConsoleWindow},
    UI::WindowsAndMessaging::{SW_HIDE, ShowWindow},
};

/// Hides the window, unless another process uses it too, such as a shell.
pub(crate) fn hide_if_own() {
    let mut processes = [0; 2];
    // SAFETY: the list has room for two numbers, and a window that does not exist is ignored.
    unsafe {
        if GetConsoleProcessList(processes.as_mut_ptr(), 2) == 1 {
            ShowWindow(GetConsoleWindow(), SW_HIDE);
        }
    }
}
