//! Finds the column that names the tenant in each table. A foreign key outranks a name.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, hash_map::Entry};

use tables::schema::{Schema, Table};

use super::{
    Tenant,
    paths::{forward_references, spread},
};
use crate::{
    Problem,
    map::{Map, Reference, ResolvedMap},
    model::names::{short_name, singular, words},
    schema::by_table,
};

/// Position of a table, and that of a column in it.
pub type ColumnId = (usize, usize);

#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct TenantColumns {
    /// Column that names the tenant in each table.
    pub by_table: Vec<Option<usize>>,
    /// Key of the table of tenants, if there is one.
    pub key: Option<ColumnId>,
    /// Tables in which only the name of the column says that it holds this key.
    pub unproven: BTreeSet<usize>,
    /// Columns with the name of a tenant column whose values the selection would ignore, and which nothing explains.
    #[serde(with = "crate::serde_forms::pairs")]
    pub doubts: BTreeMap<ColumnId, Doubt>,
}

#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Doubt {
    pub(super) problem: Problem,
    /// Description of the other tables that the column can refer to, if there are any.
    pub rivals: Option<String>,
}

/// Groups of the columns that references connect. The columns of a group hold keys of the same table.
pub(super) struct Groups {
    /// First partition of each table.
    first: Vec<usize>,
    /// Column at which the references of its group end, for each column with a reference.
    ends: HashMap<ColumnId, ColumnId>,
    /// Tables that references lead to, each with the end of their group.
    parents: HashSet<(usize, ColumnId)>,
}

impl Groups {
    pub(super) fn new(schema: &Schema, references: &[&Reference]) -> Self {
        let mut firsts = HashMap::new();
        let first: Vec<usize> = (schema.tables.iter())
            .map(|table| *firsts.entry(table.name()).or_insert(table.index))
            .collect();
        let mut groups = Self {
            first,
            ends: HashMap::new(),
            parents: HashSet::new(),
        };
        let links: Vec<[ColumnId; 2]> = (references.iter())
            .filter(|reference| reference.is_plain())
            .flat_map(|reference| pairs(reference))
            .map(|(from, to)| [from, to].map(|column| groups.same_in_first(schema, column)))
            .collect();
        let (mut neighbours, mut children) = (HashMap::<_, Vec<_>>::new(), HashSet::new());
        for &[from, to] in links.iter().filter(|[from, to]| from != to) {
            neighbours.entry(from).or_default().push(to);
            neighbours.entry(to).or_default().push(from);
            children.insert(from);
        }
        let mut starts: Vec<ColumnId> = links.iter().map(|[_, to]| *to).collect();
        starts.sort_by_key(|&(table, column)| {
            let is_primary = schema.tables[table].primary == [column];
            (children.contains(&(table, column)), !is_primary)
        });
        for end in starts {
            let mut pending = vec![end];
            while let Some(column) = pending.pop() {
                if let Entry::Vacant(entry) = groups.ends.entry(column) {
                    entry.insert(end);
                    pending.extend(neighbours.get(&column).into_iter().flatten());
                }
            }
        }
        let parents = links.iter().map(|[_, to]| (to.0, groups.ends[to]));
        groups.parents = parents.collect();
        groups
    }

    pub(super) fn same_in_first(&self, schema: &Schema, (table, column): ColumnId) -> ColumnId {
        let first = self.first[table];
        let name = &schema.tables[table].columns[column].name;
        match (first != table).then(|| schema.tables[first].column(name)) {
            Some(Ok(same)) => (first, same),
            _ => (table, column),
        }
    }

    /// Returns the key that a column is, or refers to in any number of steps.
    pub(super) fn key_of(&self, schema: &Schema, column: ColumnId) -> Option<ColumnId> {
        let end = *self.ends.get(&self.same_in_first(schema, column))?;
        let (table, own) = (&schema.tables[end.0], &schema.tables[column.0]);
        // Composite keys end at `users.tenant_id` if there is no table of tenants.
        let has_other_name =
            !(table.columns[end.1].name).eq_ignore_ascii_case(&own.columns[column.1].name);
        (has_other_name || is_unique(table, &[end.1])).then_some(end)
    }

    /// Returns true if references to a table hold the values of a key.
    pub(super) fn leads_to(&self, table: usize, key: ColumnId) -> bool {
        table == key.0 || self.parents.contains(&(self.first[table], key))
    }
}

/// Returns true if no two rows have the same values in these columns.
pub fn is_unique(table: &Table, columns: &[usize]) -> bool {
    let is_among = |name: &String| columns.iter().any(|&own| table.columns[own].name == *name);
    let keys = &table.description.keys;
    let mut all = keys.unique.iter().chain([&keys.primary]);
    all.any(|key| !key.is_empty() && key.iter().all(is_among))
}

/// Returns true if a column such as `account_id` has the name of a table such as `accounts`.
pub(crate) fn is_named_after(column: &str, table: &Table) -> bool {
    let table: String = words(short_name(table))
        .iter()
        .map(|word| singular(word))
        .collect();
    let column = words(column).concat();
    column == table || column.strip_suffix("id") == Some(&table)
}

fn pairs(reference: &Reference) -> impl Iterator<Item = (ColumnId, ColumnId)> {
    let child = &reference.child;
    reference.parents.iter().flat_map(move |parent| {
        let columns = child.columns.iter().zip(&parent.columns);
        columns.map(move |(from, to)| ((child.table, *from), (parent.table, *to)))
    })
}

/// Returns the columns that a name such as `tenant_id` stands for, and the key of the tenants. Reads no row.
pub(crate) fn find_named(
    schema: &Schema,
    map: &Map,
    resolved: &ResolvedMap,
    name: &str,
) -> Result<(Vec<ColumnId>, Option<ColumnId>), Problem> {
    let references = forward_references(schema, &resolved.references);
    let search = Search {
        schema,
        map,
        resolved,
        groups: Groups::new(schema, &references),
        references,
        tenant: &Tenant {
            column: name.to_owned(),
            value: "ID".to_owned(),
        },
        in_tenant_schema: &vec![false; schema.tables.len()],
    };
    let denied = (map.not_tenant.iter()).flat_map(|name| schema.columns_named(name));
    search.named(
        &denied
            .map(|(table, column)| (table.index, column))
            .collect(),
    )
}

/// Search for the tenant columns.
pub(super) struct Search<'a> {
    pub(super) schema: &'a Schema,
    pub(super) map: &'a Map,
    pub(super) resolved: &'a ResolvedMap,
    /// The references, without those in the reverse direction.
    pub(super) references: Vec<&'a Reference>,
    pub(super) groups: Groups,
    pub(super) tenant: &'a Tenant,
    /// True for each table in the schema of a tenant.
    pub(super) in_tenant_schema: &'a [bool],
}

impl Search<'_> {
    /// Returns the columns that `--tenant` names, without their homonyms, and the key of the tenants.
    pub(super) fn named(
        &self,
        denied: &BTreeSet<ColumnId>,
    ) -> Result<(Vec<ColumnId>, Option<ColumnId>), Problem> {
        let (schema, name) = (self.schema, &self.tenant.column);
        let mut named = self.with_name()?;
        if name.contains('.') {
            let key = self.groups.key_of(schema, named[0]);
            let is_key = is_unique(&schema.tables[named[0].0], &[named[0].1]);
            let own = is_key.then_some(named[0]);
            return Ok((named, key.or(own)));
        }
        named.retain(|column| !denied.contains(column));
        let mut keys = BTreeMap::<ColumnId, BTreeSet<&str>>::new();
        for &column in &named {
            if let Some(key) = self.groups.key_of(schema, column) {
                let table = &schema.tables[column.0];
                keys.entry(key).or_default().insert(table.name());
            }
        }
        let Some(key) = self.choose(&keys)? else {
            return Ok((named, None));
        };
        let polymorphic: HashSet<ColumnId> = (self.references.iter())
            .filter(|reference| !reference.when.is_empty())
            .map(|reference| (reference.child.table, reference.child.columns[0]))
            .collect();
        named.retain(|&column| match self.groups.key_of(schema, column) {
            Some(own) => own == key,
            None => !polymorphic.contains(&column),
        });
        // `accounts.account_id` names the parent of an account.
        let tenants = schema.tables[key.0].name();
        let is_elsewhere = |column: &ColumnId| schema.tables[column.0].name() != tenants;
        if named.iter().any(is_elsewhere) {
            named.retain(is_elsewhere);
            let keys = schema.find_column(&schema.tables[key.0].label(key.1))?;
            named.extend(keys.iter().map(|(table, column)| (table.index, *column)));
        }
        Ok((named, Some(key)))
    }

    fn with_name(&self) -> Result<Vec<ColumnId>, Problem> {
        let (schema, name) = (self.schema, &self.tenant.column);
        let mut named = match name.contains('.') {
            true => schema.find_column(name)?,
            false => (schema.user_tables())
                .filter_map(|table| Some((table, table.column(name).ok()?)))
                .collect(),
        };
        let is_shared = |(table, _): &(&Table, usize)| !self.in_tenant_schema[table.index];
        if named.iter().any(is_shared) {
            named.retain(is_shared);
        }
        let Some((first, _)) = named.first() else {
            let columns = schema.user_tables().flat_map(|table| &table.columns);
            let names = columns.map(|column| column.name.as_str());
            return Err(Problem::unknown("column", name, names));
        };
        if name.eq_ignore_ascii_case("id")
            && named.iter().any(|(table, _)| table.name() != first.name())
        {
            return Err(Problem::new(
                format!("the column {name} has another meaning in each table"),
                "name the table of the tenants too, as in `--tenant tenants.id=42`",
            ));
        }
        let ids = named.iter().map(|(table, column)| (table.index, *column));
        Ok(ids.collect())
    }

    /// Chooses among the keys that columns with the name in `--tenant` refer to. Each comes with the tables of these columns.
    fn choose(
        &self,
        keys: &BTreeMap<ColumnId, BTreeSet<&str>>,
    ) -> Result<Option<ColumnId>, Problem> {
        let (schema, Tenant { column, value }) = (self.schema, self.tenant);
        let label = |key: &ColumnId| schema.tables[key.0].label(key.1);
        let in_map = (self.map.tenant.iter()).flat_map(|name| schema.columns_named(name));
        let mut in_map = in_map.map(|(table, column)| (table.index, column));
        let in_map = in_map.find(|key| {
            keys.contains_key(key)
                || (!keys.is_empty() && is_named_after(column, &schema.tables[key.0]))
        });
        if in_map.is_some() || keys.len() < 2 {
            return Ok(in_map.or(keys.keys().next().copied()));
        }
        let total: usize = keys.values().map(BTreeSet::len).sum();
        let clear = keys.iter().find(|(key, tables)| {
            tables.len() * 2 > total && is_named_after(column, &schema.tables[key.0])
        });
        if let Some((key, _)) = clear {
            return Ok(Some(*key));
        }
        let meanings = keys.iter().map(|(key, tables)| {
            let tables = Vec::from_iter(tables.iter().copied()).join(", ");
            format!("{} in {tables}", label(key))
        });
        let options = (keys.keys()).map(|key| format!("`--tenant {}={value}`", label(key)));
        Err(Problem::new(
            format!(
                "the column {column} has several meanings: it refers to {}",
                Vec::from_iter(meanings).join("; and to ")
            ),
            format!(
                "name the key of the tenants: {}",
                Vec::from_iter(options).join(" or ")
            ),
        ))
    }

    /// Returns the column that names the tenant in each table: a named one, the key that it refers to, or the only column that
    /// refers to one of these.
    pub(super) fn follow(&self, named: &[ColumnId]) -> Vec<Option<usize>> {
        let count = self.schema.tables.len();
        let mut columns = vec![None; count];
        for &(table, column) in named {
            columns[table] = Some(column);
        }
        let plain =
            (self.references.iter()).filter(|reference| reference.is_plain() && reference.is_owned);
        let pairs: Vec<_> = plain.flat_map(|reference| pairs(reference)).collect();
        let by_child = by_table(count, pairs.iter().map(|(child, _)| [child.0]));
        let ends = pairs.iter().map(|(child, parent)| [child.0, parent.0]);
        spread(&mut columns, &by_table(count, ends), |known, index| {
            let is_known = |(table, column): ColumnId| known[table] == Some(column);
            let (child, parent) = pairs[index];
            let has_rival = || {
                let mut own = by_child[child.0].iter().map(|&other| pairs[other]);
                own.any(|(other, key)| other.1 != child.1 && is_known(key))
            };
            match is_known(child) {
                true => Some(parent),
                false => (is_known(parent) && !has_rival()).then_some(child),
            }
        });
        columns
    }
}
