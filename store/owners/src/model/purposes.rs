//! Names that suggest whose a table or a column is. They choose safe defaults, and a map overrules them.

use tables::{schema::Table, values::TypeKind};

use super::names::{short_name, singular, snake, words};

/// Words in the names of tables or columns with credentials that can open the operator's service.
const LIVE: &[&str] = &[
    "token", "password", "passwd", "api", "otp", "totp", "passcode", "grant", "db", "database",
];

/// Words for what an operator notes about its tenants.
const OPERATORS: &[&str] = &[
    "fraud",
    "abuse",
    "churn",
    "impersonation",
    "backoffice",
    "superadmin",
    "kyc",
    "aml",
    "takedown",
    "dmca",
    "subpoena",
];

/// Words that mean the operator before one of [`JUDGEMENTS`].
const INSIDERS: &[&str] = &[
    "internal",
    "staff",
    "admin",
    "operator",
    "risk",
    "spam",
    "trust",
    "moderation",
];

const JUDGEMENTS: &[&str] = &[
    "note", "remark", "comment", "score", "flag", "rating", "review", "level", "session",
];

/// Last words for what others say or decide about a tenant.
const ACCUSATIONS: &[&str] = &[
    "complaint",
    "ban",
    "suspension",
    "violation",
    "investigation",
];

/// Words in the columns of a report that accuses somebody, unlike one with figures.
const ACCUSING_COLUMNS: &[&str] = &[
    "reporter",
    "reported",
    "reportable",
    "reason",
    "target",
    "verdict",
    "resolved",
    "resolution",
    "state",
    "moderator",
    "risk",
];

/// Last words for rows that a person keeps to herself.
const PRIVATE: &[&str] = &[
    "favorite",
    "favourite",
    "bookmark",
    "star",
    "archive",
    "draft",
    "preference",
    "passkey",
    "session",
];

/// Last words for lists that are the same for all.
const PUBLIC_LISTS: &[&str] = &[
    "country",
    "currency",
    "language",
    "locale",
    "timezone",
    "continent",
    "industry",
    "format",
    "bank",
    "size",
];

/// Last words for lists that are the same for all, if rows of the application refer to them.
const CODE_LISTS: &[&str] = &[
    "type",
    "status",
    "kind",
    "unit",
    "state",
    "region",
    "permission",
];

/// Last words for rows that exist only as a part of another row.
const PARTS: &[&str] = &[
    "address",
    "blob",
    "file",
    "image",
    "avatar",
    "upload",
    "attachment",
    "meta",
    "metadata",
    "data",
    "datum",
    "detail",
    "content",
];

/// Last words for tables that record events.
const LOGS: &[&str] = &[
    "log",
    "logentry",
    "audit",
    "activity",
    "event",
    "version",
    "history",
    "notification",
];

/// Words that say who may see a row.
const AUDIENCES: &[&str] = &[
    "access",
    "acl",
    "allowed",
    "allowlist",
    "assignment",
    "audience",
    "confidential",
    "exclusive",
    "grant",
    "hidden",
    "internal",
    "only",
    "owned",
    "permission",
    "privacy",
    "private",
    "public",
    "published",
    "restricted",
    "scope",
    "share",
    "shared",
    "sharing",
    "viewer",
    "visibility",
    "visible",
    "whitelist",
];

/// Further such words in the names of columns, as in `for_account` and `min_plan`.
const CONDITIONS: &[&str] = &["draft", "for", "plan", "tier"];

/// Last words for columns that only describe their row, whatever words precede them.
const DESCRIPTIONS: &[&str] = &[
    "count",
    "description",
    "label",
    "name",
    "note",
    "size",
    "title",
    "url",
];

/// Last words for rows that a person saves for herself, and may share.
const SAVED_VIEWS: &[&str] = &["dashboard", "filter", "macro", "query", "search", "view"];

/// Last words in the names of columns that refer to a row.
const KEY_ENDINGS: &[&str] = &["id", "uuid", "guid", "fk", "by"];

/// Returns the words of a name in the singular.
pub(crate) fn stems(name: &str) -> Vec<String> {
    words(name).iter().map(|word| singular(word)).collect()
}

pub fn has_any(name: &str, list: &[&str]) -> bool {
    words(name).iter().any(|word| is_in(word, list))
}

pub fn ends_with(name: &str, list: &[&str]) -> bool {
    words(name).last().is_some_and(|word| is_in(word, list))
}

fn is_in(word: &str, list: &[&str]) -> bool {
    list.contains(&word) || list.contains(&&*singular(word))
}

fn is_judgement(name: &str) -> bool {
    has_any(name, OPERATORS) || (has_any(name, INSIDERS) && ends_with(name, JUDGEMENTS))
}

fn is_accusation(table: &Table) -> bool {
    let name = short_name(table);
    ends_with(name, ACCUSATIONS)
        || (ends_with(name, &["report", "assessment"])
            && (has_any(name, INSIDERS)
                || table
                    .columns
                    .iter()
                    .any(|column| has_any(&column.name, ACCUSING_COLUMNS))))
}

pub(crate) fn is_operators(table: &Table) -> bool {
    is_judgement(short_name(table))
        || is_accusation(table)
        || words(short_name(table))
            .first()
            .is_some_and(|word| word == "operator")
}

pub(crate) fn is_operators_column(table: &Table, column: usize) -> bool {
    is_judgement(&table.columns[column].name)
}

/// Returns true for a column such as `updated_by`, whose person does not own the row.
pub(crate) fn names_editor(column: &str) -> bool {
    let acts = [
        "updated", "modified", "changed", "edited", "approved", "reviewed", "deleted",
    ];
    has_any(column, &acts) && has_any(column, &["by"])
}

/// Returns true for a column such as `visible_to` or `is_private`.
pub(crate) fn limits_audience(column: &str) -> bool {
    let is_flag = ["secret", "is_secret"].contains(&&*snake(column));
    (is_flag || has_any(column, AUDIENCES) || has_any(column, CONDITIONS))
        && !ends_with(column, DESCRIPTIONS)
}

/// Returns true for a table such as `shares`.
pub(crate) fn lists_audiences(table: &Table) -> bool {
    has_any(short_name(table), AUDIENCES)
}

/// Returns true for a table such as that of saved searches, if each row says who may see it.
pub(crate) fn has_private_views(table: &Table) -> bool {
    let mut columns = table.columns.iter();
    ends_with(short_name(table), SAVED_VIEWS) && columns.any(|own| limits_audience(&own.name))
}

/// Returns true for the operator's judgement of a tenant. Outside the `central` tables of tenants and persons, most notes are the tenant's.
pub(crate) fn is_note_on_tenant(table: &Table, column: usize, is_central: bool) -> bool {
    let name = &table.columns[column].name;
    is_judgement(name) && (is_central || has_any(name, &["fraud", "risk", "abuse", "operator"]))
}

/// Returns true if the names suggest that a secret opens the operator's service, and not one of the tenant.
pub(crate) fn may_open_service(table: &Table, column: usize) -> bool {
    has_any(&table.columns[column].name, LIVE)
        || has_any(short_name(table), LIVE)
        || ends_with(short_name(table), &["key", "factor"])
}

pub fn is_private(table: &Table) -> bool {
    ends_with(short_name(table), PRIVATE) || has_any(short_name(table), &["private", "personal"])
}

pub(crate) fn is_public_list(table: &Table) -> bool {
    let joined = stems(short_name(table)).concat();
    ends_with(short_name(table), PUBLIC_LISTS)
        || joined.ends_with("exchangerate")
        || joined.ends_with("timezone")
}

pub(crate) fn is_code_list(table: &Table) -> bool {
    ends_with(short_name(table), CODE_LISTS)
}

pub fn is_part(table: &Table) -> bool {
    ends_with(short_name(table), PARTS)
}

/// Returns true for a table whose rows say something about a row that exists without them.
pub(crate) fn is_annotation(table: &Table) -> bool {
    ends_with(
        short_name(table),
        &[
            "comment",
            "tagging",
            "like",
            "reaction",
            "vote",
            "mention",
            "read",
            "view",
            "follow",
            "note",
            "attachment",
        ],
    ) || is_private(table)
}

pub fn is_log(table: &Table) -> bool {
    ends_with(short_name(table), LOGS) || has_any(short_name(table), &["log", "audit"])
}

/// Returns true for a column such as `order_id` or `created_by`, or with UUIDs, that is not the key of its own row.
pub fn looks_like_key(table: &Table, column: usize) -> bool {
    let own = &table.columns[column];
    let words = words(&own.name);
    let has_ending = words
        .last()
        .is_some_and(|last| KEY_ENDINGS.contains(&last.as_str()));
    let is_named = if has_ending {
        words.len() > 1
    } else {
        own.domain.kind == TypeKind::Uuid
    };
    is_named
        && table.primary != [column]
        && (super::guess::can_be_key(&own.domain) || own.domain.kind == TypeKind::Binary)
}
