//! References between all rows, in memory. Rows lead to keys and keys to rows, so no key multiplies the edges.

use std::{
    collections::{BTreeSet, HashMap},
    ops::Range,
};

use tables::schema::Schema;

use super::{
    lineage::{Hashing, Lineage},
    numbering::{KeyNumbers, NOBODY, STRANGER, TenantNumbers},
    strays::{NamedIds, TenantKey},
};
use crate::{
    PrivacyError, Problem,
    input::Input,
    map::{Reference, ReferenceKind, Role},
    subset::{
        RowSet,
        keys::KeyReader,
        owners::unowned::{Clues, Unowned},
        paths::Path,
        settled::Settled,
        withheld::Detail,
    },
};

/// Flag of a reference that brings in no parent by itself, so that the rule for rows must judge one outside the excerpt.
pub(super) const WITNESS: u32 = 1 << 31;
/// Flag of a reference that the search for the rows of a tenant follows to the child.
pub(super) const DESCENDS: u32 = 1 << 30;
/// Flag of a reference that is not expected to lead to another tenant.
pub(super) const INSIDE: u32 = 1 << 29;

/// Bits with the number of a key. Also the maximum number of rows, and of references between them.
pub(super) const NUMBER: u32 = INSIDE - 1;

/// A list of numbers for each position.
pub(super) struct Lists {
    starts: Vec<u32>,
    items: Vec<u32>,
}

pub(super) struct Links {
    /// Numbers of the rows of each table.
    pub(super) rows: Vec<Range<u32>>,
    /// Tenant that each row names.
    pub(super) named: Vec<u32>,
    /// Keys that each row refers to, with flags.
    pub(super) wanted_keys: Lists,
    /// Keys under which others can refer to each row.
    pub(super) own_keys: Lists,
    /// Rows that have each key.
    pub(super) parents: Lists,
    /// Rows that belong to the tenants of each key.
    pub(super) children: Lists,
    /// Memberships that refer to each key of a person.
    pub(super) memberships: HashMap<u32, Vec<u32>>,
    /// Possible guests, which only the rule for rows can judge.
    pub(super) unclear: RowSet,
    pub(super) unowned: Unowned,
    /// Rows whose `column` names a person. They count as those of a [`STRANGER`], so that no search takes them in.
    pub(super) personal: RowSet,
    /// Names of the tables with [strays](super::strays), if all rows were read.
    pub(super) stray_tables: BTreeSet<String>,
    pub(super) named_ids: NamedIds,
    pub(super) lineage: Option<Lineage>,
    pub(super) key_count: usize,
}

impl Links {
    /// Reads the keys of all tables that an excerpt needs.
    pub(super) fn read<'s>(
        input: &mut Input<'_>,
        schema: &'s Schema,
        settled: &Settled,
        ids: &[String],
        tenants: &mut TenantNumbers<'s>,
        hashing: Hashing<'_>,
    ) -> Result<Self, PrivacyError> {
        let references = &settled.map.references;
        let flags = references.iter().enumerate().map(|(index, reference)| {
            (u32::from(is_witness(settled, reference)) * WITNESS)
                | (u32::from(settled.scope.should_stay_inside(&settled.map, index)) * INSIDE)
                | (u32::from(settled.owns(reference)) * DESCENDS)
        });
        let flags: Vec<u32> = flags.collect();
        // The copy has NULL in these references.
        let is_hidden = Vec::from_iter(references.iter().map(|Reference { child, .. }| {
            let detail = if matches!(settled.paths[child.table], Path::Parent(_)) {
                Detail::Listed
            } else {
                Detail::All
            };
            child
                .columns
                .iter()
                .any(|&column| settled.scope.hides(child.table, column, detail))
        }));
        let clues = Clues::of_tables(&settled.map, &settled.scope, &settled.paths);
        let mut unowned = Unowned::default();
        let mut reader = KeyReader::new(schema, references);
        let guests = &settled.scope.guests;
        let roles = &settled.map.roles;
        reader.read_periods(input, roles)?;
        let (mut memberships, mut unclear) = (HashMap::<u32, Vec<u32>>::new(), RowSet::default());
        let mut keys = KeyNumbers::new(references.len())?;
        let (mut wanted_keys, mut own_keys) = (Lists::new(), Lists::new());
        let (mut rows, mut named) = (Vec::new(), Vec::new());
        let tenant_key = TenantKey::of(schema, settled);
        let mut named_ids = NamedIds::default();
        let mut lineage = tenant_key.and_then(|_| Lineage::new(schema.tables.len(), hashing));
        // Root of each tenant that the current table has named. Its further rows need no lookup.
        let mut seen = vec![None; ids.len()];
        // Rows that may name a person, each with that key.
        let mut candidates = Vec::new();
        for (table, column) in schema.tables.iter().zip(settled.tenant_columns(schema)) {
            let start = named.len() as u32;
            let column = column.map(|(column, domain)| (column, tenants.add_domain(domain, ids)));
            let mut uses = reader.uses_of(table);
            let position = column.map(|(column, _)| column);
            uses.columns
                .extend(settled.scope.naming_columns(table.index, position));
            let mut is_needed = roles[table.index] != Role::Excluded;
            if let Hashing::Tables(flags) = hashing {
                is_needed &= flags[table.index];
                uses.columns.extend(
                    (0..table.columns.len())
                        .filter(|at| table.primary.is_empty() || table.primary.contains(at)),
                );
            }
            if is_needed {
                input.rows(table, &uses.columns, |row| {
                    let mut tenant = NOBODY;
                    let mut root = None;
                    if let Some((column, domain)) = column
                        && let Some(text) = settled.scope.named_tenant(row, column)?
                    {
                        tenant = tenants.number(domain, &text);
                        if let Some(key) = tenant_key {
                            let mut find = || {
                                let id = key.hash(&text);
                                named_ids.add(table.index, id);
                                lineage
                                    .as_mut()
                                    .map_or(0, |lineage| lineage.root(id, &text))
                            };
                            root = Some(if tenant == STRANGER {
                                find()
                            } else {
                                *seen[tenant as usize].get_or_insert_with(find)
                            });
                        }
                    } else if let Some((key, column)) = tenant_key.zip(position)
                        && let Some(id) = key.id_in(row, column)?
                    {
                        // The rows that name a person are no strays.
                        named_ids.add(table.index, id);
                    }
                    if let Some(lineage) = &mut lineage {
                        lineage.add(row, position, root);
                    }
                    let own = named.len() as u32;
                    named.push(tenant);
                    if tenant == NOBODY && !matches!(hashing, Hashing::Tables(_)) {
                        unowned.read(&settled.scope, &clues[table.index], u64::from(own), row)?;
                    }
                    // The parents of a row that names its tenant do not decide on it.
                    let mask = !(u32::from(tenant != NOBODY) * DESCENDS);
                    reader.read(&uses, row, |key| {
                        let number = keys.number(key);
                        if key.is_child && guests.memberships.contains(&key.reference) {
                            memberships.entry(number).or_default().push(own);
                        }
                        if key.is_child && tenant == NOBODY && guests.weak.contains(&key.reference)
                        {
                            unclear.insert(u64::from(own));
                        }
                        if key.is_child && references[key.reference].may_name_person {
                            candidates.push((own, number));
                        }
                        match key.is_child {
                            true if is_hidden[key.reference] => {}
                            true => (wanted_keys.items).push(number | flags[key.reference] & mask),
                            false => own_keys.items.push(number),
                        }
                        Ok(())
                    })?;
                    check_size(
                        named
                            .len()
                            .max(wanted_keys.end_list() + own_keys.end_list()),
                    )
                })?;
            }
            seen.fill(None);
            rows.push(start..named.len() as u32);
        }
        let key_count = keys.len as usize;
        drop(keys);

        let parents = own_keys.invert(key_count, |_| true);
        let mut personal = RowSet::default();
        for (row, key) in candidates {
            if parents
                .of(key)
                .iter()
                .any(|&owner| named[owner as usize] == NOBODY)
            {
                named[row as usize] = STRANGER;
                personal.insert(row.into());
            }
        }
        unowned.add_personal(&personal);

        Ok(Self {
            parents,
            children: wanted_keys.invert(key_count, |key| key & DESCENDS != 0),
            rows,
            named,
            wanted_keys,
            own_keys,
            memberships,
            unclear,
            unowned,
            personal,
            stray_tables: tenant_key
                .map(|key| key.stray_tables(&named_ids))
                .unwrap_or_default(),
            named_ids,
            lineage,
            key_count,
        })
    }

    /// Explains the rows without a tenant as far as the map can. Returns the number of the others in each table.
    pub(super) fn explain(
        &mut self,
        settled: &Settled,
        with_tenant: &RowSet,
    ) -> Result<Vec<u64>, PrivacyError> {
        let numbers = self
            .rows
            .iter()
            .map(|rows| u64::from(rows.start)..u64::from(rows.end));
        let tables = Vec::from_iter(settled.paths.iter().copied().zip(numbers));
        let mut unowned = std::mem::take(&mut self.unowned);
        let counts = unowned.explain(&settled.scope, &tables, with_tenant, &mut |set, accepts| {
            self.spread(set, accepts);
            Ok(())
        });
        self.unowned = unowned;
        counts
    }

    /// Adds the rows that the members of a set own, as far as they are accepted.
    fn spread(&self, set: &mut RowSet, accepts: &dyn Fn(u64) -> bool) {
        let mut followed = RowSet::default();
        let mut pending = Vec::new();
        for root in set.clone().iter() {
            pending.push(root as u32);
            while let Some(row) = pending.pop() {
                for &key in self.own_keys.of(row) {
                    if followed.contains(key.into()) {
                        continue;
                    }
                    followed.insert(key.into());
                    for &child in self.children.of(key) {
                        if !set.contains(child.into()) && accepts(child.into()) {
                            set.insert(child.into());
                            pending.push(child);
                        }
                    }
                }
            }
        }
    }

    /// Returns the rows that belong to any tenant, also to one outside the division.
    pub(super) fn with_tenant(&self) -> RowSet {
        let mut rows = self.roots().map(u64::from).collect();
        self.spread(&mut rows, &|row| !self.personal.contains(row));
        rows
    }

    /// Iterates over the rows that name a tenant.
    pub(super) fn roots(&self) -> impl Iterator<Item = u32> {
        (0..self.named.len() as u32).filter(|&row| {
            self.named[row as usize] != NOBODY && !self.personal.contains(row.into())
        })
    }
}

/// Returns true for most links. The others bring in listed columns, or always need a treatment.
fn is_witness(settled: &Settled, link: &Reference) -> bool {
    let parent = link.parents[0].table;
    if link
        .parents
        .iter()
        .any(|key| settled.paths[key.table] == Path::Excluded)
    {
        return !link.is_constraint && link.foreign.is_none();
    }
    let is_lent =
        matches!(settled.paths[parent], Path::Parent(_)) && settled.scope.lists_columns(parent);
    !is_lent
        || link.foreign.is_some()
        || link.kind == ReferenceKind::Part
        || settled.paths[link.child.table] == Path::Whole
}

impl Lists {
    fn new() -> Self {
        Self {
            starts: vec![0],
            items: Vec::new(),
        }
    }

    pub(super) fn of(&self, position: u32) -> &[u32] {
        let position = position as usize;
        &self.items[self.starts[position] as usize..self.starts[position + 1] as usize]
    }

    /// Ends the list of one position. Returns the number of all items.
    fn end_list(&mut self) -> usize {
        self.starts.push(self.items.len() as u32);
        self.items.len()
    }

    /// Returns for each of `count` numbers the positions that have it in an accepted item.
    fn invert(&self, count: usize, accepts: impl Fn(u32) -> bool) -> Self {
        let mut starts = vec![0_u32; count + 1];
        for item in self.items.iter().filter(|item| accepts(**item)) {
            starts[(item & NUMBER) as usize] += 1;
        }
        let mut total = 0;
        for end in &mut starts {
            total += *end;
            *end = total;
        }
        // Filling each list from its end leaves its start behind.
        let mut items = vec![0; total as usize];
        for position in (0..self.starts.len() as u32 - 1).rev() {
            for item in self.of(position).iter().filter(|item| accepts(**item)) {
                let start = &mut starts[(item & NUMBER) as usize];
                *start -= 1;
                items[*start as usize] = position;
            }
        }
        Self { starts, items }
    }
}

fn check_size(count: usize) -> Result<(), PrivacyError> {
    if count < NUMBER as usize {
        return Ok(());
    }
    Err(Problem::new(
        format!("cannot divide a database with more than {NUMBER} rows or keys"),
        "exclude large tables, or export each tenant by itself with `--tenant`",
    )
    .into())
}
