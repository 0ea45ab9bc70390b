//! Objects of a schema that do not arrive, or arrive under another name.

use std::fmt::{self, Write as _};

use serde::Serialize;

/// Object or property that a conversion leaves out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LeftOut {
    /// Noun in lower case, such as `view` or `foreign key`.
    pub kind: String,
    pub name: String,
    /// Table that the object belongs to, as a manifest writes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub table: Option<String>,
    pub reason: String,
    /// Declaration in the SQL of the source.
    #[serde(skip)]
    pub sql: String,
    /// Values are lost with the object, so the user must allow this.
    #[serde(skip)]
    pub loses_values: bool,
    #[serde(skip)]
    pub guard: Option<Guard>,
}

/// Rule of the source that the target does not enforce without an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guard {
    Uniqueness,
    /// A check, a trigger or a policy.
    Other,
}

/// Object whose name the target cannot have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Renamed {
    pub kind: &'static str,
    pub name: String,
    /// Table that the object belongs to, as a manifest writes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub table: Option<String>,
    pub new_name: String,
}

impl LeftOut {
    #[must_use]
    pub fn new(kind: &str, name: impl Into<String>, reason: &str, sql: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            name: name.into(),
            table: None,
            reason: reason.to_owned(),
            sql: sql.to_owned(),
            loses_values: false,
            guard: match kind {
                "check" | "trigger" | "constraint trigger" | "policy" => Some(Guard::Other),
                _ => None,
            },
        }
    }

    /// Names the table that the object belongs to.
    #[must_use]
    pub fn of(mut self, table: &str) -> Self {
        self.table = Some(table.to_owned());
        self
    }

    #[must_use]
    pub fn with_values(mut self) -> Self {
        self.loses_values = true;
        self
    }

    /// Says whether the object made values unique.
    #[must_use]
    pub fn unique_if(mut self, is_unique: bool) -> Self {
        self.guard = is_unique.then_some(Guard::Uniqueness);
        self
    }

    /// Says that the object goes as part of a loss of values, which the user allows by itself.
    #[must_use]
    pub fn after_loss(mut self) -> Self {
        self.guard = None;
        self
    }

    /// Returns the text of a file with the SQL of all objects.
    #[must_use]
    pub fn script(objects: &[Self]) -> String {
        let mut out =
            String::from("-- These objects were not converted. The SQL is that of the source.\n");
        for object in objects {
            // A line break in a name must not end the comment.
            let title = object.to_string().replace(char::is_control, " ");
            writeln!(out, "\n-- {title}\n{}", object.sql.trim()).expect("writing to a string");
        }
        out
    }
}

impl fmt::Display for LeftOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_title(f, &self.kind, &self.name, self.table.as_deref())?;
        write!(f, ": {}", self.reason)
    }
}

impl fmt::Display for Renamed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = if self.name.is_empty() {
            "\"\""
        } else {
            &self.name
        };
        write_title(f, self.kind, name, self.table.as_deref())?;
        write!(f, " is named {} in the target", self.new_name)
    }
}

fn write_title(
    f: &mut fmt::Formatter<'_>,
    kind: &str,
    name: &str,
    table: Option<&str>,
) -> fmt::Result {
    f.write_str(kind)?;
    if !name.is_empty() {
        write!(f, " {name}")?;
    }
    table.map_or(Ok(()), |table| write!(f, " of table {table}"))
}
