//! Refuses rows that would lead to the rows of others, or be reached from them.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use tables::{
    database::{Record, Scan},
    values::is_uuid,
};

use super::{Columns, Match, inserted};
use crate::{
    PrivacyError,
    input::Input,
    map::Owner,
    subset::{ForeignRows, paths::Path},
    tenant::{
        lookup,
        put_back::{
            Plan, Wanted,
            checks::find,
            frozen::Frozen,
            layout::{Converter, Layout, Link, project, with_field},
            new_values::{Fate, Moving, Relocation, targets},
            refusal, refuse_any,
        },
    },
};

/// Unlinks or refuses the references without a parent, because a later row of anybody can get their key. Returns the unlinked columns.
pub(in crate::tenant::put_back) fn settle_dangling(
    layout: &Layout,
    wanted: &Wanted,
    copy: &mut Relocation<'_>,
) -> Result<Columns, PrivacyError> {
    let mut null = Vec::new();
    layout.schema.syntax.encode(None, &mut null);
    let mut unlinked = Columns::new();
    let mut cases = Vec::new();
    for (link, dangling) in layout.links.iter().zip(&mut copy.dangling) {
        let group = &layout.groups[link.child.group];
        let may_unlink = wanted.request.foreign_rows == ForeignRows::Unlink && link.path.is_none();
        let nullable = link.child.columns.iter().copied().rfind(|&column| {
            may_unlink
                && column < group.known
                && !group.domains[column].is_required
                && group.tenant_column != Some(column)
        });
        for (row, _) in dangling.extract_if(.., |(_, key)| !stays_unused(layout, link, key)) {
            let row = &mut copy.rows[link.child.group][row];
            if let Some(column) = nullable {
                row.new.record = with_field(&row.new.record, column, &null);
                unlinked.insert((link.child.group, column));
            } else {
                cases.push(format!(
                    "{} ({})",
                    layout.name_of(group, &row.old),
                    link.label
                ));
            }
        }
    }
    refuse_any(
        "references that have no parent in the snapshot could lead to rows of others",
        &cases,
        "`--unlink-foreign-rows` sets them to NULL where the column allows it; otherwise give their table to the operator in the map",
    )?;
    Ok(unlinked)
}

/// Returns true if no later row gets a key: it is random, or stands for no row.
fn stays_unused(layout: &Layout, link: &Link, key: &[u8]) -> bool {
    link.parent
        .columns
        .iter()
        .enumerate()
        .any(|(part, &column)| {
            let is_number = layout.groups[link.parent.group].domains[column].is_number();
            layout.value(key, part).is_some_and(|value| {
                let digits = value.text.trim_start_matches("\\x");
                let is_random = is_uuid(digits)
                    || (digits.len() == 32 && digits.bytes().all(|byte| byte.is_ascii_hexdigit()));
                (is_random && !is_number) || ["", "0", "-1"].contains(&&*value.text)
            })
        })
}

impl Plan<'_> {
    /// Fails unless the tenant adds only its own rows and new persons, and uses only rows that any tenant may have.
    pub(super) fn refuse_rows_of_others(
        &mut self,
        rows: &[Vec<Moving>],
        matches: &[Match],
    ) -> Result<(), PrivacyError> {
        if let Some(at) = self.layout().tenants
            && rows[at].iter().all(|row| row.fate != Fate::Own)
        {
            return Err(refusal(
                format!(
                    "the snapshot lacks the tenant's row in {}",
                    self.layout().groups[at].name
                ),
                "the database is unchanged; ask for a whole delivery",
            ));
        }
        let doubtful = Vec::from_iter(
            matches
                .iter()
                .filter(|one| !self.is_public(one, &rows[one.group][one.row])),
        );
        let built_in = self.built_in_rows(&doubtful.iter().map(|one| one.group).collect())?;
        let layout = self.layout();
        let taken = doubtful
            .iter()
            .filter(|one| !built_in[&one.group].contains(&one.found));
        let mut cases =
            Vec::from_iter(taken.map(|one| {
                layout.name_of(&layout.groups[one.group], &rows[one.group][one.row].old)
            }));
        for (at, group) in layout.groups.iter().enumerate() {
            let is_allowed = |row: &Moving| {
                if row.fate == Fate::Own {
                    return group.path.has_owners();
                }
                self.has_persons(at)
                    && !group.key.is_empty()
                    && layout.named_tenant(at, &row.new.record).is_none()
            };
            cases.extend(
                inserted(&rows[at])
                    .filter(|row| !is_allowed(row))
                    .map(|row| layout.name_of(group, &row.old)),
            );
        }
        refuse_any(
            "the tenant needs rows that the map gives neither to it nor to everybody",
            &cases,
            "if each tenant may use all rows of such a table, name it with `--shared`; otherwise give it an owner in the map: docs/owners.md",
        )
    }

    /// Returns true for a row of a shared table, and for one of the operator whose listed columns the tenant already has.
    fn is_public(&self, matched: &Match, own: &Moving) -> bool {
        let group = &self.layout().groups[matched.group];
        let table = &self.layout().schema.tables[group.tables[0]];
        let rules = self
            .reader
            .settled
            .scope
            .rules
            .iter()
            .map(|rules| &rules[table.index]);
        let listed = rules
            .filter(|rule| rule.owner == Some(Owner::Operator))
            .flat_map(|rule| rule.listed.iter().flatten());
        let mut columns = Vec::from_iter(
            listed.filter_map(|&column| group.position(&table.columns[column].name)),
        );
        columns.retain(|column| !group.key.contains(column));
        group.path == Path::Whole
            || (!columns.is_empty()
                && project(&own.new.record, &columns) == project(&matched.found, &columns))
    }

    /// Returns the rows of some groups that the tenant gets although it has no row yet.
    fn built_in_rows(
        &mut self,
        groups: &BTreeSet<usize>,
    ) -> Result<BTreeMap<usize, HashSet<Record>>, PrivacyError> {
        let mut found = BTreeMap::<_, HashSet<_>>::new();
        if groups.is_empty() {
            return Ok(found);
        }
        let layout = &self.reader.layout;
        let input = Input::new(Box::new(Frozen::new(self.database)?), &self.reader.progress);
        let (mut input, subset) = lookup::select(
            input,
            &layout.schema,
            &self.reader.request,
            lookup::SIZE_MIN,
        )?;
        for &at in groups {
            let rows = found.entry(at).or_default();
            let tables = layout.groups[at]
                .tables
                .iter()
                .map(|&table| &layout.schema.tables[table]);
            for table in tables.filter(|table| subset.has_table(table)) {
                let mut converter = Converter::new(table, &layout.groups[at].columns)?;
                input.lines(Scan::all(table.index), |position, line| {
                    if subset.is_selected(table, position) && !subset.is_foreign(table, position) {
                        rows.insert(converter.record(line)?);
                    }
                    Ok(())
                })?;
            }
        }
        Ok(found)
    }

    /// Checks the references as they are written. A new key can change the type of a polymorphic one, and a default can make one.
    pub(super) fn refuse_open_references(&self, rows: &[Vec<Moving>]) -> Result<(), PrivacyError> {
        let layout = self.layout();
        let mut cases = Vec::new();
        for link in &layout.links {
            let group = &layout.groups[link.child.group];
            let parents = rows[link.parent.group]
                .iter()
                .filter(|row| row.fate != Fate::Unneeded);
            let keys: HashSet<_> = parents
                .filter_map(|row| layout.link_key(link, &row.new.record, false))
                .collect();
            let mut columns = link
                .child
                .columns
                .iter()
                .chain(link.when.iter().map(|(column, _)| column));
            let is_by_default = layout.groups[link.parent.group].path != Path::Whole
                && columns
                    .any(|&column| column >= group.known && layout.has_default(group, column));
            let is_open = |row: &&Moving| {
                let mut all = targets(layout, link, &row.new.record).into_iter();
                is_by_default
                    || layout.has_link(link, &row.old) != layout.has_link(link, &row.new.record)
                    || all.any(|target| {
                        !keys.contains(&target.key) && !stays_unused(layout, link, &target.fields)
                    })
            };
            let open = inserted(&rows[link.child.group]).filter(is_open);
            cases.extend(
                open.map(|row| format!("{} ({})", layout.name_of(group, &row.old), link.label)),
            );
        }
        refuse_any(
            "references would lead to other rows than in the snapshot",
            &cases,
            "the snapshot needs all their columns, and the same names or numbers for their types as the database",
        )
    }

    /// Fails if a row of the target still refers to a deleted row whose key the tenant would get.
    pub(super) fn refuse_adoptions(&mut self, rows: &[Vec<Moving>]) -> Result<(), PrivacyError> {
        let layout = &self.reader.layout;
        let is_strict = layout.schema.syntax.features().is_strict;
        let mut cases = Vec::new();
        for link in layout
            .links
            .iter()
            .filter(|link| link.path.is_none() && !(is_strict && link.is_constraint))
        {
            let child = &layout.groups[link.child.group];
            let parents = inserted(&rows[link.parent.group])
                .filter(|row| layout.link_key(link, &row.new.record, false).is_some());
            let keys =
                Vec::from_iter(parents.map(|row| project(&row.new.record, &link.parent.columns)));
            for (_, row) in find(self.database, (child, &link.child.columns), &keys, false)? {
                cases.extend(
                    layout
                        .has_link(link, &row)
                        .then(|| format!("{} ({})", layout.name_of(child, &row), link.label)),
                );
            }
        }
        refuse_any(
            "rows of the database have lost their parents, and would refer to rows of the tenant",
            &cases,
            "delete these rows or their references first",
        )
    }

    /// Fails if a value would move a counter of all tenants into the upper half of its range.
    pub(super) fn refuse_high_counters(&self, rows: &[Vec<Moving>]) -> Result<(), PrivacyError> {
        let layout = self.layout();
        let mut cases = Vec::new();
        for (group, rows) in layout.groups.iter().zip(rows) {
            for column in (0..group.known).filter(|&column| layout.has_counter(group, column)) {
                let number = |record: &[u8]| layout.value(record, column)?.text.parse::<i64>().ok();
                let limit = Some(group.domains[column].integer_max() / 2);
                if inserted(rows).any(|row| {
                    number(&row.old) > limit && number(&row.old) == number(&row.new.record)
                }) {
                    cases.push(format!("{}.{}", group.name, group.columns[column]));
                }
            }
        }
        refuse_any(
            "values would use up the counters of these columns",
            &cases,
            "give the columns a wider type",
        )
    }
}
