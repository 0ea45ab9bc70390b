//! Recognises credentials in the constants and comments of code.

use tables::schema::{LabelledText, Piece, Schema};

use crate::{
    detect::column_name::{has_word, words},
    model::{constants::has_credential_in, secrets::is_secret_member},
};

/// Words in the names of functions that take a key.
const CIPHERS: &str = "encrypt decrypt hmac sign";
/// Starts of their other arguments.
const ALGORITHMS: [&str; 7] = ["aes", "bf", "cipher-", "compress-", "hs", "md5", "sha"];
/// Minimum length of a value that its label makes a credential.
const VALUE_LEN_MIN: usize = 4;

pub(super) fn has_credential(schema: &Schema, piece: &Piece<'_>) -> bool {
    if piece.code.texts().any(has_credential_in) {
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
