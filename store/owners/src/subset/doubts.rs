//! The reasons why a table or a column waits, and their messages.

use std::collections::BTreeSet;

use tables::schema::Table;

use super::owners::decisions::DRAFT_HINT;
use crate::{Problem, map::seen::Sign};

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
    /// Each tenant gets all rows, but this column can now name their owner. The sign is the column itself, or that of its parent.
    Divided(String, Sign),
    /// Each tenant gets all rows, but a column of another table, the values of a new one, or a new type can say for whom a row is.
    Marked(Sign),
    /// Each tenant gets all rows, but earlier rounds have met these signs, and no decision has followed. The strongest is first.
    Earlier(Vec<Sign>),
    /// A key or the owner needs this waiting column.
    Needs(String),
}

impl TableDoubt {
    /// Returns the doubt about a shared table whose `column` refers to the table with this one.
    pub(super) fn of_child(&self, column: &str) -> Option<Self> {
        let sign = self.sign()?;
        Some(if sign.names_owners {
            Self::Divided(column.to_owned(), sign.clone())
        } else {
            self.clone()
        })
    }

    pub(crate) fn sign(&self) -> Option<&Sign> {
        match self {
            Self::Divided(_, sign) | Self::Marked(sign) => Some(sign),
            Self::Earlier(signs) => signs.first(),
            Self::NoLine | Self::New | Self::Needs(_) => None,
        }
    }

    pub(crate) fn names_owners(&self) -> bool {
        self.sign().is_some_and(|sign| sign.names_owners)
    }

    pub(crate) fn problem(&self, table: &Table) -> Problem {
        let name = table.name();
        let what = match self {
            Self::NoLine => format!("the map gives the table {name} no owner"),
            Self::New => format!("the table {name} is new, and the map does not name it"),
            Self::Divided(column, sign) if sign.column != format!("{name}.{column}") => format!(
                "the table {name} is for everybody, but {column} refers to rows that wait because of {sign}"
            ),
            Self::Divided(column, sign) => {
                let remedy = format!("write \"{sign}\" = \"none\" under [links]");
                return divided(name, &format!("{column} can now say"), &remedy);
            }
            Self::Marked(sign) if sign.kind.is_none() && !sign.names_owners => format!(
                "the table {name} is for everybody, but the values of the new column {sign} may say for whom a row is"
            ),
            Self::Marked(sign) => {
                let remedy = match sign.kind {
                    Some(_) => format!("add the type to the line of {} under [links]", sign.column),
                    None => format!("give {sign} its line under [links]"),
                };
                return divided(name, &format!("{sign} can now say"), &remedy);
            }
            Self::Earlier(signs) => {
                let all = Vec::from_iter(BTreeSet::from_iter(signs.iter().map(Sign::to_string)));
                let cause = format!(
                    "an earlier run has found that {} could say",
                    all.join(" and ")
                );
                // A line in the map would also cover a column that comes back.
                let remedy =
                    "delete its line under [seen.waiting] in each plans/*.seen of the home";
                return divided(name, &cause, remedy);
            }
            Self::Needs(column) => format!("the table {name} needs its undecided column {column}"),
        };
        Problem::new(what, DRAFT_HINT)
    }
}

/// `remedy` keeps the table for everybody.
fn divided(table: &str, cause: &str, remedy: &str) -> Problem {
    Problem::new(
        format!("the table {table} is for everybody, but {cause} who may have a row"),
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
