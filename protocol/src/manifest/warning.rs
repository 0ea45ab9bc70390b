//! Warnings of an export about the parts of a source that it could not take unchanged.

use std::{borrow::Borrow, fmt, ops::Deref};

use serde::{Deserialize, Serialize};

use super::{OmissionKind, sentences::kind_of};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WarningKind {
    /// The permissions of a file or directory forbid reading it.
    Denied,
    /// A file or directory cannot be read for another reason, such as a failing disk.
    Unreadable,
    /// A file changed or vanished during the export.
    Changed,
    /// A list or a row names a file that is not exported.
    MissingFile,
    /// A file is a database with further data in another file.
    OpenDatabase,
    /// Rows or large objects are left out.
    MissingRows,
    /// Stands for this number of further warnings.
    More(u64),
    /// The snapshot contains owners or privileges that a restore only sets on request.
    Grants,
    /// Privileges, settings or security labels are left out.
    Access,
    /// A foreign key refers to rows that the user left out.
    DanglingKey,
    /// References to rows of other tenants are set to NULL. No manifest stores this kind.
    Unlinked,
    HardLinks,
    /// A directory is left out because it has copies of snapshots.
    OwnCopies,
    UntestedExtension,
    /// Missing privileges keep the server from listing some kinds of objects.
    HiddenObjects,
    /// The earlier content of a folder of the tenant is gone.
    LostFolder,
    /// Files are left out, because the plan does not say whose they are.
    OwnerlessFiles,
    Other,
    /// The map does not explain why some rows have no tenant. No manifest stores this kind.
    Unowned,
    /// The map does not decide on a table or a type, which is withheld. No manifest stores this kind.
    Undecided,
}

impl WarningKind {
    /// Returns a warning of this kind.
    #[must_use]
    pub fn with(self, text: impl Into<String>) -> SourceWarning {
        let text = text.into();
        // A name in the text can make a stored warning look worse than it is, but never harmless.
        debug_assert!(
            (!self.is_about_data() || kind_of(&text).is_about_data())
                && (!self.is_about_access() || kind_of(&text).is_about_access()),
            "a JSON file would lose the kind {self:?} of the warning {text:?}"
        );
        SourceWarning {
            kind: self,
            text,
            path: None,
        }
    }

    /// Returns the name by which a plan can accept warnings of this kind.
    #[must_use]
    pub fn code(self) -> &'static str {
        match self {
            Self::Denied => "permission-denied",
            Self::Unreadable => "unreadable-file",
            Self::Changed => "changed-file",
            Self::MissingFile => "missing-file",
            Self::OpenDatabase => "open-database",
            Self::MissingRows => "missing-rows",
            Self::More(_) => "more-warnings",
            Self::Grants => "needs-grants",
            Self::Access => "missing-privileges",
            Self::DanglingKey => "dangling-key",
            Self::Unlinked => "unlinked-rows",
            Self::HardLinks => "hard-links",
            Self::OwnCopies => "own-copies",
            Self::UntestedExtension => "untested-extension",
            Self::Unowned => "unowned-rows",
            Self::Undecided => "undecided-owner",
            _ => "source-differs",
        }
    }

    /// Returns true if files or rows can be missing or wrong.
    #[must_use]
    pub fn is_about_data(self) -> bool {
        matches!(
            self,
            Self::Denied
                | Self::Unreadable
                | Self::Changed
                | Self::MissingFile
                | Self::OpenDatabase
                | Self::MissingRows
                | Self::More(_)
        )
    }

    /// Returns true for warnings about owners, privileges and settings of roles.
    #[must_use]
    pub fn is_about_access(self) -> bool {
        matches!(self, Self::Grants | Self::Access)
    }

    /// Returns the kind in the signed contents, if the warning says that a delivery is incomplete although it has all rows.
    #[must_use]
    pub fn gap(self) -> Option<OmissionKind> {
        match self {
            Self::HiddenObjects => Some(OmissionKind::HiddenObjects),
            Self::LostFolder => Some(OmissionKind::LostFolder),
            Self::OwnerlessFiles => Some(OmissionKind::OwnerlessFiles),
            _ => None,
        }
    }
}

/// Part of a source that could not be exported unchanged. Dereferences to its text.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SourceWarning {
    pub kind: WarningKind,
    pub(super) text: String,
    /// File or directory in a tree that the export could not read, or not to its end.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub path: Option<String>,
}

impl SourceWarning {
    /// Returns the last warning of a source that has too many to list them.
    #[must_use]
    pub fn more(count: u64) -> Self {
        WarningKind::More(count).with(format!("and {count} more"))
    }
}

/// Compares the texts.
impl<T: Borrow<str>> PartialEq<T> for SourceWarning {
    fn eq(&self, other: &T) -> bool {
        self.text == other.borrow()
    }
}

impl Eq for SourceWarning {}

impl Deref for SourceWarning {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl Borrow<str> for SourceWarning {
    fn borrow(&self) -> &str {
        self
    }
}

impl fmt::Display for SourceWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self)
    }
}
