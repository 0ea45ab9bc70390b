//! Gives the files of a joining tenant their new paths, and keeps its rows from naming other files.
//!
//! Paths of different tenants are compared in lower case, because a file system can ignore case.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    sync::Arc,
};

use snapshot::progress::Progress;
use tables::{database::Database, rows::Value, schema::Schema};

use super::{
    mentions::{self, Mentions},
    patterns::{Pattern, names, parse, visit_places},
};
use crate::{
    PrivacyError,
    input::Input,
    subset::Tenant,
    tenant::{
        files::{
            listing::Listing,
            places::{Place, Places},
            row_pattern::RowPattern,
        },
        put_back::{
            Plan, Wanted,
            layout::with_field,
            new_values::Moving,
            paths::{self, CONFLICT},
            refusal, refuse_any,
        },
    },
};

/// Directory or bucket with the files of all tenants of the target.
#[derive(Clone, Debug)]
pub struct UploadFolder {
    /// Last part of its path.
    pub name: String,
    /// Patterns of the target's map, relative to the folder.
    pub patterns: Vec<String>,
    /// Paths of the files that the snapshot has for the folder.
    pub files: BTreeSet<String>,
}

/// Paths of a tenant in one folder.
#[derive(Debug)]
pub struct Placement {
    /// Path in the snapshot for each new path.
    pub files: BTreeMap<String, String>,
    /// All that the patterns give to the tenant, whether it has a file there or not.
    claims: Places<()>,
    /// Directories above these.
    directories: HashSet<String>,
    /// All that the patterns give to the rows and tenants that the target has.
    of_others: Places<()>,
    mentions: Arc<Mentions>,
}

impl UploadFolder {
    /// Returns the files that any row of a snapshot names.
    pub fn named(
        &self,
        database: &mut dyn Database,
        tenant: &Tenant,
        progress: &Progress,
    ) -> Result<BTreeSet<String>, PrivacyError> {
        let schema = Schema::read(database.description())?;
        let mut input = Input::new(Box::new(database), progress);
        let mut places = BTreeMap::new();
        for text in self.patterns.iter().filter(|_| !self.files.is_empty()) {
            let pattern = parse(text, &tenant.column, &tenant.value)?;
            visit_places(&mut input, &schema, &pattern, &mut |place| {
                places.extend([(place, ())])
            })?;
        }
        let places = Places::new(Vec::from_iter(places));
        Ok(self
            .files
            .iter()
            .filter(|path| places.covers(path))
            .cloned()
            .collect())
    }
}

impl Placement {
    /// Describes how the tenant would get, name or replace something in the folder that is no directory.
    #[must_use]
    pub fn conflict(&self, existing: &str) -> Option<String> {
        let path = existing.to_lowercase();
        if self.claims.covers(&path) || self.directories.contains(&path) {
            return Some(format!("{existing:?} exists"));
        }
        if let Some(column) = self.mentions.column_with_part(&path) {
            return Some(format!("{column} names {existing:?}"));
        }
        // The map does not say how the application finds such a file, so any value could lead to it.
        let column = self
            .mentions
            .column_with_any_word(&path)
            .filter(|_| !self.of_others.covers(&path))?;
        Some(format!(
            "{column} could name {existing:?}, which no pattern explains"
        ))
    }
}

impl Plan<'_> {
    /// Rewrites the paths in the rows for the new id of the tenant, and returns a placement for each folder.
    pub(super) fn place_uploads(
        &mut self,
        wanted: &Wanted,
        folders: &[UploadFolder],
        id: &str,
        rows: &mut [Vec<Moving>],
    ) -> Result<Vec<Placement>, PrivacyError> {
        let Some(tenant) = &wanted.request.tenant else {
            return Ok(Vec::new());
        };
        let patterns = self.patterns(folders, tenant, id)?;
        self.rewrite_paths(&patterns, id, rows);
        let folder_names = Vec::from_iter(folders.iter().map(|folder| folder.name.as_str()));
        let mentions = Arc::new(Mentions::collect(
            self.layout(),
            &patterns,
            &folder_names,
            &wanted.not_paths,
            rows,
        ));
        mentions.refuse_suspects()?;
        let mut placements = Vec::new();
        for (at, folder) in folders.iter().enumerate() {
            let layout = self.layout();
            let own = Vec::from_iter(patterns.iter().filter(|pattern| pattern.folder == at));
            let moves = Places::new(
                own.iter()
                    .flat_map(|pattern| pattern.moves(layout, rows))
                    .collect(),
            );
            let mut claims = BTreeSet::new();
            for pattern in &own {
                claims.extend(
                    pattern
                        .claims(layout, rows)?
                        .into_iter()
                        .map(Place::in_lower_case),
                );
            }
            let files = rename(&folder.files, &moves)?;
            let paths: HashSet<String> = files
                .keys()
                .map(|path| path.to_lowercase())
                .chain(claims.iter().map(Place::text))
                .collect();
            let mut placement = Placement {
                files,
                claims: Places::new(claims.into_iter().map(|place| (place, ())).collect()),
                directories: paths
                    .iter()
                    .flat_map(|path| above(path))
                    .map(str::to_owned)
                    .collect(),
                of_others: Places::new(Vec::new()),
                mentions: Arc::clone(&mentions),
            };
            placement
                .files
                .retain(|new, _| placement.claims.covers(&new.to_lowercase()));
            let left = folder
                .files
                .iter()
                .filter(|old| placement.files.get(*old) != Some(old));
            refuse_any(
                "columns without a pattern name files that do not keep their paths",
                &Vec::from_iter(left.filter_map(|old| {
                    Some(format!(
                        "{} names {old:?}",
                        placement.mentions.column_with(&old.to_lowercase())?
                    ))
                })),
                mentions::HINT,
            )?;
            placement.of_others =
                self.places_of_others(&own, &tenant.column, &placement, &paths)?;
            placements.push(placement);
        }
        Ok(placements)
    }

    fn patterns<'f>(
        &self,
        folders: &'f [UploadFolder],
        tenant: &Tenant,
        id: &str,
    ) -> Result<Vec<Pattern<'f>>, PrivacyError> {
        let layout = self.layout();
        let mut patterns = Vec::new();
        for (folder, text) in folders
            .iter()
            .enumerate()
            .flat_map(|(at, one)| one.patterns.iter().map(move |text| (at, text)))
        {
            let mut pattern = Pattern {
                folder,
                text,
                old: parse(text, &tenant.column, &tenant.value)?,
                new: parse(text, &tenant.column, id)?,
                group: None,
                columns: Vec::new(),
                id_end: names(&tenant.column)
                    .iter()
                    .filter_map(|name| Some(text.find(name)? + name.len()))
                    .min(),
            };
            if pattern.id_end.is_some()
                && (id.contains(['/', '\\', '\0']) || ["", ".", ".."].contains(&id))
            {
                return Err(refusal(
                    "the id of the tenant is not the name of a file",
                    "check the value of `--tenant`",
                ));
            }
            if !pattern.new.fields.is_empty() {
                let table = pattern.new.tables(&layout.schema, None)?[0];
                let columns = pattern.new.columns(table)?;
                pattern.group = layout.group_of[table.index];
                let positions = columns
                    .iter()
                    .map(|&at| layout.groups[pattern.group?].position(&table.columns[at].name));
                pattern.columns = positions
                    .collect::<Option<_>>()
                    .ok_or_else(|| paths::invalid(text, "its columns are hidden"))?;
            }
            patterns.push(pattern);
        }
        Ok(patterns)
    }

    /// Lets each whole path follow the folder that another pattern renames. All others get a new first folder.
    fn rewrite_paths(&self, patterns: &[Pattern<'_>], id: &str, rows: &mut [Vec<Moving>]) {
        let layout = self.layout();
        let movable = Vec::from_iter(patterns.iter().filter_map(|one| {
            let group = one.group.filter(|&group| {
                one.id_end.is_none() && self.is_movable(&one.new, group, one.columns[0])
            })?;
            Some((one, group, one.columns[0]))
        }));
        let is_fixed = |one: &&Pattern<'_>| {
            !movable
                .iter()
                .any(|(_, group, column)| one.group == Some(*group) && one.columns.contains(column))
        };
        let folder = paths::folder_of(id);
        let mut done = HashSet::new();
        for &(pattern, group, column) in &movable {
            let (directory, field) = pattern.text.split_once('{').unwrap_or_default();
            // The same column can name a file in two directories.
            if !done.insert(field.replace("|optional", "")) {
                continue;
            }
            let fixed = patterns
                .iter()
                .filter(is_fixed)
                .filter(|one| one.folder == pattern.folder);
            let moves = Places::new(fixed.flat_map(|one| one.moves(layout, rows)).collect());
            let change = |path: &str| {
                let whole = format!("{directory}{path}");
                let followed = moves
                    .rename(&whole)
                    .find_map(|new| Some(new.strip_prefix(directory)?.to_owned()));
                followed.unwrap_or_else(|| format!("{folder}/{path}"))
            };
            for row in rows[group].iter_mut().filter(|row| row.is_inserted()) {
                if let Some(old) = layout.value(&row.new.record, column) {
                    let new = Value::new(
                        old.kind,
                        pattern.new.fields[0].with_paths(&old.text, change),
                    );
                    let mut field = Vec::new();
                    layout.schema.syntax.encode(Some(&new), &mut field);
                    row.new.record = with_field(&row.new.record, column, &field);
                }
            }
        }
    }

    /// Fails if the patterns give one of the tenant's `paths` to a row or an id of the target too, even before it has a file.
    fn places_of_others(
        &mut self,
        patterns: &[&Pattern<'_>],
        tenant_column: &str,
        placement: &Placement,
        paths: &HashSet<String>,
    ) -> Result<Places<()>, PrivacyError> {
        let layout = &self.reader.layout;
        let directories = placement
            .directories
            .iter()
            .map(|path| (path.as_str(), true));
        let listing = Listing::of(
            paths
                .iter()
                .map(|path| (path.as_str(), false))
                .chain(directories),
        );
        let mut input = Input::new(Box::new(&mut *self.database), &self.reader.progress);
        let mut cases = BTreeSet::new();
        let mut named = BTreeSet::new();
        let mut places = BTreeMap::new();
        for pattern in patterns {
            let of_others = if let Some(end) = pattern.id_end {
                let tenants = layout.tenants.map(|at| &layout.groups[at]);
                let Some((group, column)) =
                    tenants.and_then(|group| Some((group, group.tenant_column?)))
                else {
                    continue;
                };
                // The ids of the others are a column too.
                let start = &pattern.text[..pattern.text[end..]
                    .find('/')
                    .map_or(pattern.text.len(), |at| end + at)];
                let field = format!("{{{}.{}}}", group.name, group.columns[column]);
                let text = names(tenant_column)
                    .iter()
                    .fold(start.to_owned(), |text, name| text.replace(name, &field));
                RowPattern::parse_any(&format!("{text}/**"), &[]).ok()
            } else {
                Some(pattern.new.clone())
            };
            let mut check = |place: Place| {
                let place = place.in_lower_case();
                if place.is_inside()
                    && (placement.claims.covers(&place.text()) || place.is_in(&listing))
                {
                    cases.insert(format!(
                        "{:?} gives {:?} to others",
                        pattern.text,
                        place.text()
                    ));
                }
                let path = place.text();
                let column = chosen_name(&path, pattern)
                    .and_then(|name| placement.mentions.column_with_word(name));
                named.extend(column.map(|column| format!("{column} names {path:?}")));
                places.extend(place.is_inside().then_some((place, ())));
            };
            if let Some(of_others) = &of_others {
                visit_places(&mut input, &layout.schema, of_others, &mut check)?;
            }
        }
        refuse_any(
            CONFLICT,
            &Vec::from_iter(cases),
            "the tenant must change these values in the application, and bring a new delivery",
        )?;
        refuse_any(
            "values without a pattern name the files of others",
            &Vec::from_iter(named),
            mentions::HINT,
        )?;
        Ok(Places::new(Vec::from_iter(places)))
    }
}

/// Returns the last name in a path that comes from a row. A number is a key, for which the rules of references hold.
fn chosen_name<'p>(path: &'p str, pattern: &Pattern<'_>) -> Option<&'p str> {
    let is_fixed = |name: &str| {
        pattern
            .text
            .split('/')
            .any(|own| own.eq_ignore_ascii_case(name))
    };
    path.rsplit('/')
        .find(|name| !is_fixed(name))
        .filter(|name| !mentions::is_number(name))
}

/// Returns the old path for each new one.
fn rename(
    old: &BTreeSet<String>,
    moves: &Places<Place>,
) -> Result<BTreeMap<String, String>, PrivacyError> {
    let mut files = BTreeMap::new();
    let mut cases = Vec::new();
    for path in old {
        for new in moves.rename(path) {
            cases.extend(
                files
                    .insert(new, path.clone())
                    .filter(|other| other != path),
            );
        }
    }
    cases.extend(
        files
            .keys()
            .flat_map(|path| above(path))
            .filter_map(|directory| files.get(directory).cloned()),
    );
    refuse_any(
        "these files would get the paths of other files of the tenant",
        &cases,
        "check `uploads` in the map",
    )?;
    Ok(files)
}

fn above(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').map(|(at, _)| &path[..at])
}
