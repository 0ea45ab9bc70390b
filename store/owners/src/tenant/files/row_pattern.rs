//! Patterns with the columns of one table, and the files or folders that a row names through them.

use std::path::{Path, PathBuf};

use tables::schema::{Schema, Table, UnknownName};

use super::{Tree, is_inside, normal};
use crate::{
    PrivacyError,
    input::Row,
    path_field::{Field, is_erased},
};

#[derive(Clone, Debug)]
pub(in crate::tenant) struct RowPattern {
    pub(in crate::tenant) table: String,
    pub(in crate::tenant) fields: Vec<Field>,
    parts: Vec<Part>,
    /// The pattern ended in `/**` or `/*`.
    pub(in crate::tenant) is_folder: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Text(String),
    /// Position of a field.
    Field(usize),
    /// `?`
    Character,
    /// `*`
    Name,
    /// `**/`
    Folders,
}

/// Pattern with the values of one row.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::tenant) struct Target {
    /// Has no fields, and no two texts in a row.
    pub(super) parts: Vec<Part>,
    /// False if the values could widen the pattern.
    pub(super) is_valid: bool,
    pub(super) is_optional: bool,
}

impl RowPattern {
    /// `names` has the names in braces that stand for the tenant, each with its value. Returns `None` if there are no others.
    pub(in crate::tenant) fn parse(
        text: &str,
        names: &[(String, String)],
    ) -> Result<Option<Self>, String> {
        if !names
            .iter()
            .fold(text.to_owned(), |text, (name, _)| text.replace(name, ""))
            .contains('{')
        {
            return Ok(None);
        }
        Self::parse_any(text, names).map(Some)
    }

    /// Does the same as [`Self::parse`], also for a pattern without columns.
    pub(in crate::tenant) fn parse_any(
        text: &str,
        names: &[(String, String)],
    ) -> Result<Self, String> {
        let folder = ["/**/*", "/**", "/*"]
            .iter()
            .find_map(|end| text.strip_suffix(end));
        let mut pattern = Self {
            table: String::new(),
            fields: Vec::new(),
            parts: Vec::new(),
            is_folder: folder.is_some(),
        };
        let mut rest = folder.unwrap_or(text).trim_start_matches("./");
        while let Some(first) = rest.chars().next() {
            let (part, len) = match first {
                '{' => {
                    let end = rest.find('}').ok_or("a brace is not closed")?;
                    match names.iter().find(|(name, _)| *name == rest[..=end]) {
                        Some((_, value)) => (Part::Text(value.clone()), end + 1),
                        None => (pattern.add_field(&rest[1..end])?, end + 1),
                    }
                }
                '*' if rest.starts_with("**/") => (Part::Folders, 3),
                '*' => (Part::Name, 1),
                '?' => (Part::Character, 1),
                '[' | '\\' => {
                    return Err("beside a column, the only wildcards are *, ** and ?".to_owned());
                }
                _ => (Part::Text(first.into()), first.len_utf8()),
            };
            push(&mut pattern.parts, part);
            rest = &rest[len..];
        }
        // `{files.id}*` would give row 1 the files of row 12.
        let separates = |part: &Part| match part {
            Part::Text(text) => !text.chars().all(char::is_alphanumeric),
            _ => false,
        };
        for run in pattern.parts.split(separates) {
            let run = run.strip_prefix(&[Part::Folders]).unwrap_or(run);
            if run.iter().any(Part::is_wildcard)
                && run.iter().any(|part| matches!(part, Part::Field(_)))
            {
                return Err(
                    "a character such as / or - must stand between a column and a wildcard"
                        .to_owned(),
                );
            }
        }
        Ok(pattern)
    }

    pub(super) fn has_wildcards(&self) -> bool {
        self.parts.iter().any(Part::is_wildcard)
    }

    /// Returns true if one column has the whole path of a file, below a fixed directory.
    pub(in crate::tenant) fn is_whole_path(&self) -> bool {
        !self.is_folder
            && match &self.parts[..] {
                [Part::Field(_)] => true,
                [Part::Text(text), Part::Field(_)] => text.ends_with('/'),
                _ => false,
            }
    }

    /// Returns the directory in which all matches are.
    pub(super) fn start(&self) -> PathBuf {
        match self.parts.first() {
            Some(Part::Text(text)) => {
                normal(Path::new(text.rsplit_once('/').unwrap_or_default().0))
            }
            _ => PathBuf::new(),
        }
    }

    /// Returns the partitions of the table. One in the tenant's schema needs no qualifier, so that a pattern serves each tenant.
    pub(in crate::tenant) fn tables<'s>(
        &self,
        schema: &'s Schema,
        own_schema: Option<&str>,
    ) -> Result<Vec<&'s Table>, UnknownName> {
        let own = own_schema.map(|own| schema.named(&format!("{own}.{}", self.table)));
        own.filter(|tables| !tables.is_empty())
            .map_or_else(|| schema.find(&self.table), Ok)
    }

    /// Returns the position of the column of each field.
    pub(in crate::tenant) fn columns(&self, table: &Table) -> Result<Vec<usize>, UnknownName> {
        self.fields
            .iter()
            .map(|field| table.column(&field.column))
            .collect()
    }

    /// `columns` is the result of [`Self::columns`].
    pub(in crate::tenant) fn targets_of(
        &self,
        row: Row<'_>,
        columns: &[usize],
    ) -> Result<Vec<Target>, PrivacyError> {
        Ok(Self::values_of(row, columns)?.map_or_else(Vec::new, |values| self.targets(&values)))
    }

    /// Returns the values of some columns, unless one is NULL.
    pub(in crate::tenant) fn values_of(
        row: Row<'_>,
        columns: &[usize],
    ) -> Result<Option<Vec<String>>, PrivacyError> {
        let mut values = Vec::new();
        for &column in columns {
            let Some(value) = row.value(column)? else {
                return Ok(None);
            };
            values.push(
                row.table.columns[column]
                    .domain
                    .without_padding(&value.text)
                    .to_owned(),
            );
        }
        Ok(Some(values))
    }

    /// Takes a value for each field. Several lists go together element by element.
    pub(in crate::tenant) fn targets(&self, values: &[String]) -> Vec<Target> {
        let is_wide = self.is_folder || self.has_wildcards();
        let lists = Vec::from_iter(
            self.fields
                .iter()
                .zip(values)
                .map(|(field, value)| field.paths(value)),
        );
        // The file of `{files.folder}/{files.name}` can be in no folder.
        if lists
            .iter()
            .zip(values)
            .any(|(list, value)| list.is_empty() && (is_wide || !value.is_empty()))
        {
            return Vec::new();
        }
        let count = lists.iter().map(Vec::len).max().unwrap_or(1);
        let target = |index: usize| {
            let mut target = Target {
                parts: Vec::new(),
                is_valid: lists
                    .iter()
                    .all(|list| list.len() <= 1 || list.len() == count),
                is_optional: self.fields.iter().any(|field| field.is_optional)
                    || lists.iter().any(Vec::is_empty)
                    || values.iter().any(|value| is_erased(value)),
            };
            for part in &self.parts {
                let Part::Field(at) = *part else {
                    push(&mut target.parts, part.clone());
                    continue;
                };
                let empty = if target.parts.is_empty() { "./" } else { "" };
                let value = lists[at]
                    .get(index)
                    .or(lists[at].first())
                    .map_or(empty, String::as_str);
                let mut names = value.trim_end_matches('/').split('/');
                if value.contains('\0')
                    || (is_wide && names.any(|name| matches!(name, "" | "." | "..")))
                {
                    target.is_valid = false;
                }
                push(&mut target.parts, Part::Text(value.to_owned()));
            }
            target
        };
        (0..count).map(target).collect()
    }

    /// Returns the path of a target without wildcards, unless it leads out of the tree.
    pub(super) fn path(&self, tree: &Tree<'_>, target: &Target) -> Option<PathBuf> {
        let whole = PathBuf::from(target.text());
        // The value must not replace the start of the pattern, which can name the tenant.
        let may_have_root = !self.is_folder
            && self.fields.len() == 1
            && matches!(self.parts.first(), Some(Part::Field(_)));
        let path = may_have_root
            .then(|| tree.below(&whole))
            .flatten()
            .unwrap_or(&whole);
        (target.is_valid && is_inside(path)).then(|| normal(path))
    }

    fn add_field(&mut self, text: &str) -> Result<Part, String> {
        let (table, field) = Field::parse(text)?;
        if !self.fields.is_empty() && self.table != table {
            return Err("its columns are of several tables".to_owned());
        }
        table.clone_into(&mut self.table);
        self.fields.push(field);
        Ok(Part::Field(self.fields.len() - 1))
    }
}

impl Target {
    pub(in crate::tenant) fn text(&self) -> String {
        String::from_iter(self.parts.iter().map(|part| match part {
            Part::Text(text) => text.as_str(),
            Part::Character => "?",
            Part::Name | Part::Field(_) => "*",
            Part::Folders => "**/",
        }))
    }
}

impl Part {
    fn is_wildcard(&self) -> bool {
        !matches!(self, Self::Text(_) | Self::Field(_))
    }
}

fn push(parts: &mut Vec<Part>, part: Part) {
    match (parts.last_mut(), part) {
        (Some(Part::Text(text)), Part::Text(more)) => *text += &more,
        (_, part) => parts.push(part),
    }
}
