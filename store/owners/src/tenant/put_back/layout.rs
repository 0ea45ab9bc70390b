//! Tables and references of the live database, in a form in which its rows and those of the snapshot can be compared.

use std::{
    collections::{HashMap, HashSet},
    convert::Infallible,
    ops::Range,
};

use protocol::manifest::Column;
use tables::{
    database::{Record, Shape, fields},
    rows::Value,
    schema::{Schema, Table},
    values::Type,
};

use super::{
    blanks::{self, Secret},
    wanted::{Class, Origin, Wanted},
};
use crate::{
    PrivacyError,
    input::Row as Line,
    json::JsonPath,
    map::{Key, Map, Missing, Owner, Reference},
    subset::{
        keys::PART_END,
        paths::{Path, forward_references},
        settled::Settled,
    },
};

/// Maximum number of characters that a message shows of a key.
const KEY_LEN_MAX: usize = 40;

/// Rows of each group.
pub(super) type Rows = Vec<Vec<Row>>;

#[derive(Clone, Debug)]
pub(super) struct Row {
    /// Position of its partition in the live schema.
    pub(super) table: usize,
    /// Values of [`Group::columns`]. A row of the snapshot has only the known ones.
    pub(super) record: Record,
}

/// Table, or all partitions of one.
#[derive(Debug)]
pub(super) struct Group {
    pub(super) name: String,
    pub(super) tables: Vec<usize>,
    pub(super) path: Path,
    /// Rows of no tenant are there for all, so a tenant that joins adds none.
    pub(super) is_common: bool,
    /// Columns that must be equal before a row of another database stands for one of these, as it can be anybody's.
    pub(super) telling: Vec<usize>,
    /// Columns without the hidden number of a row, which has no meaning.
    pub(super) columns: Vec<String>,
    pub(super) domains: Vec<Type>,
    /// Number of the first columns that the snapshot has too.
    pub(super) known: usize,
    /// Columns that identify a row, or none.
    pub(super) key: Vec<usize>,
    /// Keys of the snapshot, by the equal ones that the database spells in another way.
    pub(super) spellings: HashMap<Record, Record>,
    /// All unique keys.
    pub(super) unique: Vec<Vec<usize>>,
    pub(super) tenant_column: Option<usize>,
    /// Values of the tenants, if the other rows are persons.
    tenant_values: Vec<(usize, String)>,
}

/// Columns of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct End {
    pub(super) group: usize,
    pub(super) columns: Vec<usize>,
}

/// Reference from the rows of a group to a key.
#[derive(Debug)]
pub(super) struct Link {
    pub(super) child: End,
    pub(super) parent: End,
    /// Columns with the periods of the child and of the parent. The ends lack them, so a key leads to the parents of all times.
    pub(super) period: Option<[usize; 2]>,
    pub(super) when: Vec<(usize, String)>,
    pub(super) path: Option<JsonPath>,
    pub(super) is_constraint: bool,
    pub(super) label: String,
}

#[derive(Debug)]
pub(super) struct Layout {
    pub(super) schema: Schema,
    pub(super) groups: Vec<Group>,
    /// Group of each table, or `None` if the engine itself maintains its rows.
    pub(super) group_of: Vec<Option<usize>>,
    pub(super) links: Vec<Link>,
    /// Columns of each group that the snapshot can have blanked.
    pub(super) secrets: Vec<Vec<Secret>>,
    /// Group of the table of tenants.
    pub(super) tenants: Option<usize>,
    pub(super) warnings: Vec<String>,
}

impl Layout {
    /// Fails if the schemas differ in a way that matters for the rows of the tenant.
    pub(super) fn new(
        schema: Schema,
        settled: &Settled,
        wanted: &Wanted,
    ) -> Result<Self, PrivacyError> {
        let (mut groups, mut positions) = (Vec::<Group>::new(), HashMap::new());
        let mut group_of = vec![None; schema.tables.len()];
        for table in schema.user_tables().filter(|table| !table.is_shadow) {
            let position = *positions.entry(table.name()).or_insert(groups.len());
            let path = settled.paths[table.index];
            let stored = wanted.schema.named(table.name()).first().copied();
            match groups.get_mut(position) {
                None => groups.push(Group::new(table, path, stored)),
                // A withheld partition does not decide for its table.
                Some(group) if group.path == Path::Excluded => {
                    let mut new = Group::new(table, path, stored);
                    new.tables.append(&mut group.tables);
                    *group = new;
                }
                Some(group) => group.tables.push(table.index),
            }
            if let Some(rule) = settled
                .scope
                .rules
                .as_ref()
                .map(|rules| &rules[table.index])
            {
                let group = &mut groups[position];
                // In a table with both, the rows that a tenant only refers to are persons.
                let has_tenants = rule.owner == Some(Owner::Tenant) && rule.when.is_empty();
                // Listed columns can show that a row with the same number is another one.
                let has_only_keys = wanted.origin == Origin::Delivery
                    && rule.owner == Some(Owner::Operator)
                    && rule.listed.as_ref().is_none_or(|own| own.is_empty());
                group.is_common |= has_tenants || has_only_keys;
                let tested = rule.when.iter().filter_map(|(column, text)| {
                    Some((group.position(&table.columns[*column].name)?, text.clone()))
                });
                group.tenant_values = tested.collect();
                let deciding = rule
                    .owner_columns
                    .iter()
                    .filter_map(|&column| group.position(&table.columns[column].name));
                group.telling = if has_tenants && rule.missing != Some(Missing::BuiltIn) {
                    (0..group.known)
                        .filter(|column| !group.key.contains(column))
                        .collect()
                } else {
                    deciding.collect()
                };
            }
            group_of[table.index] = Some(position);
        }
        let mut layout = Self {
            tenants: (settled.scope.columns.key).and_then(|(table, _)| group_of[table]),
            schema,
            groups,
            group_of,
            links: Vec::new(),
            secrets: Vec::new(),
            warnings: Vec::new(),
        };
        layout.add_links(&wanted.request.map)?;
        layout.compare_schemas(wanted)?;
        layout.secrets = blanks::secrets(&layout, wanted)?;
        Ok(layout)
    }

    pub(super) fn no_rows(&self) -> Rows {
        vec![Vec::new(); self.groups.len()]
    }

    /// Returns the rows of the snapshot that have a class.
    pub(super) fn stored(&self, wanted: &Wanted, class: Class) -> Result<Rows, PrivacyError> {
        let mut rows = self.no_rows();
        for (stored, lines) in wanted.schema.tables.iter().zip(&wanted.lines) {
            let Some((table, group)) = self.place_of(stored) else {
                continue;
            };
            let known = &self.groups[group].columns[..self.groups[group].known];
            let mut converter = Converter::new(stored, known)?;
            for (_, line) in lines.iter().filter(|(own, _)| *own == class) {
                let record = converter.record(line)?;
                rows[group].push(Row { table, record });
            }
        }
        Ok(rows)
    }

    /// Returns the live table and the group for a table of the snapshot.
    pub(super) fn place_of(&self, stored: &Table) -> Option<(usize, usize)> {
        let named = |name| self.schema.named(name).first().map(|table| table.index);
        let table = named(stored.own_name()).or_else(|| named(stored.name()))?;
        Some((table, self.group_of[table]?))
    }

    /// Returns the value of a column, or `None` for NULL and for a column that the record lacks.
    pub(super) fn value<'r>(&self, record: &'r [u8], column: usize) -> Option<Value<'r>> {
        let field = fields(record).nth(column)?;
        self.schema.syntax.decode(field).ok()?
    }

    /// Returns the same bytes for a child and its parent, or `None` if the row has no such key.
    pub(super) fn link_key(&self, link: &Link, record: &[u8], is_child: bool) -> Option<Vec<u8>> {
        if is_child && !self.has_link(link, record) {
            return None;
        }
        let (end, mut key) = (
            if is_child { &link.child } else { &link.parent },
            Vec::new(),
        );
        for (&own, &parent) in end.columns.iter().zip(&link.parent.columns) {
            let value = self.value(record, own)?;
            let text = self.groups[end.group].domains[own].without_padding(&value.text);
            let domain = &self.groups[link.parent.group].domains[parent];
            key.extend_from_slice(domain.canonical(text).as_bytes());
            key.push(PART_END);
        }
        Some(key)
    }

    /// Returns the fields by which the database finds the parent of a row. They lack the padding of the child's type.
    pub(super) fn parent_fields(&self, link: &Link, record: &[u8]) -> Record {
        let mut key = project(record, &link.child.columns);
        for (part, &column) in link.child.columns.iter().enumerate() {
            let domain = &self.groups[link.child.group].domains[column];
            if let Some(value) = self.value(record, column).filter(|value| {
                domain.is_strict && domain.without_padding(&value.text).len() < value.text.len()
            }) {
                let mut field = Vec::new();
                self.schema.syntax.encode(
                    Some(&Value::new(value.kind, domain.without_padding(&value.text))),
                    &mut field,
                );
                key = with_field(&key, part, &field);
            }
        }
        key
    }

    /// Returns true if a row has the values that a polymorphic reference requires.
    pub(super) fn has_link(&self, link: &Link, record: &[u8]) -> bool {
        self.has_values(link.child.group, record, &link.when)
    }

    /// Returns the value in the tenant column of a row, unless the row is a person in the table of tenants.
    pub(super) fn named_tenant<'r>(&self, at: usize, record: &'r [u8]) -> Option<Value<'r>> {
        let group = &self.groups[at];
        if !self.has_values(at, record, &group.tenant_values) {
            return None;
        }
        self.value(record, group.tenant_column?)
    }

    fn has_values(&self, at: usize, record: &[u8], wanted: &[(usize, String)]) -> bool {
        let domains = &self.groups[at].domains;
        let value = |column: usize| Ok((&domains[column], self.value(record, column)));
        Reference::accepts::<Infallible>(wanted, value) == Ok(true)
    }

    /// Returns the groups, each after its parents through the links that `counts`, as far as cycles allow. The table of
    /// tenants comes as early as it can.
    pub(super) fn parents_first(&self, counts: impl Fn(&Link) -> bool) -> Vec<usize> {
        let mut parents = vec![Vec::new(); self.groups.len()];
        for link in self.links.iter().filter(|link| counts(link)) {
            parents[link.child.group].push(link.parent.group);
        }
        let (mut order, mut is_seen) = (Vec::new(), vec![false; self.groups.len()]);
        for start in self.tenants.into_iter().chain(0..self.groups.len()) {
            let mut path = Vec::from_iter((!is_seen[start]).then_some(start));
            while let Some(&group) = path.last() {
                is_seen[group] = true;
                match parents[group].pop() {
                    Some(parent) => path.extend((!is_seen[parent]).then_some(parent)),
                    None => order.extend(path.pop()),
                }
            }
        }
        order
    }

    pub(super) fn has_default(&self, group: &Group, column: usize) -> bool {
        self.declared(group, column)
            .and_then(|own| own.default.as_deref())
            .is_some_and(|sql| !sql.to_uppercase().starts_with("NULL"))
    }

    /// Returns true if the database can count the values of a column: it is an identity, or its default calls a function.
    pub(super) fn has_counter(&self, group: &Group, column: usize) -> bool {
        group.domains[column].is_number()
            && self.declared(group, column).is_some_and(|own| {
                own.identity.is_some() || own.default.as_ref().is_some_and(|sql| sql.contains('('))
            })
    }

    fn declared(&self, group: &Group, column: usize) -> Option<&Column> {
        self.schema.tables[group.tables[0]]
            .description
            .columns
            .iter()
            .find(|own| own.name == group.columns[column])
    }

    /// Names a row by its key, as in `orders id=7`.
    pub(super) fn name_of(&self, group: &Group, record: &[u8]) -> String {
        let part = |&column: &usize| {
            let text = (self.value(record, column)).map_or("NULL".into(), |value| value.text);
            format!("{}={text:.KEY_LEN_MAX$}", group.columns[column])
        };
        match Vec::from_iter(group.key.iter().map(part)).join(",") {
            key if key.is_empty() => format!("a row of {}", group.name),
            key => format!("{} {key}", group.name),
        }
    }

    /// Adds the references between all tables, also those that are withheld.
    fn add_links(&mut self, map: &Map) -> Result<(), PrivacyError> {
        let references = map.all_references(&self.schema)?.references;
        let end = |key: &Key| {
            let (table, group) = (&self.schema.tables[key.table], self.group_of[key.table]?);
            let position = |&at: &usize| self.groups[group].position(&table.columns[at].name);
            let columns = key.columns.iter().map(position).collect::<Option<_>>()?;
            Some(End { group, columns })
        };
        let mut seen = HashSet::new();
        let links = forward_references(&self.schema, &references).into_iter();
        let links = links.filter_map(|reference| {
            let when = reference.when.iter().map(|(column, text)| {
                let (table, columns) = (reference.child.table, vec![*column]);
                Some((end(&Key { table, columns })?.columns[0], text.clone()))
            });
            let mut link = Link {
                period: None,
                child: end(&reference.child)?,
                parent: end(&reference.parents[0])?,
                when: when.collect::<Option<_>>()?,
                path: reference.path.clone(),
                is_constraint: reference.is_constraint,
                label: reference.label(&self.schema),
            };
            link.period = (reference.period(&self.schema)).map(|part| {
                [&mut link.child, &mut link.parent].map(|end| end.columns.remove(part))
            });
            // Each partition has the same references.
            let id = (link.label.clone(), link.when.clone());
            seen.insert(id).then_some(link)
        });
        self.links = links.collect();
        Ok(())
    }
}

impl Group {
    fn new(table: &Table, path: Path, stored: Option<&Table>) -> Self {
        let is_known = |name: &str| stored.is_none_or(|stored| stored.has_column(name));
        let mut columns = Vec::from_iter(table.columns.iter().filter(|column| !column.is_rowid));
        columns.sort_by_key(|column| !is_known(&column.name));
        let mut group = Self {
            name: table.name().to_owned(),
            tables: vec![table.index],
            path,
            is_common: path == Path::Whole,
            telling: Vec::new(),
            known: columns.iter().filter(|own| is_known(&own.name)).count(),
            columns: columns.iter().map(|own| own.name.clone()).collect(),
            domains: columns.iter().map(|own| own.domain.clone()).collect(),
            key: Vec::new(),
            spellings: HashMap::new(),
            unique: Vec::new(),
            tenant_column: None,
            tenant_values: Vec::new(),
        };
        let keys = &table.description.keys;
        let all = [&keys.primary].into_iter().chain(&keys.unique);
        let positions = |key: &Vec<String>| key.iter().map(|name| group.position(name)).collect();
        group.unique = (all.filter(|key| !key.is_empty()).filter_map(positions)).collect();
        let is_required = |key: &&Vec<usize>| key.iter().all(|&at| group.domains[at].is_required);
        group.key = (group.unique.iter().find(is_required).cloned()).unwrap_or_default();
        group.tenant_column =
            (path.column()).and_then(|at| group.position(&table.columns[at].name));
        group
    }

    pub(super) fn position(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|own| own == name)
    }

    /// Returns the layout in which the columns `key` lead to the rows of a partition.
    pub(super) fn shape<'a>(&'a self, table: usize, key: &'a [usize]) -> Shape<'a> {
        Shape {
            table,
            columns: &self.columns,
            key,
            is_unique: !self.key.is_empty(),
        }
    }

    /// Returns the values that the snapshot can have.
    pub(super) fn known_part<'r>(&self, record: &'r [u8]) -> &'r [u8] {
        if self.known == self.columns.len() {
            return record;
        }
        let end = memchr::memchr_iter(b'\n', record).nth(self.known.saturating_sub(1));
        &record[..end.unwrap_or(record.len())]
    }

    /// Returns the key of a row as the snapshot spells it or, in a table without one, its known values.
    pub(super) fn identity(&self, record: &[u8]) -> Record {
        if self.key.is_empty() {
            return self.known_part(record).to_vec();
        }
        let key = project(record, &self.key);
        self.spellings.get(&key).cloned().unwrap_or(key)
    }
}

/// Converts the lines of a table to records.
pub(super) struct Converter<'a> {
    table: &'a Table,
    positions: Vec<usize>,
    fields: Vec<Range<usize>>,
}

impl<'a> Converter<'a> {
    pub(super) fn new(table: &'a Table, columns: &[String]) -> Result<Self, PrivacyError> {
        let positions = columns.iter().map(|name| table.column(name));
        Ok(Self {
            table,
            positions: positions.collect::<Result<_, _>>()?,
            fields: Vec::new(),
        })
    }

    pub(super) fn record(&mut self, line: &[u8]) -> Result<Record, PrivacyError> {
        let row = Line::split(self.table, 0, line, &mut self.fields)?;
        Ok(join(
            self.positions.iter().map(|&at| row.field(at)),
            line.len(),
        ))
    }
}

/// Returns some fields of a record. Those that it lacks are empty.
pub(super) fn project(record: &[u8], columns: &[usize]) -> Record {
    let field = |&column: &usize| fields(record).nth(column).unwrap_or_default();
    join(columns.iter().map(field), 0)
}

/// Returns a record in which one field is replaced.
pub(super) fn with_field(record: &[u8], column: usize, new: &[u8]) -> Record {
    let all = fields(record).enumerate();
    join(
        all.map(|(at, old)| if at == column { new } else { old }),
        record.len(),
    )
}

fn join<'f>(fields: impl Iterator<Item = &'f [u8]>, capacity: usize) -> Record {
    let mut record = Vec::with_capacity(capacity);
    for field in fields {
        record.extend_from_slice(field);
        record.push(b'\n');
    }
    record.pop();
    record
}
