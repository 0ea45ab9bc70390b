//! Requests to stop: SIGINT, SIGTERM and SIGHUP, or Ctrl-C on Windows.

use std::{
    ffi::c_int,
    io,
    sync::{Arc, atomic::AtomicBool},
};

use signal_hook::{consts, flag, low_level};

use crate::sockets::{self, Stream};

#[cfg(unix)]
const STOP: [c_int; 3] = [consts::SIGINT, consts::SIGTERM, consts::SIGHUP];
#[cfg(windows)]
const STOP: [c_int; 2] = [consts::SIGINT, consts::SIGTERM];

/// Makes the first request set both flags, and the second one end the process. `stop` can also be set for other reasons.
pub fn set_flags(interrupted: &Arc<AtomicBool>, stop: &Arc<AtomicBool>) -> io::Result<()> {
    for signal in STOP {
        // The order matters: at the first signal, the flag must still be unset when this handler checks it.
        flag::register_conditional_default(signal, interrupted.clone())?;
        flag::register(signal, interrupted.clone())?;
        flag::register(signal, stop.clone())?;
    }
    Ok(())
}

/// Returns a stream that becomes readable at the first request.
#[cfg(unix)]
pub fn stream() -> io::Result<Stream> {
    let (read, write) = sockets::pair()?;
    for signal in STOP {
        low_level::pipe::register(signal, write.try_clone()?)?;
    }
    Ok(read)
}

/// Returns a stream that becomes readable at the first request.
#[cfg(windows)]
pub fn stream() -> io::Result<Stream> {
    use std::{io::Write, sync::atomic::Ordering, thread, time::Duration};
    let (read, mut write) = sockets::pair()?;
    let is_requested = Arc::<AtomicBool>::default();
    for signal in STOP {
        flag::register(signal, is_requested.clone())?;
    }
    thread::Builder::new().spawn(move || {
        while !is_requested.load(Ordering::SeqCst) {
            thread::sleep(Duration::from_millis(100));
        }
        write.write_all(&[0])
    })?;
    Ok(read)
}

/// Sends a request to this process.
pub fn raise() -> io::Result<()> {
    low_level::raise(consts::SIGTERM)
}

/// Ends the process without running any destructor or handler.
pub fn exit_at_once(code: u8) -> ! {
    low_level::exit(code.into())
}
