//! Checks of `--files` that need no tenant's rows.

use std::path::{self, Path};

use connectors::is_bucket;
use privacy::{
    map::Map,
    subset::Request,
    tenant::{FileClaims, FilePattern, SelectedFiles},
};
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
    pub(crate) fn all_file_patterns(&self) -> Result<Vec<FilePattern>, Error> {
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

    /// Fails if a pattern gives the same files to each tenant, unless the `earlier` options of the plan have done so too.
    pub(crate) fn refuse_unnamed_files(&self, earlier: Option<&Self>) -> Result<(), Error> {
        let earlier = earlier.filter(|earlier| earlier.each_tenant.is_some());
        let known = Vec::from_iter(earlier.into_iter().flat_map(Self::unnamed_files));
        match self.unnamed_files().find(|one| !known.contains(one)) {
            Some(pattern) if self.each_tenant.is_some() => {
                Err(Error::usage(describe(pattern)).with_hint(UNNAMED_HINT))
            }
            _ => Ok(()),
        }
    }

    /// Warns of the patterns that name no tenant. Returns claims that know nothing of other tenants yet.
    pub(super) fn file_claims(
        &self,
        session: &Session,
        request: &Request,
    ) -> Result<FileClaims, Error> {
        let value = self.rows.tenant.iter().map(|tenant| &tenant.value);
        let own = Vec::from_iter(value.chain(&self.rows.tenant_schema));
        for pattern in self.unnamed_files() {
            if !pattern
                .split('/')
                .any(|name| own.iter().any(|id| *id == name))
            {
                session.caution(
                    "tenant-files",
                    format!("{}; {UNNAMED_HINT}", describe(pattern)),
                )?;
            }
        }
        let claims = FileClaims::new(&self.files, request).with_shared(&self.shared_files);
        Ok(claims
            .tolerating_unnamed(self.is_of_plan)
            .for_all(self.each_tenant.is_some()))
    }

    fn unnamed_files(&self) -> impl Iterator<Item = &str> {
        let unnamed = self.files.iter().filter(|pattern| pattern.is_unnamed());
        unnamed.map(FilePattern::as_str)
    }
}

/// Returns the patterns of a map. A relative one starts at the folder of its `file`, because a plan runs in any directory.
pub(crate) fn uploads(map: &Map, file: Option<&Path>) -> Result<Vec<FilePattern>, Error> {
    let file = file.map(path::absolute).transpose()?;
    let pattern = |text: &String| {
        let pattern = text
            .parse::<FilePattern>()
            .ok()
            .filter(|one| !one.is_unnamed());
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

/// Warns of the disputed and the withheld files, and returns the others.
pub(super) fn undisputed<'a>(
    session: &Session,
    files: SelectedFiles<'a>,
) -> Result<Vec<Box<dyn Source + 'a>>, Error> {
    for text in &files.disputes {
        session.warn("disputed-file", Printable(text))?;
    }
    if files.withheld > 0 {
        // The tenant may read this warning, so it has no path.
        let text = format!(
            "files that are left out because they seem to be those of other tenants: {}; {UNNAMED_HINT}",
            files.withheld
        );
        session.caution("tenant-files", text)?;
    }
    Ok(files.sources)
}

fn describe(pattern: &str) -> String {
    format!(
        "the pattern '{}' of `--files` names no tenant, so it selects the same files for each",
        Printable(pattern)
    )
}
