//! Writes down what the operator has seen, and proposes a decision on all that is new.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use snapshot::progress::Progress;
use tables::{
    database::Database,
    schema::{Schema, Table},
};
use toml_edit::{DocumentMut, Item, Value};

use super::{EachTenant, conceal::code};
use crate::{
    PrivacyError, Problem,
    input::Input,
    map::{
        Map, Owner, OwnerLine, Seen,
        document::{append, section},
        seen::{self, Waits},
    },
    model::{Model, TableKind, purposes},
    subset::{
        Request, Scope,
        doubts::{ColumnDoubt, TableDoubt},
        translation,
        waiting::{Review, Waiting},
        withheld::fixed_columns,
    },
};

/// Columns of each table in an earlier round of a plan.
pub type EarlierColumns = BTreeMap<String, BTreeSet<String>>;

/// Returns the entries that a map without `[owners]` lacks.
pub fn translate(
    database: &mut dyn Database,
    request: &Request,
    progress: &Progress,
) -> Result<String, PrivacyError> {
    let schema = Schema::read(database.description())?;
    let mut input = Input::new(Box::new(database), progress);
    translation::translate(&mut input, &schema, request, true)
}

/// Returns the text of a draft that lacks the `shared` and `exclude` of a plan, so that a change of these options takes effect.
pub fn draft_for_plan(
    database: &mut dyn Database,
    request: Request,
    file: Option<&Path>,
    progress: &Progress,
) -> Result<String, PrivacyError> {
    let given = file.map(Map::read).transpose()?.unwrap_or_default();
    let options = request.map.clone();
    let text = super::draft(Box::new(database), request, file, &[], progress)?.text;

    let mut document: DocumentMut = text.parse().expect("a draft is TOML");
    for (key, all, own) in [
        ("shared", &options.shared, &given.shared),
        ("exclude", &options.exclude, &given.exclude),
    ] {
        let is_option =
            |name: &str| all.iter().any(|one| one == name) && own.iter().all(|one| one != name);
        if let Some(list) = document.get_mut(key).and_then(Item::as_array_mut) {
            list.retain(|name| !name.as_str().is_some_and(is_option));
        }
    }
    Ok(document
        .to_string()
        .replace("\nshared = [\n]", "")
        .replace("\nexclude = [\n]", ""))
}

/// Returns what counts as seen although the map does not list it.
///
/// If the map has no list, that is the whole database, or what the `earlier` round of a plan knew of it. Otherwise it is the tables
/// that the operator has named since. A column that waits is never seen.
pub fn newly_seen(
    database: &mut dyn Database,
    request: &Request,
    earlier: Option<&EarlierColumns>,
    progress: &Progress,
) -> Result<Seen, PrivacyError> {
    let schema = Schema::read(database.description())?;
    let mut input = Input::new(Box::new(database), progress);
    let declared = &request.map;
    let model = Model::new(&schema, declared)?;
    let map = declared.resolve(&schema)?;
    let scope = Scope::locate(&mut input, &schema, &model, &mut map.clone(), request)?;
    let review = Review::new(&schema, &model, declared, &map, &scope);

    let is_first = declared.seen.is_none();
    // Nothing shows yet if a missing table was dropped, or if its name is misspelled.
    for name in declared
        .exclude
        .iter()
        .filter(|_| is_first && earlier.is_none())
    {
        if schema.matching(name).is_empty() {
            let unknown = schema.find(name).map_err(Problem::from);
            unknown.map_err(|problem| declared.places.locate("exclude", name, problem))?;
        }
    }

    let mut found = Seen::default();
    for table in model.tables() {
        let name = review.name(table);
        // The list of a round lacks the tables that inherit, whose names can be those of tenants.
        let earlier = earlier.filter(|_| is_first && !schema.inherits.contains_key(table.name()));
        let is_known = is_first
            && (earlier.is_none_or(|tables| tables.contains_key(&name))
                || !review.may_leave(table));
        if review.known(table).is_some() || !(is_known || review.is_named(table)) {
            continue;
        }

        let delivered = earlier.and_then(|tables| tables.get(&name));
        let is_seen = |column: usize| {
            // The line of a new table does not decide on the shared table that it divides.
            if !is_first && review.assigns_shared_rows(table, column) {
                return false;
            }

            let was_delivered = delivered.map(|all| all.contains(&table.columns[column].name));
            match review.column_doubt(table, column) {
                // Earlier drafts gave a tenant its own secrets, such as that of a webhook, and said so only in a comment.
                Some(ColumnDoubt::Credential) => {
                    was_delivered == Some(true)
                        && !is_central(&model, declared, table)
                        && !purposes::may_open_service(table, column)
                }
                Some(_) => false,
                None => was_delivered != Some(false) || review.names(table, column),
            }
        };
        record(&mut found, name, table, is_seen);
    }

    found.mark_common_links(&schema, declared);
    if is_first {
        let all = code::inventory(&schema, declared).into_iter();
        found.code = all.map(|code| (code.name, code.digest)).collect();
    }
    Ok(found)
}

/// Returns the signs for which shared tables wait: those that the map remembers and has not decided on, and the new ones.
///
/// `each` has the ids of the tenants, if the request names none.
pub fn waits(
    database: &mut dyn Database,
    request: &Request,
    each: Option<(&EachTenant, &[String])>,
    progress: &Progress,
) -> Result<Waits, PrivacyError> {
    let schema = Schema::read(database.description())?;
    let mut input = Input::new(Box::new(database), progress);
    let seen = request.map.seen.as_ref();
    let earlier = seen.map(|seen| seen.waiting.clone()).unwrap_or_default();

    let mut of_tenant = |request: &Request| {
        let request = request.completed(&mut input, &schema)?;
        let declared = &request.map;
        let model = Model::new(&schema, declared)?;
        let mut map = declared.resolve(&schema)?;
        let scope = Scope::locate(&mut input, &schema, &model, &mut map, &request)?;

        let review = Review::new(&schema, &model, declared, &map, &scope);
        Ok(review.waits(earlier.clone(), &review.waiting(&mut input)?))
    };
    let Some((each, ids)) = each else {
        return of_tenant(request);
    };

    // Without the schema of one tenant, the tables of all would seem new.
    let mut names = seen.into_iter().flat_map(|seen| seen.tables.keys());
    let needs_schema = names.any(|name| name.starts_with("*."));
    // The export reports a tenant whose schema does not fit, and delivers nothing to it.
    let mut results = each
        .examples(&schema, request, ids)?
        .filter(|example| example.tenant_schema.is_some() || !needs_schema)
        .map(|example| of_tenant(&example));
    let found = results.find(|result| !matches!(result, Err(PrivacyError::Rules(_))));
    found.unwrap_or(Ok(earlier))
}

/// Prepares the text of a map for a draft: applies the renames, decides on the new columns, and counts all tables as seen.
///
/// Removes the lines that have lost their meaning from the text and from the request, so that the draft proposes others.
pub(super) fn propose(
    input: &mut Input<'_>,
    schema: &Schema,
    request: &mut Request,
    text: &str,
) -> Result<String, PrivacyError> {
    // The request has the same map, so the text is valid.
    let mut document: DocumentMut = text.parse().unwrap_or_default();
    if request.map.has_owners() {
        let renames = request
            .map
            .renames(schema, request.tenant_schema.as_deref());
        renames.apply(&mut document);
        *request = request.completed(input, schema)?.into_owned();
        if let Some(owners) = &mut request.map.owners {
            owners.retain(|name, _| !renames.0.contains_key(name));
        }
    }

    let declared = request.map.clone();
    let model = Model::read(input, schema, &declared)?;
    let map = declared.resolve(schema)?;
    // The map serves each tenant, so the schemas of the others count too.
    let scope = Scope::locate(input, schema, &model, &mut map.clone(), request)?;
    let review = Review::new(schema, &model, &declared, &map, &scope);
    let waiting = review.waiting(input)?;
    let keys = fixed_columns(schema, &map, &vec![None; schema.tables.len()]);

    let mut all = Seen::default();
    let mut added = Map::default();
    for table in model.tables() {
        let name = review.name(table);
        record(&mut all, name.clone(), table, |_| true);
        if review.known(table).is_none() {
            added.withhold.extend(inherited(&declared, table, &name));
        }

        let is_open = !review.has_line(table) && !review.resembles_hidden(table);
        if is_open || !review.may_leave(table) {
            continue;
        }

        let is_listed = !map.is_ordinary(table);
        let mut change = Change::of(&review, &waiting, table, declared.line(&name), is_listed);
        for (column, own) in table.columns.iter().enumerate() {
            if matches!(change, Some(Change::Draft))
                || matches!(
                    review.column_doubt(table, column),
                    None | Some(ColumnDoubt::New)
                )
            {
                continue;
            }
            if !keys.contains(&(table.index, column)) {
                added.withhold.push(format!("{name}.{}", own.name));
            } else if table.primary.contains(&column) {
                change = Some(Change::withhold());
            }
        }

        let Some(change) = change else { continue };
        added.not_shared.extend(is_listed.then(|| name.clone()));
        let mut without_owners = BTreeMap::new();
        let owners = request.map.owners.as_mut().unwrap_or(&mut without_owners);
        match change {
            Change::Draft => {
                section(&mut document, "owners").remove(&name);
                owners.remove(&name);
            }
            Change::Line(line) => {
                if declared.line(&name) != Some(&line) {
                    section(&mut document, "owners").insert(&name, line.to_toml().into());
                }
                owners.insert(name, *line);
            }
        }
    }

    added.withhold.sort();
    added.withhold.dedup();
    all.write(&mut document);
    append(&mut document, "not-shared", &added.not_shared);
    append(&mut document, "withhold", &added.withhold);
    request.map.extend(added);
    Ok(document.to_string())
}

/// Proposal for a table whose line has lost its meaning.
enum Change {
    /// The draft decides anew.
    Draft,
    Line(Box<OwnerLine>),
}

impl Change {
    /// `line` is that with the name of the table. `is_listed` says that `shared` or `framework` selects the table.
    fn of(
        review: &Review<'_>,
        waiting: &Waiting,
        table: &Table,
        line: Option<&OwnerLine>,
        is_listed: bool,
    ) -> Option<Self> {
        let doubt = waiting.tables.get(&table.index)?;
        let own = line.filter(|line| is_listed && line.owner != Owner::Everybody);
        let change = match doubt {
            TableDoubt::Marked(_) | TableDoubt::Earlier(_) if !doubt.names_owners() => {
                return None;
            }
            TableDoubt::Needs(_) => return None,
            TableDoubt::New if !review.is_delicate(table) => return None,
            TableDoubt::Divided(column, _) => {
                let line = review.line_after_division(table, column, waiting);
                line.map_or(Self::Draft, |line| Self::Line(Box::new(line)))
            }
            // A draft would give the table to everybody again, if its name is that of a list.
            TableDoubt::Marked(_) | TableDoubt::Earlier(_) => Self::withhold(),
            _ if line.is_some() && !is_listed => Self::Draft,
            TableDoubt::NoLine | TableDoubt::New => Self::withhold(),
        };
        Some(own.map_or(change, |line| Self::Line(Box::new(line.clone()))))
    }

    fn withhold() -> Self {
        Self::Line(Box::new(Owner::Operator.into()))
    }
}

/// Withholds the doubtful code that is new or has changed, and counts all code as seen. `earlier` is the list before the draft.
///
/// This comes last, because the lines of the owners show which columns name tenants.
pub(super) fn conclude(
    schema: &Schema,
    model: &Model<'_>,
    earlier: Option<&Seen>,
    document: &mut DocumentMut,
) {
    // The rehearsal reports a text that is no map.
    let Ok(map) = Map::parse(&document.to_string(), Path::new("")) else {
        return;
    };
    let mut all = map.seen.clone().unwrap_or_default();

    // If the operator gives such a table to the tenants later, its credentials need a decision of their own.
    let lines = map.owner_lines(schema);
    for table in model.tables() {
        let is_hidden = lines[table.index].is_some_and(|(_, line)| !line.gives_whole_rows());
        if let Some(entries) = all.tables.get_mut(table.name()).filter(|_| is_hidden) {
            entries.retain(|entry| {
                let column = table.column(seen::parts(entry).0);
                !column.is_ok_and(|column| model.secret(table, column).is_some())
            });
        }
    }

    all.mark_common_links(schema, &map);
    all.code.clear();
    for code in code::inventory(schema, &map) {
        let digest = earlier.and_then(|seen| seen.code.get(&code.name));
        let has_changed = digest.is_some_and(|digest| *digest != code.digest);
        if let Some(doubt) = code.doubt
            && (has_changed || !map.code.contains_key(&code.name))
        {
            let line = Value::from("withhold").decorated(" ", format!("  # {}", doubt.reason()));
            section(document, "code").insert(&code.name, line.into());
        }
        all.code.insert(code.name, code.digest);
    }
    all.write(document);
}

/// Returns the columns of a new table that the map withholds in one with most of the same columns. It can be a backup of that one.
fn inherited(map: &Map, table: &Table, name: &str) -> Vec<String> {
    let inherit = |entry: &String| {
        let (old, column) = entry.rsplit_once('.')?;
        let known = map.seen.as_ref()?.tables.get(old)?;
        let common = known
            .iter()
            .filter(|one| table.has_column(seen::parts(one).0));
        let label = format!("{name}.{column}");
        let is_alike = table.has_column(column) && common.count() * 2 > known.len();
        (is_alike && !map.withhold.contains(&label)).then_some(label)
    };
    map.withhold.iter().filter_map(inherit).collect()
}

/// Adds the accepted columns of a table. The schemas of all tenants share one entry.
fn record(seen: &mut Seen, name: String, table: &Table, accepts: impl Fn(usize) -> bool) {
    let known = seen.tables.entry(name).or_default();
    for (column, own) in table.columns.iter().enumerate() {
        let is_known = known.iter().any(|entry| seen::parts(entry).0 == own.name);
        if !own.is_rowid && !is_known && accepts(column) {
            known.push(seen::entry(table, column));
        }
    }
}

/// Returns true for the table of tenants, and for one of persons.
fn is_central(model: &Model<'_>, map: &Map, table: &Table) -> bool {
    let key = map.tenant.as_ref().and_then(|key| key.rsplit_once('.'));
    model.is(table, TableKind::Persons) || key.is_some_and(|(name, _)| name == table.name())
}
