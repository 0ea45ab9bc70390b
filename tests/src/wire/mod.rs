//! Simulates a network between network namespaces, with delay, jitter, loss, limited bandwidth and interruptions.
//!
//! Each port is a namespace with a TAP device. A switch in user space forwards frames between the ports, according to
//! their links. The switch runs in the program `wire`, which tests and benchmarks share; [`Wire`] starts and controls
//! it.

mod link;
mod namespace;
mod switch;

use std::{
    io::{self, BufRead, BufReader, Write},
    net::Ipv4Addr,
    path::Path,
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
};

pub use self::link::Link;
use self::{namespace::Namespace, switch::Switch};

use crate::child;

/// A simulated network. Dropping it stops the switch. A namespace ends with the last process in it.
#[derive(Debug)]
pub struct Wire {
    process: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
    links: Vec<Link>,
    ports: Vec<Port>,
}

/// A network namespace with an address in the simulated network.
#[derive(Clone, Copy, Debug)]
pub struct Port {
    pub address: Ipv4Addr,
    holder: u32,
    as_root: bool,
}

impl Wire {
    /// Starts a network with one port per link. If this is not permitted, prints a note and returns `None`.
    #[must_use]
    pub fn start(seed: u64, links: &[Link]) -> Option<Self> {
        crate::program::note(format_args!("wire: seed {seed}"));
        for as_root in [true, false] {
            if let Some(wire) = Self::start_as(as_root, seed, links) {
                return Some(wire);
            }
        }
        crate::program::note(
            "NOT TESTED: this user may not make network namespaces, so nothing has delay and loss here",
        );
        None
    }

    fn start_as(as_root: bool, seed: u64, links: &[Link]) -> Option<Self> {
        let program = crate::program::beside("wire");
        let mut command = if as_root {
            child::command(program)
        } else {
            let mut command = child::command("unshare");
            command.args(["--user", "--map-root-user"]).arg(program);
            command
        };
        let mut process = command
            .arg(seed.to_string())
            .args(links.iter().map(Link::to_string))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("starts");
        let stdin = process.stdin.take().expect("piped");
        let mut stdout = BufReader::new(process.stdout.take().expect("piped"));
        let mut ports = Vec::new();
        loop {
            let mut line = String::new();
            stdout.read_line(&mut line).expect("reads");
            let words: Vec<&str> = line.split_whitespace().collect();
            match words[..] {
                ["port", address, holder] => ports.push(Port {
                    address: address.parse().expect("an address"),
                    holder: holder.parse().expect("a process"),
                    as_root,
                }),
                ["ready"] => break,
                _ => {
                    let _ = process.wait();
                    return None;
                }
            }
        }
        Some(Self {
            process,
            stdin,
            stdout,
            links: links.to_vec(),
            ports,
        })
    }

    #[must_use]
    pub fn port(&self, number: usize) -> Port {
        self.ports[number]
    }

    /// Drops all frames to and from a port.
    pub fn cut(&mut self, number: usize) {
        self.set(number, self.links[number].cut());
    }

    /// Ends an interruption that [`Wire::cut`] started.
    pub fn heal(&mut self, number: usize) {
        self.set(number, self.links[number]);
    }

    /// Changes the link of a port. To simulate packet loss, at least one link must have loss from the start:
    /// otherwise the kernel combines several packets into one frame.
    pub fn set(&mut self, number: usize, link: Link) {
        writeln!(self.stdin, "{number} {link}").expect("it runs");
        let mut line = String::new();
        self.stdout.read_line(&mut line).expect("it runs");
        assert_eq!(line, "set\n");
    }
}

impl Drop for Wire {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Port {
    /// Returns a command that runs a program in the namespace.
    #[must_use]
    pub fn command(&self, program: impl AsRef<Path>) -> Command {
        let mut command = child::command("nsenter");
        command.arg(format!("--target={}", self.holder));
        if !self.as_root {
            command.args(["--user", "--preserve-credentials"]);
        }
        command.arg("--net").arg("--").arg(program.as_ref());
        command
    }

    /// Returns the multiaddrs to listen on over TCP and QUIC.
    #[must_use]
    pub fn listen(&self) -> [String; 2] {
        let address = self.address;
        [
            format!("/ip4/{address}/tcp/0"),
            format!("/ip4/{address}/udp/0/quic-v1"),
        ]
    }
}

/// Runs the program `wire SEED LINK…`. It prints `port ADDRESS PID` for each port, and then `ready`. Each input line
/// `PORT LINK` changes a link, and is answered with `set`. The program exits when standard input closes. Run a
/// command at a port with `nsenter --target=PID --net PROGRAM…`.
///
/// # Errors
/// Fails if the arguments are invalid, or the user may not create network namespaces.
pub fn serve(
    mut args: impl Iterator<Item = String>,
    input: impl BufRead,
    mut output: impl Write,
) -> io::Result<()> {
    let wrong = |why: String| io::Error::new(io::ErrorKind::InvalidInput, why);
    let seed = args.next().and_then(|seed| seed.parse().ok());
    let seed = seed.ok_or_else(|| wrong("usage: wire SEED LINK…".to_owned()))?;
    let links: Vec<Link> = args
        .map(|text| text.parse().map_err(wrong))
        .collect::<io::Result<_>>()?;
    // With offloading, the kernel combines packets into larger frames, and losing a frame would lose them all.
    let offload = links.iter().all(|link| link.loss_ppm == 0);
    let mut namespaces = Vec::new();
    let mut devices = Vec::new();
    for (port, link) in links.iter().enumerate() {
        let namespace = Namespace::new()?;
        devices.push((namespace.device(port, links.len(), offload)?, *link));
        namespaces.push(namespace);
    }
    let switch = Switch::new(seed, devices, offload).run();
    for (port, namespace) in namespaces.iter().enumerate() {
        let address = namespace::address(port);
        writeln!(output, "port {address} {}", namespace.holder())?;
    }
    writeln!(output, "ready")?;
    output.flush()?;
    for line in input.lines() {
        let line = line?;
        let (port, link) = line.split_once(' ').unwrap_or((&line, ""));
        let port = port.parse().map_err(|_| wrong(line.clone()))?;
        if !switch.set(port, link.parse().map_err(wrong)?) {
            return Err(wrong(format!("{port}: no such port")));
        }
        writeln!(output, "set")?;
        output.flush()?;
    }
    Ok(())
}
