//! `souverain agent`: runs the node.

use operations::{
    Error,
    agent_status::{self, PeerStatus, Status},
    text::{Printable, Size},
};
use serde::Serialize;

use crate::context::{Context, signals};

/// Run the node, or print its status
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Run the node of this home until Ctrl-C
    ///
    /// Prints `listening MULTIADDR` for each address, `http URL` with --http, and then `ready`. Other commands on the same home
    /// work while the agent runs. It sends alerts to the channels in serve.toml, unless a server runs in the home.
    Run(Box<agent::Options>),
    /// Print the peers, addresses, transferred bytes and uptime of the running agent
    Status,
}

#[derive(Serialize)]
struct Listening {
    address: String,
}

#[derive(Serialize)]
struct Http {
    url: String,
}

#[derive(Serialize)]
struct Ready {
    peer: String,
    pid: u32,
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::Run(options) => run(context, *options),
            Self::Status => {
                let status = agent_status::run(context)?;
                context
                    .ui
                    .print_result("status", &status, format_status(context, &status))
            }
        }
    }
}

fn run(context: &Context, options: agent::Options) -> Result<(), Error> {
    let home = context.open_home()?;
    let stop = signals::pipe()?;
    let daemon = options.start(context, &home)?;
    // A server sends the alerts of the agents that it starts.
    if !context.ui.is_job() {
        serve::admin::send_alerts_of_agent(context)?;
    }
    for address in daemon.addresses() {
        let listening = Listening {
            address: address.to_string(),
        };
        let text = format!("listening {address}");
        context.ui.print_result("listening", &listening, text)?;
    }
    if let Some(url) = daemon.http_url() {
        let text = format!("http {url}");
        context.ui.print_result("http", &Http { url }, text)?;
    }
    let ready = Ready {
        peer: home.peer_id().to_string(),
        pid: std::process::id(),
    };
    context.ui.print_result("ready", &ready, "ready")?;
    Ok(daemon.run(stop)?)
}

fn format_status(context: &Context, status: &Status) -> String {
    let mut lines = vec![
        format!("peer       {}", status.peer),
        format!("version    {} (process {})", status.version, status.pid),
        format!("uptime     {} s", status.uptime_s),
    ];
    let addresses = |label: &str, list: &[String]| -> Vec<String> {
        list.iter().map(|a| format!("{label}  {a}")).collect()
    };
    lines.extend(addresses("listening", &status.listening));
    lines.extend(addresses("external ", &status.external));
    lines.push(format!("received   {}", Size(status.bytes_received)));
    lines.push(format!("sent       {}", Size(status.bytes_sent)));
    lines.push(format!("provided   {} snapshots", status.provided));
    lines.push(format!("peers      {}", status.peers.len()));
    lines.extend(status.peers.iter().map(|peer| format_peer(context, peer)));
    lines.join("\n")
}

fn format_peer(context: &Context, peer: &PeerStatus) -> String {
    let direction = if peer.inbound { "from" } else { "to" };
    let mut line = format!(
        "  {}  {direction} {}",
        context.label(&peer.peer),
        peer.address
    );
    if let Some(rtt) = peer.rtt_us {
        line.push_str(&format!("  {}.{} ms", rtt / 1000, rtt % 1000 / 100));
    }
    if let Some(agent) = &peer.agent {
        line.push_str(&format!("  {}", Printable(agent)));
    }
    line
}
