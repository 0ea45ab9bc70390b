//! Adds the files of a person to the export.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use super::PersonalData;
use crate::{
    finding::{
        files::{Kind, OwnFile},
        found::Found,
        search::Search,
    },
    folder::cannot,
};
use owners::{PrivacyError, Problem, subset::RowSet};

/// Directory of the export that has the files.
const DIRECTORY: &str = "files";

/// A file of the person, with its path in the export.
pub(super) struct Attachment {
    pub(super) name: PathBuf,
    file: OwnFile,
}

impl Attachment {
    /// Returns the content, and its size.
    pub(super) fn open(&self) -> Result<(io::Take<File>, u64), PrivacyError> {
        let (file, size) = self
            .file
            .open()
            .map_err(cannot("read", &self.file.path()))?;
        Ok((file.take(size), size))
    }
}

impl PersonalData {
    /// Adds the files that some rows name. A wildcard does not select a file that the rows of others name too.
    pub(super) fn add_files(
        &mut self,
        search: &mut Search<'_>,
        found: &Found,
        rows: &RowSet,
    ) -> Result<(), PrivacyError> {
        let mut files = search.files_of(found, rows)?;
        files.retain(|_, file| file.kind != Kind::Directory);
        let (mut guessed, mut own) = (files.clone(), rows.clone());
        guessed.retain(|_, file| !file.is_exact);
        own.extend(found.outside.iter());
        let shared = search.named_by_others(found, &own, &guessed)?;
        self.warnings.extend((!shared.is_empty()).then(|| {
            format!("files that are left out, because the pattern also matches them for rows of others: {}", shared.len())
        }));
        for (path, file) in files.into_iter().filter(|(path, _)| !shared.contains(path)) {
            if file.kind == Kind::Link {
                self.gaps.push(Problem::new(
                    format!("{} is left out: it is a link, behind one, or not a regular file", path.display()),
                    "name its target in `--files`; or give it to the person yourself, and run `souverain subject requests close ID`",
                ));
            } else if self.attached.insert(path) {
                let name = self.directory_for(file.root()).join(file.relative());
                self.attachments.push(Attachment { name, file });
            }
        }
        Ok(())
    }

    /// Returns a different directory for each root, named after it.
    fn directory_for(&mut self, root: &Path) -> PathBuf {
        if !self.roots.iter().any(|known| known == root) {
            self.roots.push(root.to_owned());
        }
        let before = self.roots.iter().take_while(|known| *known != root);
        let mut name = root.file_name().unwrap_or_default().to_owned();
        if let count @ 1.. = before
            .filter(|known| known.file_name() == root.file_name())
            .count()
        {
            name.push(format!(" ({})", count + 1));
        }
        Path::new(DIRECTORY).join(name)
    }
}
