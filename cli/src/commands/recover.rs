//! `souverain recover`: lists and restores the snapshots at a holder without a home, or makes a new home from them.

use std::env;

use operations::{
    Error,
    recover::{self, Event, Options, RecoveredHome, RecoveredServer, Snapshot},
    text::{Printable, Size, shell_quoted, snapshots, tag_list},
};

use super::import;
use crate::context::Context;

/// Get your data back from a holder, after the home was lost
///
/// Needs only your identity. Without --into and --new-home, this lists the snapshots that the holder has for it. Anyone can
/// encrypt to a public key, so a holder could add a forged snapshot: check the nodes and times in that list. After an
/// interruption, run the same command again.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain recover --from s3://bucket/backups -i identity.txt\n  \
    souverain recover --from /mnt/disk -i identity.txt --into ./restored\n  \
    souverain recover --from /ip4/192.0.2.7/tcp/4001/p2p/12D3… -i identity.txt --new-home\n  \
    souverain recover --from s3://bucket/backups -i identity.txt --new-home --tenants /srv/tenants")]
pub(crate) struct Args {
    #[command(flatten)]
    options: Options,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let print = &mut |event: Event<'_>| match event {
            Event::Unreadable(others) if context.ui.is_json() => {
                context.ui.print_object("unreadable", others)
            }
            Event::Unreadable(_) => Ok(()),
            Event::Snapshot(snapshot) => print_snapshot(context, snapshot),
            Event::Recovered(home) => print_home(context, home),
            Event::RecoveredServer(server) => print_server(context, server),
            _ => Ok(()),
        };
        recover::run(context, &self.options, print, |planned| {
            import::finish(context, planned)
        })?;
        if self.options.into.is_empty() && !self.options.home.new_home {
            note_next_commands(context);
        }
        Ok(())
    }
}

fn note_next_commands(context: &Context) {
    // Arguments with secrets were refused.
    let words = env::args_os()
        .skip(1)
        .map(|word| shell_quoted(&word.to_string_lossy()));
    let command = words.fold("souverain".to_owned(), |line, word| {
        format!("{line} {word}")
    });
    context.ui.note(format!(
        "To restore the latest snapshot (or add the CID of another one):\n  {command} --into DIR\n\
         To continue with all of them in a new home:\n  {command} --new-home"
    ));
}

fn print_snapshot(context: &Context, snapshot: &Snapshot<'_>) -> Result<(), Error> {
    let mut text = format!(
        "{}  {}  {}  {}",
        snapshot.cid,
        snapshot.created,
        Size(snapshot.bytes),
        Printable(&snapshot.sources.join(", "))
    );
    text.extend(tag_list(snapshot.tags).map(|tags| format!("  {tags}")));
    text += &format!(
        "\n  made by {}, copied {}",
        Printable(snapshot.node),
        snapshot.copied.as_deref().unwrap_or("at an unknown time")
    );
    if !snapshot.owner.is_empty() && snapshot.owner != snapshot.node {
        text += &format!(" for {}", Printable(snapshot.owner));
    }
    context.ui.print_result("snapshot", snapshot, text)
}

fn print_server(context: &Context, server: &RecoveredServer) -> Result<(), Error> {
    let text = format!(
        "recovered the server into {}, as it was at {}\n{} in {}",
        server.home,
        server.copied,
        operations::text::tenants(server.tenants),
        server.directory
    );
    context.ui.print_result("recovered_server", server, text)
}

fn print_home(context: &Context, home: &RecoveredHome<'_>) -> Result<(), Error> {
    let mut lines = vec![
        format!("recovered {} into {}", snapshots(home.snapshots), home.home),
        format!("peer: {}", home.peer),
    ];
    lines.extend(
        home.recipients
            .iter()
            .map(|line| format!("recipient: {line}")),
    );
    lines.push(format!("log: {}\nholder: {}", home.log, home.holder));
    context.ui.print_result("recovered", home, lines.join("\n"))
}
