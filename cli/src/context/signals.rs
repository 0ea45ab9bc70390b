//! Signal handling: the first signal stops the command cleanly, the second kills it.

use std::{
    io,
    os::unix::net::UnixStream,
    sync::{Arc, atomic::AtomicBool},
};

use signal_hook::{
    consts::{SIGHUP, SIGINT, SIGTERM},
    flag, low_level,
};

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
