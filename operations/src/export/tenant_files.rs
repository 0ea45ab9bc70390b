//! Checks of `--files` that need no tenant's rows.

use privacy::{
    subset::Request,
    tenant::{FileClaims, FilePattern, SelectedFiles},
};
use snapshot::source::Source;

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
