//! nginx as a plain balancer: round robin, without health checks.

use std::{
    fs,
    net::{Ipv4Addr, TcpStream},
    os::unix::process::CommandExt,
    process::{Child, Stdio},
};

use tempfile::TempDir;

use crate::{child, federation::wait_until, ports, tools};

/// Kills nginx when the standard input closes.
const GUARD: &str =
    r#""$0" -p "$PWD" -c nginx.conf -e log </dev/null & read -r _; kill -9 $!; wait"#;

/// Without a master process, nginx keeps its user. Under root, it still looks up `user`, whose default group Debian lacks.
const SETTINGS: &str = "user root; daemon off; master_process off; pid pid; error_log log; events {}
http {
    access_log off;
    client_max_body_size 0;
    client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; scgi_temp_path tmp; uwsgi_temp_path tmp;
    upstream servers { SERVERS }
    server {
        listen 127.0.0.1:PORT;
        location / { proxy_pass http://servers; proxy_set_header Host $http_host; proxy_buffering off; }
    }
}";

/// A running balancer. Dropping it stops nginx.
#[derive(Debug)]
pub(super) struct Balancer {
    pub(super) port: u16,
    guard: Child,
    _directory: TempDir,
}

impl Balancer {
    pub(super) fn start(server_ports: impl Iterator<Item = u16>) -> Self {
        let port = ports::reserve();
        let directory = tempfile::tempdir().expect("a temporary directory");
        let servers = server_ports.map(|port| format!("server 127.0.0.1:{port} max_fails=0;"));
        let settings = SETTINGS
            .replace("SERVERS", &Vec::from_iter(servers).join(" "))
            .replace("PORT", &port.to_string());
        fs::write(directory.path().join("nginx.conf"), settings).expect("writes");
        let guard = child::command("sh")
            .args(["-c", GUARD])
            .arg(tools::installed("nginx"))
            .current_dir(&directory)
            .process_group(0)
            .stdin(Stdio::piped())
            .spawn();
        let balancer = Self {
            port,
            guard: guard.expect("sh starts"),
            _directory: directory,
        };
        wait_until("nginx does not listen", || {
            TcpStream::connect((Ipv4Addr::LOCALHOST, port)).ok()
        });
        balancer
    }
}

impl Drop for Balancer {
    fn drop(&mut self) {
        // Waiting closes the standard input of the guard.
        let _ = self.guard.wait();
    }
}
