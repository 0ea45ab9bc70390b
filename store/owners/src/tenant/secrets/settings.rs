//! Finds the secrets in rows of names and values, such as `('smtp_password', '…')`.

use data_encoding::HEXLOWER_PERMISSIVE as HEX;
use tables::{schema::Table, values::TypeKind};

use super::{Finding, without_secret_members};
use crate::{
    PrivacyError,
    detect::{
        column_name::has_word,
        secret_names::{is_secret_member, secret_word},
    },
    input::Row,
    model::names::{short_name, singular, words},
    model::secret_texts::without_secrets as text_without_secrets,
};

/// Words in the names of tables of settings.
const TABLES: &str = "setting option config configuration conf cfg preference pref parameter param variable var env kv meta metadata";
/// Last words in the names of columns with the names of settings, besides those that end with `key` or `name`.
const NAMES: &str = "k var variable setting option code field attribute property param parameter path keyword cle nom";
/// Words in the names of columns with their values, besides those that end with `value`.
const VALUES: &str = "val v valeur wert";
/// Last words that have these two meanings only in a table of settings.
const VAGUE_NAMES: &str = "id identifier slug handle label item type";
const VAGUE_VALUES: &str =
    "data content contents text string payload json body setting config default";
/// Last words of columns such as `value_type`, which only describe a value.
const QUALIFIERS: &str = "id type kind format unit at by";
/// Words for secrets that also name goods.
const GOODS: &str = "salt cookie pin pass";
/// Values of switches such as `allow_password_login`.
const SWITCHES: &str = "true false yes off null none enabled disabled";
/// Minimum length of a secret. A shorter value is a switch or a limit.
const SECRET_LEN_MIN: usize = 3;
/// Minimum length of the value of a setting such as `mailgun_key`. That of `sort_key` is shorter.
const KEY_LEN_MIN: usize = 16;

/// Columns of a table with the names and the values of settings. Most tables have none.
pub(in crate::tenant) struct Settings {
    pub(in crate::tenant) names: Vec<usize>,
    pub(super) values: Vec<usize>,
    /// Columns such as `config`, which have several settings in one text.
    documents: Vec<usize>,
    /// True if the name of the table says that it has settings.
    is_certain: bool,
}

impl Settings {
    pub(in crate::tenant) fn of(table: &Table) -> Self {
        let own = words(short_name(table));
        let is_called = |list: &str| own.iter().any(|word| has_word(list, &singular(word)));
        let is_certain = is_called(TABLES);
        // The translation of `login.password` is a label.
        let mut has_labels = is_called("translation i18n locale localization");
        let mut names = Vec::new();
        let mut values = Vec::new();
        let mut documents = Vec::new();
        for (position, column) in table.columns.iter().enumerate() {
            let name = words(&column.name);
            let Some(last) = name.last() else {
                continue;
            };
            has_labels |= !is_certain && has_word("locale lang language", last);
            documents.extend(has_word(TABLES, &singular(last)).then_some(position));
            let is_number = column.domain.is_number();
            let is_name = last.ends_with("key")
                || last.ends_with("name")
                || has_word(NAMES, last)
                || (is_certain && has_word(VAGUE_NAMES, last));
            if is_name && !is_number && !is_secret_member(&column.name) {
                names.push(position);
            }
            let is_value = name
                .iter()
                .any(|word| word.ends_with("value") || has_word(VALUES, word))
                || (is_certain && has_word(VAGUE_VALUES, last));
            let can_be_secret = match column.domain.kind {
                TypeKind::Date
                | TypeKind::Timestamp
                | TypeKind::TimestampTz
                | TypeKind::Boolean
                | TypeKind::Enum { .. } => false,
                _ => is_certain || !is_number,
            };
            if is_value && can_be_secret && !has_word(QUALIFIERS, last) {
                values.push(position);
            }
        }
        values.retain(|value| !has_labels && names.iter().any(|name| name != value));
        if values.is_empty() {
            names.clear();
        }
        Self {
            names,
            values,
            documents,
            is_certain,
        }
    }

    /// Judges the `text` of a column whose own name is not that of a secret. The row must have the columns with the names.
    pub(in crate::tenant) fn judge(
        &self,
        row: Row<'_>,
        column: usize,
        text: &str,
    ) -> Result<Option<Finding>, PrivacyError> {
        let rest = without_secret_members(text);
        if self.values.contains(&column) && !is_switch(text) {
            for &other in self.names.iter().filter(|&&other| other != column) {
                if row
                    .value(other)?
                    .is_some_and(|name| self.is_secret(&name.text, text))
                {
                    return Ok(Some(Finding::SettingName));
                }
            }
        }
        let is_data = self.values.contains(&column)
            || self.documents.contains(&column)
            || is_serialised(text);
        if is_data && !is_switch(text) && has_secret_text(rest.as_deref().unwrap_or(text)) {
            return Ok(Some(Finding::SettingText));
        }
        Ok(rest.map(|_| Finding::Members))
    }

    fn is_secret(&self, name: &str, value: &str) -> bool {
        let words = words(name);
        let is_good = !self.is_certain
            && name.starts_with(char::is_uppercase)
            && name.contains(char::is_lowercase)
            && !name.contains(['_', '.', '-'])
            && secret_word(&words).is_some_and(|word| has_word(GOODS, &word));
        (names_secret(name) && !is_good) || (names_key(&words) && value.len() >= KEY_LEN_MIN)
    }
}

/// Returns true if a setting with this name is a secret in some table, and with some value.
pub(in crate::tenant) fn may_name_secret(name: &str) -> bool {
    names_secret(name) || names_key(&words(name))
}

fn names_secret(name: &str) -> bool {
    let lower = name.to_lowercase();
    let service = ["pass", "passwd", "pwd"]
        .into_iter()
        .find_map(|end| lower.strip_suffix(end));
    is_secret_member(name)
        || service
            .is_some_and(|start| has_word("smtp imap mail ftp ldap bind db proxy admin", start))
}

fn names_key(words: &[String]) -> bool {
    words
        .last()
        .is_some_and(|last| last.ends_with("key") || last == "sk")
        && !words
            .iter()
            .any(|word| has_word("public publickey pubkey publishable site sitekey", word))
}

fn is_switch(text: &str) -> bool {
    let text = text.trim().trim_matches('"');
    text.len() < SECRET_LEN_MIN
        || SWITCHES
            .split(' ')
            .any(|word| word.eq_ignore_ascii_case(text))
}

/// Returns true for YAML, serialised PHP, a list, and a URL with a login. Prose can mention a password without having one.
fn is_serialised(text: &str) -> bool {
    let is_php = (text.starts_with("a:") || text.starts_with("O:")) && text.ends_with('}');
    let has_login =
        text.contains('@') && text.contains("://") && !text.contains(char::is_whitespace);
    is_php || has_login || text.starts_with("---") || text.starts_with("[\"")
}

fn has_secret_text(text: &str) -> bool {
    let bytes = text
        .strip_prefix("\\x")
        .and_then(|digits| HEX.decode(digits.as_bytes()).ok());
    let text = bytes
        .as_deref()
        .map_or(text.into(), String::from_utf8_lossy);
    text_without_secrets(&text).is_some()
}
