//! Recognises secrets by their names. The values do not count: a key can look like any UUID, and a code like any number.

use tables::{
    rows::Value,
    schema::{Column, Table},
    values::TypeKind,
};

use super::{
    SecretKind,
    names::{is_named, short_name, words},
};
pub use crate::detect::secret_names::is_secret_member;
use crate::{
    detect::{
        column_name::has_word,
        secret_names::{HASHES, PASSWORDS, secret_word},
    },
    json::Json,
};

/// Words in the names of columns that hold the secret of a table such as `api_keys`.
const CONTENTS: &str = "value val key code hash hashed digest sha256 data content body payload blob jti json pem raw \
    plaintext material signature string";
/// Words for the secrets that can be numbers.
const NUMBERS: &str = "pin otp totp cvv cvv2 cvc code passcode password secret";

/// Tables whose keys and codes can grant access.
const GRANTS: &str =
    "session invitation invite verification confirmation activation reset challenge voucher";

/// Tables whose codes and slugs do so.
const BEARERS: &str = "card coupon referral share link grant license licence";

/// Returns true for a column such as `invitations.code`. It is a secret if its values are random, which only they can show.
pub fn may_grant_access(table: &Table, column: usize) -> bool {
    let (own, domain) = (
        words(&table.columns[column].name),
        &table.columns[column].domain,
    );
    let is_key = (domain.is_text() || domain.kind == TypeKind::Uuid)
        && match &own[..] {
            [word] => has_word("id key uuid hash", word),
            [start, word] => has_word("link share", start) && has_word("id key uuid hash", word),
            _ => false,
        };
    let is_code = own == ["code"] || own == ["slug"];
    (own == ["uuid"] && is_named(table, "link"))
        || ((is_key || is_code) && is_named(table, GRANTS))
        || (is_code && is_named(table, BEARERS))
}

/// Removes the secrets from JSON. Returns `None` if the text is not JSON, or has no secret.
pub fn without_secrets(text: &str) -> Option<String> {
    let text = text.trim_start();
    let mut json = Json::parse(text).filter(|_| text.starts_with(['{', '[', '"']))?;
    remove_secrets(&mut json).then(|| json.to_text())
}

/// Returns the kind of secret that the names of a column and of its table suggest, and the reason.
pub(crate) fn of_column(table: &Table, column: usize) -> Option<(SecretKind, String)> {
    let column = &table.columns[column];
    let own = words(&column.name);
    let is_possible = match column.domain.kind {
        TypeKind::Date
        | TypeKind::Timestamp
        | TypeKind::TimestampTz
        | TypeKind::Boolean
        | TypeKind::Enum { .. } => false,
        _ if column.domain.is_number() => own.last().is_some_and(|last| has_word(NUMBERS, last)),
        _ => true,
    };
    if !is_possible {
        return None;
    }
    if let Some(word) = secret_word(&own) {
        let last = own.iter().rfind(|word| !has_word(HASHES, word));
        let is_password = last.is_some_and(|last| has_word(PASSWORDS, last) || last == "pass")
            || has_word(PASSWORDS, &own.concat());
        let kind = match is_password {
            true => SecretKind::Password,
            false => SecretKind::Other,
        };
        return Some((kind, format!("the name contains {word:?}")));
    }
    if own == ["auth"] || is_secret_key(table, &own) {
        return Some((
            SecretKind::Other,
            format!("the name ends with {:?}", own.last()?),
        ));
    }
    let of_table = words(short_name(table));
    let is_content = own.last().is_some_and(|last| has_word(CONTENTS, last))
        && !own.iter().any(|word| has_word("public meta user", word));
    let word = secret_word(&of_table).filter(|_| is_content)?;
    // In a table such as `secrets (key, value)`, the key is the name of the secret.
    let has_value = table.columns.iter().any(|other| other.name == "value");
    (own != ["key"] || !has_value).then(|| {
        (
            SecretKind::Other,
            format!("the name of the table contains {word:?}"),
        )
    })
}

/// Returns true for the words of a column such as `stripe_sk`. The same ending marks surrogate keys, and texts in Slovak.
fn is_secret_key(table: &Table, own: &[String]) -> bool {
    let Some((_, stem)) = own.split_last().filter(|(last, _)| *last == "sk") else {
        return false;
    };
    let has_other_meaning = |(position, column): (usize, &Column)| {
        let other = words(&column.name);
        (other == own && table.primary.contains(&position))
            || other
                .split_last()
                .is_some_and(|(last, start)| start == stem && has_word("en cs de", last))
    };
    !stem
        .iter()
        .any(|word| has_word("name title label text description content body slug", word))
        && !table.columns.iter().enumerate().any(has_other_meaning)
}

/// Returns true if it removed something.
fn remove_secrets(json: &mut Json<'_>) -> bool {
    let names_secret = |json: &Json<'_>| matches!(json, Json::Scalar(Some(name)) if name.text.len() <= 60 && is_secret_member(&name.text));
    match json {
        Json::Object(members) => {
            // Headers and settings are often lists of `{"name": …, "value": …}`.
            let is_pair = members.iter().any(|(name, child)| {
                has_word("name key", &name.to_ascii_lowercase()) && names_secret(child)
            });
            let count = members.len();
            members.retain(|(name, _)| {
                !(is_secret_member(name) || is_pair && name.eq_ignore_ascii_case("value"))
            });
            let children = members.iter_mut().map(|(_, child)| remove_secrets(child));
            children.filter(|removed| *removed).count() > 0 || members.len() < count
        }
        Json::Array(elements) if elements.len() == 2 && names_secret(&elements[0]) => {
            elements[1] = Json::Scalar(None);
            true
        }
        Json::Array(elements) => {
            let children = elements.iter_mut().map(remove_secrets);
            children.filter(|removed| *removed).count() > 0
        }
        Json::Scalar(value) => {
            let inner = value
                .as_ref()
                .and_then(|value| without_secrets(&value.text));
            inner.map(|text| *value = Some(Value::text(text))).is_some()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn knows_secrets_from_what_only_describes_them() {
        for name in "Authorization X-Api-Key Set-Cookie hmac_key otp_code recovery_codes clientSecret accesstoken pass_crypt \
                     AWS_SECRET_ACCESS_KEY email_change_token_new private_key pin_hash mot_de_passe auth"
            .split_whitespace()
        {
            assert!(is_secret_member(name), "{name}");
        }
        for name in "key token_type password_changed_at public_key country_code pin_position pass_rate author max_tokens \
                     has_password token_id keyword secretary"
            .split_whitespace()
        {
            assert!(!is_secret_member(name), "{name}");
        }
    }

    #[test]
    fn removes_secrets_at_any_depth() {
        let text = r#"{"a":[{"api_key":1,"b":2},["Cookie","x"],{"name":"Authorization","value":"y"}],"c":"{\"token\":3}"}"#;
        assert_eq!(
            without_secrets(text).as_deref(),
            Some(r#"{"a":[{"b":2},["Cookie",null],{"name":"Authorization"}],"c":"{}"}"#)
        );
        assert_eq!(without_secrets(r#"{"theme": "dark"}"#), None);
    }
}
