//! Recognises credentials in the constants and comments of code.

use tables::schema::{LabelledText, Piece, Schema};

use crate::{
    detect::column_name::{has_word, words},
    model::secrets::{is_secret_member, without_secrets},
    subject::text_without_secrets,
};

/// Words in the names of functions that take a key.
const CIPHERS: &str = "encrypt decrypt hmac sign";
/// Starts of their other arguments.
const ALGORITHMS: [&str; 7] = ["aes", "bf", "cipher-", "compress-", "hs", "md5", "sha"];
/// Minimum length of a value that its label makes a credential.
const VALUE_LEN_MIN: usize = 4;
/// Minimum length of a word that is a credential by itself, and the number of its changes between letters and digits.
const RANDOM_LEN_MIN: usize = 16;
const RANDOM_CHANGES_MIN: usize = 4;

pub(super) fn has_credential(schema: &Schema, piece: &Piece<'_>) -> bool {
    let is_in_text = |text: &str| {
        text_without_secrets(text).is_some()
            || without_secrets(text).is_some()
            || has_random_word(text)
            || is_in_prose(text)
    };
    if piece.code.texts().any(is_in_text) {
        return true;
    }

    // The column is the label of a default that is only a constant.
    let column = piece.column.as_deref().filter(|_| piece.kind == "default");
    let constant = schema.default_constant(&piece.code);
    piece.code.labelled_texts().iter().any(|found| {
        let label = found
            .label
            .or(column.filter(|_| constant == Some(found.text)));
        (label.is_some_and(is_secret_member) || is_key_of_cipher(found))
            && can_be_credential(schema, found.text)
    })
}

fn is_key_of_cipher(found: &LabelledText<'_>) -> bool {
    let name = words(found.function.unwrap_or_default());
    let text = found.text.to_lowercase();
    name.iter().any(|word| has_word(CIPHERS, word))
        && !ALGORITHMS.iter().any(|start| text.starts_with(start))
}

/// Returns false for a mask, for the start of a value such as `Bearer `, and for the next item in a list of columns.
fn can_be_credential(schema: &Schema, text: &str) -> bool {
    text.len() >= VALUE_LEN_MIN
        && text.contains(char::is_alphanumeric)
        && !text.ends_with(' ')
        && !schema.tables.iter().any(|table| table.has_column(text))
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
