//! Sources whose facts are sentences: those of manifests 1 and 2, of JSON files, and of folders of plain files.
//!
//! Such files keep their texts for ever, so no wording here may change or go. No other code reads a sentence.

use serde::{Deserialize, Serialize};

use super::{
    Engine, Omission, OmissionKind, SourceMeta, SourceWarning, TenantKey, TenantScope, WarningKind,
};
use crate::{dialect::Dialect, selection::Selection};

/// Start of the sentence for each kind of omission. The rest is JSON.
const OMISSIONS: [(OmissionKind, &str); 9] = [
    (OmissionKind::Tables, "the operator withholds tables: "),
    (
        OmissionKind::Undecided,
        "the operator has yet to decide on: ",
    ),
    (OmissionKind::Columns, "the operator withholds columns: "),
    (
        OmissionKind::ColumnsOfOthers,
        "rows of others lack columns: ",
    ),
    (
        OmissionKind::Rows,
        "rows that concern others are withheld: ",
    ),
    (
        OmissionKind::OwnerlessRows,
        "rows without a tenant are withheld: ",
    ),
    (OmissionKind::Links, "links to withheld rows are empty: "),
    (OmissionKind::Files, "files of the tenant are missing: "),
    (OmissionKind::Code, "the operator withholds code: "),
];

const BLANKS_START: &str = "rows that are not the tenant's alone lack the secrets in the ";
/// Words before and after the column in the sentence for each kind of blank. The first match counts.
const BLANKS: [(OmissionKind, &str, &str); 4] = [
    (
        OmissionKind::SecretSettings,
        "column ",
        ", for settings with the name of a secret",
    ),
    (
        OmissionKind::SecretTexts,
        "column ",
        ", for settings with a secret in their text",
    ),
    (OmissionKind::Secrets, "column ", ""),
    (OmissionKind::SecretMembers, "JSON of ", ""),
];

/// Parts of the texts of each kind of warning. The first match counts.
const WARNINGS: [(&str, WarningKind); 24] = [
    (
        "the account lacks the privileges to see ",
        WarningKind::HiddenObjects,
    ),
    (
        "the earlier content of a folder of the tenant has been gone",
        WarningKind::LostFolder,
    ),
    (
        "the plan does not say whose they are",
        WarningKind::OwnerlessFiles,
    ),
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

/// Texts after the path in a warning about a file that the export could not read, or not to its end.
const UNREADABLE: [&str; 2] = [
    " cannot be read, and is left out: ",
    " cannot be read from byte ",
];

/// A [`SourceMeta`] without its legend.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SourceInSentences {
    engine: Engine,
    name: String,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    version: Option<String>,
    #[serde(skip_serializing_if = "Selection::is_everything", default)]
    selection: Selection,
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    warnings: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    grants: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    dialect: Option<Dialect>,
}

impl From<SourceMeta> for SourceInSentences {
    fn from(source: SourceMeta) -> Self {
        let warnings = source.warnings.iter().map(ToString::to_string);
        let omissions = source.omissions.iter().filter_map(write_omission);
        Self {
            warnings: warnings.chain(omissions).collect(),
            engine: source.engine,
            name: source.name,
            version: source.version,
            selection: source.selection,
            grants: source.grants,
            dialect: source.dialect,
        }
    }
}

impl From<SourceInSentences> for SourceMeta {
    fn from(stored: SourceInSentences) -> Self {
        let Selection { only, without } = &stored.selection;
        let mut source = Self {
            tenant: only.iter().find_map(|rule| read_tenant(rule)),
            masked: only.iter().any(|rule| rule.starts_with("masked rows")),
            undo: without.contains("other rows (state before a put-back)"),
            version: stored.version,
            selection: stored.selection,
            grants: stored.grants,
            dialect: stored.dialect,
            ..Self::new(stored.engine, stored.name)
        };

        for text in stored.warnings {
            match read_omission(&text) {
                Some(omission) => source.omissions.push(omission),
                None => source.warnings.push(read_warning(text)),
            }
        }
        source
    }
}

pub(super) fn kind_of(warning: &str) -> WarningKind {
    let count = warning.strip_prefix("and ");
    if let Some(count) = count.and_then(|rest| rest.strip_suffix(" more")?.parse().ok()) {
        return WarningKind::More(count);
    }

    // The name of a file can be anything.
    let is_file = warning.starts_with("./");
    let fits = |kind: WarningKind| !(is_file && (kind.is_about_access() || kind.gap().is_some()));
    let mut kinds = WARNINGS.iter();
    let found = kinds.find(|(part, kind)| fits(*kind) && warning.contains(part));
    found.map_or(WarningKind::Other, |(_, kind)| *kind)
}

fn read_warning(text: String) -> SourceWarning {
    let before = |words: &&str| Some(text.strip_prefix("./")?.rsplit_once(words)?.0.to_owned());
    SourceWarning {
        kind: kind_of(&text),
        path: UNREADABLE.iter().find_map(before),
        text,
    }
}

fn read_tenant(rule: &str) -> Option<TenantScope> {
    let parts = rule.strip_prefix("tenant ")?;
    let (key, schema) = match parts.strip_prefix("schema ") {
        Some(schema) => ("", schema),
        None => parts.rsplit_once(", schema ").unwrap_or((parts, "")),
    };

    Some(TenantScope {
        key: key.split_once('=').map(|(column, value)| TenantKey {
            column: column.to_owned(),
            value: value.to_owned(),
        }),
        schema: (!schema.is_empty()).then(|| schema.to_owned()),
    })
}

fn read_omission(text: &str) -> Option<Omission> {
    if let Some(rest) = text.strip_prefix(BLANKS_START) {
        return BLANKS.iter().find_map(|&(kind, before, after)| {
            let column = rest.strip_prefix(before)?.strip_suffix(after)?;
            Some(Omission::new(kind, vec![column.to_owned()]))
        });
    }

    OMISSIONS.iter().find_map(|&(kind, start)| {
        let (name, items, count) = serde_json::from_str(text.strip_prefix(start)?).ok()?;
        Some(Omission {
            kind,
            name,
            items,
            count,
        })
    })
}

fn write_omission(omission: &Omission) -> Option<String> {
    let Omission {
        kind,
        name,
        items,
        count,
    } = omission;
    if let Some((_, before, after)) = BLANKS.iter().find(|(own, ..)| own == kind) {
        return Some(format!("{BLANKS_START}{before}{}{after}", items.first()?));
    }

    let (_, start) = OMISSIONS.iter().find(|(own, _)| own == kind)?;
    Some(format!(
        "{start}{}",
        serde_json::json!([name, items, count])
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{
        WarningKind::{
            Access, Changed, DanglingKey, Denied, Grants, HiddenObjects, MissingFile, MissingRows,
            More, Other, Unreadable,
        },
        *,
    };

    /// Also checks that the source is written as it was read.
    fn read(only: &[&str], warnings: &[&str]) -> SourceMeta {
        let stored = json!({"engine": "sqlite", "name": "shop", "selection": {"only": only}, "warnings": warnings});
        let stored: SourceInSentences = serde_json::from_value(stored).expect("is a source");
        let source = SourceMeta::from(stored.clone());
        assert_eq!(
            json!(SourceInSentences::from(source.clone())),
            json!(stored)
        );
        source
    }

    #[test]
    fn stored_warnings_keep_their_kinds() {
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
            (
                "the account lacks the privileges to see triggers: if the database has any, they are not exported",
                HiddenObjects,
            ),
        ] {
            assert_eq!(read(&[], &[text]).warnings[0].kind, kind, "{text}");
        }

        let source = read(
            &[],
            &["./a/b cannot be read from byte 9 on: x", "./c is a socket"],
        );
        let paths: Vec<_> = source
            .warnings
            .iter()
            .map(|one| one.path.as_deref())
            .collect();
        assert_eq!(paths, [Some("a/b"), None]);
    }

    #[test]
    fn stored_omissions_are_no_warnings() {
        let source = read(
            &[],
            &[
                r#"files of the tenant are missing: ["up",["large objects"],3]"#,
                "rows that are not the tenant's alone lack the secrets in the JSON of users.prefs",
                "rows that are not the tenant's alone lack the secrets in the column a.b, for settings with the name of a secret",
            ],
        );
        assert!(source.warnings.is_empty());
        assert_eq!(
            json!(source.omissions),
            json!([
                {"kind": "files", "name": "up", "items": ["large objects"], "count": 3},
                {"kind": "secret-members", "name": "", "items": ["users.prefs"], "count": 0},
                {"kind": "secret-settings", "name": "", "items": ["a.b"], "count": 0},
            ])
        );
    }

    #[test]
    fn stored_rules_name_the_tenant_and_the_masking() {
        for rule in [
            "tenant orgs.id=a=b",
            "tenant schema north",
            "tenant orgs.slug=, schema north",
        ] {
            let source = read(&["masked rows (rules 01234567)", rule], &[]);
            assert_eq!(source.tenant.expect("a tenant").to_string(), rule);
            assert!(source.masked);
        }
        let source = read(&["table tenant"], &[]);
        assert!(source.tenant.is_none() && !source.masked);
    }
}
