//! Signal handling: the first signal stops the command cleanly, the second kills it.

use std::{
    io,
    os::unix::net::UnixStream,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use signal_hook::{
    consts::{SIGHUP, SIGINT, SIGTERM},
    flag, low_level,
};

/// Time that a command has to stop after its supervisor has gone.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);

/// Makes the first SIGINT, SIGTERM or SIGHUP set both flags. `stop` can also be set for other reasons.
pub(crate) fn install(interrupted: &Arc<AtomicBool>, stop: &Arc<AtomicBool>) -> io::Result<()> {
    for signal in [SIGINT, SIGTERM, SIGHUP] {
        // The order matters: at the first signal, the flag must still be unset when this handler checks it.
        flag::register_conditional_default(signal, interrupted.clone())?;
        flag::register(signal, interrupted.clone())?;
        flag::register(signal, stop.clone())?;
    }
    Ok(())
}

/// Returns a stream that becomes readable at the first signal.
pub(crate) fn pipe() -> io::Result<UnixStream> {
    let (read, write) = UnixStream::pair()?;
    for signal in [SIGINT, SIGTERM, SIGHUP] {
        low_level::pipe::register(signal, write.try_clone()?)?;
    }
    Ok(read)
}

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
        low_level::raise(SIGTERM)
    });
}
