//! `souverain log publish`: stores the log as a folder that any IPFS node can fetch.

use network::control::Client;
use operations::Error;
use protocol::log::entry::Action;
use serde::Serialize;
use tlog::open_own;

use crate::context::Context;

/// Publish the log as a public folder, and print its CID
///
/// Everyone can fetch the folder, with `ipfs get` or from a gateway, and verify it with
/// `souverain log verify FOLDER --vkey KEY` or other software for c2sp.org/tlog-tiles. It does not contain the encrypted
/// details. This node then stops serving the folder that it published before; most of its blocks are also in the new one.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {}

#[derive(Serialize)]
struct JsonLog {
    cid: String,
    size: u64,
    new_blocks: u64,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let Self {} = self;
        let store = context.open_store_and_log("log publish", Action::SHARE)?;
        let home = context.home()?;
        let reader = open_own(&home)?.ok_or_else(|| {
            Error::failed("this home has no log yet")
                .with_hint("the first operation that changes the home creates the log")
        })?;
        let published = tlog::publish(&reader, &store)?;
        drop(store);
        context.log_entry.add_subject(&published.root);
        context.log_entry.add_detail("with", "public");
        context.log_entry.record_success()?;
        if let Some(Err(error)) = Client::connect(&home).map(Client::refresh) {
            context.ui.warn(format!(
                "the running agent does not serve the folder yet: {error}"
            ))?;
        }
        let shown = JsonLog {
            cid: published.root.to_string(),
            size: published.size,
            new_blocks: published.new_blocks,
        };
        context.note(format!(
            "{} entries, {} new blocks",
            shown.size, shown.new_blocks
        ));
        context.ui.print_result("published", &shown, &shown.cid)
    }
}
