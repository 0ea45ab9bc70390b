//! `souverain pull`: fetches a snapshot from peers, gateways or Kubo.

use operations::{
    Error,
    pull::{self, Report},
    text::Size,
};

use crate::context::Context;

/// Fetch a snapshot from peers, gateways or Kubo into this home
///
/// Each block is checked against its CID, and stored when it arrives. After an interruption, run the same command again: it
/// fetches only missing blocks. If an agent runs on this home, the agent does the work. With --stream, only the segments of
/// some streams are fetched, which needs a key of the snapshot; `souverain list` then shows it as partial.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(super) options: pull::Options,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        pull::run(context, &self.options, &mut |report| print(context, report)).map(drop)
    }
}

pub(super) fn print(context: &Context, report: &Report) -> Result<(), Error> {
    let mut text = format!("fetched {} in {} blocks", Size(report.bytes), report.blocks);
    if report.blocks_kept > 0 {
        text.push_str(&format!(
            "; {} blocks were already here",
            report.blocks_kept
        ));
    }
    for peer in report.peers.iter().filter(|peer| peer.blocks > 0) {
        text.push_str(&format!(
            "\n  {}  {}",
            context.label(&peer.peer),
            Size(peer.bytes)
        ));
    }
    context.ui.note(text);
    context.ui.print_result("pulled", report, &report.cid)
}
