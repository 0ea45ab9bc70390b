//! Writes the `[owners]` for a map that has none. All later steps know only maps with owners.
//!
//! In such a map each reference gives ownership, and a tenant gets the parents that its rows need. The translation selects the same
//! rows. It withholds credentials, the operator's notes, and the personal columns of those parents.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    path::Path as FilePath,
};

use tables::schema::{Schema, Table};
use toml_edit::DocumentMut;

use super::{
    ForeignRows, Request, Scope,
    paths::{self, Path},
    scope::shareable,
    transient,
    withheld::fixed_columns,
};
use crate::{
    PrivacyError,
    detect::column::Category,
    input::Input,
    map::{
        DeclaredReference, Foreign, LinkLine, Map, Missing, Owner, OwnerLine, Reference,
        ResolvedMap,
        document::{append, section},
    },
    model::{Model, TableKind, names, purposes},
};

const HEADER: &str = "# The owner of each table, translated from a plan or a map without [owners]. docs/owners.md describes the lines.
# Without `foreign`, a tenant would also get the `columns` of the rows of other tenants that it refers to.\n\n";

impl Request {
    /// Returns the request with a map that has owners, and that knows the renamed tables and columns by their new names.
    pub fn completed(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
    ) -> Result<Cow<'_, Self>, PrivacyError> {
        if !self.has_tenant() {
            return Ok(Cow::Borrowed(self));
        }
        let renames = self.map.renames(schema, self.tenant_schema.as_deref());
        let text = if !self.map.has_owners() {
            translate(input, schema, self, false)?
        } else if renames.0.is_empty() {
            return Ok(Cow::Borrowed(self));
        } else {
            let mut document = self.map.document();
            renames.apply(&mut document);
            document.remove("seen");
            document.to_string()
        };

        // Other old names stay, and match nothing.
        let mut request = self.clone();
        for hidden in [&mut request.map.withhold, &mut request.map.secret] {
            hidden.retain(|name| renames.of(name).is_none());
        }
        // The text can have entries that the request has dropped, because an older snapshot lacks their tables.
        let mut added = Map::parse(&text, FilePath::new("the map"))?;
        for columns in [
            &mut added.withhold,
            &mut added.secret,
            &mut added.not_secret,
        ] {
            columns.retain(|name| !schema.columns_named(name).is_empty());
        }
        for tables in [&mut added.shared, &mut added.exclude, &mut added.framework] {
            tables.retain(|name| !schema.matching(name).is_empty());
        }
        added.references.retain(|one| one.resolve(schema).is_ok());
        request.map.extend(added.without_text());
        if let Some(seen) = &mut request.map.seen {
            renames.apply_to_seen(seen);
        }
        Ok(Cow::Owned(request))
    }
}

/// Returns the entries that complete the map of a request. With `reads_rows`, they also explain today's parents without a tenant.
pub(crate) fn translate(
    input: &mut Input<'_>,
    schema: &Schema,
    request: &Request,
    reads_rows: bool,
) -> Result<String, PrivacyError> {
    let model = Model::new(schema, &request.map)?;
    let mut map = request.map.resolve(schema)?;
    let scope = Scope::find(input, schema, &model, &mut map, request)?;
    scope.check_map(schema, &map, request)?;
    scope.refuse_pairs(input, schema, &model, request)?;
    let doubts = scope.columns.doubts.values();
    PrivacyError::check(doubts.map(|doubt| doubt.problem.clone()).collect())?;
    scope.refuse_choices(schema, &model, &map)?;

    let mut translation = Translation {
        schema,
        model: &model,
        request,
        paths: paths::trace(&map, &scope),
        is_reverse: paths::reverse_references(schema, &map.references),
        by_child: map.by_child(),
        scope: &scope,
        map: &map,
        lines: BTreeMap::new(),
        links: BTreeMap::new(),
        references: String::new(),
    };
    translation.write_lines()?;
    translation.share_parts();
    translation.lend_ownerless(input, reads_rows)?;
    translation.guard_links(input)?;
    Ok(translation.to_toml())
}

/// A table is its first partition.
struct Translation<'a> {
    schema: &'a Schema,
    model: &'a Model<'a>,
    request: &'a Request,
    scope: &'a Scope,
    map: &'a ResolvedMap,
    paths: Vec<Option<Path>>,
    is_reverse: Vec<bool>,
    by_child: Vec<Vec<usize>>,
    lines: BTreeMap<usize, OwnerLine>,
    links: BTreeMap<String, Foreign>,
    /// Further `[[reference]]` tables.
    references: String,
}

impl<'a> Translation<'a> {
    /// A table that nothing links to a tenant gets no line, unless a convention decides on it.
    fn write_lines(&mut self) -> Result<(), PrivacyError> {
        let is_doubtful = paths::behind_exclusions(
            self.schema,
            &self.request.map,
            self.scope,
            |at| self.paths[at] == Some(Path::Excluded),
            |at| self.has_owners(at),
        )?;
        let shareable = shareable(self.schema, self.model, self.map);
        let transient = transient::find(self.schema, self.model, self.map, self.scope);
        for table in self.model.tables() {
            let at = table.index;
            let line = match self.paths[at] {
                Some(Path::Excluded | Path::Whole) => continue,
                None if shareable[at] => Owner::Everybody.into(),
                None if transient[at] => Owner::Operator.into(),
                None => continue,
                Some(_) if self.stays_behind(table) => Owner::Operator.into(),
                Some(Path::Schema) => continue,
                Some(Path::Parent(_)) if is_doubtful[at] => Owner::Operator.into(),
                Some(Path::Parent(_)) => self.parent_line(table),
                Some(path) => self.tenant_line(table, path.column()),
            };
            self.lines.insert(at, line);
        }
        Ok(())
    }

    /// Returns true for the operator's notes, and for a table whose key is a credential.
    fn stays_behind(&self, table: &Table) -> bool {
        let is_credential = |&column: &usize| {
            self.has_owners(table.index) && self.model.secret(table, column).is_some()
        };
        !self.request.is_masked
            && !self.holds_tenants(table)
            && (purposes::is_operators(table) || table.primary.iter().any(is_credential))
    }

    fn parent_line(&self, table: &Table) -> OwnerLine {
        let has_persons = self.model.is(table, TableKind::Persons) && !self.request.is_masked;
        OwnerLine {
            columns: Some(self.impersonal_columns(table)),
            ..if has_persons {
                Owner::Person
            } else {
                Owner::Operator
            }
            .into()
        }
    }

    fn tenant_line(&mut self, table: &Table, column: Option<usize>) -> OwnerLine {
        let mut line = OwnerLine {
            column: column.map(|column| table.columns[column].name.clone()),
            ..OwnerLine::default()
        };
        if column.is_some_and(|column| table.columns[column].domain.is_required) {
            return line;
        }

        line.joint = self.request.foreign_rows == ForeignRows::Include;
        for (index, way) in self.ways(table) {
            let is_link = |(_, other): (usize, &Reference)| {
                !other.is_owned && other.child == way.child && self.leads_to_tenant(other)
            };
            // `via` names a column, and so would make all its references give ownership.
            if !way.is_owned
                || !self.leads_to_tenant(way)
                || column.is_some_and(|own| way.child.columns == [own])
                || self.ways(table).any(is_link)
            {
                continue;
            }

            line.joint |= way.is_joint && !way.is_constraint;
            let (names, name) = if self.is_reverse[index] {
                (&mut line.part_of, self.pointer(way))
            } else {
                (&mut line.via, self.name_in_via(table, way))
            };
            if !names.contains(&name) {
                names.push(name);
            }
        }
        line
    }

    /// Translates a reference by which a parent brings its other children, such as the variants of an upload.
    fn share_parts(&mut self) {
        let reverse = self.map.references.iter().zip(self.is_reverse.clone());
        for (reference, _) in reverse.filter(|(_, is_reverse)| *is_reverse) {
            let whole = self.first(reference.child.table);
            let part = self.first(reference.parents[0].table);
            let is_parent =
                |table: &Table| matches!(self.paths[table.index], Some(Path::Parent(_)));
            if !is_parent(part) || self.stays_behind(part) {
                continue;
            }

            let pointers = self.map.references.iter().filter(|one| {
                one.parents[0].table == whole.index
                    && one.path.is_none()
                    && self.has_owners(one.child.table)
            });
            let part_of: BTreeSet<String> = pointers.map(|one| self.label(one)).collect();
            let shared = OwnerLine {
                joint: true,
                missing: Some(Missing::Orphaned),
                ..OwnerLine::default()
            };
            if is_parent(whole) && !part_of.is_empty() {
                let part_of = part_of.into_iter().collect();
                let line = OwnerLine {
                    part_of,
                    ..shared.clone()
                };
                self.lines.insert(whole.index, line);
            }

            let pointer = self.pointer(reference);
            let via = pointer.rsplit('.').take(1).map(str::to_owned).collect();
            self.lines.insert(part.index, OwnerLine { via, ..shared });
        }
    }

    /// Lists columns for the tables of tenants in which a parent can be nobody's.
    fn lend_ownerless(
        &mut self,
        input: &mut Input<'_>,
        reads_rows: bool,
    ) -> Result<(), PrivacyError> {
        let mut optional = BTreeSet::new();
        let mut pending = Vec::new();
        for (&at, line) in self
            .lines
            .iter()
            .filter(|(_, line)| line.owner == Owner::Tenant)
        {
            let table = &self.schema.tables[at];
            let names = line.column.iter().chain(&line.via);
            let columns: Vec<usize> = names.filter_map(|name| table.column(name).ok()).collect();
            if columns
                .iter()
                .all(|&own| !table.columns[own].domain.is_required)
            {
                pending.push((at, columns));
            }
        }

        while let Some((at, columns)) = pending.pop() {
            let children = self.map.references.iter().zip(&self.is_reverse);
            let children: Vec<&Reference> = children
                .filter(|(one, is_reverse)| one.parents[0].table == at && !**is_reverse)
                .map(|(one, _)| one)
                .collect();
            if children.is_empty() || !optional.insert(at) {
                continue;
            }

            let table = &self.schema.tables[at];
            let mut has_ownerless = false;
            if reads_rows && !columns.is_empty() {
                input.rows(table, &columns, |row| {
                    let values = columns.iter().map(|&column| row.value(column));
                    let values: Vec<_> = values.collect::<Result<_, _>>()?;
                    has_ownerless |= values.iter().all(Option::is_none);
                    Ok(())
                })?;
            }
            let listed = self.impersonal_columns(table);
            if let Some(line) = self
                .lines
                .get_mut(&at)
                .filter(|line| line.owner == Owner::Tenant)
            {
                line.columns = Some(listed);
                line.missing = line.missing.or(has_ownerless.then_some(Missing::Operator));
            }

            let heirs = children.into_iter().map(|one| one.child.table);
            let heirs = heirs.filter(|&child| matches!(self.paths[child], Some(Path::Child(_))));
            pending.extend(heirs.map(|child| (child, Vec::new())));
        }
        Ok(())
    }

    /// Treats the links that can show a row to be another tenant's. Setting them to NULL would hide that.
    fn guard_links(&mut self, input: &mut Input<'_>) -> Result<(), PrivacyError> {
        let is_child = |table: usize| matches!(self.paths[table], Some(Path::Child(_)));
        let mut doubtful = BTreeMap::new();

        // Without rows, the model calls each undeclared pair unused.
        let mut open = self.model.open.iter();
        if open.any(|open| open.is_unused && is_child(open.table)) {
            for guess in Model::read(input, self.schema, &self.request.map)?.guesses {
                let (at, column) = guess.child;
                if guess.reference.has_condition() && is_child(at) && self.has_owners(guess.parent)
                {
                    self.references += &guess.reference.to_toml("");
                    doubtful.insert(self.schema.tables[at].label(column), Foreign::Refuse);
                }
            }
        }

        let all = self.request.map.all_references(self.schema)?;
        for reference in self.map.references.iter().filter(|one| one.is_owned) {
            let table = &self.schema.tables[reference.child.table];
            let parent = reference.parents[0].table;
            let is_anchored = || {
                self.ways(table).any(|(_, way)| {
                    let mut columns = way.child.columns.iter();
                    way.is_owned
                        && self.leads_to_tenant(way)
                        && columns.all(|&own| table.columns[own].domain.is_required)
                })
            };
            let may_have_tenant = || {
                let above = paths::ancestors(&all, &[parent]).into_iter().enumerate();
                above
                    .into_iter()
                    .any(|(at, is_above)| is_above && self.has_owners(at))
            };
            let treatment = if self.paths[parent] == Some(Path::Excluded) {
                (is_child(table.index) && !is_anchored() && may_have_tenant())
                    .then_some(Foreign::Omit)
            } else {
                (self.scope.columns.unproven.contains(&table.index) && self.has_owners(parent))
                    .then_some(Foreign::Refuse)
            };
            doubtful.extend(treatment.map(|foreign| (self.label(reference), foreign)));
        }

        if self.request.foreign_rows == ForeignRows::Unlink {
            self.links = doubtful;
        }
        Ok(())
    }

    fn withheld_columns(&self) -> BTreeSet<String> {
        let mut keys = fixed_columns(self.schema, self.map, &self.scope.columns.by_table);
        for child in self.map.references.iter().map(|one| &one.child) {
            keys.extend(child.columns.iter().map(|&column| (child.table, column)));
        }

        let mut withheld = BTreeSet::new();
        for table in self.model.tables().filter(|_| !self.request.is_masked) {
            let at = table.index;
            let line = self.lines.get(&at);
            if line.map_or(!self.has_owners(at), |line| line.owner != Owner::Tenant) {
                continue;
            }
            let is_central = self.holds_tenants(table) || self.model.is(table, TableKind::Persons);
            for (column, own) in table.columns.iter().enumerate() {
                let is_key =
                    keys.contains(&(at, column)) || self.scope.columns.by_table[at] == Some(column);
                let is_delicate = self.model.secret(table, column).is_some()
                    || purposes::is_note_on_tenant(table, column, is_central);
                if is_delicate && !is_key {
                    let name = self.scope.name_in_map(self.schema, table);
                    withheld.insert(format!("{name}.{}", own.name));
                }
            }
        }
        withheld
    }

    fn impersonal_columns(&self, table: &Table) -> Vec<String> {
        let has_persons = self.model.is(table, TableKind::Persons);
        names::column_names(table, |column| {
            let own = &table.columns[column];
            let is_personal = describes_person(table, column)
                || (has_persons && !own.domain.is_number() && !own.domain.is_date());
            let is_delicate = self.model.secret(table, column).is_some()
                || purposes::is_operators_column(table, column);
            !own.is_rowid
                && !table.primary.contains(&column)
                && (self.request.is_masked || !(is_personal || is_delicate))
        })
    }

    fn to_toml(&self) -> String {
        let mut map = DocumentMut::new();
        if let Some((table, column)) = self.scope.columns.key {
            map["tenant"] = toml_edit::value(self.schema.tables[table].label(column));
        }
        map["foreign"] = toml_edit::value(Foreign::Refuse.word());

        // These entries repeat those of the old map, so that its loss discloses nothing.
        let given = &self.request.map;
        append(
            &mut map,
            "withhold",
            given.withhold.iter().chain(&self.withheld_columns()),
        );
        append(&mut map, "secret", &given.secret);

        let owners = section(&mut map, "owners");
        for (&at, line) in &self.lines {
            let name = self.scope.name_in_map(self.schema, &self.schema.tables[at]);
            owners.insert(&name, line.to_toml().into());
        }
        for (label, foreign) in self
            .links
            .iter()
            .filter(|one| !given.links.contains_key(one.0))
        {
            let line = LinkLine {
                foreign: Some(*foreign),
                ..LinkLine::default()
            };
            section(&mut map, "links").insert(label, line.to_toml().into());
        }
        format!("{HEADER}{map}{}", self.references)
    }

    /// Iterates over the references that start at a table, with their positions.
    fn ways(&self, table: &Table) -> impl Iterator<Item = (usize, &'a Reference)> + use<'a> {
        let map = self.map;
        let own = self.by_child[table.index].clone().into_iter();
        own.map(|index| (index, &map.references[index]))
    }

    /// Returns the column that stands for a reference. A column with a reference of its own stands only for that one.
    fn name_in_via(&self, table: &Table, way: &Reference) -> String {
        let columns = &way.child.columns;
        let is_free = |&&column: &&usize| {
            !way.is_period(self.schema, column)
                && self
                    .ways(table)
                    .all(|(_, one)| one.child.columns != [column])
        };
        let column = columns
            .iter()
            .rfind(is_free)
            .unwrap_or(&columns[columns.len() - 1]);
        table.columns[*column].name.clone()
    }

    /// Returns the column at the end of a reverse reference, and declares the forward one if the map lacks it.
    fn pointer(&mut self, reverse: &Reference) -> String {
        let end = &reverse.parents[0];
        let table = &self.schema.tables[end.table];
        let label = table.label(end.columns[end.columns.len() - 1]);
        if self.ways(table).all(|(_, one)| one.child != *end) {
            let forward = DeclaredReference::new(label.clone(), self.label(reverse));
            self.references += &forward.to_toml("");
        }
        label
    }

    fn label(&self, reference: &Reference) -> String {
        let child = &reference.child;
        self.schema.tables[child.table].label(child.columns[child.columns.len() - 1])
    }

    fn first(&self, table: usize) -> &'a Table {
        self.model.first(&self.schema.tables[table])
    }

    fn has_owners(&self, table: usize) -> bool {
        self.paths[table].is_some_and(Path::has_owners)
    }

    fn leads_to_tenant(&self, reference: &Reference) -> bool {
        reference
            .parents
            .iter()
            .any(|key| self.has_owners(key.table))
    }

    fn holds_tenants(&self, table: &Table) -> bool {
        self.scope
            .columns
            .key
            .is_some_and(|key| self.first(key.0).index == table.index)
    }
}

fn describes_person(table: &Table, column: usize) -> bool {
    let category = names::category(table, column);
    names::describes_person(table, column)
        || matches!(category, Category::Postcode | Category::Sensitive)
}
