//! Limits of `ulimit`. Windows has none.

#[cfg(unix)]
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Returns the limit of `ulimit -v` in bytes.
#[must_use]
pub fn address_space() -> Option<u64> {
    #[cfg(unix)]
    return getrlimit(Resource::As).current;
    #[cfg(windows)]
    return None;
}

/// Returns the limit of `ulimit -d` in bytes.
#[must_use]
pub fn data_size() -> Option<u64> {
    #[cfg(unix)]
    return getrlimit(Resource::Data).current;
    #[cfg(windows)]
    return None;
}

/// Raises the soft limit of file descriptors to `wanted`, as far as the hard limit allows. Returns how many of them the process may have.
#[must_use]
pub fn allow_descriptors(wanted: u64) -> u64 {
    #[cfg(unix)]
    {
        let limit = getrlimit(Resource::Nofile);
        let possible = limit.maximum.unwrap_or(wanted).min(wanted);
        let allowed = limit.current.unwrap_or(wanted).min(wanted);
        let current = Some(possible);
        if allowed < possible && setrlimit(Resource::Nofile, Rlimit { current, ..limit }).is_ok() {
            return possible;
        }
        allowed
    }
    #[cfg(windows)]
    return wanted;
}

/// Returns the number of open file descriptors, if the system lists them.
#[must_use]
pub fn open_descriptors() -> Option<usize> {
    std::fs::read_dir("/dev/fd").ok().map(Iterator::count)
}
