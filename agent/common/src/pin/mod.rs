//! Pins single snapshots in Kubo and at pinning services.
//!
//! These places are holders without a name: the home does not check or release their pins, and sends them nothing by itself.

mod kubo;
pub mod service;

use cid::Cid;
use holders::copies::{CopyError, Holder, IpfsError, KuboHolder, PinHolder, ServiceHolder};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{catalog, home::Home};
use store::Store;

use self::service::Request;
use crate::{Error, Session, history::record_copy, input::SnapshotRef, settings::text};

pub use self::{kubo::KuboOptions, service::ServiceOptions};
pub use holders::pinning::{PinStatus, ServiceName};

/// Snapshot to pin, and the places for it.
#[derive(Clone, Debug, clap::Args, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Options {
    /// Snapshot: a CID, its start, a tag, or `latest` (see `souverain list --help`)
    #[arg(value_name = "CID")]
    #[serde(deserialize_with = "text::one")]
    pub snapshot: SnapshotRef,
    #[command(flatten)]
    #[serde(default)]
    pub backend: KuboOptions,
    #[command(flatten)]
    #[serde(default)]
    pub service: ServiceOptions,
}

impl Options {
    pub fn new(snapshot: SnapshotRef) -> Self {
        Self {
            snapshot,
            backend: KuboOptions::default(),
            service: ServiceOptions::default(),
        }
    }
}

/// Kubo node or pinning service.
#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Location {
    #[command(flatten)]
    pub backend: KuboOptions,
    /// Use the pinning service of this name
    #[arg(long, value_name = "NAME", conflicts_with = "backend")]
    pub pin_service: Option<ServiceName>,
}

/// Result at one place.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// Kubo has pinned the snapshot.
    Pinned(&'a Pinned),
    /// A service has accepted the request.
    Requested(&'a Request),
}

type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

/// New or existing pin in Kubo.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Pinned {
    pub cid: String,
    pub backend: String,
    /// Number of blocks that were sent.
    pub blocks: u64,
    pub bytes: u64,
    pub was_pinned: bool,
}

/// Pin of this home.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub enum Pin {
    Kubo {
        cid: String,
        /// Time of the export, if the snapshot is in this home.
        created: Option<String>,
    },
    Service(Request),
}

/// Pins a snapshot of the home.
pub fn run(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<(), Error> {
    session.logged(|| {
        let home = session.open_home()?;
        let store = Store::open_read(home.path(), "pin add")?;
        let root = options.snapshot.resolve(&store)?;
        begin(session, &home, Action::PIN, &root)?;
        let mut places = Places::connect(session, &home, &options.backend, &options.service)?;
        if places.kubo.is_none() && places.service.is_none() {
            return Err(missing_location());
        }
        if places.kubo.is_some() {
            // The first release had this name for the holder.
            session.log_entry.add_detail("at", options.backend.holder());
        }
        places.pin_in_kubo(&root, &|error| error, on_event)?;
        places.pin_at_service(&store, &root, &|error| error, on_event)
    })
}

/// Returns the pins of the home at one place.
pub fn list(session: &Session, location: &Location) -> Result<Vec<Pin>, Error> {
    let home = session.open_home()?;
    let store = Store::open_read(home.path(), "pin list")?;
    if let Some(name) = &location.pin_service {
        let requests = ServiceHolder::unnamed(session.caller(&home), name)?.requests(None)?;
        let requests = requests
            .into_iter()
            .map(|request| Request::of(name, request));
        return Ok(requests.map(Pin::Service).collect());
    }
    let pin = |root: &Cid| -> Result<Pin, Error> {
        let created = catalog::snapshot(&store, root)?.map(|record| record.created);
        Ok(Pin::Kubo {
            cid: root.to_string(),
            created,
        })
    };
    let roots = location.open(session, &home)?.pins().map_err(pin_error)?;
    roots.iter().map(pin).collect()
}

/// Removes a pin of the home, and returns its root. The home keeps the snapshot.
pub fn remove(
    session: &Session,
    snapshot: &SnapshotRef,
    location: &Location,
) -> Result<Cid, Error> {
    session.logged(|| {
        let home = session.open_home()?;
        let root = snapshot.root(|| session.open_store_to_read("pin remove"))?;
        begin(session, &home, Action::UNPIN, &root)?;
        let holder = location.open(session, &home)?;
        session.log_entry.add_holder(&location.in_log());
        holder.unpin(&root).map_err(pin_error)?;
        session.log_entry.record_success()?;
        Ok(root)
    })
}

impl Location {
    pub(crate) fn open<'a>(
        &self,
        session: &'a Session,
        home: &'a Home,
    ) -> Result<Box<dyn PinHolder + 'a>, Error> {
        Ok(match &self.pin_service {
            Some(name) => Box::new(ServiceHolder::unnamed(session.caller(home), name)?),
            None => Box::new(
                self.backend
                    .open(session, home)?
                    .ok_or_else(missing_location)?,
            ),
        })
    }

    /// Returns the text that names the place in log entries.
    pub(crate) fn in_log(&self) -> String {
        let name = self.pin_service.as_ref();
        name.map_or_else(|| self.backend.holder().to_owned(), ToString::to_string)
    }
}

/// Connections to the places that get a pin.
pub struct Places<'a> {
    session: &'a Session,
    home: &'a Home,
    kubo: Option<(KuboHolder<'a>, &'a KuboOptions)>,
    service: Option<(ServiceHolder<'a>, &'a ServiceName, &'a ServiceOptions)>,
}

impl<'a> Places<'a> {
    /// Connects to the places that the options name, and checks the credentials.
    pub fn connect(
        session: &'a Session,
        home: &'a Home,
        backend: &'a KuboOptions,
        options: &'a ServiceOptions,
    ) -> Result<Self, Error> {
        let kubo = backend.open(session, home)?.map(|kubo| (kubo, backend));
        let mut service = None;
        if let Some(name) = &options.pin_service {
            let holder = ServiceHolder::unnamed(session.caller(home), name)?;
            holder.check_token()?;
            service = Some((holder, name, options));
        }
        Ok(Self {
            session,
            home,
            kubo,
            service,
        })
    }

    /// Pins a snapshot that was just exported, with a log entry for each place.
    pub(crate) fn pin_exported(
        mut self,
        store: &Store,
        root: &Cid,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        let in_home = |error: Error| {
            error.with_more_hints(&format!(
                "the snapshot is stored in this home; run `souverain pin add {root} …` to pin it"
            ))
        };
        if self.kubo.is_some() {
            begin(self.session, self.home, Action::PIN, root)?;
        }
        self.pin_in_kubo(root, &in_home, on_event)?;
        self.pin_at_service(store, root, &in_home, on_event)
    }

    /// Completes a log entry that the caller has begun.
    fn pin_in_kubo(
        &mut self,
        root: &Cid,
        explain: &dyn Fn(Error) -> Error,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        let (session, Some((kubo, options))) = (self.session, &mut self.kubo) else {
            return Ok(());
        };
        session.log_entry.add_holder(options.holder());
        session.progress.reset();
        let step = session.step("publishing");
        let copied = kubo.copy(root).map_err(pin_error).map_err(explain)?;
        drop(step);
        record_copy(session, root, "Kubo");
        session.log_entry.record_success()?;
        on_event(Event::Pinned(&Pinned {
            cid: root.to_string(),
            backend: options.backend.clone(),
            blocks: copied.blocks,
            bytes: copied.bytes,
            was_pinned: copied.was_pinned,
        }))
    }

    fn pin_at_service(
        &self,
        store: &Store,
        root: &Cid,
        explain: &dyn Fn(Error) -> Error,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        let (session, Some((service, name, options))) = (self.session, &self.service) else {
            return Ok(());
        };
        begin(session, self.home, Action::PIN, root)?;
        session.log_entry.add_holder(&name.to_string());
        let request = options.pin(session, self.home, store, service, root);
        let request = Request::of(name, request.map_err(explain)?);
        if request.status == PinStatus::Pinned {
            record_copy(session, root, &request.service);
        }
        session.log_entry.record_success()?;
        on_event(Event::Requested(&request))
    }
}

/// Converts an error of an unnamed Kubo node. Its hints name `--kubo-auth`, not the options of `copy add`.
pub(crate) fn pin_error(error: CopyError) -> Error {
    match error {
        CopyError::Ipfs(cause) => match *cause {
            IpfsError::Kubo(cause) => cause.into(),
            other => other.into(),
        },
        other => other.into(),
    }
}

fn begin(session: &Session, home: &Home, action: Action, root: &Cid) -> Result<(), Error> {
    session.log_entry.begin(home, action)?;
    session.log_entry.add_subject(root);
    Ok(())
}

fn missing_location() -> Error {
    Error::usage("choose where the snapshot is pinned")
        .with_hint("pass `--backend kubo=URL` or `--pin-service NAME`")
}
