//! Digests of all that decides on the export of a tenant: its rows, the map, the options and the files.

use std::{fmt::Debug, fs};

use delivery::OrphanCheck;
use owners::{
    subset::Request,
    tenant::{BrokenKeys, FileClaims, FileIndex, FileWatch, changes::Basis},
};
use serde::{Deserialize, Serialize};
use snapshot::home::Home;

use super::{OneTimeOptions, Options, tenant_files};
use crate::{Error, Session};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest(u128);

/// State of the rows of a tenant, and of the map that selects them.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Version {
    /// `None` if it is unknown.
    pub sum: Option<Digest>,
    pub map: Digest,
}

/// Facts that need no connection to the database.
#[derive(Serialize, Deserialize)]
pub struct Surroundings {
    pub options: Digest,
    pub map: Digest,
    pub files: FileIndex,
    /// See [`FileClaims::has_rivals`].
    pub has_rivals: bool,
}

/// Chooses the tenants whose rows a round reads.
pub struct Choice<'a> {
    /// Reads all rows, which the warnings about the whole database need.
    pub is_whole: bool,
    /// Sum of each id from a slot. Without them, the database computes the sums.
    pub sums: Option<&'a [Digest]>,
    /// States for which `sums` hold.
    pub basis: Option<&'a Basis>,
    /// Findings of the slot.
    pub broken: &'a BrokenKeys,
    /// Tables in which the last whole reading has found rows without an owner.
    pub ownerless: Vec<String>,
    /// Positions of the tenants that get their last delivery. It needs all rows, because no full pass follows it.
    pub leaving: Vec<usize>,
    /// Takes the version of each id, and returns the positions of the wanted ones.
    pub choose: &'a Choose<'a>,
}

type Choose<'a> = dyn Fn(&[Version], &FileClaims) -> Vec<usize> + 'a;

/// Extent to which a round reads the database.
pub enum Reading<'a> {
    Whole,
    /// By indexes, unless the last whole reading or this one has found rows without an owner.
    Few,
    Chosen(Choice<'a>),
}

/// Lets the caller compare the share of a tenant with an earlier one, before anything is written.
pub struct Tracking<'a> {
    /// Secret from which the placeholders of the tenant derive.
    pub seed: [u8; 32],
    pub files: &'a FileIndex,
    /// True if the tenant has had no delivery since the daily pass became due.
    pub is_new_day: bool,
    /// Returns false to leave out the export.
    pub is_needed: &'a dyn Fn(Content) -> bool,
}

/// Description of the share of a tenant.
#[derive(Clone, Serialize, Deserialize)]
pub struct Content {
    pub rows: [u8; 32],
    /// `None` if a file is newer than the index.
    pub files: Option<u64>,
    /// `None` if the files also depend on other tenants.
    pub watch: Option<FileWatch>,
    /// Directories above the files, which other tenants can change.
    pub directories: FileWatch,
    /// Sum of the claims of all tenants to the watched files.
    pub claims: u64,
    /// Sum in the transaction of the export, if the tenant has a database of its own.
    pub own_sum: Option<Digest>,
}

impl Reading<'_> {
    /// Returns `None` if the broken foreign keys are known for the state that is read.
    pub(super) fn orphan_check(&self) -> Option<OrphanCheck> {
        match self {
            Self::Whole => None,
            Self::Few => Some(OrphanCheck::Later),
            // The slot is read before the rows.
            Self::Chosen(choice) => choice.sums.map(|_| OrphanCheck::Next),
        }
    }
}

impl Digest {
    /// Hashes the debug form of a value, which must have a fixed order. Another version of the program can give another digest.
    pub fn of(value: &impl Debug) -> Self {
        let mut text = format!("{value:?}");
        // Each server of a shared state has its cache at another path.
        if let Some(backing) = store::backing::installed() {
            text = text.replace(format!("{:?}", backing.root()).trim_matches('"'), "");
        }
        let hash = blake3::hash(text.as_bytes());
        Self(u128::from_le_bytes(std::array::from_fn(|at| {
            hash.as_bytes()[at]
        })))
    }

    pub(super) fn of_request(request: &Request) -> Self {
        let mut request = request.clone();
        request.map = request.map.without_text();
        Self::of(&request)
    }

    pub fn widened(self) -> [u8; 32] {
        blake3::hash(&self.0.to_le_bytes()).into()
    }
}

impl Options {
    /// Reads the map, and lists the files of all tenants.
    pub fn surroundings(&self, session: &Session, home: &Home) -> Result<Surroundings, Error> {
        let tenant = &self.tenant;
        let source_options = self.source_options(session, Some(home))?;
        let location = self
            .sources
            .iter()
            .find_map(|source| connectors::database::locate(&source.to_string_lossy()).ok());
        let identity = location.map(|found| found.identity).unwrap_or_default();
        let (request, _) = tenant.request_for(session, &identity, &source_options)?;
        let map = Digest::of_request(&request);
        let uploads = tenant_files::uploads(&request.map, None)?;
        // The export lists a bucket again, because its rows can name newer files.
        let trees = tenant.open_trees(&self.sources, &uploads, &source_options)?;
        let claims = FileClaims::new(&tenant.files, &request).with_shared(&tenant.shared_files);
        let mut lasting = self.clone();
        lasting.one_time = OneTimeOptions::default();
        lasting.tenant.only.clear();
        lasting.tenant.tenants = None;
        let exclusions = self.selection.exclude_from.iter();
        let exclusions = Vec::from_iter(exclusions.map(|file| fs::read(file).ok()));
        Ok(Surroundings {
            options: Digest::of(&(lasting, identity, exclusions)),
            map,
            has_rivals: claims.has_rivals(&trees),
            files: FileIndex::read(&trees, &claims)?,
        })
    }
}
