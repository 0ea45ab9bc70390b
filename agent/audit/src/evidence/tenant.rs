//! Gathers the evidence in a tenant's home, using the places and limits of its server.

use std::path::{Path, PathBuf};

use holders::copies::{Settings, place_of};
use tlog::CopyKind;

use super::{Evidence, Inputs, quote};
use crate::AuditError;

/// Tenants to which the audited home delivers.
#[derive(Debug, Default)]
pub struct Tenants {
    pub homes: Vec<Tenant>,
    pub has_deliveries: bool,
    /// Causes of missing deliveries, each as one sentence.
    pub problems: Vec<String>,
}

#[derive(Debug)]
pub struct Tenant {
    pub name: String,
    /// Absolute path.
    pub home: PathBuf,
    /// Reason why the home cannot be audited.
    pub defect: Option<String>,
}

/// Facts that the audit of a server adds to the evidence of a tenant.
pub(crate) struct Hosting {
    name: String,
    /// Command that runs this program on the home of the server.
    pub(super) program: String,
    /// Files with secret keys outside the home of the tenant.
    pub(crate) key_files: Vec<PathBuf>,
    /// Path of the home, if the server has declared a place for it.
    pub(crate) place: Option<String>,
    /// True if the tenant has downloaded or copied snapshots to places that the server has not declared.
    pub(crate) has_own_copies: bool,
}

impl<'a> Evidence<'a> {
    pub(crate) fn of_tenant(
        inputs: &'a Inputs<'a>,
        name: &str,
        server: &Evidence<'_>,
        key_files: &[PathBuf],
    ) -> Result<Self, AuditError> {
        let mut evidence = Self::gather(inputs)?;
        let own = &mut evidence.settings;
        let of_server = &server.settings;
        own.post_quantum |= of_server.post_quantum;
        own.left_out_percent = of_server.left_out_percent;
        own.limits.verification = of_server.limits.verification;
        evidence.places = server.places.clone();
        evidence.federation = server.federation.clone();
        // Indexes of different logs cannot be compared, so compare the times.
        for (stated, holder, _) in server.log.deletions() {
            let all = evidence.copies.iter_mut();
            for (_, copies) in all.filter(|(name, _)| Path::new(name).starts_with(holder)) {
                copies.retain(|(_, kind), entry| {
                    *kind == CopyKind::Shared || entry.is_some_and(|entry| entry.time > stated.time)
                });
            }
        }
        let path = store::backing::portable_path(inputs.home.path())
            .display()
            .to_string();
        evidence.hosting = Some(Hosting {
            name: name.to_owned(),
            program: server.inputs.program.clone(),
            key_files: key_files.to_vec(),
            place: place_of(&server.places, &path).is_some().then_some(path),
            has_own_copies: evidence.remove_own_copies(),
        });
        evidence.copies.retain(|_, copies| !copies.is_empty());
        Ok(evidence)
    }

    /// Removes the tenant's own holders from the evidence, and its copies and downloads at undeclared places.
    /// Returns true if a copy was removed.
    fn remove_own_copies(&mut self) -> bool {
        let home = self.inputs.home.path();
        let own = self
            .holders
            .extract_if(.., |(one, _)| Settings::is_of_tenant(home, &one.name));
        let own = Vec::from_iter(own.map(|(one, _)| one.address.in_log()));
        let mut has_any = false;
        for (holder, copies) in &mut self.copies {
            if place_of(&self.places, holder).is_none() {
                let is_own = own.iter().any(|own| own.trim_end_matches('/') == holder);
                let before = copies.len();
                copies.retain(|(_, kind), _| !is_own && *kind != CopyKind::Served);
                has_any |= copies.len() < before;
            }
        }
        has_any
    }
}

impl Hosting {
    /// Translates a command for the tenant's home into one for the server's home. Returns `None` if there is no equivalent.
    pub(super) fn command(&self, arguments: &str) -> Option<String> {
        let arguments = match Vec::from_iter(arguments.split(' '))[..] {
            ["audit", "place" | "deleted", ..] | ["copy", ..] => arguments.to_owned(),
            ["verify", .., "--repair"] => "verify --all --repair".to_owned(),
            ["verify", ..] => "verify --all".to_owned(),
            ["run", ..] => format!("{arguments} --only {}", quote(&self.name)),
            // The plain command would give the tenant the whole database.
            ["export", ..] => "run PLAN".to_owned(),
            _ => return None,
        };
        Some(format!("{} {arguments}", self.program))
    }
}
