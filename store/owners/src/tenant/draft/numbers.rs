//! Finds references among numbers and short texts. These equal many keys by chance, so the rows must agree on their tenant.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use tables::{schema::Table, values::TypeKind};

use super::{
    Drafter,
    edges::{Source, between},
    labels::{SEVERAL, differ},
};
use crate::{
    map::{Key, Reference},
    model::{
        TableKind,
        names::{abbreviates, names_person, short_name, words},
        purposes,
        values::{NULL, is_blank},
    },
    subset::columns::ColumnId,
};

/// Number of different values that are compared with each key.
const PROBES_MAX: usize = 64;

/// Number of agreeing values, each of one tenant and together of several, that show a reference without help from its name.
const PROOF_MIN: usize = 5;

/// Names of columns that refer to their own table.
const OWN_TABLE: &[&str] = &[
    "parent",
    "root",
    "previous",
    "next",
    "original",
    "ancestor",
    "duplicate",
    "reply",
    "merged",
];

/// Names of columns that can refer to any table.
const ANY_TABLE: &[&str] = &[
    "target", "entity", "object", "subject", "item", "record", "resource", "ref",
];

/// Minimum number of different values that show if tenants share them.
const APART_MIN: usize = 4;

/// Number of equally good keys after which the search ends.
const RIVALS_MAX: usize = 4;

/// Maximum number of passes. Each reference that one finds can show the tenants of further tables.
const PASSES_MAX: usize = 4;

/// Key that a column can refer to.
struct Target<'a> {
    table: &'a Table,
    key: Key,
    stems: Vec<String>,
    /// Abbreviation by which several tables refer to it.
    short: Option<String>,
    /// For persons outside all tenants, each row with each tenant that refers to it.
    tenants: HashSet<(u32, u64)>,
}

/// A value of a column, and the tenant of its row.
type Probe = (u64, u64);

/// All keys, with indexes that spare a column the comparison with each of them.
struct Targets<'a> {
    all: Vec<Target<'a>>,
    /// Positions by each word of their names, and by the whole names.
    by_word: HashMap<String, Vec<usize>>,
    /// Positions of the tables in which a probe is the key of a row of the same tenant.
    by_probe: HashMap<Probe, Vec<usize>>,
    accounts: Vec<usize>,
}

impl<'a> Targets<'a> {
    /// Returns the keys with a similar name, and at least those that lack no more than `faults` probes.
    fn near(
        &self,
        words: impl Iterator<Item = String>,
        probes: &[Probe],
        faults: usize,
    ) -> impl Iterator<Item = &Target<'a>> {
        let mut lists = Vec::from_iter(
            probes
                .iter()
                .filter(|probe| probe.1 != NULL)
                .map(|probe| &self.by_probe[probe]),
        );
        lists.sort_by_key(|list| list.len());
        lists.truncate(faults + 1);
        lists.extend(words.filter_map(|word| self.by_word.get(&word)));
        BTreeSet::from_iter(lists.into_iter().flatten().chain(&self.accounts))
            .into_iter()
            .map(|&at| &self.all[at])
    }
}

impl<'a> Drafter<'a> {
    pub(super) fn find_numbers(&mut self) {
        let doubts = self.edges.unclear.clone();
        for _ in 0..PASSES_MAX {
            let known = self.edges.all.len();
            self.edges.unclear.retain(|id, _| doubts.contains_key(id));
            self.judge_columns();
            if self.edges.all.len() == known {
                break;
            }
            self.find_ways();
        }
    }

    fn judge_columns(&mut self) {
        let mut columns = Vec::new();
        for table in self.tables.clone() {
            for column in 0..table.columns.len() {
                let id = (table.index, column);
                let own = &table.columns[column];
                let is_own_key = own.is_rowid
                    || table.primary == [column]
                    || own.name.eq_ignore_ascii_case("id");
                // A plural, as in `num_issues`, is a count.
                let is_count = words(&own.name).last() != purposes::stems(&own.name).last();
                let is_possible = purposes::looks_like_key(table, column)
                    || (matches!(own.domain.kind, TypeKind::Integer { .. })
                        && !is_own_key
                        && !is_count);
                let is_known = !self.edges.is_free(id)
                    || self.edges.types.contains_key(&id)
                    || self.tenant_column(table) == Some(column);
                if is_possible
                    && !is_known
                    && !self.model.is_external(table, column)
                    && !self.model.is(table, TableKind::Framework)
                {
                    columns.push((table, column, self.probes(id)));
                }
            }
        }
        let mut targets = self.targets(columns.iter().flat_map(|(.., probes)| probes));
        let nouns: BTreeSet<String> = columns
            .iter()
            .filter(|(table, column, _)| purposes::looks_like_key(table, *column))
            .filter_map(|(table, column, _)| {
                purposes::stems(&table.columns[*column].name)
                    .into_iter()
                    .nth_back(1)
            })
            .collect();
        for noun in nouns {
            let meant =
                (0..targets.all.len()).filter(|&at| abbreviates(&noun, &targets.all[at].stems));
            targets
                .by_word
                .entry(noun.clone())
                .or_default()
                .extend(meant);
        }

        for (table, column, probes) in columns {
            self.judge(table, column, &probes, &targets);
        }
    }

    fn targets<'p>(&self, probes: impl Iterator<Item = &'p Probe>) -> Targets<'a> {
        let mut targets = Targets {
            all: self
                .tables
                .iter()
                .filter_map(|&table| self.target(table))
                .collect(),
            by_word: HashMap::new(),
            by_probe: probes.map(|&probe| (probe, Vec::new())).collect(),
            accounts: Vec::new(),
        };
        for (position, target) in targets.all.iter().enumerate() {
            let at = target.table.index;
            for word in target.stems.iter().cloned().chain([target.stems.concat()]) {
                targets.by_word.entry(word).or_default().push(position);
            }
            for (&value, &label) in self
                .edges
                .values
                .of((at, target.key.columns[0]))
                .iter()
                .zip(self.labels.of(at))
            {
                targets
                    .by_probe
                    .entry((value, label))
                    .and_modify(|list| list.push(position));
            }
            targets
                .accounts
                .extend(self.has_accounts(at).then_some(position));
        }
        targets
    }

    fn has_accounts(&self, table: usize) -> bool {
        self.accounts.contains(&table) || self.tenants.are_mixed_in(table)
    }

    pub(super) fn tenant_column(&self, table: &Table) -> Option<usize> {
        table
            .column(self.lines.get(&table.index)?.column.as_ref()?)
            .ok()
    }

    /// Returns the primary key of a table, without its tenant column.
    fn target(&self, table: &'a Table) -> Option<Target<'a>> {
        let at = table.index;
        let mut columns = table.primary.clone();
        columns
            .retain(|&column| self.tenants.are_in(at) || self.tenant_column(table) != Some(column));
        let referrers = self
            .edges
            .to(at)
            .filter(|edge| edge.is_personal || (self.accounts.contains(&at) && !self.is_owned(at)));
        let tenants = referrers.flat_map(|edge| {
            edge.rows
                .iter()
                .zip(self.labels.along(edge))
                .map(|(rows, labels)| (rows.1, labels.0))
        });

        let stems = purposes::stems(short_name(table));
        let mut seen = HashSet::new();
        let short = self.edges.to(at).find_map(|edge| {
            let name = &self.schema.tables[edge.child].columns[edge.column].name;
            let [word, _] = <[String; 2]>::try_from(purposes::stems(name)).ok()?;
            (!stems.contains(&word) && abbreviates(&word, &stems) && !seen.insert(name))
                .then_some(word)
        });
        matches!(columns[..], [column] if self.edges.is_free((at, column))).then(|| Target {
            table,
            key: Key { table: at, columns },
            stems,
            short,
            tenants: tenants.collect(),
        })
    }

    /// Adds the reference of a column if one key fits best, and notes the column as unclear if several do.
    fn judge(&mut self, table: &Table, column: usize, probes: &[Probe], targets: &Targets<'_>) {
        let id = (table.index, column);

        let is_key = purposes::looks_like_key(table, column);
        let is_person = names_person(table, column);
        let mut stems = purposes::stems(&table.columns[column].name);
        stems.truncate(stems.len() - usize::from(is_key && stems.len() > 1));
        let own = purposes::stems(short_name(table));
        // Both `issue_from_id` and `issue_to_id` of `issue_relations` mean an issue.
        if matches!(&stems[..], [start @ .., last] if ["from", "to"].contains(&last.as_str()) && !start.is_empty() && own.starts_with(start))
        {
            stems.pop();
        }
        let noun = stems.last().map_or("", String::as_str);
        // A poster or an uploader is a person, but an order is not.
        let may_be_actor = is_key
            && !is_person
            && ["er", "or", "ee"]
                .iter()
                .any(|ending| noun.ends_with(ending));
        // The codes of a status, and numbers that each tenant counts from 1, agree with the keys of common persons by chance.
        let values = Vec::from_iter(probes.chunk_by(|a, b| a.0 == b.0));
        let apart = Vec::from_iter(values.iter().filter(|tenants| tenants.len() == 1));
        let is_mostly_apart = 2 * apart.len() > values.len();
        let can_prove = is_mostly_apart
            && apart.len() >= PROOF_MIN
            && BTreeSet::from_iter(apart.iter().map(|tenants| tenants[0].1)).len() > 1;
        let is_named = || {
            purposes::ends_with(&table.columns[column].name, OWN_TABLE)
                || targets.by_word.contains_key(&stems.concat())
        };
        let is_awaited =
            is_key && !is_person && !self.is_owned(id.0) && self.edges.values.len(id.0) == 0;
        if (probes.is_empty() && !is_awaited) || !(is_key || is_person || can_prove || is_named()) {
            return;
        }
        let mut ranked = BTreeMap::<usize, Vec<Reference>>::new();
        let faults = probes.len() / 10;
        // No row has a key for two tenants.
        let telling = if probes.len() - values.len() > faults {
            &[]
        } else {
            probes
        };
        let words = stems.iter().cloned().chain([stems.concat(), own.concat()]);
        for target in targets.near(words, telling, faults) {
            let is_self = target.table.index == table.index;
            // Each row would only refer to itself.
            if is_self
                && self.edges.values.of(id) == self.edges.values.of((id.0, target.key.columns[0]))
            {
                continue;
            }
            let is_sibling = target.stems.len() > stems.len()
                && target.stems.ends_with(&stems)
                && own.starts_with(&target.stems[..target.stems.len() - stems.len()]);
            let is_short = target.short.as_deref() == Some(noun);
            let is_exact =
                stems.concat() == target.stems.concat() || (is_short && stems.len() == 1);
            let has_accounts = self.has_accounts(target.table.index);
            let mut rank = if (is_exact || (is_sibling && own.len() > 1)) && !is_self {
                8
            } else if (stems.ends_with(&target.stems) || is_sibling || is_short) && !is_self {
                6
            } else if stems.last() == target.stems.last()
                || (is_person && has_accounts)
                || (is_self && stems.iter().any(|word| OWN_TABLE.contains(&word.as_str())))
            {
                4
            } else {
                2 * usize::from(
                    is_key && stems.iter().any(|word| target.stems.contains(word))
                        || (may_be_actor && has_accounts),
                )
            };
            // An abbreviation is reason to ask for a way to the tenant. For a mere link, the rows must agree.
            if rank < 4 && is_key && !is_self && abbreviates(noun, &target.stems) {
                rank = if self.is_owned(id.0) { 2 } else { 4 };
            }
            rank += usize::from(
                rank > 0 && !is_self && own.iter().any(|word| target.stems.contains(word)),
            );
            // Small numbers are keys of any list, and no list leads to another tenant.
            let has_tenants = self.is_owned(target.table.index) || has_accounts;
            let is_ambiguous = ranked
                .get(&rank)
                .is_some_and(|found| found.len() >= RIVALS_MAX);
            // A plain word such as `status` needs more than a table whose name ends with it.
            let is_chance = !is_key && !is_person && !can_prove && !is_self && rank < 6;
            if is_ambiguous || is_chance || (!has_tenants && (!is_key || rank < 6)) {
                continue;
            }
            if let Some(reference) = self.try_target(id, probes, target, rank) {
                ranked.entry(rank).or_default().push(reference);
            }
        }
        let Some((rank, mut best)) = ranked.pop_last() else {
            let is_apart = values.len() >= APART_MIN && is_mostly_apart;
            if is_key
                && self.is_owned(id.0)
                && (is_apart || (stems.len() == 1 && ANY_TABLE.contains(&stems[0].as_str())))
            {
                let mut counts = vec![0; targets.all.len()];
                for &position in probes.iter().flat_map(|probe| &targets.by_probe[probe]) {
                    counts[position] += 1;
                }
                let agreeing = targets
                    .all
                    .iter()
                    .zip(counts)
                    .filter(|(_, count)| 3 * count > probes.len());
                let parents = Vec::from_iter(agreeing.map(|(target, _)| target.table.index));
                self.edges
                    .unclear
                    .extend((!parents.is_empty()).then_some((id, parents)));
            }
            return;
        };
        if is_awaited && !best.iter().any(|one| self.is_owned(one.parents[0].table)) {
            return;
        }

        // A wrong guess would give the rows of a table without another way to the wrong tenants.
        let is_sure = if self.is_owned(table.index) {
            rank > 0 || can_prove
        } else {
            (rank >= 8
                && is_key
                && ranked.range(8..).next().is_none()
                && !self.edges.unclear.contains_key(&id))
                || !self.is_owned(best[0].parents[0].table)
        };
        if best.len() == 1 && is_sure {
            self.edges.find_no_row(self.schema, &best[0]);
            let mut edge = self.edges.join(
                self.schema,
                best.remove(0),
                if rank > 0 {
                    Source::Name
                } else {
                    Source::Values
                },
            );
            edge.is_actor |= may_be_actor && rank < 4 && self.is_account(&edge);
            if rank > 0 || !self.labels.along(&edge).any(differ) {
                self.edges.add(edge);
                self.edges.unclear.remove(&id);
            }
        } else if is_key || is_person {
            self.edges
                .unclear
                .entry(id)
                .or_insert_with(|| best.iter().map(|one| one.parents[0].table).collect());
        }
    }

    /// Returns some different values of a column, each with the tenant of its row.
    fn probes(&self, id: ColumnId) -> Vec<Probe> {
        let labels = self
            .labels
            .of(id.0)
            .iter()
            .copied()
            .chain(std::iter::repeat(NULL));
        let mut probes = BTreeSet::new();
        for probe in self
            .edges
            .values
            .of(id)
            .iter()
            .copied()
            .zip(labels)
            .filter(|probe| !is_blank(probe.0))
        {
            // The lowest hashes are a fair sample.
            if probes.insert(probe) && probes.len() > PROBES_MAX {
                probes.pop_last();
            }
        }
        Vec::from_iter(probes)
    }

    /// Returns the reference to a target if the values allow it. `rank` says how well the names fit.
    fn try_target(
        &mut self,
        id: ColumnId,
        probes: &[Probe],
        target: &Target<'_>,
        rank: usize,
    ) -> Option<Reference> {
        let at = target.table.index;
        let table = &self.schema.tables[id.0];
        let can_agree = self.is_owned(id.0) && (self.is_owned(at) || !target.tenants.is_empty());
        let is_number = |table: &Table, column: usize| table.columns[column].domain.is_number();
        if rank < 4
            && (!can_agree
                || is_number(table, id.1) != is_number(target.table, target.key.columns[0]))
        {
            return None;
        }
        let reference = || between(id, (at, target.key.columns[0]));
        if let (Some(own), Some(other), true) = (
            self.tenant_column(table),
            self.tenant_column(target.table),
            target.table.primary.len() > 1,
        ) {
            // Each tenant counts these keys from 1, so they agree by chance.
            let mut composite = (rank > 0).then(reference)?;
            composite.child.columns.insert(0, own);
            composite.parents[0].columns.insert(0, other);
            let edge = self.edges.join(self.schema, composite, Source::Name);
            return (edge.dangling < edge.rows.len()).then_some(edge.reference);
        }
        let len = self.edges.values.len(at);
        let labels = self.labels.of(at);
        let index = self.edges.index(&target.key);
        let mut faults_left = match rank {
            0 => probes.len() / 10,
            1..4 => probes.len() / 5,
            _ => probes.len() / 3,
        };
        let mut agrees = false;
        for &(value, tenant) in probes {
            let row = index.get(&value).copied();
            let label = row
                .and_then(|row| labels.get(row as usize))
                .copied()
                .unwrap_or(NULL);
            let is_with_tenant = tenant != NULL
                && ([tenant, SEVERAL].contains(&label)
                    || row.is_some_and(|row| target.tenants.contains(&(row, tenant))));
            agrees |= is_with_tenant;
            if row.is_none()
                || differ((tenant, label))
                || (rank < 4 && tenant != NULL && !is_with_tenant)
            {
                faults_left = faults_left.checked_sub(1)?;
            }
        }
        (index.len() == len && (agrees || rank >= 4)).then(reference)
    }
}
