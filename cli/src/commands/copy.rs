//! `souverain copy`: manages holders, and copies snapshots to them.

use operations::{
    Error,
    copy::{self, Event, Holder, Name, add, test},
    text::{Printable, Size, day, tenants},
};
use serde_json::json;

use crate::{context::Context, output::ShortList};

/// Copy snapshots to holders: peers, disks, buckets and IPFS services
///
/// Only blocks that the holder lacks are sent, and they stay encrypted. After an interruption, run the same command again to
/// continue; a running agent does so by itself. `souverain status` shows where each snapshot is.
#[derive(Debug, clap::Args)]
#[command(
    subcommand_negates_reqs = true,
    override_usage = "souverain copy [OPTIONS] <CID>... --to <NAME>\n       souverain copy <COMMAND>",
    after_help = "Examples:\n  \
    souverain copy add disk /mnt/backup\n  \
    souverain copy latest --to disk\n  \
    souverain plan add nightly /srv/data --copy-to disk"
)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    send: copy::Options,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Add a holder, after testing the access to it
    ///
    /// ADDRESS is one of:
    ///   peer:NAME                    a member of the federation that ran `souverain peer add --hold`
    ///   /PATH or ./PATH              a directory, for example on another disk
    ///   s3://BUCKET/PREFIX           object storage; also gs://… for Google, and az://… for Azure
    ///   kubo:URL                     the RPC API of a Kubo node
    ///   pin:SERVICE                  a service of `souverain pin service add`
    ///   cluster:URL                  the REST API of an IPFS Cluster
    ///
    /// Adding a holder again with the same address changes the options that you pass, and keeps the others.
    #[command(
        verbatim_doc_comment,
        after_help = "Examples:\n  \
    souverain copy add lyon peer:lyon\n  \
    souverain copy add vault s3://backups/shop --credentials s3.env --keep-at-least 30d"
    )]
    Add(add::Options),
    /// Print the holders, and how many copies each has
    List,
    /// Stop using a holder
    ///
    /// The copies stay where they are, and this home no longer checks or releases them. Adding a directory or bucket again finds them.
    Remove {
        /// Name of the holder
        #[arg(value_name = "NAME")]
        name: Name,
    },
    /// Check the copies at holders now, and send again what is missing or damaged
    ///
    /// A running agent, or `souverain run`, checks samples by itself about once a day. The exit code is 3 if a copy failed the
    /// check, also if it is complete again. A server also checks the copies of its tenants.
    Test(test::Options),
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let on_event = &mut |event: Event<'_>| print(context, event);
        match self.command {
            None => copy::run(context, &self.send, on_event),
            Some(_) if !self.send.holders.is_empty() => {
                Err(Error::usage("`--to` needs a snapshot")
                    .with_hint("if a tag has the name of a command, pass the CID"))
            }
            Some(Command::Add(options)) => add::run(context, &options, on_event),
            Some(Command::List) => copy::list(context, on_event),
            Some(Command::Test(options)) => test::run(context, &options, on_event),
            Some(Command::Remove { name }) => {
                copy::remove(context, &name)?;
                let body = json!({ "name": name.as_str() });
                context
                    .ui
                    .print_result("holder_removed", &body, format!("{name}  removed"))?;
                context.ui.note("its copies stay where they are; a plan that names it fails until you change plans.toml");
                Ok(())
            }
        }
    }
}

pub(super) fn print(context: &Context, event: Event<'_>) -> Result<(), Error> {
    match event {
        Event::Copied(copied) => {
            let (cid, holder, size) = (&copied.cid, &copied.holder, Size(copied.bytes));
            let kept = copied
                .kept_until
                .map(|until| format!(", kept until {}", day(until)));
            let text = format!(
                "{cid}  copied to {holder}: {size} sent{}",
                kept.unwrap_or_default()
            );
            context.ui.print_result("copied", copied, text)
        }
        Event::Checked(checked) => print_checked(context, checked),
        Event::Holder(holder) => {
            context
                .ui
                .print_result("holder", holder, describe(context, holder))
        }
        _ => Ok(()),
    }
}

fn print_checked(context: &Context, checked: &test::Checked) -> Result<(), Error> {
    let name = &checked.holder;
    let intact = checked.intact;
    let all = intact + checked.failed.len();
    let counts = format!("{name}  {intact} of {all} copies passed the check");
    let mut text = match checked.tenants {
        None => counts,
        Some(_) if all == 0 => format!("{name}  no copy of this home or of a tenant was checked"),
        Some(count) => format!("{counts}, for this home and {}", tenants(count)),
    };
    if checked.unchecked > 0 {
        text += &format!("; {} NOT CHECKED", tenants(checked.unchecked));
    }
    let mut list = ShortList::default();
    for failed in &checked.failed {
        let whose = match &failed.tenant {
            None => String::new(),
            Some(tenant) if list.admits(&context.ui) => format!(" of {tenant}"),
            Some(_) => continue,
        };
        text += &format!(
            "\n{}{whose}  FAILED at {name}: {}",
            failed.cid,
            Printable(&failed.reason)
        );
    }
    context.ui.print_result("checked", checked, text)?;
    list.finish(&context.ui, "`--json`")
}

fn describe(context: &Context, holder: &Holder) -> String {
    let address = match holder.address.strip_prefix("peer:") {
        Some(peer) => format!("peer:{}", context.label(peer)),
        None => Printable(&holder.address).to_string(),
    };
    let noun = if holder.copies == 1 { "copy" } else { "copies" };
    let parts = [
        Some(format!(
            "{}  {address}  {} {noun}",
            holder.name, holder.copies
        )),
        (holder.incomplete > 0).then(|| format!("{} incomplete", holder.incomplete)),
        (holder.exports == "all").then(|| "gets every export".to_owned()),
        (holder.keep_at_least.as_ref()).map(|age| format!("keeps at least {age}")),
        holder.limit.as_ref().map(|limit| format!("limit {limit}")),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join("  ")
}
