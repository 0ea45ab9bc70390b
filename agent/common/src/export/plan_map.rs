//! Gives each export of a tenant a map with owners, and keeps that of a plan.
//!
//! A plan has two files for this in `plans/`. `NAME.map.toml` has the drafted or translated owners, if no other map has them.
//! `NAME.seen` has what the operator has seen, as far as the map does not list it.

use std::path::{Path, PathBuf};

use connectors::SourceOptions;
use owners::{
    map::{Map, Seen},
    subset::Request,
    tenant,
};
use tables::database::Database;

use super::{Options, TenantOptions, last_round};
use crate::{Error, Session, plan_files, shared_state::write_file, text::Printable};

/// Ends of the names of the two files.
pub const MAP: &str = "map.toml";
pub const SEEN: &str = "seen";
/// Stands for the name of a plan in the file [`SEEN`] with the waits of all removed plans.
const REMOVED: &str = "@removed";

#[derive(Clone, Copy)]
pub(super) struct Occasion<'a> {
    /// Tenants of which one can stand for all, if each has a schema or a database.
    pub(super) ids: &'a [String],
    /// True if a plan keeps the result.
    pub(super) saves: bool,
}

impl<'a> Occasion<'a> {
    pub(super) fn dry(ids: &'a [String]) -> Self {
        Self { ids, saves: false }
    }
}

impl Options {
    /// Stores the map of a plan, and what its operator has seen, unless the plan has both.
    pub fn store_map(&self, session: &Session) -> Result<(), Error> {
        let tenant = &self.tenant;
        let options = self.table_options();
        let example = self.example(session, &tenant.known_ids(session)?)?;
        tenant.with_database(session, &example.sources, &options, |mut database, _| {
            let occasion = Occasion {
                ids: example.id.as_slice(),
                saves: true,
            };
            tenant.mapped_request(session, &mut *database, &options, occasion)?;
            Ok(())
        })
    }

    /// Returns the file with the owners of a plan, and the text that it gets if the operator accepts all that is new.
    pub fn propose_map(&self, session: &Session) -> Result<Proposal, Error> {
        let tenant = &self.tenant;
        let options = self.table_options();
        let example = self.example(session, &tenant.known_ids(session)?)?;
        tenant.with_database(session, &example.sources, &options, |mut database, _| {
            let occasion = Occasion {
                ids: example.id.as_slice(),
                saves: true,
            };
            let request = tenant.mapped_request(session, &mut *database, &options, occasion)?;
            let example = tenant.example(session, &mut *database, &request, occasion.ids)?;
            let example = example.ok_or_else(|| {
                Error::failed("cannot propose a map: the database has no schema of a tenant yet")
            })?;

            let (_, given) = tenant.request(session, &*database, &options)?;
            let path = given
                .filter(|path| Map::read(path).is_ok_and(|map| map.has_owners()))
                .unwrap_or(plan_files::path(&session.home()?, &tenant.plan, MAP));
            let _bar = session.step("reading");
            let text =
                tenant::draft_for_plan(&mut *database, example, Some(&path), &session.progress)?;

            let drafted = Map::parse(&text, &path)?;
            let mut proposed = request.map.clone();
            proposed.extend(drafted);
            Ok(Proposal {
                decisions: proposed.decisions_since(&request.map),
                map: proposed,
                path,
                text,
            })
        })
    }
}

pub struct Proposal {
    pub path: PathBuf,
    pub text: String,
    pub decisions: Vec<String>,
    /// The map of the plan with that text.
    pub map: Map,
}

fn kept_seen(home: &Path, plan: &str) -> Result<Option<Seen>, Error> {
    let kept = read_if_any(&plan_files::path(home, plan, SEEN))?;
    Ok(kept.and_then(|map| map.seen))
}

/// Changes the file [`SEEN`].
fn change_seen(home: &Path, plan: &str, change: impl FnOnce(&mut Seen)) -> Result<(), Error> {
    let mut kept = kept_seen(home, plan)?.unwrap_or_default();
    change(&mut kept);
    plan_files::keep(home, plan, SEEN, kept.to_toml().as_bytes())
}

/// Leaves the waits of a plan that is being removed to the other plans of the home, and to later ones.
pub fn bequeath_waits(home: &Path, plan: &str) -> Result<(), Error> {
    let waits = kept_seen(home, plan)?.unwrap_or_default().waiting;
    if waits.is_empty() {
        return Ok(());
    }
    change_seen(home, REMOVED, |kept| kept.add_waits(waits))
}

/// Removes the tables that a map no longer lists from the file [`SEEN`], and the waits of those that it still gives to everybody.
///
/// Adds no accepted table: a deployment can bring back the earlier map, and what only the new one withholds must then wait again.
pub fn forget_dropped(home: &Path, plan: &str, map: &Map) -> Result<(), Error> {
    let listed = map.seen.clone().unwrap_or_default();
    for plan in [plan, REMOVED] {
        if plan_files::path(home, plan, SEEN).try_exists()? {
            change_seen(home, plan, |kept| {
                kept.tables
                    .retain(|name, _| listed.tables.contains_key(name));
                kept.waiting.retain(|name, _| {
                    !(listed.tables.contains_key(name) && map.still_shares(name))
                });
            })?;
        }
    }
    Ok(())
}

impl TenantOptions {
    /// Returns the same as [`TenantOptions::request`], and drafts or translates the owners that its map lacks.
    pub(super) fn mapped_request(
        &self,
        session: &Session,
        database: &mut dyn Database,
        options: &SourceOptions,
        occasion: Occasion<'_>,
    ) -> Result<Request, Error> {
        let mut request = self.completed_request(session, database, options, occasion)?;
        let Some(home) = self.plan_home(session).filter(|_| occasion.saves) else {
            return Ok(request);
        };

        let each = self.each_tenant.as_ref().map(|each| (each, occasion.ids));
        let waits = tenant::waits(database, &request, each, &session.progress)?;
        if let Some(seen) = request
            .map
            .seen
            .as_mut()
            .filter(|seen| seen.waiting != waits)
        {
            seen.waiting.clone_from(&waits);
            change_seen(&home, &self.plan, |kept| kept.waiting = waits)?;
        }
        Ok(request)
    }

    fn completed_request(
        &self,
        session: &Session,
        database: &mut dyn Database,
        options: &SourceOptions,
        occasion: Occasion<'_>,
    ) -> Result<Request, Error> {
        let (mut request, file) = self.request(session, database, options)?;
        let home = self.plan_home(session);
        let is_complete = home.is_none() || request.map.has_seen_its_tables();
        if request.map.has_owners() && is_complete {
            return Ok(request);
        }
        let Some(mut example) = self.example(session, database, &request, occasion.ids)? else {
            return Ok(request);
        };

        let earlier = home
            .as_ref()
            .and_then(|home| last_round::columns(home, &self.plan));
        let saved = home.as_deref().filter(|_| occasion.saves);
        if !request.map.has_owners() {
            // A plan that has run keeps its rows, and so does a map that someone has written.
            let exists = |kind| {
                home.iter()
                    .any(|home| plan_files::path(home, &self.plan, kind).exists())
            };
            let has_run = exists("json") && !exists(SEEN);
            let is_written = match &file {
                // `subject map` has proposed the map of the home, and only a person decides there on tables.
                Some(path) if self.rows.map.is_none() => {
                    let map = Map::read(path)?;
                    !(map.shared.is_empty() && map.exclude.is_empty())
                }
                file => file.is_some(),
            };
            let is_translated = has_run || is_written || !self.references.is_empty();
            let text = if is_translated {
                tenant::translate(database, &example, &session.progress)?
            } else {
                let _bar = session.step("drafting a map");
                tenant::draft_for_plan(database, example.clone(), None, &session.progress)?
            };
            session.progress.reset();

            let path = saved.map(|home| plan_files::path(home, &self.plan, MAP));
            let map = Map::parse(&text, path.as_deref().unwrap_or(Path::new("the map")))?;
            example.map.extend(map.clone());
            request.map.extend(map);
            if let Some(path) = &path {
                write_file(path, text.as_bytes())?;
            }
            describe(session, &request.map, is_translated, path.as_deref());
        }

        if let Some(home) = &home {
            let found =
                tenant::newly_seen(database, &example, earlier.as_ref(), &session.progress)?;
            if occasion.saves {
                change_seen(home, &self.plan, |kept| kept.complete(found.clone()))?;
            }
            request.map.seen.get_or_insert_default().complete(found);
        }

        // Workers and later rounds read the files, and must get an equal request.
        if saved.is_some() {
            return Ok(self.request(session, database, options)?.0);
        }
        Ok(request)
    }

    /// Adds the files of a plan to the map that was read from `file`.
    pub(super) fn add_stored(
        &self,
        session: &Session,
        map: &mut Map,
        file: Option<&Path>,
    ) -> Result<(), Error> {
        let Some(home) = self.plan_home(session) else {
            return add_waits_of_plans(session, map);
        };
        let exists = |kind: &str| plan_files::path(&home, &self.plan, kind).exists();
        if !map.has_owners() {
            let stored = read_if_any(&plan_files::path(&home, &self.plan, MAP))?;
            let is_stored = stored.as_ref().is_some_and(Map::has_owners);
            if let Some(file) = file {
                last_round::refuse_emptied_map(&home, &self.plan, file, is_stored)?;
            } else if !is_stored && exists(SEEN) && !exists("owners") {
                return Err(last_round::emptied_map(&plan_files::path(
                    &home, &self.plan, MAP,
                )));
            }
            map.extend(stored.unwrap_or_default());
        }
        if let Some(seen) = kept_seen(&home, &self.plan)? {
            map.seen.get_or_insert_default().complete(seen);
        }
        if let Some(seen) = &mut map.seen {
            seen.add_waits(kept_seen(&home, REMOVED)?.unwrap_or_default().waiting);
        }
        Ok(())
    }

    /// Returns the request of a tenant that stands for all, or `None` if each has a schema and there is none yet.
    fn example(
        &self,
        session: &Session,
        database: &mut dyn Database,
        request: &Request,
        ids: &[String],
    ) -> Result<Option<Request>, Error> {
        let Some(each) = &self.each_tenant else {
            return Ok(Some(request.clone()));
        };
        // A hosted tenant need not have rows, so the draft chooses one by itself.
        let mut all = Vec::new();
        if each.may_name_schemas() {
            let (_, census) = self.census(session, database, request, ids, None)?;
            all.extend(ids.iter().cloned());
            all.extend(census.tenants().map(|row| row.id.clone()));
        }
        Ok(each.example(database, request, &all)?)
    }

    fn plan_home(&self, session: &Session) -> Option<PathBuf> {
        session.home().ok().filter(|_| !self.plan.is_empty())
    }
}

/// Lets a single export stop at the tables that wait in a plan of its home.
fn add_waits_of_plans(session: &Session, map: &mut Map) -> Result<(), Error> {
    let (Some(seen), Ok(home)) = (&mut map.seen, session.home()) else {
        return Ok(());
    };
    for entry in std::fs::read_dir(home.join("plans")).into_iter().flatten() {
        let path = entry?.path();
        if path.extension().is_some_and(|ending| ending == SEEN) {
            let kept = Map::read(&path)?.seen.unwrap_or_default();
            seen.add_waits(kept.waiting);
        }
    }
    Ok(())
}

fn read_if_any(path: &Path) -> Result<Option<Map>, Error> {
    if !path.try_exists()? {
        return Ok(None);
    }
    Ok(Some(Map::read(path)?))
}

/// Says what leaves and what stays.
fn describe(session: &Session, map: &Map, is_translated: bool, path: Option<&Path>) {
    let origin = if is_translated {
        "translated"
    } else {
        "drafted"
    };
    session.note(match path.map(store::backing::portable_path) {
        Some(path) => format!(
            "the plan has a {origin} map, which you can edit: {}",
            path.display()
        ),
        None => format!("using a {origin} map; `export --draft` prints one to edit:"),
    });
    for line in map.summary() {
        session.note(format!("  {}", Printable(&line)));
    }
}
