//! Manages holders, and copies snapshots to them.

pub mod add;
pub mod erasures;
mod list;
pub mod lost;
pub mod mirrors;
mod planned;
mod release;
pub mod shared;
mod storage;
pub mod test;
mod test_tenants;

use cid::Cid;
use holders::copies::{Address, Copier, CopyError, Depth, Due, Records, Settings};
use jiff::Timestamp;
use network::control::Client;
use protocol::capsule::Mode;
use serde::{Serialize, Serializer};
use snapshot::{catalog, home::Home};

use crate::{
    Error, Session,
    input::SnapshotRef,
    settings::{InvalidOption, required, text},
    text::in_seconds,
};

pub use self::{
    add::parse_address,
    release::{mark_forgotten, release_due, replace_wanted, report_forgotten},
};
pub use self::{
    list::{Holder, list, remove},
    storage::StorageOptions,
};
pub use snapshot::name::Name;

/// Snapshots to copy, and their holders.
#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Options {
    /// Snapshot: a CID, its start, a tag, or `latest` (see `souverain list --help`)
    #[arg(value_name = "CID", required = true)]
    #[serde(deserialize_with = "text::list")]
    pub snapshots: Vec<SnapshotRef>,
    /// Copy to the holder of this name; can be repeated
    #[arg(id = "holders", long = "to", value_name = "NAME", required = true)]
    #[serde(deserialize_with = "text::list", rename = "to")]
    pub holders: Vec<Name>,
}

/// Result that is known while the work goes on.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    Copied(&'a Copied),
    Checked(&'a test::Checked),
    /// A holder was added, or is listed.
    Holder(&'a Holder),
}

type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

/// Complete copy of a snapshot.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Copied {
    pub cid: String,
    pub holder: String,
    /// Number of blocks that were sent.
    pub blocks: u64,
    pub bytes: u64,
    #[serde(serialize_with = "serialize_in_seconds")]
    pub kept_until: Option<Timestamp>,
    /// CID of the log entry in which a peer confirms the copy.
    pub receipt: Option<String>,
}

/// Copies snapshots to holders. Goes on after a holder has failed, and returns the first error.
pub fn run(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<(), Error> {
    options.check()?;
    let home = session.open_home()?;
    let holders = options.find_holders(&home).collect::<Result<Vec<_>, _>>()?;
    let store = session.open_store_to_read("copy")?;
    let mut roots = Vec::new();
    for snapshot in &options.snapshots {
        let root = snapshot.resolve(&store)?;
        if catalog::snapshot(&store, &root)?.is_some_and(|record| record.mode == Mode::Erasable) {
            session.note(format!("{root} is erasable: its keys stay in this home, and no copy can be decrypted without them"));
        }
        roots.push(root);
    }
    drop(store);
    for_each_holder(session, &holders, |settings| {
        let mut copier = open(session, &home, settings)?;
        roots
            .iter()
            .try_for_each(|root| send(session, &mut copier, settings, root, on_event))
    })
}

impl Options {
    /// Refuses options without a snapshot or without a holder.
    pub fn check(&self) -> Result<(), InvalidOption> {
        required("a snapshot", !self.snapshots.is_empty())?;
        required("'--to <NAME>'", !self.holders.is_empty())
    }

    /// Looks up the holders in a home.
    pub fn find_holders(&self, home: &Home) -> impl Iterator<Item = Result<Settings, CopyError>> {
        self.holders
            .iter()
            .map(|name| Settings::find(home.path(), name))
    }
}

/// Sends the new version of each snapshot to the holders that have the old one, or should have it.
pub(crate) fn send_successors(
    session: &Session,
    home: &Home,
    changes: &[(Cid, Cid)],
) -> Result<(), Error> {
    // If a holder fails, it then still lacks all of them, and `status` says so.
    replace_wanted(home, changes)?;
    for_each_holder(session, &Settings::list(home.path())?, |settings| {
        let mut copier = open(session, home, settings)?;
        send_wanted(session, &mut copier, settings, &mut |_| Ok(()))
    })
}

/// Returns the holders that get every export.
pub fn automatic_holders(home: &Home) -> Result<Vec<Settings>, Error> {
    let mut holders = Settings::list(home.path())?;
    holders.retain(|settings| settings.options.gets_every_export);
    Ok(holders)
}

/// Copies the new snapshot of a plan, and does the other work of these holders. Leaves that to a running agent, unless
/// `must_wait` is true. Returns true if it has left any work.
pub fn run_in_plan(
    session: &Session,
    home: &Home,
    root: &Cid,
    holders: &[Settings],
    must_wait: bool,
    on_event: OnEvent<'_>,
) -> Result<bool, Error> {
    for settings in holders {
        Records::update(home.path(), &settings.name, |records| {
            records.want(root);
        })?;
    }
    let mut is_queued = false;
    for_each_holder(session, holders, |settings| {
        // A run must not succeed, and forget snapshots, night after night while the agent fails.
        let has_failed = Records::read(home.path(), &settings.name)?
            .first_problem()
            .is_some();
        if !must_wait && !has_failed && is_left_to_agent(home, settings) {
            is_queued = true;
            session.note(format!(
                "the agent copies the snapshot to {}; `souverain status` shows the result",
                settings.name
            ));
            return Ok(());
        }
        let mut copier = open(session, home, settings)?;
        send(session, &mut copier, settings, root, on_event)?;
        if Due::find(home.path(), settings)?.needs_check {
            test::check(session, &mut copier, settings, Depth::Sample, on_event)?;
        }
        for root in copier.due()?.copies {
            match send(session, &mut copier, settings, &root, on_event) {
                // A failure would keep the rules from ever forgetting the damaged delivery.
                Err(error) if error.is_unverified() && session.is_in_round() => {
                    session.caution("tenant-damage", error)?;
                }
                sent => sent?,
            }
        }
        Ok(())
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
    session: &Session,
    holders: &[Settings],
    mut work: impl FnMut(&Settings) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut first = None;
    for settings in holders {
        session.stop_if_interrupted()?;
        match work(settings) {
            Err(error) if first.is_some() => session.warn("holder-failed", error)?,
            done => first = first.or(done.err()),
        }
    }
    first.map_or(Ok(()), Err)
}

fn open<'a>(
    session: &'a Session,
    home: &'a Home,
    settings: &Settings,
) -> Result<Copier<'a>, Error> {
    let notify = || {
        session.note(format!(
            "waiting until the agent or another command stops using {}",
            settings.name
        ))
    };
    Ok(Copier::open(session.caller(home), settings, notify)?)
}

/// Makes the copies that are pending or have failed.
fn send_wanted(
    session: &Session,
    copier: &mut Copier<'_>,
    settings: &Settings,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    copier
        .due()?
        .copies
        .iter()
        .try_for_each(|root| send(session, copier, settings, root, on_event))
}

fn send(
    session: &Session,
    copier: &mut Copier<'_>,
    settings: &Settings,
    root: &Cid,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    session.progress.reset();
    let step = session.step("copying");
    let copied = copier.copy(root);
    drop(step);
    let name = &settings.name;
    let copied = copied
        .map_err(|error| Error::from(error).within(format!("cannot copy {root} to {name}")))?;
    erasures::exchange(session, copier, settings)?;
    on_event(Event::Copied(&Copied {
        cid: root.to_string(),
        holder: name.to_string(),
        blocks: copied.blocks,
        bytes: copied.bytes,
        kept_until: copied.kept_until,
        receipt: copied.receipt.map(|receipt| receipt.to_string()),
    }))
}

fn serialize_in_seconds<S: Serializer>(time: &Option<Timestamp>, to: S) -> Result<S::Ok, S::Error> {
    time.map(in_seconds).serialize(to)
}
