//! Names of snapshots on the command line: a CID, the start of one, a tag, or `latest`.

use std::{
    collections::BTreeSet,
    fmt,
    path::{Path, PathBuf},
    str::FromStr,
};

use cid::{Cid, Version};
use protocol::{block::CODEC_DAG_PB, manifest::is_tag};
use snapshot::catalog::{self, ListedSnapshot};
use store::Store;

use super::source_ref::SourceRef;
use crate::{Error, ErrorCode};

/// Start of the CIDs of all snapshots, which an abbreviated CID can leave out.
pub const CID_START: &str = "bafybei";
/// Minimum length of an abbreviated CID.
const PREFIX_LEN_MIN: usize = 8;
/// Length of the full CID of a snapshot, in Base32.
const CID_LEN: usize = 59;
const LATEST: &str = "latest";
/// Tag of the snapshots with the rows that a put-back has replaced.
pub(crate) const UNDO_TAG: &str = "before-put-back";
const NOTHING_YET: &str = "it has no snapshots yet: `souverain sync` gets a subscription's deliveries, and `souverain export` makes a snapshot";

/// Name of a snapshot in this home.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SnapshotRef {
    Cid(Cid),
    /// `latest`, `latest:SOURCE` or `latest~N`.
    Latest {
        /// Name or location of a source that the snapshot must contain.
        source: Option<String>,
        /// Number of newer snapshots to skip.
        skipped: usize,
    },
    /// A tag, or the start of a CID.
    Name(String),
}

impl SnapshotRef {
    /// Returns the root CID. If several snapshots have the tag, returns the newest one.
    ///
    /// # Errors
    /// No snapshot in the store matches, or the name is ambiguous.
    pub fn resolve(&self, store: &Store) -> Result<Cid, Error> {
        if let Some(root) = self.find(store)? {
            return Ok(root);
        }
        if matches!(self, Self::Latest { .. }) && catalog::listed(store)?.is_empty() {
            return Err(self.unknown().with_hint(NOTHING_YET));
        }
        Err(self.unknown())
    }

    /// Returns the root CID of the only snapshot with this name. Fails if several snapshots have the tag.
    pub fn resolve_unique(&self, store: &Store) -> Result<Cid, Error> {
        let Self::Name(name) = self else {
            return self.resolve(store);
        };
        let snapshots = catalog::listed(store)?;
        let tagged = tagged(name, &snapshots).count();
        if tagged > 1 {
            let message = format!("{tagged} snapshots have the tag {name}");
            let hint = format!("pass their CIDs, which `souverain list --tag {name}` prints");
            return Err(Error::failed(message)
                .with_code(ErrorCode::AmbiguousName)
                .with_hint(hint));
        }
        self.resolve(store)
    }

    /// Returns the root CID, or `None` if no snapshot in the store matches.
    fn find(&self, store: &Store) -> Result<Option<Cid>, Error> {
        match self {
            Self::Cid(root) => Ok(store.contains(root)?.then_some(*root)),
            Self::Latest { source, skipped } => latest(store, source.as_deref(), *skipped),
            Self::Name(name) => named(name, &catalog::listed(store)?),
        }
    }

    fn unknown(&self) -> Error {
        let list = "`souverain list` lists the snapshots in this home";
        let error = match self {
            Self::Cid(root) => Error::failed(format!("{root} is not in this home")).with_hint(
                "`souverain list` lists its snapshots; `souverain pull` and `souverain car import` add more",
            ),
            Self::Latest { .. } => {
                Error::failed(format!("this home has no snapshot {self}")).with_hint(list)
            }
            Self::Name(text) if text.starts_with(CID_START) && text.len() >= CID_LEN => {
                Error::failed(format!("{text} is not a valid CID"))
                    .with_hint("check it for a typing error")
            }
            Self::Name(prefix) if prefix.starts_with(CID_START) => {
                let message = format!("no snapshot in this home begins with {prefix}");
                Error::failed(message).with_hint(list)
            }
            // The name may be a passphrase, so the error must not repeat it.
            Self::Name(_) => Error::usage("no snapshot in this home has this CID or tag")
                .with_hint(list),
        };
        error.with_code(ErrorCode::NoSuchSnapshot)
    }

    /// Returns the CID of a snapshot that need not be in this home. Other names work only for snapshots in `store`.
    pub fn root(&self, store: impl FnOnce() -> Result<Store, Error>) -> Result<Cid, Error> {
        match self {
            Self::Cid(root) => Ok(*root),
            name => name.resolve(&store()?),
        }
    }

    /// Returns the CID of a snapshot that is not in this home.
    ///
    /// # Errors
    /// Another name than a full CID was given.
    pub fn full_cid(&self) -> Result<Cid, Error> {
        match self {
            Self::Cid(root) => Ok(*root),
            Self::Name(text) if text.len() >= CID_LEN => Err(self.unknown()),
            Self::Name(_) | Self::Latest { .. } => Err(Error::usage(
                "an abbreviated CID works only for snapshots that are already in this home",
            )
            .with_hint(
                "pass the full CID, as `souverain list` prints it on the node that has the snapshot",
            )),
        }
    }

    /// Returns true if the name can hardly be that of a file.
    fn is_certain(&self) -> bool {
        match self {
            Self::Cid(_) | Self::Latest { .. } => true,
            Self::Name(name) => name.starts_with(CID_START) && name.len() >= PREFIX_LEN_MIN,
        }
    }
}

/// Returns the snapshots with a tag, from the oldest to the newest.
fn tagged<'a>(
    tag: &'a str,
    snapshots: &'a [ListedSnapshot],
) -> impl DoubleEndedIterator<Item = &'a ListedSnapshot> {
    let has_tag = move |listed: &&ListedSnapshot| listed.record.tags.iter().any(|own| own == tag);
    snapshots.iter().filter(has_tag)
}

/// Finds a snapshot by its tag or the start of its CID.
fn named(name: &str, snapshots: &[ListedSnapshot]) -> Result<Option<Cid>, Error> {
    let begins = |root: &Cid| {
        let root = root.to_string();
        let rest = root.strip_prefix(CID_START).unwrap_or(&root);
        root.starts_with(name) || rest.starts_with(name)
    };
    let mut found = BTreeSet::new();
    if name.len() >= PREFIX_LEN_MIN {
        let roots = snapshots.iter().map(|listed| listed.root);
        found.extend(roots.filter(begins));
    }
    // Snapshots from other nodes can have any tag. None may hide the CID of another snapshot.
    let newest = tagged(name, snapshots).next_back();
    found.extend(newest.map(|listed| listed.root));
    match found.len() {
        0 | 1 => Ok(found.first().copied()),
        several => {
            let message = format!("{several} snapshots in this home begin with {name}");
            Err(Error::failed(message)
                .with_code(ErrorCode::AmbiguousName)
                .with_hint("pass more characters of the CID"))
        }
    }
}

/// Finds the snapshot that was added last, or one of those before it. Copies with other recipients count as one, and the rows
/// that a put-back has saved do not count.
fn latest(store: &Store, source: Option<&str>, skipped: usize) -> Result<Option<Cid>, Error> {
    let mut snapshots = catalog::listed(store)?;
    snapshots.retain(|listed| !listed.record.tags.iter().any(|tag| tag == UNDO_TAG));
    if let Some(source) = source {
        let source = SourceRef::find(source, store, &snapshots)?;
        snapshots.retain(|listed| source.is_in(&listed.record));
    }
    snapshots.reverse();
    snapshots.dedup_by(|older, newer| older.has_same_data(newer));
    Ok(snapshots.get(skipped).map(|listed| listed.root))
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SnapshotRefError {
    #[error(
        "neither a CID, the first {PREFIX_LEN_MIN} or more characters of one, a tag nor `latest`"
    )]
    NotName,
    #[error(
        "a CAR file, not a CID: `souverain car import FILE` adds its snapshots to the home and prints their CIDs"
    )]
    CarFile,
}

impl FromStr for SnapshotRef {
    type Err = SnapshotRefError;

    /// Accepts CIDs in any base, also of version 0, `/ipfs/CID` and `ipfs://CID`, as other programs print them.
    fn from_str(text: &str) -> Result<Self, SnapshotRefError> {
        if let Some(rest) = text.strip_prefix("ipfs://") {
            let cid = rest
                .trim_end_matches('/')
                .parse()
                .map_err(|_| SnapshotRefError::NotName)?;
            return Ok(Self::Cid(version_1(cid)));
        }
        let text = text.strip_prefix("/ipfs/").unwrap_or(text);
        if let Ok(cid) = text.parse::<Cid>() {
            return Ok(Self::Cid(version_1(cid)));
        }
        if let Some(latest) = parse_latest(text) {
            return Ok(latest);
        }
        match is_tag(text) {
            true => Ok(Self::Name(text.to_owned())),
            false if text.ends_with(".car") => Err(SnapshotRefError::CarFile),
            false => Err(SnapshotRefError::NotName),
        }
    }
}

fn parse_latest(text: &str) -> Option<SnapshotRef> {
    let rest = text.strip_prefix(LATEST)?;
    let number = |(rest, number): (_, &str)| Some((rest, number.parse().ok()?));
    let (rest, skipped) = rest.rsplit_once('~').and_then(number).unwrap_or((rest, 0));
    let source = match rest {
        "" => None,
        rest => Some(
            rest.strip_prefix(':')
                .filter(|name| !name.is_empty())?
                .to_owned(),
        ),
    };
    Some(SnapshotRef::Latest { source, skipped })
}

/// Parses a tag for a new snapshot. Refuses tags that look like other names of snapshots.
pub fn new_tag(text: &str) -> Result<String, &'static str> {
    if text.starts_with(LATEST) || text.starts_with(CID_START) {
        return Err("`latest` and `bafybei` begin other names of snapshots");
    }
    match is_tag(text) {
        true => Ok(text.to_owned()),
        false => Err("a tag has 1 to 64 bytes without spaces and . / : ~ ,"),
    }
}

impl fmt::Display for SnapshotRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cid(cid) => cid.fmt(f),
            Self::Name(name) => f.write_str(name),
            Self::Latest { source, skipped } => {
                f.write_str(LATEST)?;
                if let Some(source) = source {
                    write!(f, ":{source}")?;
                }
                match skipped {
                    0 => Ok(()),
                    number => write!(f, "~{number}"),
                }
            }
        }
    }
}

/// Converts a CID of version 0 to version 1, which this program uses.
fn version_1(cid: Cid) -> Cid {
    match cid.version() {
        Version::V0 => Cid::new_v1(CODEC_DAG_PB, *cid.hash()),
        Version::V1 => cid,
    }
}

/// Argument that names a snapshot in the home, or a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotInput {
    snapshot: Option<SnapshotRef>,
    path: PathBuf,
}

/// The meaning of a [`SnapshotInput`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Located<'a> {
    Snapshot(&'a SnapshotRef),
    /// The file may not exist.
    File(&'a Path),
}

impl SnapshotInput {
    /// Returns the name of a snapshot at a holder, where no file can be meant.
    pub(crate) fn at_holder(&self) -> Result<&SnapshotRef, Error> {
        self.snapshot.as_ref().ok_or_else(|| {
            Error::usage("`--from` needs the name of a snapshot, not a file")
                .with_hint("pass a CID, a tag or `latest`")
        })
    }

    /// Decides what the argument names. If it fits both a snapshot and a file, the snapshot wins. `store` opens the store,
    /// or returns `None` if there is no home.
    pub fn locate(
        &self,
        store: impl FnOnce() -> Result<Option<Store>, Error>,
    ) -> Result<Located<'_>, Error> {
        let file = Located::File(&self.path);
        let Some(snapshot) = &self.snapshot else {
            return Ok(file);
        };
        if snapshot.is_certain() && !self.path.exists() {
            return Ok(Located::Snapshot(snapshot));
        }
        let is_found = match store()? {
            Some(store) => snapshot.find(&store)?.is_some(),
            None => false,
        };
        Ok(match is_found {
            true => Located::Snapshot(snapshot),
            false => file,
        })
    }
}

#[derive(Debug, thiserror::Error)]
#[error("neither a CID nor a file")]
pub struct SnapshotInputError;

impl From<Cid> for SnapshotInput {
    fn from(root: Cid) -> Self {
        Self {
            snapshot: Some(SnapshotRef::Cid(root)),
            path: root.to_string().into(),
        }
    }
}

impl From<SnapshotRef> for SnapshotInput {
    fn from(snapshot: SnapshotRef) -> Self {
        Self {
            path: snapshot.to_string().into(),
            snapshot: Some(snapshot),
        }
    }
}

impl FromStr for SnapshotInput {
    type Err = SnapshotInputError;

    fn from_str(text: &str) -> Result<Self, SnapshotInputError> {
        match text {
            "" => Err(SnapshotInputError),
            _ => Ok(Self {
                snapshot: text.parse().ok(),
                path: text.into(),
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::{block::sha256, capsule::Mode};
    use snapshot::catalog::SnapshotRecord;

    use super::*;

    const V1: &str = "bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi";

    #[test]
    fn accepts_cids_of_any_base_and_version() {
        let cid: Cid = V1.parse().expect("a CID");
        let base58 = cid
            .to_string_of_base(cid::multibase::Base::Base58Btc)
            .expect("encodes");
        let v0 = Cid::new_v0(*cid.hash()).expect("SHA-256").to_string();
        for text in [V1, &base58, &v0, &format!("/ipfs/{V1}")] {
            let found: SnapshotRef = text.parse().expect("a snapshot");
            assert_eq!(found, SnapshotRef::Cid(cid), "{text}");
        }
    }

    #[test]
    fn parses_names_and_prints_them_again() {
        let latest = |source: Option<&str>, skipped| SnapshotRef::Latest {
            source: source.map(str::to_owned),
            skipped,
        };
        for (text, expected) in [
            ("latest", latest(None, 0)),
            ("latest~2", latest(None, 2)),
            ("latest:shop", latest(Some("shop"), 0)),
            ("latest:/srv/a~b", latest(Some("/srv/a~b"), 0)),
            ("latest:/srv/a:b~12", latest(Some("/srv/a:b"), 12)),
            ("monthly", SnapshotRef::Name("monthly".into())),
            ("gdyrzt5s", SnapshotRef::Name("gdyrzt5s".into())),
        ] {
            let found: SnapshotRef = text.parse().expect(text);
            assert_eq!(found, expected);
            assert_eq!(found.to_string(), text);
        }
        for bad in ["latest:", "latest~x", "a b", "a/b", "a.car", ""] {
            assert!(bad.parse::<SnapshotRef>().is_err(), "{bad}");
        }
    }

    #[test]
    fn distinguishes_snapshots_from_files_without_the_home_where_possible() {
        let none = || Ok(None);
        for snapshot in [V1, "bafybeig", "latest"] {
            let input: SnapshotInput = snapshot.parse().expect("not empty");
            let located = input.locate(none).expect("no store is needed");
            assert!(matches!(located, Located::Snapshot(_)), "{snapshot}");
        }
        for file in [
            "bafybei",
            "./bafybeig",
            "backup.car",
            "bafybeig.car",
            "Bafybeig",
            "-",
        ] {
            let input: SnapshotInput = file.parse().expect("not empty");
            let located = input.locate(none).expect("no store is needed");
            assert_eq!(located, Located::File(Path::new(file)));
        }
        assert!("".parse::<SnapshotInput>().is_err());
    }

    #[test]
    fn new_tags_cannot_be_mistaken_for_other_names() {
        for bad in [
            "latest",
            "latest-good",
            "bafybeigd",
            "a.b",
            "a/b",
            "a b",
            "",
        ] {
            assert!(new_tag(bad).is_err(), "{bad}");
        }
        assert_eq!(new_tag("gdyrzt5s").as_deref(), Ok("gdyrzt5s"));
    }

    fn listed(name: &str, tags: &[&str], number: u64) -> ListedSnapshot {
        let root = Cid::new_v1(
            CODEC_DAG_PB,
            *protocol::block::raw_cid(&sha256(name.as_bytes())).hash(),
        );
        let record = SnapshotRecord {
            created: "2026-01-02T03:04:05Z".to_owned(),
            mode: Mode::Portable,
            epoch: 1,
            bytes: 1,
            written: None,
            segments: 1,
            sources: vec!["shop".to_owned()],
            source_ids: Vec::new(),
            tags: tags.iter().map(|&tag| tag.to_owned()).collect(),
            is_partial: false,
        };
        ListedSnapshot::new(root, record, number)
    }

    #[test]
    fn finds_snapshots_by_tag_and_by_the_start_of_the_cid() {
        let second = listed("2", &["monthly"], 2).root.to_string();
        // A snapshot of another node has the start of a CID as its tag.
        let hostile = &second[CID_START.len()..][..10];
        let snapshots = [
            listed("1", &["monthly"], 1),
            listed("2", &["monthly"], 2),
            listed("3", &[hostile], 3),
        ];
        let find = |name: &str| named(name, &snapshots);
        let expected = Some(snapshots[1].root);
        assert_eq!(find("monthly").expect("the newest"), expected);
        assert_eq!(find(&second[..16]).expect("one"), expected);
        assert_eq!(
            find(&second[CID_START.len()..][..9]).expect("one"),
            expected
        );
        assert_eq!(find(&second[CID_START.len()..][..7]).expect("none"), None);
        assert_eq!(find("weekly").expect("none"), None);
        assert!(find(hostile).is_err());
    }
}
