//! PgBouncer in transaction mode, in front of a [`PostgresServer`].

use std::{
    net::TcpStream,
    process::{Child, Stdio},
};

use super::{PostgresServer, Version};
use crate::{federation::wait_until, ports};

/// Shell script of the guard, which stops the pooler when its standard input closes.
const GUARD: &str = r#"PATH=$PATH:/usr/sbin pgbouncer -q "$1/pgbouncer.ini" & read -r _; kill -KILL $!; rm -rf "$1""#;

/// A running pooler. Dropping it stops the pooler.
#[derive(Debug)]
pub struct Pooler {
    port: u16,
    guard: Child,
}

impl Pooler {
    /// Starts a pooler with `size` connections to the server for each database. It hands them out in turn.
    #[must_use]
    pub fn start(server: &PostgresServer, size: u32) -> Self {
        crate::part::needs_more("PgBouncer");
        let directory = Version::Debian.temporary_directory();
        let port = ports::reserve();
        let settings = format!(
            "[databases]\n* = host=127.0.0.1 port={} user=postgres\n[pgbouncer]\nlisten_addr = 127.0.0.1\n\
             listen_port = {port}\nunix_socket_dir =\nauth_type = any\npool_mode = transaction\n\
             default_pool_size = {size}\nserver_round_robin = 1\n",
            server.port()
        );
        std::fs::write(directory.join("pgbouncer.ini"), settings).expect("writes");
        let mut guard = Version::Debian.unprivileged("sh");
        guard.args(["-c", GUARD, "guard"]).arg(directory);
        let guard = guard.stdin(Stdio::piped()).spawn().expect("sh starts");
        wait_until("pgbouncer listens", || {
            TcpStream::connect(("127.0.0.1", port)).ok()
        });
        Self { port, guard }
    }

    /// Returns the URL of a database, whose name must not need escapes.
    #[must_use]
    pub fn url(&self, database: &str) -> String {
        format!("postgresql://postgres@127.0.0.1:{}/{database}", self.port)
    }
}

impl Drop for Pooler {
    fn drop(&mut self) {
        // Waiting closes the standard input of the guard.
        let _ = self.guard.wait();
    }
}
