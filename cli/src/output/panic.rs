//! Reports panics as bugs, with a short text and exit code 255.

use std::sync::atomic::{AtomicBool, Ordering};

use operations::Error;

use super::{error_report::report_error, ui::Ui};

static HAPPENED: AtomicBool = AtomicBool::new(false);

/// Reports the first panic of any thread as a bug, and remembers it for the exit code.
pub(crate) fn install_hook(ui: &Ui) {
    let ui = ui.clone();
    std::panic::set_hook(Box::new(move |panic| {
        if HAPPENED.swap(true, Ordering::SeqCst) {
            return;
        }
        let location = panic.location().map_or_else(
            || "an unknown location".to_owned(),
            |at| format!("{}:{}", at.file(), at.line()),
        );
        // Print only constant texts: a formatted one can contain secrets.
        let message = panic.payload().downcast_ref::<&'static str>();
        report_error(&ui, &Error::bug(&location, message.copied()));
    }));
}

/// Returns true if any thread has panicked.
pub(crate) fn has_happened() -> bool {
    HAPPENED.load(Ordering::SeqCst)
}
