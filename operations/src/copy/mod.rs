//! `souverain copy`: manages holders, and copies snapshots to them.

mod add;
mod list;
mod release;
mod test;

use cid::Cid;
use holders::copies::{Address, Copied, Copier, CopyError, Depth, Due, Records, Settings};
use jiff::Timestamp;
use network::control::Client;
use operations::{Error, input::SnapshotRef, text::Size};
use protocol::capsule::Mode;
use serde::Serialize;
use snapshot::{catalog, home::Home, name::Name};

use crate::context::Context;

pub(super) use self::add::parse_address;
pub(super) use self::release::{mark_forgotten, release_due, replace_wanted, report_forgotten};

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
    send: SendArgs,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Add(add::Args),
    List(list::ListArgs),
    Remove(list::RemoveArgs),
    Test(test::Args),
}

#[derive(Debug, clap::Args)]
pub(crate) struct SendArgs {
    /// Snapshot: a CID, its start, a tag, or `latest` (see `souverain list --help`)
    #[arg(value_name = "CID", required = true)]
    snapshots: Vec<SnapshotRef>,
    /// Copy to the holder of this name; can be repeated
    #[arg(id = "holders", long = "to", value_name = "NAME", required = true)]
    holders: Vec<Name>,
}

#[derive(Serialize)]
struct JsonCopied<'a> {
    cid: String,
    holder: &'a str,
    blocks: u64,
    bytes: u64,
    kept_until: Option<String>,
    receipt: Option<String>,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self.command {
            None => self.send.run(context),
            Some(_) if !self.send.holders.is_empty() => {
                Err(Error::usage("`--to` needs a snapshot")
                    .with_hint("if a tag has the name of a command, pass the CID"))
            }
            Some(Command::Add(args)) => args.run(context),
            Some(Command::List(args)) => args.run(context),
            Some(Command::Remove(args)) => args.run(context),
            Some(Command::Test(args)) => args.run(context),
        }
    }
}

impl SendArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let holders = self.holders(&home).collect::<Result<Vec<_>, _>>()?;
        let store = context.open_store_to_read("copy")?;
        let mut roots = Vec::new();
        for snapshot in &self.snapshots {
            let root = snapshot.resolve(&store)?;
            if catalog::snapshot(&store, &root)?.is_some_and(|record| record.mode == Mode::Erasable)
            {
                context.note(format!("{root} is erasable: its keys stay in this home, and no copy can be decrypted without them"));
            }
            roots.push(root);
        }
        drop(store);
        for_each_holder(context, &holders, |settings| {
            let mut copier = open(context, &home, settings)?;
            roots
                .iter()
                .try_for_each(|root| send(context, &mut copier, settings, root))
        })
    }

    pub(super) fn holders(&self, home: &Home) -> impl Iterator<Item = Result<Settings, CopyError>> {
        self.holders
            .iter()
            .map(|name| Settings::find(home.path(), name))
    }
}

/// Returns the holders that get every export.
pub(super) fn automatic_holders(home: &Home) -> Result<Vec<Settings>, Error> {
    let mut holders = Settings::list(home.path())?;
    holders.retain(|settings| settings.options.gets_every_export);
    Ok(holders)
}

/// Copies the new snapshot of a plan, and does the other work of these holders. Leaves that to a running agent, unless
/// `must_wait` is true. Returns true if it has left any work.
pub(super) fn run_in_plan(
    context: &Context,
    home: &Home,
    root: &Cid,
    holders: &[Settings],
    must_wait: bool,
) -> Result<bool, Error> {
    for settings in holders {
        Records::update(home.path(), &settings.name, |records| {
            records.want(root);
        })?;
    }
    let mut is_queued = false;
    for_each_holder(context, holders, |settings| {
        // A run must not succeed, and forget snapshots, night after night while the agent fails.
        let has_failed = Records::read(home.path(), &settings.name)?
            .first_problem()
            .is_some();
        if !must_wait && !has_failed && is_left_to_agent(home, settings) {
            is_queued = true;
            context.note(format!(
                "the agent copies the snapshot to {}; `souverain status` shows the result",
                settings.name
            ));
            return Ok(());
        }
        let mut copier = open(context, home, settings)?;
        send(context, &mut copier, settings, root)?;
        if Due::find(home.path(), settings)?.needs_check {
            test::check(context, &mut copier, settings, Depth::Sample)?;
        }
        send_wanted(context, &mut copier, settings)
    })?;
    Ok(is_queued)
}

/// Returns true if an agent runs that can use a holder. It may lack the variables of this command.
fn is_left_to_agent(home: &Home, settings: &Settings) -> bool {
    let can_need_variables = matches!(
        settings.address,
        Address::Bucket(_) | Address::Kubo(_) | Address::Cluster(_)
    );
    (settings.options.credentials.is_some() || !can_need_variables)
        && Client::connect(home.path()).is_some()
}

/// Goes on after a holder has failed, and returns the first error.
fn for_each_holder(
    context: &Context,
    holders: &[Settings],
    mut work: impl FnMut(&Settings) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut first = None;
    for settings in holders {
        context.stop_if_interrupted()?;
        match work(settings) {
            Err(error) if first.is_some() => context.ui.warn(error)?,
            done => first = first.or(done.err()),
        }
    }
    first.map_or(Ok(()), Err)
}

fn open<'a>(
    context: &'a Context,
    home: &'a Home,
    settings: &Settings,
) -> Result<Copier<'a>, Error> {
    let notify = || {
        context.note(format!(
            "waiting until the agent or another command stops using {}",
            settings.name
        ))
    };
    Ok(Copier::open(context.caller(home), settings, notify)?)
}

/// Makes the copies that are pending or have failed.
fn send_wanted(
    context: &Context,
    copier: &mut Copier<'_>,
    settings: &Settings,
) -> Result<(), Error> {
    copier
        .due()?
        .copies
        .iter()
        .try_for_each(|root| send(context, copier, settings, root))
}

fn send(
    context: &Context,
    copier: &mut Copier<'_>,
    settings: &Settings,
    root: &Cid,
) -> Result<(), Error> {
    context.progress.reset();
    let bar = context.step("copying");
    let copied = copier.copy(root);
    drop(bar);
    let name = &settings.name;
    let Copied {
        blocks,
        bytes,
        kept_until,
        receipt,
    } = copied
        .map_err(|error| Error::from(error).within(format!("cannot copy {root} to {name}")))?;
    let kept = kept_until.map(|until| format!(", kept until {}", day(until)));
    let text = format!(
        "{root}  copied to {name}: {} sent{}",
        Size(bytes),
        kept.unwrap_or_default()
    );
    let json = JsonCopied {
        cid: root.to_string(),
        holder: name.as_str(),
        blocks,
        bytes,
        kept_until: kept_until.map(in_seconds),
        receipt: receipt.map(|receipt| receipt.to_string()),
    };
    context.ui.print_result("copied", &json, text)
}

pub(super) fn day(time: Timestamp) -> String {
    time.strftime("%F").to_string()
}

/// Returns a time in RFC 3339, without a fraction.
pub(super) fn in_seconds(time: Timestamp) -> String {
    format!("{time:.0}")
}
