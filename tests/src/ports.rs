//! Ports for servers that cannot choose a free one themselves.

use std::{
    net::{Ipv4Addr, TcpListener},
    sync::atomic::{AtomicU32, Ordering},
};

/// Returns a free port below the range that the kernel assigns, where no other test takes it while a server starts.
pub(crate) fn free() -> u16 {
    static TRIED: AtomicU32 = AtomicU32::new(0);
    let candidate = || {
        let number = std::process::id() % 1000 * 64 + TRIED.fetch_add(1, Ordering::Relaxed);
        u16::try_from(20_000 + number % 12_000).expect("below 32,000")
    };
    let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
    let free = std::iter::repeat_with(candidate).take(12_000).find(is_free);
    free.expect("a free port")
}
