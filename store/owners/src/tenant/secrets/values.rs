//! Judges values where the name of a column says too little: JSON inside other types, and keys that are only labels.

use std::{borrow::Cow, convert::Infallible};

use data_encoding::HEXLOWER_PERMISSIVE as HEX;
use tables::schema::Table;

use crate::{
    detect::{column_name::has_word, secret_names::secret_word},
    json::Json,
    jsonb,
    model::secret_texts::without_secrets as text_without_secrets,
    model::{
        names::{short_name, singular, words},
        secrets::without_secrets,
    },
    schema::{Array, hstore},
};

/// Words for secrets that also name things, such as currencies and diplomas.
const AMBIGUOUS: &str = "token credential authorization cookie salt";
/// Words with which even a short one of these grants access.
const ACCESS: &str = "access api auth oauth refresh session login invite invitation reset verification confirmation activation \
    share link voucher coupon card device user secret password key";
/// Maximum length of a label.
const LABEL_LEN_MAX: usize = 8;
/// Maximum length of a label in mixed case, such as `stETH`.
const SYMBOL_LEN_MAX: usize = 6;

/// Removes the secrets from JSON, also in bytes or an array, and from an `hstore`. Returns `None` if there are none.
pub(in crate::tenant) fn without_secret_members(text: &str) -> Option<String> {
    if let Some(digits) = text.strip_prefix("\\x") {
        let rest = in_bytes(&HEX.decode(digits.as_bytes()).ok()?)?;
        return Some(format!("\\x{}", HEX.encode(&rest)));
    }
    in_element(text).or_else(|| {
        let array = Array::parse(text).filter(|_| Json::parse(text).is_none())?;
        array.elements().find_map(in_element)?;
        array
            .map(|old| {
                Ok::<_, Infallible>(Some(in_element(old).map_or(Cow::Borrowed(old), Cow::Owned)))
            })
            .ok()
    })
}

fn in_bytes(bytes: &[u8]) -> Option<Vec<u8>> {
    if let Some(rest) = std::str::from_utf8(bytes).ok().and_then(in_json) {
        return Some(rest.into_bytes());
    }
    let rest = in_json(&jsonb::decode(bytes)?.to_text())?;
    let json = Json::parse(&rest)?;
    Some(jsonb::encode(&json))
}

fn in_element(text: &str) -> Option<String> {
    in_json(text).or_else(|| hstore::from_json(&in_json(&hstore::to_json(text)?)?))
}

fn in_json(text: &str) -> Option<String> {
    let rest = without_secrets(text);
    let rest = in_strings(rest.as_deref().unwrap_or(text)).or(rest)?;
    (rest != Json::parse(text.trim_start())?.to_text()).then_some(rest)
}

/// Removes secrets such as the password in a URL. Only JSON with an object loses parts, because a put-back recognises no other.
fn in_strings(json: &str) -> Option<String> {
    if !json.trim_start().starts_with(['{', '[']) || !json.contains('{') {
        return None;
    }
    text_without_secrets(json)
}

/// Returns true if the names allow that a column such as `coins.token` has no secrets.
pub(super) fn may_have_labels(table: &Table, column: usize) -> bool {
    let names = [table.columns[column].name.as_str(), short_name(table)].map(words);
    names
        .iter()
        .find_map(|name| secret_word(name))
        .is_some_and(|word| has_word(AMBIGUOUS, &word))
        && !names
            .iter()
            .flatten()
            .any(|word| has_word(ACCESS, word) || has_word(ACCESS, &singular(word)))
}

/// Returns true for a short word or symbol, such as `ETH`.
pub(super) fn is_label(text: &str) -> bool {
    let text = text.trim_end();
    let has = |case: fn(char) -> bool| text.chars().skip(1).any(case);
    let is_mixed = has(char::is_lowercase) && has(char::is_uppercase);
    text.len()
        <= if is_mixed {
            SYMBOL_LEN_MAX
        } else {
            LABEL_LEN_MAX
        }
        && text.bytes().filter(u8::is_ascii_digit).count() <= 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrays_and_hstores_lose_only_their_secret_members() {
        for (old, new) in [
            (r#""a"=>"1", "token"=>"x""#, r#""a"=>"1""#),
            (
                r#"{"{\"a\": 1, \"token\": 2}",NULL}"#,
                r#"{"{\"a\":1}",NULL}"#,
            ),
        ] {
            assert_eq!(without_secret_members(old).as_deref(), Some(new));
            assert_eq!(without_secret_members(new), None);
        }
    }
}
