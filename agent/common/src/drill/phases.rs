//! Runs the phases of a drill, and measures them.

use std::{ffi::OsString, path::PathBuf, sync::atomic::Ordering, time::Instant};

use cid::Cid;
use holders::copies::Caller;
use network::node::SwarmKey;

use network::lock::lock;
use protocol::manifest::SourceMeta;
use snapshot::{
    blocks::Blocks,
    clock,
    disk::file_tree,
    home::Home,
    import::Selection,
    keys::Identities,
    open::{self, OpenSnapshot},
    places::Places,
    progress::Progress,
};
use store::Store;

use super::{
    Checks, Drill, DrillError, Holder, Live, LiveReport, Phase, PhaseResult, SourceResult,
    error::at,
    fetch::fetch,
    live::{Limits, Location},
    manifest::{Compared, Expected},
    restore::{Restored, Restorer, StockKeys},
    scratch::Scratch,
    server,
};
use crate::{Session, erasures::Erasures};

/// Maximum number of streams that an error names.
const NAMED_MAX: usize = 10;

/// Everything that a drill may use.
pub(super) struct Request<'a> {
    pub(super) root: Cid,
    /// Holders that are not blocked. The drill asks no others.
    pub(super) holders: Vec<Holder>,
    /// Command that may use the added holders of a home.
    pub(super) caller: Option<Caller<'a>>,
    /// Declared prices of the holders.
    pub(super) places: &'a Places,
    /// Home whose peer id the drill uses to ask peers. Without it, the drill has a new id.
    pub(super) node: Option<&'a Home>,
    pub(super) swarm_key: Option<SwarmKey>,
    pub(super) identities: &'a Identities,
    /// Absolute paths of the files that `identities` came from.
    pub(super) identity_files: Vec<PathBuf>,
    /// Capsule of an erasable snapshot.
    pub(super) capsule: Option<Vec<u8>>,
    /// Lets a superuser restore, and runs the `recover.sh` of another version.
    pub(super) is_trusted: bool,
    pub(super) erasures: &'a Erasures,
    pub(super) live: Live,
    /// Maximum number of differing rows or files to name for each stream.
    pub(super) names_max: usize,
    pub(super) checks: Checks,
    /// Directory in which the drill creates its private one.
    pub(super) scratch: PathBuf,
    /// Value of `PATH` for stock tools.
    pub(super) search_path: OsString,
    pub(super) session: &'a Session,
    pub(super) progress: &'a Progress,
}

/// Result of a drill, whether it passed or not.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// Statement without the fields that only the caller knows: `signer`, `blocked`, `from_home`, and the home's share of
    /// `full_bytes`.
    pub(super) drill: Drill,
    /// Reason for each failure.
    pub(super) errors: Vec<(Phase, DrillError)>,
    pub(super) live: Vec<LiveReport>,
}

/// Runs a drill. Its private directory is deleted on return.
///
/// # Errors
/// The request cannot be carried out: the private directory cannot be created, the node is in use, or a named source does not
/// exist. These errors say nothing about the snapshot. All other failures are part of the report.
pub(super) fn run(request: &Request<'_>) -> Result<Findings, DrillError> {
    let scratch = Scratch::create(&request.scratch, &request.search_path)?;
    let mut run = Run {
        request,
        scratch: &scratch,
        report: Findings::default(),
    };
    let drill = &mut run.report.drill;
    drill.root = request.root.to_string();
    drill.began = clock::now_text();
    let directory = scratch.directory("home")?;
    // Two nodes with the same key would get each other's messages.
    let node = request.node.map(|home| lock(home.path()));
    let node = node.transpose().map_err(DrillError::Node)?;
    let store = run.phase(Phase::Fetch, |report| {
        fetch(request, &directory, &mut report.drill)?;
        Ok(Store::open_read(&directory, "drill")?)
    });
    drop(node);
    if let Some(store) = &store
        && let Some(snapshot) = run.decrypt(store)
    {
        let locations = request.live.locations(&snapshot.manifest.sources)?;
        request.checks.validate(&snapshot.manifest.sources)?;
        run.restore_and_compare(store, &snapshot, &locations);
    }
    run.report.drill.ended = clock::now_text();
    Ok(run.report)
}

struct Run<'a> {
    request: &'a Request<'a>,
    scratch: &'a Scratch,
    report: Findings,
}

impl Run<'_> {
    /// Runs and records one phase. Returns `None` if it fails.
    fn phase<T>(
        &mut self,
        phase: Phase,
        work: impl FnOnce(&mut Findings) -> Result<T, DrillError>,
    ) -> Option<T> {
        let progress = self.request.progress;
        progress.reset();
        let _step = self.request.session.step(phase.name());
        let began = Instant::now();
        let result = match progress.stop.load(Ordering::Relaxed) {
            true => Err(DrillError::Interrupted),
            false => work(&mut self.report),
        };
        self.report.drill.phases.push(PhaseResult {
            phase,
            ok: result.is_ok(),
            time_ms: began.elapsed().as_millis().try_into().unwrap_or(u64::MAX),
        });
        result
            .map_err(|error| self.report.errors.push((phase, error)))
            .ok()
    }

    /// Runs a phase that needs no network.
    fn offline<T: Send>(
        &mut self,
        phase: Phase,
        work: impl FnOnce(&mut Findings) -> Result<T, DrillError> + Send,
    ) -> Option<T> {
        let scratch = self.scratch;
        self.phase(phase, |report| scratch.offline(|| work(report)))
    }

    fn decrypt(&mut self, blocks: &dyn Blocks) -> Option<OpenSnapshot> {
        let Request {
            root,
            identities,
            progress,
            ..
        } = *self.request;
        let capsule = self.request.capsule.clone();
        self.offline(Phase::Decrypt, |Findings { drill, .. }| {
            let snapshot = open::open(blocks, &root, identities, capsule)?;
            let manifest = &snapshot.manifest;
            drill.created = Some(manifest.snapshot.created.clone());
            drill.tags.clone_from(&manifest.snapshot.tags);
            let bytes = manifest.streams.iter().map(|stream| stream.meta.bytes);
            drill.bytes = bytes.fold(0, u64::saturating_add);
            drill.full_bytes = drill.bytes;
            let result = |source: &SourceMeta| SourceResult {
                name: source.name.clone(),
                engine: source.engine.to_string(),
                ..SourceResult::default()
            };
            drill.sources = manifest.sources.iter().map(result).collect();
            let expected = Expected {
                blocks,
                snapshot: &snapshot,
                progress,
            };
            drill.completeness = expected.completeness()?;
            Ok(snapshot)
        })
    }

    /// Runs all phases after the decryption. Returns `None` if it leaves out the rest after a failure.
    fn restore_and_compare(
        &mut self,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
        locations: &[Option<Location>],
    ) -> Option<()> {
        let (request, scratch) = (self.request, self.scratch);
        let Request {
            is_trusted,
            progress,
            ..
        } = *request;
        let erased = self.phase(Phase::Erase, |Findings { drill, .. }| {
            let all = connectors::PLANNER.select(snapshot, &Selection::default())?;
            let erased = request
                .erasures
                .apply(request.session, blocks, snapshot, &all);
            let erased = erased.map_err(|error| DrillError::Erasures(error.to_string()))?;
            let streams = snapshot.manifest.streams.iter();
            drill.rows_erased_again = streams.map(|stream| snapshot.erased_rows(stream)).sum();
            Ok(erased)
        })?;
        let sources = &snapshot.manifest.sources;
        let needs_server = |source: &SourceMeta| connectors::server_of(&source.engine).is_some();
        let servers = match sources.iter().any(needs_server) {
            true => self.offline(Phase::Prepare, |_| {
                server::start_all(scratch, sources, is_trusted, progress)
            })?,
            false => Vec::new(),
        };
        let restorer = &Restorer {
            scratch,
            blocks,
            servers: &servers,
            is_trusted,
            progress,
        };
        self.report.drill.restriction = scratch.restriction;
        let restored = self.offline(Phase::Restore, |_| restorer.import(snapshot, erased))?;
        let expected = Expected {
            blocks,
            snapshot,
            progress,
        };
        self.offline(Phase::Compare, |Findings { drill, .. }| {
            let compared = expected.compare(&restored)?;
            drill.completeness.restored = compared.objects;
            for (source, counts) in drill.sources.iter_mut().zip(&compared.sources) {
                source.restored = Some(*counts);
            }
            require_equal(compared, "this program")?;
            match drill.completeness.restored {
                0 => Err(DrillError::Empty),
                _ => Ok(()),
            }
        });
        self.recover(restorer);
        if locations.iter().any(Option::is_some) {
            self.compare_live(expected, &restored, locations);
        }
        if !request.checks.is_empty() {
            self.check(restorer, sources, &restored);
        }
        Some(())
    }

    fn recover(&mut self, restorer: &Restorer<'_>) -> Option<()> {
        let Restorer {
            scratch,
            blocks,
            progress,
            ..
        } = *restorer;
        let request = self.request;
        let (snapshot, recovered) = &self.phase(Phase::Recover, |Findings { drill, .. }| {
            // Open it again: `recover.sh` knows nothing of erasures, so its result must equal the whole snapshot.
            let snapshot = open::open(
                blocks,
                &request.root,
                request.identities,
                request.capsule.clone(),
            )?;
            let keys = StockKeys::choose(request, scratch, blocks, &snapshot)?;
            drill.age_opened_capsule = keys.capsule.is_some();
            let recovered = scratch.offline(|| restorer.recover(&snapshot, &keys))?;
            Ok((snapshot, recovered))
        })?;
        self.offline(Phase::CompareRecovered, |Findings { drill, .. }| {
            let compared = Expected {
                blocks,
                snapshot,
                progress,
            }
            .compare(recovered)?;
            for (source, counts) in drill.sources.iter_mut().zip(&compared.sources) {
                source.recovered = Some(*counts);
            }
            let directory = scratch.path("recovered");
            file_tree::remove(&directory).map_err(at(&directory))?;
            require_equal(compared, "recover.sh")
        })
    }

    /// Differences are no failure, and neither is an unreachable source that the user has not named: live data changes, and can be gone.
    fn compare_live(
        &mut self,
        expected: Expected<'_>,
        restored: &[Restored],
        locations: &[Option<Location>],
    ) {
        let Request {
            names_max,
            progress,
            ..
        } = *self.request;
        self.phase(Phase::CompareLive, |report| {
            let mut result = Ok(());
            for (index, source) in expected.snapshot.manifest.sources.iter().enumerate() {
                let Some(location) = &locations[index] else {
                    continue;
                };
                let counts_only_live = source.selection.is_everything();
                let limits = Limits {
                    names_max,
                    counts_only_live,
                    progress,
                };
                let live = LiveReport::new(expected, index, &restored[index], location, limits);
                report
                    .drill
                    .connections
                    .extend(connection(source, &live.location));
                report.drill.sources[index].live = live.drift();
                match &live.streams {
                    Err(cause) if location.is_named => result = Err(location.unreadable(cause)),
                    _ => report.live.push(live),
                }
            }
            match progress.stop.load(Ordering::Relaxed) {
                true => Err(DrillError::Interrupted),
                false => result,
            }
        });
    }

    fn check(&mut self, restorer: &Restorer<'_>, sources: &[SourceMeta], restored: &[Restored]) {
        let checks = &self.request.checks;
        self.offline(Phase::Check, |report| {
            let results = checks.run(restorer, sources, restored);
            report.drill.checks = results.iter().map(Result::is_ok).collect();
            let mut errors: Vec<_> = results.into_iter().filter_map(Result::err).collect();
            let last = errors.pop();
            report
                .errors
                .extend(errors.into_iter().map(|error| (Phase::Check, error)));
            last.map_or(Ok(()), Err)
        });
    }
}

fn require_equal(compared: Compared, by: &'static str) -> Result<(), DrillError> {
    let mut streams = compared.different;
    streams.truncate(NAMED_MAX);
    match streams.is_empty() {
        true => Ok(()),
        false => Err(DrillError::Differs { by, streams }),
    }
}

/// Returns the address of a live source without the login, or `None` if the source has no server.
fn connection(source: &SourceMeta, url: &str) -> Option<String> {
    let connector = connectors::of(&source.engine).ok()?;
    connector.server()?;
    match url.split_once('@') {
        Some((_, address)) => connector.argument(&[address]),
        None => Some(url.to_owned()),
    }
}
