//! Options of network sockets that only Linux has. Other systems keep their defaults.

pub use os::{limit_unsent, may_copy_descriptors, with_large_buffers};

#[cfg(target_os = "linux")]
mod os {
    use std::{collections::BTreeSet, fs, io, os::fd::RawFd};

    use rustix::{
        net::{SocketType, sockopt},
        process::{PidfdFlags, PidfdGetfdFlags, getpid, pidfd_getfd, pidfd_open},
    };

    /// Limits the bytes that wait in the kernel to be sent. Data in flight is not limited.
    pub fn limit_unsent(stream: &tokio::net::TcpStream, size_max: u32) -> io::Result<()> {
        socket2::SockRef::from(stream).set_tcp_notsent_lowat(size_max)
    }

    /// Gives the UDP sockets that `open` creates buffers of `size` bytes, as far as `net.core.rmem_max` and `wmem_max` allow.
    ///
    /// Finds these sockets among the descriptors of the process, for libraries that do not show them.
    pub fn with_large_buffers<T>(size: usize, open: impl FnOnce() -> T) -> T {
        if !may_copy_descriptors() {
            return open();
        }
        let before = sockets();
        let opened = open();
        for (descriptor, _) in sockets().difference(&before) {
            if let Err(error) = enlarge_buffers(*descriptor, size) {
                tracing::debug!(%error, "cannot enlarge the buffers of a socket");
            }
        }
        opened
    }

    /// Returns false under a filter of system calls, which may kill a process that calls `pidfd_getfd`.
    #[must_use]
    pub fn may_copy_descriptors() -> bool {
        let status = fs::read_to_string("/proc/thread-self/status");
        status.is_ok_and(|text| !text.contains("Seccomp:\t2"))
    }

    /// Returns the descriptors and inodes of all sockets of this process.
    fn sockets() -> BTreeSet<(RawFd, String)> {
        let socket = |entry: fs::DirEntry| {
            let target = fs::read_link(entry.path()).ok()?;
            let inode = target.to_str()?.strip_prefix("socket:")?.to_owned();
            Some((entry.file_name().to_str()?.parse().ok()?, inode))
        };
        let entries = fs::read_dir("/proc/self/fd").into_iter().flatten();
        entries.flatten().filter_map(socket).collect()
    }

    fn enlarge_buffers(descriptor: RawFd, size: usize) -> io::Result<()> {
        let process = pidfd_open(getpid(), PidfdFlags::empty())?;
        let socket = pidfd_getfd(process, descriptor, PidfdGetfdFlags::empty())?;
        // Another thread may have opened a TCP socket, whose buffers Linux would then stop tuning.
        if sockopt::socket_type(&socket)? == SocketType::DGRAM {
            sockopt::set_socket_recv_buffer_size(&socket, size)?;
            sockopt::set_socket_send_buffer_size(&socket, size)?;
        }
        Ok(())
    }
}

#[cfg(not(target_os = "linux"))]
mod os {
    pub fn limit_unsent(_stream: &tokio::net::TcpStream, _size_max: u32) -> std::io::Result<()> {
        Ok(())
    }

    #[must_use]
    pub fn may_copy_descriptors() -> bool {
        false
    }

    pub fn with_large_buffers<T>(_size: usize, open: impl FnOnce() -> T) -> T {
        open()
    }
}
