//! Warnings of an export, which the manifest stores as texts.
//!
//! A source gives each warning its kind. The format has no place for it, so a warning that is read from a manifest gets its
//! kind from [`STORED`]. Only that list knows the wording of warnings.

use std::{borrow::Borrow, fmt, ops::Deref};

use serde::{Deserialize, Serialize, Serializer};

/// Parts of the stored texts of each kind. The first match counts.
///
/// Snapshots keep their texts for ever, so no entry may change or go. A new wording needs a new entry.
const STORED: [(&str, WarningKind); 21] = [
    ("only `import --grants` restores", WarningKind::Grants),
    ("`import --grants`", WarningKind::Access),
    ("privileges on the database", WarningKind::Access),
    ("settings of the database", WarningKind::Access),
    ("security labels", WarningKind::Access),
    (
        "cannot be read, and is left out: Permission denied",
        WarningKind::Denied,
    ),
    ("cannot be read, and is left out", WarningKind::Unreadable),
    ("while it was read", WarningKind::Changed),
    ("is filled with zeros", WarningKind::Unreadable),
    ("vanished before it was read", WarningKind::Changed),
    ("is in the list of files", WarningKind::MissingFile),
    ("that are not files in", WarningKind::MissingFile),
    (
        "is a SQLite database with further data",
        WarningKind::OpenDatabase,
    ),
    ("rows of foreign table", WarningKind::MissingRows),
    ("rows of unlogged table", WarningKind::MissingRows),
    ("large objects", WarningKind::MissingRows),
    ("the history of versioned table", WarningKind::MissingRows),
    ("refers to rows of", WarningKind::DanglingKey),
    ("has several hard links", WarningKind::HardLinks),
    ("holds the copies of this node", WarningKind::OwnCopies),
    (
        "with which restores are not tested",
        WarningKind::UntestedExtension,
    ),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
            (!self.is_about_data() || Self::of_stored(&text).is_about_data())
                && (!self.is_about_access() || Self::of_stored(&text).is_about_access()),
            "a manifest would lose the kind {self:?} of the warning {text:?}"
        );
        SourceWarning { kind: self, text }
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
            Self::Other => "source-differs",
            Self::Unowned => "unowned-rows",
            Self::Undecided => "undecided-owner",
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

    fn of_stored(text: &str) -> Self {
        let count = text.strip_prefix("and ");
        if let Some(count) = count.and_then(|rest| rest.strip_suffix(" more")?.parse().ok()) {
            return Self::More(count);
        }
        // The name of a file can be anything.
        let fits = |kind: Self| !(kind.is_about_access() && text.starts_with("./"));
        let found = (STORED.iter()).find(|(part, kind)| fits(*kind) && text.contains(part));
        found.map_or(Self::Other, |(_, kind)| *kind)
    }
}

/// Part of a source that could not be exported unchanged. Dereferences to its text.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "String")]
pub struct SourceWarning {
    pub kind: WarningKind,
    text: String,
}

impl SourceWarning {
    /// Returns the last warning of a source that has too many to list them.
    #[must_use]
    pub fn more(count: u64) -> Self {
        WarningKind::More(count).with(format!("and {count} more"))
    }
}

/// Reads the text that a manifest stores.
impl From<String> for SourceWarning {
    fn from(text: String) -> Self {
        let kind = WarningKind::of_stored(&text);
        Self { kind, text }
    }
}

impl Serialize for SourceWarning {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self)
    }
}

/// Compares the texts, because manifests store nothing else.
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

#[cfg(test)]
mod tests {
    use super::{
        SourceWarning,
        WarningKind::{
            Access, Changed, DanglingKey, Denied, Grants, MissingFile, MissingRows, More, Other,
            Unreadable,
        },
    };

    #[test]
    fn texts_of_earlier_releases_keep_their_kinds() {
        for (text, kind) in [
            (
                "./a cannot be read, and is left out: Permission denied (os error 13)",
                Denied,
            ),
            (
                "./a cannot be read, and is left out: Input/output error",
                Unreadable,
            ),
            (
                "./a cannot be read from byte 9 on, and is filled with zeros: x",
                Unreadable,
            ),
            (
                "./a shrank to 1 bytes while it was read, and is filled with zeros up to 2",
                Changed,
            ),
            (
                "./security labels vanished before it was read, and is left out",
                Changed,
            ),
            (
                "./a is in the list of files, but does not exist",
                MissingFile,
            ),
            ("rows of foreign table a were left out", MissingRows),
            (
                "only `import --grants` restores the privileges on: large objects",
                Grants,
            ),
            ("security labels were left out", Access),
            (
                "table a (b) refers to rows of c, which were left out",
                DanglingKey,
            ),
            ("and 7 more", More(7)),
            ("./a is a socket, and is left out", Other),
        ] {
            let stored = serde_json::to_string(&kind.with(text)).expect("is a text");
            assert_eq!(stored, format!("\"{text}\""));
            let read: SourceWarning = serde_json::from_str(&stored).expect("is a text");
            assert_eq!(read.kind, kind, "{text}");
        }
    }
}
