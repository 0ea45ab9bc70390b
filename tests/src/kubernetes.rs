//! The API server of Kubernetes on etcd. It checks and stores objects, but runs no pod.

use std::{
    fs::File,
    process::{Child, Command},
};

use serde_json::{Value, json};

use crate::{
    child,
    federation::wait_until,
    namespace,
    program::{CommandOutput, Sandbox, note},
    tools,
    web::curl,
};

/// The programs that a test must install before it enters its network namespace.
pub const PROGRAMS: [&str; 4] = ["etcd", "helm", "kube-apiserver", "kubectl"];

const URL: &str = "https://127.0.0.1:6443";
const ETCD: &str = "--listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379 \
    --listen-peer-urls=http://127.0.0.1:2380";
const API_SERVER: &str = "--etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --advertise-address=127.0.0.1 \
    --endpoint-reconciler-type=none --cert-dir=. --token-auth-file=tokens --authorization-mode=RBAC \
    --service-cluster-ip-range=10.0.0.0/24 --service-account-issuer=test --service-account-key-file=accounts.key \
    --service-account-signing-key-file=accounts.key";

/// A running API server. Dropping it stops both programs.
#[derive(Debug)]
pub struct Kubernetes {
    processes: Vec<Child>,
    /// Working directory of all programs.
    pub sandbox: Sandbox,
}

impl Kubernetes {
    /// Works only in [`namespace::isolated`].
    #[must_use]
    pub fn start() -> Self {
        assert!(
            namespace::is_isolated(),
            "these programs look for addresses"
        );
        let sandbox = Sandbox::empty();
        sandbox.write("tokens", "made-up,admin,admin,system:masters\n");
        let key = rcgen::KeyPair::generate().expect("a key");
        sandbox.write("accounts.key", key.serialize_pem() + &key.public_key_pem());
        let config = json!({
            "clusters": [{"name": "test", "cluster": {"server": URL, "certificate-authority": "apiserver.crt"}}],
            "users": [{"name": "admin", "user": {"token": "made-up"}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
            "current-context": "test",
        });
        sandbox.write("config", config.to_string());
        let mut cluster = Self {
            processes: Vec::new(),
            sandbox,
        };
        for (program, options) in [("etcd", ETCD), ("kube-apiserver", API_SERVER)] {
            let log = File::create(cluster.sandbox.path(program)).expect("creates");
            let process = cluster.command(program, options).stderr(log).spawn();
            cluster.processes.push(process.expect("starts"));
        }
        wait_until("the API server does not become ready", || {
            (curl(&format!("{URL}/readyz"), &["--insecure"]).status == 200).then_some(())
        });
        cluster
    }

    /// Runs `helm` or `kubectl`. The words of `line` are the arguments.
    #[must_use]
    pub fn run(&self, program: &str, line: &str) -> CommandOutput {
        CommandOutput::run(&mut self.command(program, line))
    }

    /// Returns a stored object, such as `deployment/NAME`.
    #[must_use]
    pub fn object(&self, name: &str) -> Value {
        let output = self
            .run("kubectl", &format!("get {name} --output json"))
            .succeeded();
        serde_json::from_str(&output.stdout).expect("JSON")
    }

    fn command(&self, program: &str, line: &str) -> Command {
        let mut command = child::command(tools::installed(program));
        command
            .args(line.split_whitespace())
            .env_clear()
            .env("HOME", self.sandbox.path(""))
            .env("KUBECONFIG", self.sandbox.path("config"))
            .current_dir(self.sandbox.path(""));
        command
    }
}

impl Drop for Kubernetes {
    fn drop(&mut self) {
        for process in &mut self.processes {
            if !matches!(process.try_wait(), Ok(None)) {
                note(self.sandbox.read("kube-apiserver"));
            }
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}
