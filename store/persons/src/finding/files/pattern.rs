//! Patterns for the files of rows, and the paths that they give for one row.

use std::{
    cell::OnceCell,
    ffi::OsString,
    path::{Component, Path, PathBuf},
};

use globset::{GlobBuilder, GlobMatcher};
use serde::{Deserialize, Serialize};
use tables::schema::Table;

use crate::finding::{search::Search, tenants::Tenants};
use owners::{PrivacyError, Problem, input::Row, path_field::Field};

const WILDCARDS: [char; 4] = ['*', '?', '[', '\\'];

/// Pattern whose directory does not depend on the working directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Pattern {
    /// The directory before the first special character as it is written, with its slash.
    start: String,
    rest: String,
    /// Absolute path of the directory, without symbolic links.
    absolute: OsString,
    root: OsString,
}

/// A pattern for one table or partition.
pub(crate) struct TablePattern {
    pub(crate) pattern: Pattern,
    pub(crate) table: usize,
    /// The pattern is among the `uploads` of a plan.
    pub(crate) is_upload: bool,
    /// The files are no person's, and stay even if her rows name them too.
    pub(crate) only_protects: bool,
    pieces: Vec<Piece>,
}

enum Piece {
    Text(String),
    Column(usize, Field),
    /// The key of the row's tenant.
    Tenant,
}

/// The files of one row, relative to the directory of the pattern.
pub(super) enum Target {
    File(PathBuf),
    Glob(Glob),
    /// The path has `..`, or is absolute. Nothing reads or deletes it.
    Outside(PathBuf),
}

pub(super) struct Glob {
    /// Text before the first wildcard.
    pub(super) prefix: String,
    /// The pattern without a final `/**`.
    pub(super) text: String,
    pub(super) is_literal: bool,
    /// The pattern ended in `/**`.
    pub(super) needs_directory: bool,
    values: Vec<String>,
    /// Compiling takes too long to do it for each row of a table.
    matcher: OnceCell<Option<GlobMatcher>>,
}

impl Pattern {
    pub(crate) fn new(text: &str) -> Result<Self, Problem> {
        let plain = text
            .split(|c| c == '{' || WILDCARDS.contains(&c))
            .next()
            .unwrap_or_default();
        let (start, rest) = text.split_at(plain.rfind('/').map_or(0, |slash| slash + 1));
        let directory = Path::new(if start.is_empty() { "." } else { start });
        let paths = std::path::absolute(directory)
            .and_then(|absolute| Ok((absolute, directory.canonicalize()?)));
        let (absolute, root) = paths.map_err(|cause| {
            Problem::new(
                format!(
                    "cannot select files with {text:?}: cannot open {}: {cause}",
                    directory.display()
                ),
                "begin the pattern with the absolute path of the directory",
            )
        })?;
        if root.parent().is_none() || !is_inside(Path::new(rest)) {
            return Err(invalid(text, "it does not stay in a directory below /"));
        }
        Ok(Self {
            start: start.to_owned(),
            rest: rest.to_owned(),
            absolute: absolute.into(),
            root: root.into(),
        })
    }

    pub(crate) fn root(&self) -> &Path {
        Path::new(&self.root)
    }

    /// Returns the directory with and without its symbolic links.
    pub(crate) fn roots(&self) -> [PathBuf; 2] {
        [&self.absolute, &self.root].map(|path| Path::new(path).components().collect())
    }

    /// Returns the pattern for each partition of its table.
    pub(super) fn resolve(&self, search: &Search<'_>) -> Result<Vec<TablePattern>, Problem> {
        let text = format!("{}{}", self.start, self.rest);
        let invalid = |what: &str| invalid(&text, what);
        let (mut parts, mut names) = (self.rest.split('{'), Vec::new());
        let first = parts.next().unwrap_or_default();
        for part in parts {
            names.push(
                part.split_once('}')
                    .ok_or_else(|| invalid("a brace is not closed"))?,
            );
        }
        let texts: Vec<&str> = [first]
            .into_iter()
            .chain(names.iter().map(|(_, after)| *after))
            .collect();
        GlobBuilder::new(&texts.join("x"))
            .build()
            .map_err(|error| invalid(&error.kind().to_string()))?;
        let synonyms = search.tenants.synonyms();
        let column = names
            .iter()
            .filter_map(|(field, _)| field.split('|').next())
            .rfind(|name| name.contains('.') && !synonyms.contains(*name));
        let column = column.ok_or_else(|| invalid("it names no column of the person's rows"))?;
        let resolve = |table: &Table| {
            let mut pieces = vec![Piece::Text(first.to_owned())];
            for (text, after) in &names {
                let name = text.split('|').next().unwrap_or_default();
                let field = if name == *text {
                    Field::default()
                } else {
                    Field::parse(text).map_err(|what| invalid(&what))?.1
                };
                let own = match name.contains('.') {
                    true => search
                        .schema
                        .find_column(name)?
                        .into_iter()
                        .find(|(other, _)| other.index == table.index)
                        .map(|(_, column)| column),
                    false => table.column(name).ok(),
                };
                pieces.push(match own {
                    Some(column) => Piece::Column(column, field),
                    None if synonyms.contains(name) => Piece::Tenant,
                    None => {
                        return Err(invalid(&format!(
                            "{name} is neither the tenant nor a column of {}",
                            table.name()
                        )));
                    }
                });
                pieces.push(Piece::Text((*after).to_owned()));
            }
            Ok(TablePattern {
                pattern: self.clone(),
                table: table.index,
                is_upload: false,
                only_protects: false,
                pieces,
            })
        };
        let tables = search.schema.find_column(column).map_err(|name| {
            Problem::from(name).at(format_args!("cannot select files with {text:?}"))
        })?;
        tables
            .into_iter()
            .map(|(table, _)| resolve(table))
            .collect()
    }
}

impl TablePattern {
    /// Returns the pattern without its directory, with the table in each name, and with a wildcard for the tenant.
    pub(crate) fn below_root(&self, table: &Table) -> String {
        let mut fields = self.pattern.rest.split('{').skip(1);
        let texts = self.pieces.iter().map(|piece| {
            if let Piece::Text(text) = piece {
                return text.clone();
            }
            let field = fields.next().and_then(|part| part.split('}').next());
            let options = field.and_then(|field| Some(&field[field.find('|')?..]));
            match piece {
                Piece::Column(column, _) => format!(
                    "{{{}{}}}",
                    table.label(*column),
                    options.unwrap_or_default()
                ),
                _ => "*".to_owned(),
            }
        });
        texts.collect()
    }

    pub(crate) fn columns(&self) -> Vec<usize> {
        let columns = self.pieces.iter().filter_map(|piece| match piece {
            Piece::Column(column, _) => Some(*column),
            _ => None,
        });
        columns.collect()
    }

    /// Returns a target for each tenant of the row, and for each path in its values. Returns none if a value is NULL or empty.
    pub(super) fn targets(
        &self,
        row: Row<'_>,
        tenants: &mut Tenants,
    ) -> Result<Vec<Target>, PrivacyError> {
        let mut paths = vec![Vec::new()];
        for piece in &self.pieces {
            let texts = match piece {
                Piece::Text(text) => vec![text.clone()],
                Piece::Tenant => {
                    let own = tenants.of((self.table, row.number))?.into_iter();
                    own.map(|tenant| tenants.name(tenant).value().to_owned())
                        .collect()
                }
                Piece::Column(column, field) => {
                    (row.value(*column)?).map_or_else(Vec::new, |value| field.paths(&value.text))
                }
            };

            let is_value = !matches!(piece, Piece::Text(_));
            let longer =
                |start: &Vec<_>, text: &String| [start, &[(text.clone(), is_value)][..]].concat();
            paths = (paths.iter())
                .flat_map(|start| texts.iter().map(|text| longer(start, text)))
                .collect();
        }
        Ok(paths.iter().map(|parts| self.target(parts)).collect())
    }

    /// Joins texts, each with true if it is a value.
    fn target(&self, parts: &[(String, bool)]) -> Target {
        let joined = PathBuf::from(parts.iter().map(|(text, _)| &**text).collect::<String>());
        let values: Vec<String> = parts
            .iter()
            .filter(|(_, is_value)| *is_value)
            .map(|(text, _)| text.clone())
            .collect();
        if values.iter().any(|value| value.contains('\0')) {
            return Target::Outside(joined);
        }
        if !self.pattern.rest.contains(WILDCARDS) {
            // A column can repeat the directory of the pattern.
            let Pattern {
                start,
                absolute,
                root,
                ..
            } = &self.pattern;
            let starts = [Path::new(start), Path::new(absolute), Path::new(root)];
            let below = starts
                .iter()
                .filter(|start| start.file_name().is_some())
                .find_map(|start| joined.strip_prefix(start).ok());
            let path = below.filter(|_| parts[0].0.is_empty()).unwrap_or(&joined);
            return match is_inside(path) {
                true => Target::File(
                    path.components()
                        .filter(|part| *part != Component::CurDir)
                        .collect(),
                ),
                false => Target::Outside(joined),
            };
        }
        // With such a value, the pattern would select the files of everybody.
        if values
            .iter()
            .flat_map(|value| value.split('/'))
            .any(|name| ["", ".", ".."].contains(&name))
        {
            return Target::Outside(joined);
        }
        let (mut prefix, mut text, mut wildcards) = (String::new(), String::new(), 0);
        let needs_directory = self.pattern.rest.ends_with("/**");
        for (position, (part, is_value)) in parts.iter().enumerate() {
            let is_end = needs_directory && position + 1 == parts.len();
            let part = part.strip_suffix("/**").filter(|_| is_end).unwrap_or(part);
            let plain = part.find(WILDCARDS).filter(|_| !is_value);
            if wildcards == 0 {
                prefix += &part[..plain.unwrap_or(part.len())];
            }
            wildcards += usize::from(plain.is_some());
            text += &if *is_value {
                globset::escape(part).replace('\\', "\\\\")
            } else {
                part.to_owned()
            };
        }
        Target::Glob(Glob {
            prefix,
            text,
            is_literal: wildcards == 0,
            needs_directory,
            values,
            matcher: OnceCell::new(),
        })
    }
}

impl Glob {
    pub(super) fn matches(&self, path: &Path) -> bool {
        if self.is_literal {
            return path == Path::new(&self.prefix);
        }
        let compile = || {
            let glob = GlobBuilder::new(&self.text).literal_separator(true).build();
            glob.ok().map(|glob| glob.compile_matcher())
        };
        let text = path.to_string_lossy();
        self.values.iter().all(|value| text.contains(value))
            && self
                .matcher
                .get_or_init(compile)
                .as_ref()
                .is_some_and(|matcher| matcher.is_match(path))
    }

    /// Returns true if the pattern matches a path, or a directory above it.
    pub(super) fn selects(&self, path: &Path) -> bool {
        path.ancestors().any(|above| self.matches(above))
    }
}

fn is_inside(path: &Path) -> bool {
    path.components()
        .all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
}

fn invalid(pattern: &str, what: &str) -> Problem {
    Problem::new(
        format!("cannot select files with {pattern:?}: {what}"),
        "write a pattern such as 'uploads/{attachments.path}' or 'avatars/{users.id}/**'",
    )
}
