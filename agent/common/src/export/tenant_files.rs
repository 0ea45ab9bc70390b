//! Checks of `--files` that need no tenant's rows.

use std::path::{self, Path};

use connectors::is_bucket;
use owners::{
    map::Map,
    subset::Request,
    tenant::{FileClaims, FilePattern, SelectedFiles, TenantSource},
};
use protocol::manifest::WarningKind;
use snapshot::source::Source;
use tables::database::Database;

use super::TenantOptions;
use crate::{Error, Session, text::Printable};

pub(super) const NO_FILES: &str = "no `--files` pattern matches a file of any tenant";
const UNNAMED_HINT: &str = "put {id} or a column in the pattern, as in 'uploads/{id}/**'; if each tenant may have these \
    files, name them with `--shared-files` instead";

impl TenantOptions {
    /// Returns the patterns of `files` and `shared-files`.
    pub(crate) fn file_patterns(&self) -> impl Iterator<Item = &FilePattern> {
        self.files.iter().chain(&self.shared_files)
    }

    /// Returns the patterns of the options, and those in the file of `map`.
    pub fn all_file_patterns(&self) -> Result<Vec<FilePattern>, Error> {
        Ok(self
            .file_patterns()
            .cloned()
            .chain(self.uploads_of_map_file()?)
            .collect())
    }

    pub(super) fn uploads_of_map_file(&self) -> Result<Vec<FilePattern>, Error> {
        match &self.rows.map_file() {
            Some(file) => uploads(&Map::read(file)?, Some(file)),
            None => Ok(Vec::new()),
        }
    }

    pub(super) fn has_files(&self) -> bool {
        self.file_patterns().next().is_some()
    }

    /// Fails if a pattern gives the same files to each tenant, unless the `earlier` options of the plan have it too.
    pub fn refuse_unnamed_files(&self, earlier: Option<&Self>) -> Result<(), Error> {
        let known = Vec::from_iter(earlier.into_iter().flat_map(Self::unnamed_files));
        match self.unnamed_files().find(|one| !known.contains(one)) {
            Some(pattern) => Err(Error::usage(describe(pattern)).with_hint(UNNAMED_HINT)),
            None => Ok(()),
        }
    }

    /// Returns claims that know nothing of other tenants yet. A saved plan goes on without the patterns that name no tenant.
    pub(super) fn file_claims(
        &self,
        session: &Session,
        request: &Request,
    ) -> Result<FileClaims, Error> {
        if !self.is_of_plan {
            self.refuse_unnamed_files(None)?;
        }
        for pattern in self.unnamed_files() {
            let text = format!("{}; no tenant gets them; {UNNAMED_HINT}", describe(pattern));
            session.warn("disputed-file", text)?;
        }
        Ok(FileClaims::new(&self.files, request).with_shared(&self.shared_files))
    }

    fn unnamed_files(&self) -> impl Iterator<Item = &str> {
        let value = self
            .rows
            .tenant
            .as_ref()
            .map(|tenant| tenant.value.as_str());
        let own = value.or(self.rows.tenant_schema.as_deref());
        let unnamed = self.files.iter().filter(move |one| one.is_unnamed(own));
        unnamed.map(FilePattern::as_str)
    }
}

/// Returns the patterns of a map. A relative one starts at the folder of its `file`, because a plan runs in any directory.
pub fn uploads(map: &Map, file: Option<&Path>) -> Result<Vec<FilePattern>, Error> {
    let file = file.map(path::absolute).transpose()?;
    let pattern = |text: &String| {
        let pattern = text
            .parse::<FilePattern>()
            .ok()
            .filter(|one| !one.is_unnamed(None));
        let pattern = pattern.ok_or_else(|| {
            Error::usage(format!(
                "the pattern '{}' in `uploads` of the map names no tenant",
                Printable(text)
            ))
            .with_hint(UNNAMED_HINT)
        })?;
        match file.as_deref().and_then(Path::parent) {
            Some(folder) if !is_bucket(text.as_ref()) => Ok(pattern.within(folder)),
            _ => Ok(pattern),
        }
    };
    map.uploads.iter().map(pattern).collect()
}

/// Lets a saved plan go on without the patterns that a migration has broken.
pub(super) fn skip_dropped(
    session: &Session,
    claims: &mut FileClaims,
    database: &dyn Database,
    request: &Request,
) -> Result<(), Error> {
    for (text, lacks_files) in claims.skip_dropped(database.description(), request)? {
        if lacks_files {
            session.warn("missing-file", Printable(&text))?;
        } else {
            session.caution("tenant-files", Printable(&text))?;
        }
    }
    Ok(())
}

/// Warns of the disputed files, tells the tenant of the withheld ones, and returns the others.
pub(super) fn undisputed<'a>(
    session: &Session,
    source: &mut TenantSource<'_>,
    files: &mut SelectedFiles<'a>,
) -> Result<Vec<Box<dyn Source + 'a>>, Error> {
    for text in &files.disputes {
        session.warn("disputed-file", Printable(text))?;
    }
    if files.has_withheld {
        // The text has no path and no number, because the files can be those of other tenants.
        let text = "some files are left out, because the plan does not say whose they are";
        source.record_gap(WarningKind::OwnerlessFiles.with(text));
    }
    Ok(std::mem::take(&mut files.sources))
}

fn describe(pattern: &str) -> String {
    format!(
        "the pattern '{}' of `--files` names no tenant, so it selects the same files for each",
        Printable(pattern)
    )
}
