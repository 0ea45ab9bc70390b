//! Drafts the map for the exports of tenants.

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
};

use connectors::{SourceOptions, has_prefix};
use system::{FileKind, Status, files};

use super::tenant::TenantOptions;
use crate::{Error, Session, text::Printable};

impl TenantOptions {
    pub(super) fn draft(
        &self,
        session: &Session,
        given: &[OsString],
        options: &SourceOptions,
    ) -> Result<String, Error> {
        if let Some(path) = &self.rows.map_file() {
            check_map_file(session, path)?;
        }
        let folders = Vec::from_iter(
            given
                .iter()
                .filter(|source| !has_prefix(source))
                .map(PathBuf::from),
        );
        let draft = self.with_database(session, given, options, |database, _| {
            let (request, file) = self.request(session, &*database, options)?;
            let _bar = session.step("reading");
            Ok(owners::tenant::draft(
                database,
                request,
                file.as_deref(),
                &folders,
                &session.progress,
            )?)
        })?;
        (draft.cautions.iter()).try_for_each(|text| session.caution("draft", Printable(text)))?;
        Ok(draft.text)
    }
}

/// Refuses to print into the given map: the shell has emptied it, and the draft would lack its decisions.
fn check_map_file(session: &Session, path: &Path) -> Result<(), Error> {
    let Some(map) = Status::of(path)
        .ok()
        .filter(|map| map.kind() == FileKind::File)
    else {
        return Ok(());
    };
    let output = files::standard_output().and_then(|output| Status::of_file(&output));
    let name = path.display();
    if output.is_ok_and(|output| output.id() == map.id()) {
        let error = match map.size {
            0 => format!(
                "cannot keep the entries of {name}: the shell has emptied it for the output"
            ),
            _ => format!("cannot add the draft to {name}: it would have its keys twice"),
        };
        return Err(Error::usage(error)
            .with_hint("print the draft to another file, or leave out `--map` for a new map"));
    }
    match map.size {
        0 => session.caution(
            "empty-map",
            format!("{name} is empty, so the draft keeps no entry of it"),
        ),
        _ => Ok(()),
    }
}
