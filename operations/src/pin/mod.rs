//! `souverain pin`: pins snapshots in Kubo and at pinning services.

mod service;

use cid::Cid;
use holders::{
    kubo::{Kubo, Published},
    pinning::{PinningService, ServiceName},
};
use operations::{Error, input::SnapshotRef, text::Size};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{catalog, home::Home, progress::Progress};
use store::Store;

use crate::{
    commands::{
        history,
        options::{KuboOptions, without_embedded},
    },
    context::Context,
    output::ProgressBar,
};

pub(super) use service::PinServiceArgs;

/// Pin snapshots in Kubo or at a pinning service
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Add(AddArgs),
    List(ListArgs),
    Remove(RemoveArgs),
    #[command(subcommand)]
    Service(service::Command),
}

/// Pin a snapshot in Kubo or at a pinning service
///
/// Kubo gets the blocks that it lacks. A pinning service fetches the snapshot itself. After an interruption, run the same
/// command again to continue.
#[derive(Debug, clap::Args)]
#[command(mut_arg("backend", without_embedded))]
pub(crate) struct AddArgs {
    /// Snapshot: a CID, its start, a tag, or `latest` (see `souverain list --help`)
    #[arg(value_name = "CID")]
    snapshot: SnapshotRef,
    #[command(flatten)]
    backend: KuboOptions,
    #[command(flatten)]
    service: PinServiceArgs,
}

/// List the snapshots that this home pinned in Kubo or at a pinning service
///
/// For Kubo, prints when each snapshot was exported, if it is in this home. For a pinning service, prints its status:
/// queued, pinning, pinned or failed.
#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {
    #[command(flatten)]
    location: PinLocation,
}

/// Unpin a snapshot in Kubo or at a pinning service
///
/// The next garbage collection there deletes its blocks. This home keeps the snapshot.
#[derive(Debug, clap::Args)]
pub(crate) struct RemoveArgs {
    /// Full CID of the snapshot, or another name if it is in this home
    #[arg(value_name = "CID")]
    snapshot: SnapshotRef,
    #[command(flatten)]
    location: PinLocation,
}

#[derive(Debug, clap::Args)]
#[command(mut_arg("backend", without_embedded))]
struct PinLocation {
    #[command(flatten)]
    backend: KuboOptions,
    /// Use the pinning service of this name
    #[arg(long, value_name = "NAME", conflicts_with = "backend")]
    pin_service: Option<ServiceName>,
}

enum Holder {
    Kubo(Box<Kubo>),
    Service(ServiceName, Box<PinningService>),
}

#[derive(Serialize)]
struct JsonPinned<'a> {
    cid: String,
    backend: &'a str,
    blocks: u64,
    bytes: u64,
    was_pinned: bool,
}

#[derive(Serialize)]
struct JsonPin {
    cid: String,
    /// Time of the export, if the snapshot is in this home.
    created: Option<String>,
}

#[derive(Serialize)]
struct JsonUnpinned {
    cid: String,
}

impl Command {
    /// Returns true if the next run can continue an interrupted one.
    pub(crate) fn is_resumable(&self) -> bool {
        matches!(self, Self::Add(_))
    }

    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::Add(args) => args.run(context),
            Self::List(args) => args.run(context),
            Self::Remove(args) => args.run(context),
            Self::Service(command) => command.run(context),
        }
    }
}

impl AddArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let store = Store::open_read(home.path(), "pin add")?;
        let root = self.snapshot.resolve(&store)?;
        context.log_entry.begin(&home, Action::PIN)?;
        context.log_entry.add_subject(&root);
        let kubo = self.backend.connect(context)?;
        let service = self.service.open(context, &home)?;
        if kubo.is_none() && service.is_none() {
            return Err(missing_location());
        }
        let text = root.to_string();
        let mut text = Some(text.as_str());
        if let Some(kubo) = &kubo {
            context.log_entry.add_holder(self.backend.holder());
            // The first release had this name for the holder.
            context.log_entry.add_detail("at", self.backend.holder());
            let published = publish(context, kubo, &home, &store, &root)?;
            context.log_entry.record_success()?;
            print_published(context, &self.backend, &root, &published, text.take())?;
        }
        if let Some(service) = &service {
            context.log_entry.begin(&home, Action::PIN)?;
            context.log_entry.add_subject(&root);
            let request = self.service.pin(context, &home, &store, service, &root)?;
            context.log_entry.record_success()?;
            self.service.print_request(context, &request, text.take())?;
            context.note(format!("status of the pinning request: {}", request.status));
        }
        Ok(())
    }
}

impl ListArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let store = Store::open_read(home.path(), "pin list")?;
        let kubo = match self.location.holder(context, &home)? {
            Holder::Kubo(kubo) => kubo,
            Holder::Service(name, service) => {
                for request in service.requests(&home.peer_id(), None)? {
                    let line = service::format_request(&request);
                    service::print_request(context, &name, &request, Some(&line))?;
                }
                return Ok(());
            }
        };
        for root in kubo.pins(&home.peer_id())? {
            let record = catalog::snapshot(&store, &root)?;
            let pin = JsonPin {
                cid: root.to_string(),
                created: record.map(|record| record.created),
            };
            let line = match &pin.created {
                Some(created) => format!("{root}  {created}"),
                None => root.to_string(),
            };
            context.ui.print_result("pin", &pin, line)?;
        }
        Ok(())
    }
}

impl RemoveArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        let root = self
            .snapshot
            .root(|| context.open_store_to_read("pin remove"))?;
        context.log_entry.begin(&home, Action::UNPIN)?;
        context.log_entry.add_subject(&root);
        match self.location.holder(context, &home)? {
            Holder::Kubo(kubo) => {
                context.log_entry.add_holder(self.location.backend.holder());
                kubo.unpin(&root, &home.peer_id())?;
            }
            Holder::Service(name, service) => {
                context.log_entry.add_holder(&name.to_string());
                service.unpin(&root, &home.peer_id())?;
            }
        }
        context.log_entry.record_success()?;
        let cid = root.to_string();
        context
            .ui
            .print_result("unpinned", &JsonUnpinned { cid }, root)
    }
}

impl PinLocation {
    fn holder(&self, context: &Context, home: &Home) -> Result<Holder, Error> {
        if let Some(name) = &self.pin_service {
            let stop = context.progress.stop.clone();
            let service = PinningService::open(home.path(), name, stop)?;
            return Ok(Holder::Service(name.clone(), Box::new(service)));
        }
        let kubo = self.backend.connect(context)?;
        kubo.map(|kubo| Holder::Kubo(Box::new(kubo)))
            .ok_or_else(missing_location)
    }
}

fn missing_location() -> Error {
    Error::usage("choose where the snapshot is pinned")
        .with_hint("pass `--backend kubo=URL` or `--pin-service NAME`")
}

/// Copies a snapshot to Kubo, and pins it there.
pub(super) fn publish(
    context: &Context,
    kubo: &Kubo,
    home: &Home,
    store: &Store,
    root: &Cid,
) -> Result<Published, Error> {
    let progress = Progress {
        stop: context.progress.stop.clone(),
        ..Progress::default()
    };
    let bar = ProgressBar::start(&context.ui, "publishing", &progress);
    let published = kubo.publish(store, root, &home.peer_id(), &progress)?;
    drop(bar);
    history::record_copy(context, root, "Kubo");
    Ok(published)
}

/// Prints the result of `publish`. Prints `text` to standard output, unless it is `None`.
pub(super) fn print_published(
    context: &Context,
    backend: &KuboOptions,
    root: &Cid,
    published: &Published,
    text: Option<&str>,
) -> Result<(), Error> {
    let pinned = JsonPinned {
        cid: root.to_string(),
        backend: backend.backend(),
        blocks: published.blocks,
        bytes: published.bytes,
        was_pinned: published.was_pinned,
    };
    if context.ui.is_json() || text.is_some() {
        context
            .ui
            .print_result("pinned", &pinned, text.unwrap_or_default())?;
    }
    context.note(match published.was_pinned {
        true => "already pinned in Kubo".to_owned(),
        false => format!(
            "sent {} in {} blocks to Kubo, and pinned the snapshot",
            Size(published.bytes),
            published.blocks
        ),
    });
    Ok(())
}
