//! Options of a drill, and the keys, holders and sources that follow from them.

use std::{ffi::OsString, path::PathBuf, time::Duration};

use cid::Cid;
use network::control::Client;
use protocol::log::entry::Action;
use snapshot::{disk::deletion::refuse_home, home::Home, keys::Identities};

use super::{
    Checks, Drill, HomePart, Live,
    home::Known,
    phases::{self, Findings, Request},
};
use crate::{
    Error, ErrorCode, Session,
    erasures::ErasureOptions,
    input::{Age, KeyOptions, SnapshotRef, TimeLimit, read_signed},
    pull::read_swarm_key,
    restore::parse_targets,
    settings::{InvalidOption, text},
};

/// Maximum size of a capsule file in bytes.
const CAPSULE_SIZE_MAX: usize = 16 << 20;

#[derive(Clone, Debug, clap::Args, serde::Deserialize)]
#[serde(default = "Options::of_latest", rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Options {
    /// Full CID of the snapshot, or its name if this home lists it
    #[arg(value_name = "CID")]
    #[serde(deserialize_with = "text::one")]
    pub snapshot: SnapshotRef,
    #[command(flatten)]
    pub keys: KeyOptions,
    /// Fetch from this holder: `home`, a name in `souverain copy list`, a peer, a gateway, a CAR file, a directory, or a place; can be repeated [default: all that the home knows]
    #[arg(long, value_name = "HOLDER")]
    pub from: Vec<String>,
    /// Do without this provider: a holder, or a place or operator in places.toml; can be repeated
    #[arg(long, value_name = "PROVIDER")]
    pub block: Vec<String>,
    /// Compare with the live source at this path or URL, or with `none`. With SOURCE=, can be repeated [default: where it was exported from]
    #[arg(long, value_name = "[SOURCE=]LOCATION")]
    #[serde(deserialize_with = "text::list")]
    pub against: Vec<OsString>,
    /// Name at most this many differing rows or files of each table or file tree
    #[arg(long, value_name = "N", default_value_t = 10)]
    pub differences: usize,
    /// Run this query in the restored database; it must return true; can be repeated
    #[arg(long, value_name = "[SOURCE=]SQL")]
    pub check_sql: Vec<String>,
    /// Run this shell command in the directory of the restored sources; it must succeed; can be repeated
    #[arg(long, value_name = "COMMAND")]
    pub check: Vec<String>,
    /// Stop each check after this time
    #[arg(long, value_name = "TIME", default_value = "1h")]
    #[serde(deserialize_with = "text::one")]
    pub check_timeout: TimeLimit,
    /// Open an erasable snapshot with this capsule, from `souverain get --capsule`, instead of the one in the home
    #[arg(long, value_name = "FILE")]
    pub capsule: Option<PathBuf>,
    #[command(flatten)]
    pub erasures: ErasureOptions,
    /// Ask peers under the peer id of this home instead of a new one; not possible with a running agent
    #[arg(long)]
    pub as_node: bool,
    /// Use the private network with this key, as in Kubo's swarm.key
    #[arg(long, value_name = "FILE")]
    pub swarm_key: Option<PathBuf>,
    /// Trust a snapshot of others: restore PostgreSQL as a superuser, and run the recover.sh of another version
    #[arg(long)]
    pub trust_snapshot: bool,
    /// Create the private directory in this one [default: $TMPDIR, or /var/tmp if that is in a home]
    #[arg(long, value_name = "DIR")]
    pub scratch: Option<PathBuf>,
    /// Also write the signed statement to this new file
    #[arg(long, value_name = "FILE")]
    pub statement: Option<PathBuf>,
    /// Do nothing if the last drill of the same sources and tags passed within this time, such as 30d, with at least these blocks and as many checks
    #[arg(long, value_name = "AGE")]
    #[serde(deserialize_with = "text::option")]
    pub every: Option<Age>,
    /// Sources of the plan that runs the drill. Such a drill names no rows.
    #[arg(skip)]
    #[serde(skip)]
    pub plan_sources: Option<Vec<String>>,
    /// Access to the buckets among those sources.
    #[arg(skip)]
    #[serde(skip)]
    pub plan_storage: crate::copy::StorageOptions,
}

struct Keys {
    identities: Identities,
    identity_files: Vec<PathBuf>,
    capsule: Option<Vec<u8>>,
    from_home: Vec<HomePart>,
}

impl Options {
    /// Returns the defaults of the command line.
    pub fn new(snapshot: SnapshotRef) -> Self {
        Self {
            snapshot,
            keys: KeyOptions::default(),
            from: Vec::new(),
            block: Vec::new(),
            against: Vec::new(),
            differences: 10,
            check_sql: Vec::new(),
            check: Vec::new(),
            check_timeout: TimeLimit(Duration::from_secs(3600)),
            capsule: None,
            erasures: ErasureOptions::default(),
            as_node: false,
            swarm_key: None,
            trust_snapshot: false,
            scratch: None,
            statement: None,
            every: None,
            plan_sources: None,
            plan_storage: crate::copy::StorageOptions::default(),
        }
    }

    fn of_latest() -> Self {
        Self::new(SnapshotRef::Latest {
            source: None,
            skipped: 0,
        })
    }

    /// Refuses options that do not fit together.
    pub fn check(&self) -> Result<(), InvalidOption> {
        self.erasures.check()
    }

    /// Returns true if an earlier drill was at least as strict. Statements count checks, but do not quote them.
    pub(super) fn is_covered_by(&self, earlier: &Drill) -> bool {
        self.block.iter().all(|name| earlier.blocked.contains(name))
            && self.check.len() + self.check_sql.len() <= earlier.checks.len()
    }

    /// Begins the log entry, and runs the drill.
    pub(super) fn drill(
        &self,
        session: &Session,
        root: Cid,
        known: &Known<'_>,
    ) -> Result<Findings, Error> {
        self.check_node(known)?;
        let blocked = known.names.block(&self.block)?;
        let mut holders = known.holders(&self.from, &root)?;
        holders.retain(|holder| !blocked.includes(holder));
        // The drill itself then runs the node of the home, and asks these peers as members.
        holders.retain(|holder| !(self.as_node && holder.is_added_peer()));
        let keys = self.keys(session, known, blocked.includes_home())?;
        if let Some(home) = known.home {
            session.log_entry.begin(home, Action::DRILL)?;
            session.log_entry.add_subject(&root);
        }
        let erasures = self.erasures.load(session, &self.keys)?;
        let request = Request {
            root,
            holders,
            caller: known.home.map(|home| session.caller(home)),
            places: &known.names.places,
            node: known.home.filter(|_| self.as_node),
            swarm_key: read_swarm_key(self.swarm_key.clone())?,
            identities: &keys.identities,
            identity_files: keys.identity_files,
            capsule: keys.capsule,
            is_trusted: self.trust_snapshot || known.is_own,
            erasures: &erasures,
            live: self.live(session, known)?,
            // The output of timers and jobs is stored, and the keys of rows can be personal.
            names_max: if self.plan_sources.is_some() {
                0
            } else {
                self.differences
            },
            checks: self.checks(),
            scratch: self.scratch()?,
            search_path: std::env::var_os("PATH").unwrap_or_default(),
            session,
            progress: &session.progress,
        };
        let mut report = phases::run(&request)?;
        let used = std::mem::replace(&mut report.drill.from_home, keys.from_home);
        report.drill.from_home.extend(used);
        Ok(report)
    }

    /// Loads the named keys. Takes others from the home, unless it is blocked.
    fn keys(
        &self,
        session: &Session,
        known: &Known<'_>,
        is_home_blocked: bool,
    ) -> Result<Keys, Error> {
        let usable = known.home.filter(|_| !is_home_blocked);
        let own_identity = usable.filter(|_| !self.keys.is_any_given());
        let own_identity_file = own_identity.and_then(Home::identity_path);
        if !self.keys.is_any_given() && own_identity_file.is_none() {
            return Err(Error::usage("the drill has no key").with_code(ErrorCode::MissingKey).with_hint("pass `--identity FILE`; in a plan, set `identity` in its table `drill` in plans.toml, or remove that table"));
        }
        let mut identity_files = self.keys.files();
        identity_files.extend(
            own_identity_file
                .iter()
                .flat_map(|file| file.canonicalize()),
        );
        let own_capsule = usable
            .and(known.capsule.clone())
            .filter(|_| self.capsule.is_none());
        let from_home = [
            (HomePart::Identity, known.contains_any(&identity_files)),
            (HomePart::Capsule, own_capsule.is_some()),
            (HomePart::NodeKey, self.as_node),
        ];
        let capsule = self
            .capsule
            .as_deref()
            .map(|path| read_signed(path, CAPSULE_SIZE_MAX));
        let used = from_home.into_iter().filter(|(_, is_used)| *is_used);
        Ok(Keys {
            identities: self.keys.load(own_identity, &session.reporter)?,
            identity_files,
            capsule: capsule.transpose()?.or(own_capsule),
            from_home: used.map(|(part, _)| part).collect(),
        })
    }

    /// Fails if `--as-node` is not possible.
    fn check_node(&self, known: &Known<'_>) -> Result<(), Error> {
        match known.home {
            None if self.as_node => Err(Error::usage("cannot use `--as-node` without a home")
                .with_hint("`souverain init` creates one, and prints its peer id")),
            Some(home) if self.as_node && Client::connect(home.path()).is_some() => Err(
                Error::usage("cannot use `--as-node` while the agent of this home runs")
                    .with_hint("leave out `--as-node`, or stop the agent"),
            ),
            _ => Ok(()),
        }
    }

    fn live(&self, session: &Session, known: &Known<'_>) -> Result<Live, Error> {
        let named = (!self.against.is_empty()).then(|| parse_targets(session, &self.against));
        Ok(Live {
            named: named.transpose()?,
            buckets: crate::buckets::access(session, &self.plan_storage)?,
            known: match &self.plan_sources {
                Some(sources) => sources.iter().cloned().map(Some).collect(),
                None => known.locations.clone(),
            },
        })
    }

    fn checks(&self) -> Checks {
        Checks {
            queries: self.check_sql.clone(),
            commands: self.check.clone(),
            time_limit: self.check_timeout.0,
        }
    }

    /// No restore writes into a home, and the jobs of `souverain serve` have their temporary directory in one.
    pub(super) fn scratch(&self) -> Result<PathBuf, Error> {
        let usual = Some(std::env::temp_dir()).filter(|path| refuse_home(path).is_ok());
        let scratch = self.scratch.clone().or(usual).unwrap_or("/var/tmp".into());
        refuse_home(&scratch)?;
        Ok(scratch)
    }
}
