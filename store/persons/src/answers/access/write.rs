//! Writes the export of a person as a directory, or as an encrypted archive.

use std::{
    collections::BTreeSet,
    io::{self, Read},
    path::Path,
};

use snapshot::{clock, disk::staging::StagingDirectory, home::Home, keys::RecipientSet};
use system::{access, files};
use tables::rows::memory;
use zeroize::Zeroizing;

use super::{Language, PersonalData};
use crate::{failure, folder::cannot, tag::tag};
use owners::PrivacyError;

/// File of an export.
pub struct ExportedFile<'a> {
    pub name: &'a Path,
    /// Size in bytes.
    pub size: u64,
    pub content: &'a mut dyn Read,
}

impl PersonalData {
    /// Gives each file to `write`, without holding the person's own files in memory.
    pub fn for_each_file<E: From<PrivacyError>>(
        &self,
        language: Language,
        mut write: impl FnMut(ExportedFile<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        for (name, content) in self.files(language) {
            write(ExportedFile {
                name: name.as_ref(),
                size: content.len() as u64,
                content: &mut &content[..],
            })?;
        }
        self.attachments.iter().try_for_each(|attachment| {
            let (mut content, size) = attachment.open()?;
            write(ExportedFile {
                name: &attachment.name,
                size,
                content: &mut content,
            })
        })
    }

    /// Returns keyed hashes, of which an erasure of the same person has at least one too.
    #[must_use]
    pub fn marks(&self, home: &Home) -> BTreeSet<String> {
        let digests = self.digests.iter();
        digests
            .map(|digest| tag(home, &digest.to_string()))
            .collect()
    }

    /// Writes the files to a new directory, which appears complete or not at all. Only its owner can read it.
    pub fn write_directory(&self, language: Language, path: &Path) -> Result<(), PrivacyError> {
        let absolute = std::path::absolute(path).map_err(cannot("write", path))?;
        let parent = absolute.parent().unwrap_or(path);
        let staging = StagingDirectory::create(parent, "subject").map_err(cannot("write", path))?;
        let root = staging.path().join("files");
        for (name, content) in self.files(language) {
            write_private(&root.join(name), &content[..]).map_err(cannot("write", path))?;
        }
        for attachment in &self.attachments {
            write_private(&root.join(&attachment.name), attachment.open()?.0)
                .map_err(cannot("write", path))?;
        }
        // This replaces nothing but an empty directory.
        let published = std::fs::rename(root, path).and_then(|()| files::sync_directory(parent));
        published.map_err(cannot("write", path))
    }

    /// Returns the files as an encrypted tar archive.
    pub fn encrypt(
        &self,
        language: Language,
        recipients: &RecipientSet,
    ) -> Result<Vec<u8>, PrivacyError> {
        let mut archive = tar::Builder::new(Vec::new());
        let mut append = |name: &Path, content: &[u8]| {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            header.set_mode(0o600);
            header.set_mtime(clock::now().as_second().unsigned_abs());
            let path = Path::new("personal-data").join(name);
            archive
                .append_data(&mut header, &path, content)
                .map_err(cannot("pack", &path))
        };
        for (name, content) in self.files(language) {
            append(name.as_ref(), &content)?;
        }
        let mut total = self.size;
        for attachment in &self.attachments {
            let ((mut file, size), mut content) = (attachment.open()?, Zeroizing::new(Vec::new()));
            // The archive grows by doubling, and then it is encrypted.
            total = total.saturating_add(size.saturating_mul(4));
            memory::check(total).map_err(|cause| {
                failure(
                    format!("the files of the person are too large for an encrypted archive: {cause}"),
                    "export to a directory, and encrypt it with `tar -c DIRECTORY | age -r RECIPIENT`",
                )
            })?;
            file.read_to_end(&mut content)
                .map_err(cannot("pack", &attachment.name))?;
            append(&attachment.name, &content)?;
        }
        let archive = Zeroizing::new(archive.into_inner().expect("a vector accepts all writes"));
        Ok(recipients.encrypt(&archive)?)
    }
}

fn write_private(path: &Path, mut content: impl Read) -> io::Result<()> {
    access::create_private_directories(path.parent().unwrap_or(path))?;
    let mut file = access::file_options(0o600)
        .write(true)
        .create_new(true)
        .open(path)?;
    io::copy(&mut content, &mut file)?;
    file.sync_all()
}
