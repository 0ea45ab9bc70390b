//! Keeps the last delivery before a tenant has lost a part of its files, on the server and so at its holders.
//!
//! The server cannot tell a clean-up from a failing disk. So the run succeeds, and the rules apply to all other deliveries.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
};

use cid::Cid;
use owners::tenant::FileDigests;
use serde::{Deserialize, Serialize};
use snapshot::{
    catalog::{self, ListedSnapshot, SourceId, delivered},
    home::Home,
};
use store::Store;

use super::{
    Options,
    gaps::{self, accepting_command, write_record},
    one_time::AcceptedLosses,
    uploads::{FEW, Present},
};
use crate::{Error, Session, text::Printable};

const EXTENSION: &str = "spared";
/// Bounds the deliveries of a tenant that deletes many files each day. The first and the latest ones stay.
const SPARED_MAX: usize = 8;
/// A source that shrinks by fewer bytes has not lost data for that reason alone.
pub(super) const LOST_BYTES_MIN: u64 = 64 << 10;

/// Export that is about to become a delivery.
pub(super) struct Newest<'a> {
    pub(super) plan: &'a str,
    pub(super) root: Cid,
    pub(super) files: Present<'a>,
    /// Sample of each folder in the delivery before it.
    pub(super) former_samples: &'a BTreeMap<String, FileDigests>,
    /// True if the operator accepts the losses of which earlier runs have warned.
    pub(super) accepts_losses: bool,
}

/// Delivery with data that the next one lacked.
#[derive(Serialize, Deserialize)]
struct Spared {
    root: String,
    /// Sample of the missing files, by their folder.
    files: BTreeMap<String, FileDigests>,
    /// Former sizes of the sources that have shrunk.
    sizes: BTreeMap<String, u64>,
}

/// Returns the spared deliveries of all plans. Fails for a damaged record, because the rules would delete what it protects.
pub(crate) fn roots(home: &Path) -> Result<Vec<Cid>, Error> {
    let entries = match fs::read_dir(home.join("plans")) {
        Err(cause) if cause.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut all = Vec::new();
    for entry in entries {
        let path = entry?.path();
        if path.extension().is_some_and(|found| found == EXTENSION) {
            all.extend(read(&path)?);
        }
    }
    Ok(all.iter().filter_map(|one| one.root.parse().ok()).collect())
}

/// Returns the sources in which a tenant no longer has files, as far as the operator has accepted that. The rules keep the last
/// deliveries of any other source. `session` is that of the tenant, after a complete delivery.
pub fn retired_sources(
    session: &Session,
    plan: &str,
    options: &Options,
) -> Result<BTreeSet<SourceId>, Error> {
    let snapshots = catalog::snapshots(&session.open_store_to_read("run")?)?;
    let own = snapshots
        .iter()
        .map(|(_, one)| one)
        .filter(|one| one.tags.iter().any(|tag| tag == plan));
    let all = Vec::from_iter(own.map(|one| &one.source_ids));
    let [.., previous, newest] = all[..] else {
        return Ok(BTreeSet::new());
    };
    let related = all.iter().filter(|ids| ids.first() == newest.first());
    let mut retired = BTreeSet::from_iter(
        related
            .flat_map(|ids| ids.iter())
            .filter(|id| !newest.contains(id))
            .cloned(),
    );
    let home = session.home()?;
    let path = home.join(format!("plans/{plan}.retired"));
    let accepted: BTreeSet<SourceId> = gaps::read(&path);
    let consent = options.one_time.accepted_losses();
    let text = format!(
        "its last delivery with files stays, because it has no files left in a folder; if that is intended, run `{}`",
        accepting_command(Some(&home), plan)
    );
    if consent != AcceptedLosses::All && !session.reporter.would_accept("smaller", &text) {
        retired.retain(|id| {
            !previous.contains(id) && (consent == AcceptedLosses::Reported || accepted.contains(id))
        });
        if previous.len() > newest.len() {
            session.caution("smaller", Printable(&text))?;
        }
    }
    if retired != accepted {
        write_record(&path, &retired)?;
    }
    Ok(retired)
}

impl Newest<'_> {
    /// Compares the export with the last delivery and the spared ones. Returns a warning for each that stays. Durable on return.
    pub(super) fn spare(
        &self,
        session: &Session,
        home: &Home,
        store: &Store,
    ) -> Result<Vec<String>, Error> {
        let path = self.record(home);
        // Each export without a plan can have other folders.
        if self.plan.is_empty() || (self.former_samples.is_empty() && !path.exists()) {
            return Ok(Vec::new());
        }
        let mut all = match read(&path) {
            _ if self.accepts_losses => Vec::new(),
            Ok(all) => all,
            // A damaged record holds up the rules, and not the delivery.
            Err(_) => return Ok(Vec::new()),
        };
        let listed = catalog::listed(store)?;
        let find = |root: Cid| listed.iter().find(|one| one.root == root);
        let sizes = find(self.root).map(sizes_of_files).unwrap_or_default();
        let last = session.account(home).newest(self.plan)?;
        if let Some(last) = last.and_then(|last| find(last.root))
            && all.iter().all(|one| one.root != last.root.to_string())
        {
            all.push(self.compare(last, &sizes));
        }
        let mut warned = Vec::new();
        for one in all {
            if one.root.parse().ok().and_then(find).is_some()
                && let Some(loss) = one.loss(&self.files, &sizes)
            {
                warned.push((self.warning(home, &one, &loss), one));
            }
        }
        warned.retain(|(text, _)| !session.reporter.would_accept("smaller", text));
        if warned.len() > SPARED_MAX {
            warned.remove(1);
        }
        let (warnings, all): (Vec<_>, Vec<_>) = warned.into_iter().unzip();
        if !all.is_empty() || path.exists() {
            write_record(&path, &all)?;
        }
        Ok(warnings)
    }

    fn record(&self, home: &Home) -> PathBuf {
        home.path().join(format!("plans/{}.{EXTENSION}", self.plan))
    }

    /// Finds the folders that have lost a quarter of their files since `last`, and the sources that have lost as much of their size.
    fn compare(&self, last: &ListedSnapshot, sizes: &BTreeMap<String, u64>) -> Spared {
        let mut shrunk = sizes_of_files(last);
        shrunk.retain(|name, before| {
            let lost = sizes.get(name).map(|now| before.saturating_sub(*now));
            lost >= Some(LOST_BYTES_MIN.max(*before / 4))
        });
        let files = self.former_samples.iter().filter_map(|(name, sample)| {
            let gap = self.files.gap_in(sample);
            let is_large = gap.len() > FEW && 4 * gap.len() >= sample.len();
            // New uploads bring the size back, but not these files.
            (is_large || !shrunk.is_empty()).then(|| (name.clone(), gap))
        });
        Spared {
            root: last.root.to_string(),
            files: files.collect(),
            sizes: shrunk,
        }
    }

    fn warning(&self, home: &Home, spared: &Spared, loss: &str) -> String {
        let text = format!(
            "its delivery {} stays, because {loss}; if that is intended, run `{}`",
            spared.root,
            accepting_command(Some(home.path()), self.plan),
        );
        Printable(&text).to_string()
    }
}

impl Spared {
    /// Describes what is not back yet.
    fn loss(&self, files: &Present<'_>, sizes: &BTreeMap<String, u64>) -> Option<String> {
        let mut folders = self.files.iter();
        if let Some((name, _)) = folders.find(|(_, gone)| !files.gap_in(gone).is_empty()) {
            return Some(format!("files in {name} are gone or cut short"));
        }
        let mut sources = self.sizes.iter();
        let (name, _) = sources.find(|(name, before)| sizes.get(*name) < Some(before))?;
        Some(format!("its files in {name} have shrunk"))
    }
}

/// Leaves out the first source, which is the database. One transaction reads it, so its rows are complete.
fn sizes_of_files(snapshot: &ListedSnapshot) -> BTreeMap<String, u64> {
    delivered::sizes(snapshot).into_iter().skip(1).collect()
}

fn read(path: &Path) -> Result<Vec<Spared>, Error> {
    match fs::read(path).and_then(|json| Ok(serde_json::from_slice(&json)?)) {
        Err(cause) if cause.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        read => read.map_err(|cause| {
            Error::failed(format!("cannot read {}", path.display()))
                .with_cause(&cause)
                .with_hint("if the tenant has lost no files, delete this record")
        }),
    }
}
