//! Reasons why a database cannot follow a delivery.

use snapshot::{source::SourceError, target::TargetError};

use crate::{conversion::Loss, load::dialect::MARK};

#[derive(Debug, thiserror::Error)]
pub enum LiveError {
    #[error(transparent)]
    Target(#[from] TargetError),
    #[error(transparent)]
    Source(#[from] SourceError),
    /// Losses that the user has not allowed.
    #[error("the target cannot keep all values: {}", Vec::from_iter(.0.iter().map(Loss::to_string)).join("; "))]
    Losses(Vec<Loss>),
    /// A change would break or delete objects of the tenant, each with its kind.
    #[error("cannot {change}: that would break {}", objects.join(", "))]
    Dependent {
        change: String,
        objects: Vec<String>,
    },
    /// The tenant, or another live copy, has a table or a column with a name of the delivery.
    #[error(
        "cannot create {object}: the target already has one, which this live copy has not made"
    )]
    Taken { object: String },
    /// A table does not have the rows of the previous delivery.
    #[error("table {0} has changed during the update")]
    Edited(String),
    #[error("cannot read the row of this live copy in table {MARK}")]
    State,
}

impl LiveError {
    /// Returns advice for the user.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        let advice = match self {
            Self::Target(error) => return error.hint(),
            Self::Source(error) => return error.hint(),
            Self::Losses(losses) => {
                let mut options = Vec::from_iter(
                    losses
                        .iter()
                        .map(|loss| format!("`--allow-loss {}`", loss.name())),
                );
                options.dedup();
                &format!(
                    "to accept that, repeat `souverain subscribe --into TARGET` with {}",
                    options.join(" and ")
                )
            }
            Self::Dependent { .. } => {
                "save each of these objects, and change or drop it in the target"
            }
            Self::Taken { .. } => "rename the existing one, or choose another database",
            Self::Edited(_) => "end the program that writes to this table",
            Self::State => "delete that row, and rename or drop the tables of this live copy",
        };
        Some(format!("{advice}; then run `souverain sync`"))
    }

    /// Names our table in an error of the engine, which may know only a temporary one.
    pub(super) fn in_table(mut self, table: &str) -> Self {
        if let Self::Target(TargetError::Database { what, .. }) = &mut self {
            *what = format!("cannot match table {table} with the delivery");
        }
        self
    }

    /// Fails if there are objects that a change would break.
    pub(super) fn unless_empty(mut objects: Vec<String>, change: String) -> Result<(), Self> {
        if objects.is_empty() {
            return Ok(());
        }
        objects.sort();
        objects.dedup();
        Err(Self::Dependent { change, objects })
    }
}
