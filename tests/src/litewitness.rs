//! An independent witness: torchwood's `litewitness`, built from its Go module, with its key in an `ssh-agent`.

use std::{
    fs,
    io::{BufRead, BufReader, Read},
    path::Path,
    process::{Child, ChildStderr, Stdio},
    thread::JoinHandle,
};

use rusqlite::Connection;
use tempfile::TempDir;

use crate::{child, ports, tools};

/// Root hash of an empty tree, in Base64.
const EMPTY_ROOT: &str = "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=";

/// A running witness. Dropping it kills the process.
#[derive(Debug)]
pub struct Litewitness {
    directory: TempDir,
    agent: Child,
    witness: Child,
    /// Reads the output of the witness, which would otherwise block on a full pipe.
    _said: JoinHandle<()>,
    /// Public key that verifies its cosignatures.
    pub vkey: String,
    pub url: String,
}

impl Litewitness {
    /// Starts a witness with a new key, which knows no logs yet.
    #[must_use]
    pub fn start(name: &str) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = |name: &str| directory.path().join(name);
        let (socket, key) = (path("agent.sock"), path("key"));
        let made = child::command("ssh-keygen")
            .args(["-q", "-t", "ed25519", "-N", "", "-f"])
            .arg(&key)
            .status();
        assert!(made.expect("ssh-keygen runs").success());
        let mut agent = child::command("ssh-agent")
            .args(["-D", "-a"])
            .arg(&socket)
            .stdout(Stdio::piped())
            .spawn()
            .expect("ssh-agent is installed");
        // `ssh-agent` prints the path of its socket once it listens.
        let stdout = agent.stdout.take().expect("piped");
        let mut line = String::new();
        BufReader::new(stdout).read_line(&mut line).expect("reads");
        let added = child::command("ssh-add")
            .env("SSH_AUTH_SOCK", &socket)
            .arg("-q")
            .arg(&key)
            .status();
        assert!(added.expect("ssh-add runs").success(), "{line}");
        let printed = child::command("ssh-keygen").arg("-lf").arg(&key).output();
        let printed = printed.expect("ssh-keygen runs").stdout;
        let printed = String::from_utf8(printed).expect("UTF-8");
        let fingerprint = printed.split(' ').nth(1).expect("a fingerprint");
        let listen = format!("127.0.0.1:{}", ports::reserve());
        let mut witness = child::command(tools::go("litewitness").join("litewitness"))
            .args(["-name", name, "-key", fingerprint, "-listen", &listen])
            .arg("-db")
            .arg(path("witness.db"))
            .arg("-ssh-agent")
            .arg(&socket)
            .stderr(Stdio::piped())
            .spawn()
            .expect("starts");
        let mut output_text = BufReader::new(witness.stderr.take().expect("piped"));
        let vkey = vkey_of(&mut output_text);
        let output_text = std::thread::spawn(move || {
            let _ = std::io::copy(&mut output_text, &mut std::io::sink());
        });
        let url = format!("http://{listen}");
        while !answers(&listen) {
            let ended = witness.try_wait().expect("can be asked");
            assert!(ended.is_none(), "litewitness does not get ready");
            std::thread::sleep(std::time::Duration::from_millis(5));
        }
        Self {
            directory,
            agent,
            witness,
            _said: output_text,
            vkey,
            url,
        }
    }

    /// Registers a log, as `witnessctl add-log` and `add-key` do.
    pub fn add_log(&self, vkey: &str) {
        let (origin, _) = vkey.split_once('+').expect("a verifier key");
        let database = Connection::open(self.directory.path().join("witness.db")).expect("opens");
        let log = "INSERT INTO log (origin, tree_size, tree_hash) VALUES (?, 0, ?)";
        database.execute(log, (origin, EMPTY_ROOT)).expect("adds");
        let key = "INSERT INTO key (origin, key) VALUES (?, ?)";
        database.execute(key, (origin, vkey)).expect("adds");
    }

    /// Writes a policy file for `log` whose quorum is this witness.
    pub fn write_policy(&self, path: &Path, log: &str) {
        let (vkey, url) = (&self.vkey, &self.url);
        let policy = format!("log {log}\nwitness lite {vkey} {url}\nquorum lite\n");
        fs::write(path, policy).expect("writes");
    }
}

impl Drop for Litewitness {
    fn drop(&mut self) {
        for child in [&mut self.witness, &mut self.agent] {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

fn answers(address: &str) -> bool {
    std::net::TcpStream::connect(address).is_ok()
}

/// Reads the public key from the output of the witness.
fn vkey_of(output_text: &mut BufReader<ChildStderr>) -> String {
    let mut all = String::new();
    loop {
        let mut line = String::new();
        let read = output_text.read_line(&mut line).expect("reads");
        if let Some((_, vkey)) = line.split_once("vkey=") {
            return vkey.trim().trim_matches('"').to_owned();
        }
        all.push_str(&line);
        if read == 0 {
            let _ = output_text.read_to_string(&mut all);
            panic!("litewitness does not start: {all}");
        }
    }
}
