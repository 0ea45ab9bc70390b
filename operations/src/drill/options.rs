//! `souverain drill`: restores a snapshot as a test, and signs a statement of the result.

mod home;
mod report;

use std::{
    cell::RefCell,
    ffi::OsString,
    io::Write,
    path::{Path, PathBuf},
    sync::atomic::Ordering,
};

use cid::Cid;
use network::control::Client;
use operations::{
    Error,
    drill::{self, Checks, Drill, DrillError, HomePart, Live, Report, Request},
    input::{Age, KeyOptions, SnapshotRef, TimeLimit, read_signed},
    output_file::OutputFile,
};
use protocol::log::entry::Action;
use snapshot::{
    blocks::Blocks,
    disk::deletion::refuse_home,
    home::Home,
    import::{self, Selection},
    keys::Identities,
    location,
    open::OpenSnapshot,
    places::HOME,
};

use self::home::Known;
use super::{
    agent::read_swarm_key,
    options::{ErasureOptions, parse_targets},
};
use crate::{context::Context, output::ProgressBar};

pub(super) use self::report::verify_statement;

/// Maximum size of a capsule file in bytes.
const CAPSULE_SIZE_MAX: usize = 16 << 20;

/// Restore a snapshot twice as a test, and sign the result
///
/// The drill fetches the snapshot into an empty home, and restores it in a private temporary directory: with this program,
/// and with recover.sh and stock tools. It compares both results with the manifest, names the rows and files that differ in
/// the live source, and runs your checks. It writes to no existing database, and deletes all restored data at the end.
///
/// With --identity, the identity of the home is not used. Differences from the live source do not make the drill fail.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain drill latest -i key.txt\n  \
    souverain drill latest -i key.txt --block home --block 'Big Cloud' --against postgres://me@db/shop\n  \
    souverain drill bafybei… -i key.txt --from /media/copies --check-sql 'SELECT count(*) > 0 FROM orders'")]
pub(crate) struct Args {
    /// Full CID of the snapshot, or its name if this home lists it
    #[arg(value_name = "CID")]
    snapshot: SnapshotRef,
    #[command(flatten)]
    keys: KeyOptions,
    /// Fetch from this holder: `home`, a name in `souverain copy list`, a peer, a gateway, a CAR file, a directory, or a place; can be repeated [default: all that the home knows]
    #[arg(long, value_name = "HOLDER")]
    from: Vec<String>,
    /// Do without this provider: a holder, or a place or operator in places.toml; can be repeated
    #[arg(long, value_name = "PROVIDER")]
    block: Vec<String>,
    /// Compare with the live source at this path or URL, or with `none`. With SOURCE=, can be repeated [default: where it was exported from]
    #[arg(long, value_name = "[SOURCE=]LOCATION")]
    against: Vec<OsString>,
    /// Name at most this many differing rows or files of each table or file tree
    #[arg(long, value_name = "N", default_value_t = 10)]
    differences: usize,
    /// Run this query in the restored database; it must return true; can be repeated
    #[arg(long, value_name = "[SOURCE=]SQL")]
    check_sql: Vec<String>,
    /// Run this shell command in the directory of the restored sources; it must succeed; can be repeated
    #[arg(long, value_name = "COMMAND")]
    check: Vec<String>,
    /// Stop each check after this time
    #[arg(long, value_name = "TIME", default_value = "1h")]
    check_timeout: TimeLimit,
    /// Open an erasable snapshot with this capsule, from `souverain get --capsule`, instead of the one in the home
    #[arg(long, value_name = "FILE")]
    capsule: Option<PathBuf>,
    #[command(flatten)]
    erasures: ErasureOptions,
    /// Ask peers under the peer id of this home instead of a new one; not possible with a running agent
    #[arg(long)]
    as_node: bool,
    /// Use the private network with this key, as in Kubo's swarm.key
    #[arg(long, value_name = "FILE")]
    swarm_key: Option<PathBuf>,
    /// Trust a snapshot of others: restore PostgreSQL as a superuser, and run the recover.sh of another version
    #[arg(long)]
    trust_snapshot: bool,
    /// Create the private directory in this one [default: $TMPDIR, or /var/tmp if that is in a home]
    #[arg(long, value_name = "DIR")]
    scratch: Option<PathBuf>,
    /// Also write the signed statement to this new file
    #[arg(long, value_name = "FILE")]
    statement: Option<PathBuf>,
    /// Do nothing if the last drill of the same sources and tags passed within this time, such as 30d, with at least these blocks and as many checks
    #[arg(long, value_name = "AGE")]
    every: Option<Age>,
    /// Sources of the plan that runs the drill.
    #[arg(skip)]
    plan_sources: Option<Vec<String>>,
}

struct Keys {
    identities: Identities,
    identity_files: Vec<PathBuf>,
    capsule: Option<Vec<u8>>,
    from_home: Vec<HomePart>,
}

impl Args {
    /// Runs the drill of a plan. It names no rows: the output of timers and jobs is stored, and keys can be personal.
    pub(super) fn run_in_plan(
        mut self,
        context: &Context,
        sources: &[String],
    ) -> Result<(), Error> {
        self.differences = 0;
        self.plan_sources = Some(sources.to_vec());
        self.run(context)
    }

    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        context.examine_name(&self.snapshot, &self.keys)?;
        let root = self.snapshot.root(|| context.open_store_to_read("drill"))?;
        let home = context.open_home_if_any()?;
        let known = Known::read(home.as_ref(), &root)?;
        if let Some(age) = self.every
            && let Some(last) = known.recent_drill(age)?
            && self.is_covered_by(&last)
        {
            return report::print_not_due(context, &last);
        }
        let out = self
            .statement
            .as_deref()
            .map(OutputFile::create)
            .transpose()?;
        let Report {
            mut drill,
            errors,
            live,
        } = self
            .drill(context, root, &known)
            .map_err(|error| refuse(context, error))?;
        log_holders(context, &known, &drill);
        let mut errors = errors.into_iter().map(|(_, error)| Error::from(error));
        let first = match errors.next() {
            Some(_) if context.interrupted().load(Ordering::Relaxed) => {
                return Err(refuse(context, DrillError::Interrupted.into()));
            }
            Some(error) if error.is_usage() => return Err(refuse(context, error)),
            first => first,
        };
        drill.blocked.clone_from(&self.block);
        drill.full_bytes = drill.full_bytes.max(known.full_bytes);
        let note = drill.sign(home.as_ref().map(Home::node_key))?;
        let kept = home.as_ref().map(|home| keep(context, home, &drill, &note));
        let kept = kept.transpose();
        if let Some(mut out) = out {
            out.writer().write_all(note.as_bytes())?;
            out.publish()?;
        }
        let file = self
            .statement
            .clone()
            .or_else(|| kept.as_ref().ok()?.clone());
        report::print(context, &drill, &live, &note, file.as_deref())?;
        kept?;
        report::note_unreached(context, &live);
        errors.try_for_each(|error| context.ui.warn(error))?;
        first.map_or(Ok(()), Err)
    }

    /// Returns true if an earlier drill was at least as strict. Statements count checks, but do not quote them.
    fn is_covered_by(&self, earlier: &Drill) -> bool {
        self.block.iter().all(|name| earlier.blocked.contains(name))
            && self.check.len() + self.check_sql.len() <= earlier.checks.len()
    }

    /// Begins the log entry, and runs the drill.
    fn drill(&self, context: &Context, root: Cid, known: &Known<'_>) -> Result<Report, Error> {
        self.check_node(known)?;
        let blocked = known.names.block(&self.block)?;
        let mut holders = known.holders(&self.from, &root)?;
        holders.retain(|holder| !blocked.includes(holder));
        // The drill itself then runs the node of the home, and asks these peers as members.
        holders.retain(|holder| !(self.as_node && holder.is_added_peer()));
        let keys = self.keys(context, known, blocked.includes_home())?;
        if let Some(home) = known.home {
            context.log_entry.begin(home, Action::DRILL)?;
            context.log_entry.add_subject(&root);
        }
        let erasures = self.erasures.load(context, &self.keys)?;
        let apply_erasures = |blocks: &dyn Blocks, snapshot: &OpenSnapshot| {
            let all = import::select(snapshot, &Selection::default())?;
            let applied = erasures.apply(context, blocks, snapshot, &all);
            applied.map_err(|error| DrillError::Erasures(error.to_string()))?;
            let streams = snapshot.manifest.streams.iter();
            Ok(streams.map(|stream| snapshot.erased_rows(stream)).sum())
        };
        let bar = RefCell::new(None);
        let request = Request {
            root,
            holders,
            caller: known.home.map(|home| context.caller(home)),
            places: &known.names.places,
            node: known.home.filter(|_| self.as_node),
            swarm_key: read_swarm_key(self.swarm_key.clone())?,
            identities: &keys.identities,
            identity_files: keys.identity_files,
            capsule: keys.capsule,
            is_trusted: self.trust_snapshot || known.is_own,
            apply_erasures: &apply_erasures,
            live: self.live(context, known)?,
            names_max: self.differences,
            checks: self.checks(),
            scratch: self.scratch()?,
            search_path: std::env::var_os("PATH").unwrap_or_default(),
            on_phase: &|phase| {
                drop(bar.take());
                bar.replace(Some(ProgressBar::start(
                    &context.ui,
                    phase.name(),
                    &context.progress,
                )));
            },
            progress: &context.progress,
        };
        let mut report = drill::run(&request)?;
        let used = std::mem::replace(&mut report.drill.from_home, keys.from_home);
        report.drill.from_home.extend(used);
        Ok(report)
    }

    /// Loads the named keys. Takes others from the home, unless it is blocked.
    fn keys(
        &self,
        context: &Context,
        known: &Known<'_>,
        is_home_blocked: bool,
    ) -> Result<Keys, Error> {
        let usable = known.home.filter(|_| !is_home_blocked);
        let own_identity = usable.filter(|_| !self.keys.is_any_given());
        let own_identity_file = own_identity.and_then(Home::identity_path);
        if !self.keys.is_any_given() && own_identity_file.is_none() {
            return Err(Error::usage("the drill has no key").with_hint("pass `--identity FILE`; in a plan, set `identity` in its table `drill` in plans.toml, or remove that table"));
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
            identities: self.keys.load(own_identity, &context.reporter)?,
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

    fn live(&self, context: &Context, known: &Known<'_>) -> Result<Live, Error> {
        let named = (!self.against.is_empty()).then(|| parse_targets(context, &self.against));
        Ok(Live {
            named: named.transpose()?,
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
    fn scratch(&self) -> Result<PathBuf, Error> {
        let usual = Some(std::env::temp_dir()).filter(|path| refuse_home(path).is_ok());
        let scratch = self.scratch.clone().or(usual).unwrap_or("/var/tmp".into());
        refuse_home(&scratch)?;
        Ok(scratch)
    }
}

/// Ends a drill that says nothing about the snapshot. It has no statement, and the audit ignores its log entry.
fn refuse(context: &Context, error: Error) -> Error {
    context.log_entry.mark_refused();
    error
}

/// Names the holders outside the home that delivered blocks, so that the audit knows their copies.
fn log_holders(context: &Context, known: &Known<'_>, drill: &Drill) {
    for share in drill.holders.iter().filter(|share| share.bytes > 0) {
        let path = Path::new(&share.holder);
        if share.holder == HOME || known.contains_any(&[path.to_owned()]) {
            continue;
        }
        match path.is_absolute() {
            true => context.log_entry.add_holder_path(path),
            false => context
                .log_entry
                .add_holder(&location::redact(&share.holder)),
        }
    }
}

/// Keeps the statement in the home, and names it in the log entry. `main` records the entry of a failed drill.
fn keep(context: &Context, home: &Home, drill: &Drill, note: &str) -> Result<PathBuf, Error> {
    let path = drill::keep(home, note)?;
    context
        .log_entry
        .add_subject(&drill::digest(note.as_bytes()));
    if drill.passed() {
        context.log_entry.record_success()?;
    }
    Ok(path)
}
