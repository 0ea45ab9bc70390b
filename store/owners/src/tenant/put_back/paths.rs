//! Keeps the rows of a tenant with new ids from naming the files of others.
//!
//! Paths that a pattern of the map describes move into a new folder. Any other path that the target has too is refused.

use std::collections::{BTreeSet, HashSet};

use tables::rows::Value;

use super::{Plan, Wanted, layout::with_field, refusal, refuse_any};
use crate::{
    PrivacyError,
    input::Input,
    path_field::{decode_url, texts},
    tenant::files::{
        FileClaims, FilePattern,
        row_pattern::{RowPattern, Target},
    },
};

pub(super) const CONFLICT: &str = "rows of the tenant would name the files of others";

/// Pattern of the map, with its place in the target.
struct Upload {
    text: String,
    pattern: RowPattern,
    group: usize,
    /// Column of each field in the group.
    columns: Vec<usize>,
}

impl Plan<'_> {
    /// Call this when the rows have their new keys, and before they are compared.
    pub(super) fn settle_paths(&mut self, wanted: &Wanted) -> Result<(), PrivacyError> {
        let uploads = self.uploads(wanted)?;
        let taken = self.taken_paths(&uploads)?;
        let old = wanted
            .request
            .tenant
            .as_ref()
            .map(|tenant| tenant.value.as_str());
        let new = self.tenant().map(|tenant| tenant.value.clone());
        let is_taken = |path: &str| {
            let mut folders = path.match_indices('/').map(|(at, _)| &path[..=at]);
            taken.contains(path) || folders.any(|folder| taken.contains(folder))
        };
        // The folder with the old id is now that of another tenant.
        let has_old_id =
            |path: &str| old != new.as_deref() && path.split('/').any(|name| Some(name) == old);
        let movable =
            Vec::from_iter(uploads.iter().filter(|upload| {
                self.is_movable(&upload.pattern, upload.group, upload.columns[0])
            }));
        let mut keeps_paths = !wanted.files.is_empty() || !wanted.request.map.uploads.is_empty();
        if movable.iter().any(|upload| {
            !self
                .rows_naming(upload, |path| is_taken(path) || has_old_id(path))
                .is_empty()
        }) {
            let id = new
                .as_deref()
                .or(wanted.request.tenant_schema.as_deref())
                .unwrap_or_default();
            self.move_paths(&movable, &folder_of(id));
            keeps_paths = movable.len() < wanted.request.map.uploads.len();
        }
        if keeps_paths && !self.new_keys.is_empty() {
            self.warnings.push(
                "the paths of the tenant's files keep the old keys: restore the files into an empty folder, rename each path with a \
                 changed key, and only then add them to the files of others"
                    .to_owned(),
            );
        }
        refuse_any(
            CONFLICT,
            &Vec::from_iter(
                uploads
                    .iter()
                    .flat_map(|upload| self.rows_naming(upload, is_taken)),
            ),
            "import the snapshot into an empty database, rename these files and their values there, and export it again",
        )?;
        refuse_any(
            CONFLICT,
            &self.undeclared_conflicts(wanted, &uploads)?,
            "name these columns in the map, as in uploads = [\"/srv/media/{TABLE.COLUMN}\"], so that their paths move to a new folder: docs/uploads.md",
        )
    }

    /// Leaves out the patterns with the id of the tenant, which no other tenant has, and those of tables that the target lacks.
    fn uploads(&self, wanted: &Wanted) -> Result<Vec<Upload>, PrivacyError> {
        let layout = self.layout();
        let claims = FileClaims::new(&[], &wanted.request);
        let mut uploads = Vec::new();
        for text in wanted
            .request
            .map
            .uploads
            .iter()
            .filter(|text| !claims.names_tenant(text))
        {
            let Some(pattern) =
                RowPattern::parse(text, &[]).map_err(|what| invalid(text, &what))?
            else {
                continue;
            };
            let tables = pattern
                .tables(&layout.schema, wanted.request.tenant_schema.as_deref())
                .unwrap_or_default();
            if let Some(table) = tables.first()
                && let Some(group) = layout.group_of[table.index]
                && let Some(columns) = pattern
                    .columns(table)?
                    .iter()
                    .map(|&at| layout.groups[group].position(&table.columns[at].name))
                    .collect()
            {
                uploads.push(Upload {
                    text: text.clone(),
                    pattern,
                    group,
                    columns,
                });
            }
        }
        Ok(uploads)
    }

    /// Returns the paths that the rows of the target name.
    fn taken_paths(&mut self, uploads: &[Upload]) -> Result<HashSet<String>, PrivacyError> {
        let layout = &self.reader.layout;
        let mut input = Input::new(Box::new(&mut *self.database), &self.reader.progress);
        let mut taken = HashSet::new();
        for upload in uploads {
            for &table in &layout.groups[upload.group].tables {
                let table = &layout.schema.tables[table];
                let columns = upload.pattern.columns(table)?;
                input.rows(
                    table,
                    &Vec::from_iter(BTreeSet::from_iter(columns.clone())),
                    |row| {
                        taken.extend(
                            upload
                                .pattern
                                .targets_of(row, &columns)?
                                .iter()
                                .map(|target| upload.path(target)),
                        );
                        Ok(())
                    },
                )?;
            }
        }
        Ok(taken)
    }

    /// Describes the new rows with a path that passes a test.
    fn rows_naming(&self, upload: &Upload, test: impl Fn(&str) -> bool) -> Vec<String> {
        let layout = self.layout();
        let group = &layout.groups[upload.group];
        let rows = self.expected[upload.group]
            .iter()
            .chain(&self.added[upload.group]);
        let cases = rows.filter_map(|row| {
            let value = |&at: &usize| {
                Some(
                    group.domains[at]
                        .without_padding(&layout.value(&row.record, at)?.text)
                        .to_owned(),
                )
            };
            let values: Vec<String> = upload.columns.iter().map(value).collect::<Option<_>>()?;
            let path = upload
                .pattern
                .targets(&values)
                .iter()
                .map(|target| upload.path(target))
                .find(|path| test(path))?;
            Some(format!(
                "{} names {path:?}",
                layout.name_of(group, &row.record)
            ))
        });
        cases.collect()
    }

    /// Returns true if a column has whole paths, and is no key.
    pub(super) fn is_movable(&self, pattern: &RowPattern, at: usize, column: usize) -> bool {
        let layout = self.layout();
        let group = &layout.groups[at];
        let mut ends = layout
            .links
            .iter()
            .flat_map(|link| [&link.child, &link.parent]);
        pattern.is_whole_path()
            && !group.domains[column].is_number()
            && !group.key.contains(&column)
            && !ends.any(|end| end.group == at && end.columns.contains(&column))
    }

    fn move_paths(&mut self, uploads: &[&Upload], folder: &str) {
        let layout = &self.reader.layout;
        let mut moves = BTreeSet::new();
        let mut done = BTreeSet::new();
        for upload in uploads {
            let directory = upload
                .text
                .parse()
                .map(|pattern: FilePattern| pattern.directory())
                .unwrap_or_default();
            moves.insert(format!(
                "those of {} into {}",
                directory.display(),
                directory.join(folder).display()
            ));
            // The same column can name a file in two directories.
            if !done.insert(upload.text.split_once('{').unwrap_or_default().1) {
                continue;
            }
            for row in self.expected[upload.group]
                .iter_mut()
                .chain(&mut self.added[upload.group])
            {
                let Some(old) = layout.value(&row.record, upload.columns[0]) else {
                    continue;
                };
                let text = upload.pattern.fields[0].moved(&old.text, folder);
                let mut field = Vec::new();
                layout
                    .schema
                    .syntax
                    .encode(Some(&Value::new(old.kind, text.as_str())), &mut field);
                row.record = with_field(&row.record, upload.columns[0], &field);
            }
        }
        self.warnings.push(format!(
            "the paths in the tenant's rows now begin with {folder}/, because others have the old ones; restore its files there: {}",
            Vec::from_iter(moves).join(", ")
        ));
    }

    /// Describes the columns without a pattern in which the tenant and the target name the same file of the snapshot.
    fn undeclared_conflicts(
        &mut self,
        wanted: &Wanted,
        uploads: &[Upload],
    ) -> Result<Vec<String>, PrivacyError> {
        let layout = &self.reader.layout;
        let mut input = Input::new(Box::new(&mut *self.database), &self.reader.progress);
        let mut cases = Vec::new();
        for (at, group) in layout
            .groups
            .iter()
            .enumerate()
            .filter(|_| !wanted.files.is_empty())
        {
            for column in 0..group.known {
                if group.domains[column].is_number()
                    || uploads
                        .iter()
                        .any(|upload| upload.group == at && upload.columns.contains(&column))
                {
                    continue;
                }
                let values = self.expected[at]
                    .iter()
                    .chain(&self.added[at])
                    .filter_map(|row| layout.value(&row.record, column));
                let own: HashSet<&str> = values
                    .flat_map(|value| files_in(&value.text, wanted))
                    .collect();
                let mut first = None;
                for &table in group.tables.iter().filter(|_| !own.is_empty()) {
                    let table = &layout.schema.tables[table];
                    let position = table.column(&group.columns[column])?;
                    input.rows(table, &[position], |row| {
                        if let Some(value) = row.value(position)?.filter(|_| first.is_none()) {
                            first = files_in(&value.text, wanted)
                                .into_iter()
                                .find(|path| own.contains(path));
                        }
                        Ok(())
                    })?;
                }
                cases.extend(first.map(|path| {
                    format!("{}.{} names {path:?}", group.name, group.columns[column])
                }));
            }
        }
        Ok(cases)
    }
}

impl Upload {
    /// Returns one text for all spellings of a path. That of a folder ends in a slash.
    fn path(&self, target: &Target) -> String {
        let text = target.text();
        let names = text
            .split('/')
            .enumerate()
            .filter(|(at, name)| *name != "." && (*at == 0 || !name.is_empty()));
        Vec::from_iter(
            names
                .map(|(_, name)| name)
                .chain(self.pattern.is_folder.then_some("")),
        )
        .join("/")
    }
}

/// Returns the new first folder for the paths of a tenant.
pub(super) fn folder_of(id: &str) -> String {
    format!(
        "tenant-{}",
        id.replace(|one: char| !one.is_ascii_alphanumeric(), "-")
    )
}

pub(super) fn invalid(pattern: &str, what: &str) -> PrivacyError {
    refusal(
        format!("cannot use the pattern {pattern:?}: {what}"),
        "correct `uploads` in the map",
    )
}

/// Returns the files of the snapshot with whose paths the texts in a value end.
fn files_in<'w>(value: &str, wanted: &'w Wanted) -> Vec<&'w str> {
    let file = |text: &str| {
        let ends = text.match_indices('/').map(|(at, _)| &text[at + 1..]);
        [text]
            .into_iter()
            .chain(ends)
            .find_map(|end| wanted.files.get(end))
    };
    // Beside the columns of the map, a bare name is only the title of a file.
    let paths = texts(value)
        .into_iter()
        .filter(|(_, text)| text.contains('/') || wanted.request.map.uploads.is_empty());
    paths
        .filter_map(|(_, text)| file(&text).or_else(|| file(&decode_url(&text))))
        .map(String::as_str)
        .collect()
}
