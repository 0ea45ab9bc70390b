//! The reasons why a table or a column waits, and their messages.

use tables::schema::Table;

use super::owners::decisions::DRAFT_HINT;
use crate::{Problem, map::seen::NewType};

/// Reason why a column waits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ColumnDoubt {
    /// Nothing else speaks against it.
    New,
    Credential,
    Note,
    /// The map hides a column with this name, which is gone.
    Successor(String),
}

/// Reason why a table waits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TableDoubt {
    NoLine,
    /// Only a pattern, or the schema of the tenant, gives the table an owner.
    New,
    /// Each tenant gets all rows, but this column can now name their owner.
    Divided(String),
    /// Each tenant gets all rows, but this column, of another table or by its values, can now give them to single owners.
    Assigned(String),
    /// Each tenant gets all rows, but a new type in a polymorphic link can give them to single owners.
    Typed(NewType),
    /// Each tenant gets all rows, but this new column, of the table or of a parent, has values that can say for whom a row is.
    Filled(String),
    /// A key or the owner needs this waiting column.
    Needs(String),
}

impl TableDoubt {
    /// Returns the doubt about a shared table whose `column` refers to the table with this one.
    pub(super) fn of_child(&self, column: &str) -> Option<Self> {
        match self {
            Self::Divided(_) | Self::Assigned(_) | Self::Typed(NewType { is_named: true, .. }) => {
                Some(Self::Divided(column.to_owned()))
            }
            Self::Filled(_) => Some(self.clone()),
            _ => None,
        }
    }

    pub(crate) fn problem(&self, table: &Table) -> Problem {
        let name = table.name();
        let what = match self {
            Self::NoLine => format!("the map gives the table {name} no owner"),
            Self::New => format!("the table {name} is new, and the map does not name it"),
            Self::Divided(column) => {
                let line = format!("\"{name}.{column}\" = \"none\"");
                return divided(name, column, &format!("write {line} under [links]"));
            }
            Self::Assigned(label) => {
                return divided(name, label, &format!("give {label} its line under [links]"));
            }
            Self::Typed(NewType { link, value, .. }) => {
                let remedy = format!("add the type to the line of {link} under [links]");
                return divided(name, &format!("the type {value} of {link}"), &remedy);
            }
            Self::Filled(label) => format!(
                "the table {name} is for everybody, but the values of the new column {label} may say for whom a row is"
            ),
            Self::Needs(column) => format!("the table {name} needs its undecided column {column}"),
        };
        Problem::new(what, DRAFT_HINT)
    }
}

/// `remedy` keeps the table for everybody.
fn divided(table: &str, column: &str, remedy: &str) -> Problem {
    Problem::new(
        format!("the table {table} is for everybody, but {column} can now say who may have a row"),
        format!(
            "if each tenant may still have all rows, {remedy}; otherwise run `souverain plan accept PLAN`, and check its line under [owners]"
        ),
    )
}

impl ColumnDoubt {
    pub(crate) fn problem(&self, label: &str) -> Problem {
        let (what, hint) = match self {
            Self::New | Self::Note => (format!("the column {label} is new"), DRAFT_HINT),
            Self::Credential => (
                format!("the column {label} looks like a credential"),
                "list it in `withhold` of the map, or in `not-secret` if tenants may have it; `souverain plan accept PLAN` withholds it",
            ),
            Self::Successor(old) => (
                format!("the map hides {old}, and {label} may be that column under another name"),
                "correct that entry, or name the column in `withhold` or `not-secret`; `souverain plan accept PLAN` withholds it",
            ),
        };
        Problem::new(what, hint)
    }
}
