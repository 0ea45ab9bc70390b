//! Recognises a credential in a constant of a schema, where no name gives it away.

use tables::schema::Table;

use super::{
    secret_texts,
    secrets::{self, is_secret_member},
};

/// Minimum length of a word that is a credential by itself, and the number of its changes between letters and digits.
const RANDOM_LEN_MIN: usize = 16;
const RANDOM_CHANGES_MIN: usize = 4;

pub(crate) fn has_credential_in(text: &str) -> bool {
    secret_texts::without_secrets(text).is_some()
        || secrets::without_secrets(text).is_some()
        || has_random_word(text)
        || is_in_prose(text)
}

/// Returns true if the default of a column writes a credential into its rows.
pub(crate) fn has_secret_default(table: &Table, column: usize) -> bool {
    let default = table.described(column).and_then(|own| own.default.as_ref());
    default
        .and_then(|sql| sql.strip_prefix('\'')?.rsplit_once('\''))
        .is_some_and(|(text, _)| has_credential_in(text))
}

fn has_random_word(text: &str) -> bool {
    let mut words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '-');
    words.any(|word| {
        let pairs = word.as_bytes().windows(2);
        let changes = pairs.filter(|pair| {
            !pair.contains(&b'-') && pair[0].is_ascii_digit() != pair[1].is_ascii_digit()
        });
        word.len() >= RANDOM_LEN_MIN && changes.count() >= RANDOM_CHANGES_MIN
    })
}

/// Finds a sentence such as "the password is hunter22".
fn is_in_prose(text: &str) -> bool {
    let words = text.split(|letter: char| letter.is_whitespace() || ":='\",".contains(letter));
    let words: Vec<&str> = words.filter(|word| !["", "is"].contains(word)).collect();
    words.windows(2).any(|pair| {
        let value = pair[1];
        value.len() > "sha256.".len()
            && value.contains(char::is_numeric)
            && value.contains(char::is_alphabetic)
            && is_secret_member(pair[0])
    })
}
