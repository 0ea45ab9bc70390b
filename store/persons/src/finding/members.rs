//! Finds the memberships of persons, and the tenants that an erasure leaves without an owner.

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::{Schema, Table};

use super::{
    found::{Found, neighbours},
    search::{Search, all_columns},
};
use owners::{
    PrivacyError,
    detect::column_name::has_word,
    input::Row,
    map::Map,
    model::names::{GROUPS, is_named, short_name, singular, words},
    subset::RowSet,
};

/// Words for the roles that may manage a tenant.
const OWNER_ROLES: &str = "owner admin administrator superadmin proprietaire administrateur";

/// Rights of a member in a tenant.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Member,
    Administrator,
    Owner,
}

const LAST_MEMBER: &str = "the last member";

/// A tenant that an erasure leaves without somebody who has the rank of the person.
#[derive(Clone, Debug)]
pub struct Vacancy {
    pub text: String,
    /// False if the person is only a member.
    pub is_leading: bool,
    /// True if no member remains.
    pub is_last: bool,
}

/// Highest ranks among the members of one tenant.
#[derive(Default)]
struct Ranks {
    erased: Option<Rank>,
    remaining: Option<Rank>,
}

/// Returns the tables in which each row makes a person a member: those that the map names, or else by their names.
pub(crate) fn tables(schema: &Schema, map: &Map) -> BTreeSet<usize> {
    let lines = map.owners.iter().flat_map(BTreeMap::values);
    let columns = lines
        .flat_map(|line| &line.members)
        .flat_map(|name| schema.columns_named(name));
    let named: BTreeSet<usize> = columns.map(|(table, _)| table.index).collect();
    if !named.is_empty() {
        return named;
    }
    let has_members = |table: &&Table| {
        joins_users(table)
            || is_named(table, "member membership user collaborator staff")
            || has_role_column(table)
    };
    schema
        .user_tables()
        .filter(has_members)
        .map(|table| table.index)
        .collect()
}

/// Returns true for a table such as `users_organizations`, which holds no organisations.
pub(crate) fn joins_users(table: &Table) -> bool {
    is_named(table, GROUPS)
        && words(short_name(table))
            .iter()
            .any(|word| singular(word) == "user")
}

/// Returns each tenant that loses its last owner, administrator or member with the `erased` rows.
pub(crate) fn last_owners(
    search: &mut Search<'_>,
    found: &mut Found,
    erased: &RowSet,
) -> Result<Vec<Vacancy>, PrivacyError> {
    let (mut losses, mut emptied) = (BTreeMap::new(), BTreeSet::new());
    let tenant_tables = tenant_tables(search);
    for (tenant, ranks) in ranks(search, found, erased)? {
        let loss = match ranks.erased.filter(|_| ranks.erased > ranks.remaining) {
            Some(Rank::Owner) => "the last owner",
            Some(Rank::Administrator) => "the last administrator",
            Some(Rank::Member) => LAST_MEMBER,
            None => continue,
        };
        emptied.extend(ranks.remaining.is_none().then(|| tenant.clone()));
        losses.insert(tenant, loss);
    }
    for row in erased.iter().chain(found.spared.iter()) {
        for child in neighbours(&mut found.graph.to_children, row)? {
            let key = &search.map.links.references[child.reference].child;
            let table = &search.schema.tables[key.table];
            let names_owner = |&column: &usize| {
                let name = words(&table.columns[column].name);
                name.iter()
                    .any(|word| has_word(OWNER_ROLES, word) || word == "owned")
                    || has_word("user userid useruuid", &name.concat())
            };
            if tenant_tables.contains(&key.table)
                && key.columns.iter().any(names_owner)
                && !erased.contains(child.row)
                && !search.tenants.is_foreign(found.graph.locate(child.row))?
            {
                losses.insert(name_of(search, found, child.row)?, "the owner");
            }
        }
    }
    let vacancy = |(tenant, loss)| Vacancy {
        text: format!("the person is {loss} of {tenant}"),
        is_leading: loss != LAST_MEMBER,
        is_last: emptied.contains(&tenant),
    };
    Ok(losses.into_iter().map(vacancy).collect())
}

/// Returns the table of tenants, or all tables of organisations if it is not known.
fn tenant_tables(search: &Search<'_>) -> BTreeSet<usize> {
    let names = search.tenants.synonyms();
    let has_tenants = |table: &&Table| {
        if names.is_empty() {
            search.is_tenant_table[table.index]
                && !joins_users(table)
                && !is_named(table, "supplier vendor")
        } else {
            matches!(table.primary[..], [key] if names.contains(&table.label(key)))
        }
    };
    search
        .schema
        .user_tables()
        .filter(has_tenants)
        .map(|table| table.index)
        .collect()
}

fn has_role_column(table: &Table) -> bool {
    table.column("role").is_ok() && !is_named(table, "invitation invite message")
}

/// Returns the ranks in each tenant in which a membership is erased, by the name of the tenant.
fn ranks(
    search: &mut Search<'_>,
    found: &mut Found,
    erased: &RowSet,
) -> Result<BTreeMap<String, Ranks>, PrivacyError> {
    let mut by_row = BTreeMap::<u64, Ranks>::new();
    let mut by_number = BTreeMap::<usize, Ranks>::new();
    for (row, rank) in memberships(search, found, erased)? {
        let add = |ranks: &mut Ranks| {
            let highest = if erased.contains(row) {
                &mut ranks.erased
            } else {
                &mut ranks.remaining
            };
            *highest = Some(rank).max(*highest);
        };
        let mut groups = neighbours(&mut found.graph.to_parents, row)?;
        groups.retain(|parent| search.is_tenant_table[found.graph.locate(parent.row).0]);
        let tenants = search.tenants.of(found.graph.locate(row))?;
        if tenants.is_empty() {
            for group in groups.iter().filter(|group| !erased.contains(group.row)) {
                add(by_row.entry(group.row).or_default());
            }
        }
        for tenant in tenants {
            add(by_number.entry(tenant).or_default());
        }
    }
    let mut named = BTreeMap::new();
    for (row, ranks) in by_row
        .into_iter()
        .filter(|(_, ranks)| ranks.erased.is_some())
    {
        named.insert(name_of(search, found, row)?, ranks);
    }
    for (tenant, ranks) in by_number
        .into_iter()
        .filter(|(_, ranks)| ranks.erased.is_some())
    {
        named.insert(search.tenants.name(tenant).to_string(), ranks);
    }
    Ok(named)
}

/// Returns all memberships in the tables that lose one, except for those that an earlier erasure has overwritten.
fn memberships(
    search: &mut Search<'_>,
    found: &mut Found,
    erased: &RowSet,
) -> Result<BTreeMap<u64, Rank>, PrivacyError> {
    let changed = found.tables(&search.schema, erased.iter());
    let mut ranks = BTreeMap::new();
    let mut roles = BTreeMap::new();
    for table in &search.schema.tables {
        let rows = found.graph.rows[table.index].clone();
        let has_members = search.memberships.contains(&table.index)
            && (!search.is_tenant_table[table.index] || joins_users(table))
            && changed.contains(table.name());
        let has_roles = is_named(table, "role");
        if rows.is_empty() || !(has_members || has_roles) {
            continue;
        }
        let names: Vec<_> = table
            .columns
            .iter()
            .map(|column| words(&column.name))
            .collect();
        search.input.rows(table, &all_columns(table), |row| {
            let known = if has_members { &mut ranks } else { &mut roles };
            known.insert(rows.start + row.number, rank_of(row, &names, has_roles)?);
            Ok(())
        })?;
    }
    let former = overwritten_persons(search, found)?;
    let mut current = BTreeMap::new();
    for (row, rank) in ranks {
        let parents = neighbours(&mut found.graph.to_parents, row)?;
        let is_former = former.contains(row)
            || parents
                .iter()
                .any(|parent| former.contains(parent.row) && search.map.is_via(parent.reference));
        if !is_former {
            let of_roles = parents
                .iter()
                .filter_map(|parent| roles.get(&parent.row).copied());
            current.insert(row, of_roles.fold(rank, Rank::max));
        }
    }
    Ok(current)
}

/// Returns the rows of persons that have no identifier any more.
fn overwritten_persons(search: &mut Search<'_>, found: &Found) -> Result<RowSet, PrivacyError> {
    let mut rows = RowSet::default();
    let own = found.tables(&search.schema, found.visible().iter());
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        let Some(rule) = rule else { continue };
        if !own.contains(table.name()) || !rule.via.is_empty() || rule.identifiers.is_empty() {
            continue;
        }
        search.input.rows(table, &rule.identifiers, |row| {
            let number = found.graph.rows[table.index].start + row.number;
            let mut is_named = found.own.contains(number);
            for &column in &rule.identifiers {
                is_named |= row
                    .value(column)?
                    .is_some_and(|value| !value.text.starts_with("erased-"));
            }
            rows.extend((!is_named).then_some(number));
            Ok(())
        })?;
    }
    Ok(rows)
}

/// Reads a value such as `role = 'team-owner'` or `is_admin = true`. `names` has the words in the name of each column.
fn rank_of(row: Row<'_>, names: &[Vec<String>], is_role: bool) -> Result<Rank, PrivacyError> {
    let by_words = |words: &[String]| {
        if words
            .iter()
            .any(|word| has_word("owner proprietaire", word))
        {
            Rank::Owner
        } else if words.iter().any(|word| has_word(OWNER_ROLES, word)) {
            Rank::Administrator
        } else {
            Rank::Member
        }
    };
    let mut rank = Rank::Member;
    for (column, name) in names.iter().enumerate() {
        let (Some(value), Some(last)) = (row.value(column)?, name.last()) else {
            continue;
        };
        if has_word("role roles type kind level access permission", last)
            || (is_role && has_word("name slug code key", last))
        {
            rank = rank.max(by_words(&words(&value.text.to_lowercase())));
        } else if has_word(OWNER_ROLES, last) && has_word("1 t true", &value.text) {
            rank = rank.max(by_words(name));
        }
    }
    Ok(rank)
}

/// Returns a text such as `teams.id=3`.
fn name_of(search: &mut Search<'_>, found: &Found, row: u64) -> Result<String, PrivacyError> {
    let place = found.graph.locate(row);
    let table = &search.schema.tables[place.0];
    let [key] = table.primary[..] else {
        return Ok(format!("a row of {}", table.name()));
    };
    let mut name = table.label(key);
    if search.tenants.synonyms().contains(&name)
        && let Some(&tenant) = search.tenants.of(place)?.first()
    {
        return Ok(search.tenants.name(tenant).to_string());
    }
    search.input.rows(table, &[key], |row| {
        if row.number == place.1
            && let Some(value) = row.value(key)?
        {
            name = format!("{name}={}", value.text);
        }
        Ok(())
    })?;
    Ok(name)
}
