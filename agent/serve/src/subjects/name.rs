//! The forms in which a request names a person.

use operations::subject::Who;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::error::{Refusal, Result};

/// Maximum size of a name in bytes.
const SIZE_MAX: usize = 1024;

/// Name of a person. A text is an identifier, or a row such as `users.id=7`: never pass on the text of a user in that form.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(
    untagged,
    expecting = "`who` must be a text, {identifier}, or {table, column, value}, with texts as values"
)]
pub(crate) enum Person {
    Identifier(PersonIdentifier),
    Row(PersonRow),
    Text(String),
}

/// Value of an identity column, such as an e-mail address. It never selects a row by its key.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PersonIdentifier {
    identifier: String,
}

/// The only row that has a value in a column.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PersonRow {
    table: String,
    column: String,
    value: String,
}

impl Person {
    pub(crate) fn parse(&self) -> Result<Who> {
        let (who, size) = match self {
            Self::Identifier(PersonIdentifier { identifier }) => {
                (Who::identifier(identifier), identifier.len())
            }
            Self::Row(PersonRow {
                table,
                column,
                value,
            }) => (
                Who::row(table, column, value),
                table.len() + column.len() + value.len(),
            ),
            Self::Text(text) => (text.parse().ok(), text.len()),
        };
        who.filter(|_| size <= SIZE_MAX).ok_or_else(|| {
            Refusal::Invalid.with(
                "`who` is empty, or longer than 1,024 bytes",
                "send an identifier such as an e-mail address, or a table, a column and a value",
            )
        })
    }
}
