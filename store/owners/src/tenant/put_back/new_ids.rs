//! Gives new values to the keys of a tenant that another database already uses, and finds the rows that the tenant needs there.

use std::collections::{BTreeSet, HashMap};

use tables::database::{Intent, Record, Writer, fields};

use super::{
    NewKey, Plan,
    checks::find,
    diff::Diff,
    joining::{Columns, Match, settle_dangling},
    key_form::{KeyForm, check_range},
    layout::{Layout, project},
    new_values::{Fate, Moving, Relocation},
    refusal, refuse_any,
    wanted::{Origin, Wanted},
};
use crate::PrivacyError;

struct Renumbering<'a> {
    database: &'a mut dyn Writer,
    layout: &'a Layout,
    origin: Origin,
    copy: Relocation<'a>,
    keys: Vec<NewKey>,
    /// Tables with rows that stand for different rows of the snapshot.
    differing: BTreeSet<&'a str>,
    /// Needed rows of shared tables that the target lacks.
    missing: Vec<String>,
    /// The tenant can have forged the snapshot, so it chooses no counted key.
    is_distrusted: bool,
    /// Groups with persons of the target whom the tenant must not get by naming them.
    unmatched: BTreeSet<usize>,
    matches: Vec<Match>,
}

impl Plan<'_> {
    /// Plans to insert all rows of the tenant.
    pub(super) fn renumber(&mut self, wanted: &Wanted, intent: Intent) -> Result<(), PrivacyError> {
        let layout = &self.reader.layout;
        let is_distrusted = wanted.folders.is_some();
        let mut renumbering = Renumbering {
            is_distrusted,
            unmatched: (0..layout.groups.len())
                .filter(|&at| is_distrusted && self.has_persons(at))
                .collect(),
            matches: Vec::new(),
            database: self.database,
            layout,
            origin: wanted.origin,
            copy: Relocation::new(layout, wanted)?,
            keys: Vec::new(),
            differing: BTreeSet::new(),
            missing: Vec::new(),
        };
        let unlinked = if is_distrusted {
            settle_dangling(layout, wanted, &mut renumbering.copy)?
        } else {
            Columns::new()
        };
        let value = renumbering.run()?;
        if !renumbering.differing.is_empty() {
            self.warnings.push(format!(
                "in these tables, the tenant refers to rows that have the keys of those in the snapshot, but other values: {}",
                Vec::from_iter(renumbering.differing).join(", ")
            ));
        }
        self.new_keys = renumbering.keys;
        let mut moved = renumbering.copy.rows;
        let matches = renumbering.matches;
        if let Some((tenant, value)) = self.reader.request.tenant.as_mut().zip(value) {
            tenant.value = value;
        }
        self.join(wanted, &mut moved, &matches, unlinked)?;
        self.expected = Moving::with_fate(&moved, Fate::Own);
        self.added = Moving::with_fate(&moved, Fate::Added);
        self.note_lent_persons(&moved);
        self.present = self.reader.read(self.database, intent == Intent::Write)?;
        let groups = &self.layout().groups;
        let used = groups
            .iter()
            .zip(&self.present.own)
            .filter(|(_, rows)| !rows.is_empty());
        refuse_any(
            "these tables already have rows with the id that the tenant would get",
            &Vec::from_iter(used.map(|(group, _)| group.name.clone())),
            "name the tenant by the key of the table of tenants, as in `--tenant tenants.id=42`, or delete these rows",
        )?;
        if !is_distrusted {
            self.settle_paths(wanted)?;
        }
        self.diffs = Diff::all(&self.layout().groups, &self.expected, &self.present.own);
        self.refuse_undecided_keys(wanted)?;
        self.conflicts(Some(&moved))?.refuse()?;
        self.refuse_blanks(wanted)?;
        self.check_references(wanted, intent)
    }
}

impl Renumbering<'_> {
    /// Returns the value that names the tenant in the target.
    fn run(&mut self) -> Result<Option<String>, PrivacyError> {
        let layout = self.layout;
        self.refuse_strangers()?;
        if layout.tenants.is_none() {
            self.rename_tenant()?;
        }
        // A key that contains a reference can only collide after its parent has its value.
        let order = layout.parents_first(|link| {
            let child = &layout.groups[link.child.group];
            self.copy.has(link.child.group, Fate::Needed)
                || link.child.columns.iter().any(|at| child.key.contains(at))
        });
        for at in order {
            self.match_rows(at)?;
            let group = &layout.groups[at];
            for key in &group.unique {
                // All versions of a row get a new key if the target has the old one at any time.
                let mut timeless = key.clone();
                timeless.retain(|&column| !layout.is_period(at, column));
                let is_target = (layout.links.iter())
                    .any(|link| link.parent.group == at && link.parent.columns == timeless);
                if is_target || *key == group.key {
                    self.avoid_collisions(at, &timeless)?;
                }
            }
            self.copy.propagate(at)?;
            if let Some(value) = self
                .copy
                .tenant_in(at)
                .filter(|_| layout.tenants == Some(at))
            {
                self.copy.set_tenant(&value)?;
            }
        }
        refuse_any(
            "the tenant needs rows of shared tables that the database lacks",
            &self.missing,
            if self.origin == Origin::Delivery {
                "add these rows first; if the delivery has only their keys, nothing can show that they are the same, so use a whole snapshot"
            } else {
                "add these rows first"
            },
        )?;
        Ok((0..layout.groups.len()).find_map(|at| self.copy.tenant_in(at)))
    }

    /// Fails if a reference without a parent in the snapshot would lead to a row of the target.
    fn refuse_strangers(&mut self) -> Result<(), PrivacyError> {
        let mut cases = Vec::new();
        for (link, dangling) in self.layout.links.iter().zip(&self.copy.dangling) {
            let [child, parent] =
                [&link.child, &link.parent].map(|end| &self.layout.groups[end.group]);
            let keys = Vec::from_iter(dangling.iter().map(|(_, key)| key.clone()));
            for (at, other) in find(self.database, (parent, &link.parent.columns), &keys, false)? {
                cases.push(format!(
                    "{} would refer to {} ({})",
                    self.layout
                        .name_of(child, &self.copy.rows[link.child.group][dangling[at].0].old),
                    self.layout.name_of(parent, &other),
                    link.label
                ));
            }
        }
        refuse_any(
            "references that have no parent in the snapshot would lead to rows of others",
            &cases,
            "import the snapshot into an empty database, correct these rows there, and export it again",
        )
    }

    /// Chooses another id if the target has no table of tenants, but rows with the id of this one.
    fn rename_tenant(&mut self) -> Result<(), PrivacyError> {
        let groups = self.layout.groups.iter().enumerate();
        let named = Vec::from_iter(groups.filter_map(|(at, g)| Some((at, g, g.tenant_column?))));
        let Some((first, old)) =
            (named.iter()).find_map(|one| Some((one, self.copy.tenant_in(one.0)?)))
        else {
            return Ok(());
        };
        let key = [project(&self.copy.rows[first.0][0].old, &[first.2])];
        let (mut is_used, mut highest) = (false, 0);
        for &(_, group, column) in &named {
            is_used = is_used || !find(self.database, (group, &[column]), &key, false)?.is_empty();
        }
        if !is_used {
            return Ok(());
        }
        let domain = &first.1.domains[first.2];
        let form = self
            .copy
            .key_form(first.0, first.2)
            .unwrap_or(KeyForm::Text);
        let is_integer = form == KeyForm::Integer;
        for &(_, group, column) in named.iter().filter(|_| is_integer) {
            let next =
                (self.database).reserve_keys(group.tables[0], &group.columns[column], 0, 1)?;
            highest = next.into_iter().fold(highest, i64::max);
        }
        let new = match is_integer {
            true => highest.to_string(),
            false => form.fresh(domain, &old)?,
        };
        self.copy.set_tenant(&new)?;
        self.keys.push(NewKey {
            table: first.1.name.clone(),
            column: first.1.columns[first.2].clone(),
            old,
            new,
        });
        Ok(())
    }

    /// Finds the rows of the target that stand for the needed rows of no tenant. The others are added.
    fn match_rows(&mut self, at: usize) -> Result<(), PrivacyError> {
        let (layout, group) = (self.layout, &self.layout.groups[at]);
        let (is_shared, counter) = (group.is_common, self.counter(at));
        let content = |record: &[u8]| {
            let all = fields(record).take(group.known).enumerate();
            Vec::from_iter(
                all.filter(|(at, _)| Some(*at) != counter)
                    .map(|(_, field)| field.to_vec()),
            )
        };
        // Another unique key says more about a row than a counted number.
        let mut keys = Vec::from_iter(group.unique.iter().filter(|key| **key != group.key));
        let has_others = !keys.is_empty();
        keys.extend((!group.key.is_empty()).then_some(&group.key));
        keys.retain(|_| !self.unmatched.contains(&at));
        for key in keys {
            let (rows, found) = self.find_rows(at, key, &[Fate::Needed])?;
            for (position, other) in found {
                let own = &self.copy.rows[at][rows[position]].new.record;
                let is_equal = content(own) == content(&other)
                    || (self.origin == Origin::Delivery
                        && layout.is_blanked_copy(at, counter, own, &other));
                let is_same = is_equal
                    || match *key == group.key {
                        true => counter.is_none() || (is_shared && !has_others),
                        false => is_shared || group.identity(own) == group.identity(&other),
                    };
                if !is_same || project(own, &group.telling) != project(&other, &group.telling) {
                    continue;
                }
                self.differing.extend((!is_equal).then_some(&*group.name));
                self.copy.rows[at][rows[position]].fate = Fate::Matched;
                let targets = layout.links.iter().filter(|link| link.parent.group == at);
                for &column in BTreeSet::from_iter(targets.flat_map(|link| &link.parent.columns)) {
                    if let Some(value) = layout.value(&other, column) {
                        self.assign((at, rows[position], column), &value.text);
                    }
                }
                self.matches.push(Match {
                    group: at,
                    row: rows[position],
                    found: other,
                });
            }
        }
        for row in self.copy.rows[at]
            .iter_mut()
            .filter(|row| row.fate == Fate::Needed)
        {
            row.fate = Fate::Added;
            (self.missing).extend(is_shared.then(|| layout.name_of(group, &row.old)));
        }
        Ok(())
    }

    /// Gives new values to the inserted rows whose key the target has.
    fn avoid_collisions(&mut self, at: usize, key: &[usize]) -> Result<(), PrivacyError> {
        let (layout, group) = (self.layout, &self.layout.groups[at]);
        let Some(column) = key
            .iter()
            .copied()
            .rfind(|&column| self.is_free(at, column))
        else {
            return Ok(());
        };
        let (rows, found) = self.find_rows(at, key, &[Fate::Own, Fate::Added])?;
        let mut colliding =
            BTreeSet::from_iter(found.into_iter().map(|(position, _)| rows[position]));
        // A chosen number could be that of a deleted row, or the last one of the counter.
        let renews_all = self.is_distrusted
            && self.counter(at) == Some(column)
            && (group.key.len() == 1 || layout.has_counter(group, column))
            && key.iter().all(|column| group.key.contains(column));
        colliding.extend(rows.iter().filter(|_| renews_all));
        let text = |row: usize| {
            let value = layout.value(&self.copy.rows[at][row].new.record, column);
            value
                .map(|value| value.text.into_owned())
                .unwrap_or_default()
        };
        // Rows that share a part of their key, such as the versions of a document, keep sharing it.
        let mut old = Vec::from_iter(BTreeSet::from_iter(colliding.iter().map(|&row| text(row))));
        old.sort_by_key(|text| text.parse::<i64>().ok());
        if old.is_empty() {
            return Ok(());
        }
        let (domain, label) = (
            &group.domains[column],
            format!("{}.{}", group.name, group.columns[column]),
        );
        let new: Vec<String> = match self.copy.key_form(at, column) {
            Some(KeyForm::Integer) => {
                let highest = rows
                    .iter()
                    .filter(|_| !renews_all)
                    .filter_map(|&row| text(row).parse().ok())
                    .max();
                let (table, name) = (group.tables[0], &group.columns[column]);
                let numbers =
                    (self.database).reserve_keys(table, name, highest.unwrap_or(0), old.len())?;
                check_range(domain, &label, &numbers)?;
                numbers.iter().map(i64::to_string).collect()
            }
            Some(form) => {
                (old.iter().map(|text| form.fresh(domain, text))).collect::<Result<_, _>>()?
            }
            None => {
                return Err(refusal(
                    format!(
                        "cannot make new keys of the type {} for {label}",
                        domain.sql
                    ),
                    "the database is unchanged; only whole numbers, UUIDs, texts and bytes get new values",
                ));
            }
        };
        let values: HashMap<String, String> = old.into_iter().zip(new).collect();
        let changes = rows
            .iter()
            .filter_map(|&row| Some((row, values.get(&text(row))?)));
        for (row, new) in Vec::from_iter(changes) {
            self.assign((at, row, column), new);
        }
        Ok(())
    }

    /// Looks up the keys of some rows in the target. Returns the positions of these rows, and the result.
    #[expect(clippy::type_complexity, reason = "the second part is that of `find`")]
    fn find_rows(
        &mut self,
        at: usize,
        key: &[usize],
        fates: &[Fate],
    ) -> Result<(Vec<usize>, Vec<(usize, Record)>), PrivacyError> {
        let all = &self.copy.rows[at];
        let has_key = |row: usize| {
            (key.iter()).all(|&c| self.layout.value(&all[row].new.record, c).is_some())
        };
        let rows = Vec::from_iter(
            (0..all.len()).filter(|&row| fates.contains(&all[row].fate) && has_key(row)),
        );
        let keys = Vec::from_iter(rows.iter().map(|&row| project(&all[row].new.record, key)));
        let found = find(self.database, (&self.layout.groups[at], key), &keys, false)?;
        Ok((rows, found))
    }

    fn assign(&mut self, (at, row, column): (usize, usize, usize), new: &str) {
        let group = &self.layout.groups[at];
        let old = self.layout.value(&self.copy.rows[at][row].old, column);
        let key = NewKey {
            table: group.name.clone(),
            column: group.columns[column].clone(),
            old: old.map(|old| old.text.into_owned()).unwrap_or_default(),
            new: new.to_owned(),
        };
        if self.copy.set((at, row, column), new) && self.keys.last() != Some(&key) {
            self.keys.push(key);
        }
    }

    /// Returns true if the value of a column follows neither from a reference nor from the tenant.
    fn is_free(&self, at: usize, column: usize) -> bool {
        let group = &self.layout.groups[at];
        let mut links = self
            .layout
            .links
            .iter()
            .filter(|link| link.child.group == at);
        // A date is in a key because the table has partitions.
        let is_date = group.domains[column].is_date();
        !is_date
            && !self.layout.is_period(at, column)
            && !links.any(|link| {
                link.child.columns.contains(&column)
                    || link.when.iter().any(|(own, _)| *own == column)
            })
            && (group.tenant_column != Some(column) || self.layout.tenants == Some(at))
    }

    /// Returns the column of a key that is only a number, which means something else in each database.
    fn counter(&self, at: usize) -> Option<usize> {
        let group = &self.layout.groups[at];
        let is_counter = |&column: &usize| {
            self.is_free(at, column) && self.copy.key_form(at, column) == Some(KeyForm::Integer)
        };
        group.key.iter().copied().rfind(is_counter)
    }
}
