//! Adds the files of a person to the export.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Read,
    path::{Path, PathBuf},
};

use tables::rows::memory;

use super::PersonalData;
use crate::{
    failure,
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
    content: Content,
}

enum Content {
    File(OwnFile),
    LargeObject(Vec<u8>),
}

impl Attachment {
    /// Returns the content, and its size.
    pub(super) fn open(&self) -> Result<(Box<dyn Read + '_>, u64), PrivacyError> {
        match &self.content {
            Content::File(own) => {
                let (file, size) = own.open().map_err(cannot("read", &own.path()))?;
                Ok((Box::new(file.take(size)), size))
            }
            Content::LargeObject(bytes) => Ok((Box::new(&bytes[..]), bytes.len() as u64)),
        }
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
                let content = Content::File(file);
                self.attachments.push(Attachment { name, content });
            }
        }
        Ok(())
    }

    /// Adds large objects as files, each under the id that the rows show.
    pub(super) fn add_large_objects(
        &mut self,
        search: &mut Search<'_>,
        database: &str,
        ids: &BTreeSet<u32>,
    ) -> Result<(), PrivacyError> {
        let Some(syntax) = search.schema.syntax.objects().filter(|_| !ids.is_empty()) else {
            return Ok(());
        };

        let mut objects = BTreeMap::<u32, Vec<u8>>::new();
        search.input.database.limit_large_objects(ids);
        search.input.large_objects(false, |id, line| {
            if ids.contains(&id) {
                let part = syntax.large_object_part(line).unwrap_or_default();
                self.size += part.len() as u64;
                memory::check(self.size).map_err(|cause| {
                    failure(
                        format!("the data of the person is too large: {cause}"),
                        memory::HINT,
                    )
                })?;
                objects.entry(id).or_default().extend(part);
            }
            Ok(())
        })?;

        let directory = Path::new("large objects").join(database);
        self.attachments
            .extend(objects.into_iter().map(|(id, bytes)| Attachment {
                name: directory.join(id.to_string()),
                content: Content::LargeObject(bytes),
            }));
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
