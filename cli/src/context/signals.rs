//! Signal handling: the first signal stops the command cleanly, the second kills it.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

/// Time that a command has to stop after its supervisor has gone.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) use system::signals::{set_flags as install, stream as pipe};

/// Treats the end of standard input like a first signal. Sends the second one if the command does not stop in time.
pub(crate) fn stop_at_end_of_input(interrupted: &Arc<AtomicBool>, stop: &Arc<AtomicBool>) {
    let flags = [interrupted.clone(), stop.clone()];
    thread::spawn(move || {
        // An error ends the input too.
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        for flag in flags {
            flag.store(true, Ordering::SeqCst);
        }
        thread::sleep(STOP_TIMEOUT);
        system::signals::raise()
    });
}
