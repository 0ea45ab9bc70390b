//! Chooses for each table the way by which its rows belong to a tenant. Surer kinds of ways come first.

use tables::schema::Table;

use super::{
    Drafter,
    edges::{Edge, Source},
    labels::{SEVERAL, count, differ},
};
use crate::{
    map::{Owner, OwnerLine},
    model::{
        TableKind,
        names::{abbreviates, short_name},
        purposes,
        values::NULL,
    },
    subset::objections::is_choice,
};

/// Words in the names of tables that admit persons to a tenant.
const MEMBERSHIPS: &[&str] = &[
    "member",
    "membership",
    "user",
    "role",
    "access",
    "collaborator",
    "seat",
];

/// First words of a column of persons that only remembers a choice, even if it is required.
const CHOICES: &[&str] = &["current", "default", "last", "active", "selected"];

/// Minimum number of tables that need a table such as that of the projects.
const CONTAINED_TABLES_MIN: usize = 5;

impl Drafter<'_> {
    pub(super) fn find_ways(&mut self) {
        let steps = [
            Self::by_column,
            Self::by_required_parent,
            Self::by_required_account,
            Self::by_optional_ways,
            Self::by_weak_signs,
        ];
        self.relabel();
        let mut step = 0;
        while let Some(find) = steps.get(step) {
            let known = self.lines.len();
            for table in self.open_tables() {
                let is_dispensable = self.tenants.is_transient[table.index]
                    || self.model.is(table, TableKind::Framework);
                if !self.lines.contains_key(&table.index)
                    && !is_dispensable
                    && let Some(line) = find(self, table)
                {
                    self.own(table, line);
                    self.doubt(table);
                }
            }
            step = if self.lines.len() > known {
                1
            } else {
                step + 1
            };
        }
        self.relabel();
        for table in self.open_tables() {
            if self.is_owned(table.index) && !self.tenants.are_in(table.index) {
                self.widen(table);
                self.doubt(table);
            }
        }
        self.relabel();
    }

    /// Returns the references that can give the rows of a table to a tenant, the best first.
    pub(super) fn ways(&self, table: &Table) -> Vec<&Edge> {
        let is_account = self.accounts.contains(&table.index);
        let can_own = |edge: &&Edge| {
            let name = &table.columns[edge.column].name;
            let only_remembers =
                is_choice(table, edge.column) || (is_account && purposes::has_any(name, CHOICES));
            // That each person has a home so far does not show that she belongs to it.
            let is_optional = !edge.is_required
                || (edge.source > Source::Map && !table.columns[edge.column].domain.is_required);
            let is_weak =
                edge.is_actor || self.is_account(edge) || (is_optional && self.is_not_home(edge));
            self.is_owned(edge.parent)
                && !edge.is_personal
                && edge.parent != table.index
                && edge.reference.is_owned
                && (!only_remembers || self.tenants.column.as_ref() == Some(name))
                && !(is_account && is_weak)
                && (edge.is_typed()
                    || !self.is_attached(edge.parent)
                    || (edge.is_required && !is_account))
        };
        let own = purposes::stems(short_name(table)).concat();
        let mut ways = Vec::from_iter(self.edges.from(table.index).filter(can_own));
        ways.sort_by_cached_key(|edge| {
            let parent = &self.schema.tables[edge.parent];
            let is_akin = own.starts_with(&purposes::stems(short_name(parent)).concat());
            (
                self.held.contains_key(&edge.parent) && self.lines[&edge.parent].part_of.is_empty(),
                !self.has_usual_name(edge),
                self.is_attached(edge.parent),
                self.is_account(edge) || edge.is_actor,
                !edge.is_required,
                self.labels.along(edge).any(|(_, parent)| parent == NULL),
                !is_akin,
                edge.source,
                !self.edges.from(table.index).any(|other| {
                    self.edges.from(other.parent).any(|above| {
                        above.parent == edge.parent
                            && above.child != edge.parent
                            && above.is_required
                    })
                }),
                edge.column,
            )
        });
        ways
    }

    /// Returns true for a reference to persons who log in.
    pub(super) fn is_account(&self, edge: &Edge) -> bool {
        edge.is_personal || self.accounts.contains(&edge.parent)
    }

    /// Returns true for a table such as that of images. Referring to one of its rows says little about the owner.
    fn is_attached(&self, table: usize) -> bool {
        self.lines
            .get(&table)
            .is_some_and(|line| !line.part_of.is_empty())
            && purposes::is_part(&self.schema.tables[table])
    }

    fn has_usual_name(&self, edge: &Edge) -> bool {
        let name = &self.schema.tables[edge.child].columns[edge.column].name;
        let is_only = || {
            self.edges
                .from(edge.child)
                .filter(|other| other.names(&self.tenants))
                .count()
                == 1
        };
        let is_akin = || {
            purposes::stems(name).first()
                == purposes::stems(short_name(&self.schema.tables[edge.parent])).last()
        };
        edge.names(&self.tenants)
            && (self.edges.usual_names.contains(name) || (is_only() && is_akin()))
    }

    /// Returns true if an optional reference of persons is a guess, or memberships give them to other tenants than it does.
    fn is_not_home(&self, edge: &Edge) -> bool {
        if !self.accounts.contains(&edge.child) || !edge.names(&self.tenants) {
            return edge.source > Source::Map
                || !self
                    .model
                    .is(&self.schema.tables[edge.parent], TableKind::Tenants)
                || self.memberships(edge.child).next().is_some();
        }
        let homes = self.edges.values.of((edge.child, edge.column));
        self.memberships(edge.child).any(|member| {
            let mut groups = self
                .edges
                .from(member.child)
                .filter(|other| other.names(&self.tenants));
            groups.any(|group| {
                let tenants = self.edges.values.of((group.child, group.column));
                member
                    .rows
                    .iter()
                    .any(|&(row, person)| tenants.get(row as usize) != homes.get(person as usize))
            })
        })
    }

    /// Returns the references to a table of persons from tables whose names mean memberships.
    pub(super) fn memberships(&self, persons: usize) -> impl Iterator<Item = &Edge> {
        self.edges.to(persons).filter(move |edge| {
            let table = &self.schema.tables[edge.child];
            let name = short_name(table);
            let joins_tenants = self.tenants.key.is_some_and(|key| {
                purposes::stems(name).last()
                    == purposes::stems(short_name(&self.schema.tables[key.0])).last()
            });
            !edge.is_actor
                && !edge.is_typed()
                && edge.child != persons
                && !edge.names(&self.tenants)
                && (purposes::ends_with(name, MEMBERSHIPS)
                    || (joins_tenants && purposes::has_any(name, MEMBERSHIPS)))
        })
    }

    pub(super) fn line_of(&self, table: &Table, way: &Edge) -> OwnerLine {
        let name = table.columns[way.column].name.clone();
        let mut all = self.edges.at((table.index, way.column));
        if all.all(|edge| edge.names(&self.tenants) || edge.reference.child.columns.len() > 1)
            && way.names(&self.tenants)
        {
            // Where one such column has 0 for no tenant, the others can get it.
            let no_tenant = self.edges.no_tenant.iter().find(|(id, _)| {
                **id == (table.index, way.column)
                    || (way.source > Source::Map
                        && self.schema.tables[id.0].columns[id.1].name == name)
            });
            OwnerLine {
                no_tenant: no_tenant.map(|(_, text)| text.clone()),
                column: Some(name),
                ..OwnerLine::default()
            }
        } else {
            OwnerLine {
                via: vec![name],
                ..OwnerLine::default()
            }
        }
    }

    /// Finds the table of tenants or, without one, the tables with the tenant column.
    fn by_column(&self, table: &Table) -> Option<OwnerLine> {
        let named = || {
            table
                .column(self.tenants.column.as_ref()?)
                .ok()
                .filter(|&column| self.edges.is_free((table.index, column)))
        };
        let column = match self.tenants.key {
            Some((at, key)) => (at == table.index).then_some(key),
            None => self.tenants.scope.columns.by_table[table.index].or_else(named),
        };
        Some(OwnerLine {
            column: Some(table.columns[column?].name.clone()),
            when: self.tenants.when.clone(),
            ..OwnerLine::default()
        })
    }

    fn by_required_parent(&self, table: &Table) -> Option<OwnerLine> {
        let is_sure = |edge: &&Edge| {
            self.has_usual_name(edge)
                || (edge.is_required && (edge.is_typed() || !self.is_account(edge)))
        };
        let ways = self.ways(table);
        let way = ways.iter().copied().find(is_sure)?;
        // A token belongs with its person, and not with the application for which it was made.
        let holds_token = |edge: &&Edge| {
            self.is_account(edge)
                && !edge.is_actor
                && !edge.is_typed()
                && self.labels.along(edge).count() == self.edges.values.len(table.index)
        };
        let has_tokens = !way.names(&self.tenants)
            && purposes::ends_with(short_name(table), &["token", "grant"]);
        let holder = ways
            .iter()
            .copied()
            .find(holds_token)
            .filter(|edge| has_tokens && (edge.is_required || !edge.rows.is_empty()));
        Some(self.line_of(table, holder.unwrap_or(way)))
    }

    fn by_required_account(&self, table: &Table) -> Option<OwnerLine> {
        self.ways(table)
            .into_iter()
            .find(|edge| edge.is_required)
            .map(|way| self.line_of(table, way))
    }

    /// Returns true if a reference can name the person, outside all tenants, whose row it is.
    pub(super) fn is_private_link(&self, edge: &Edge) -> bool {
        self.is_account(edge)
            && (edge.is_personal || !self.is_owned(edge.parent))
            && !edge.is_actor
            && !edge.is_typed()
            && !purposes::is_log(&self.schema.tables[edge.child])
    }

    /// Returns true for a reference such as `project_id`, to a table that divides a tenant.
    fn is_container(&self, edge: &Edge) -> bool {
        let parent = &self.schema.tables[edge.parent];
        let name = purposes::stems(&self.schema.tables[edge.child].columns[edge.column].name);
        name.first()
            .is_some_and(|word| abbreviates(word, &purposes::stems(short_name(parent))))
            && self
                .edges
                .to(edge.parent)
                .filter(|other| other.is_required)
                .count()
                >= CONTAINED_TABLES_MIN
    }

    /// Adds further ways for the rows that the first one leaves without a tenant, unless these can be private.
    fn widen(&mut self, table: &Table) {
        let mut line = self.lines[&table.index].clone();
        let can_be_private = self.accounts.contains(&table.index)
            || self
                .edges
                .from(table.index)
                .any(|edge| self.is_private_link(edge));
        let is_optional = line.column.is_none()
            && line.part_of.is_empty()
            && self
                .via_edges(table, &line)
                .iter()
                .all(|edge| !edge.is_required);
        let has_optional_column = self.tenant_column(table).is_some_and(|column| {
            !table.columns[column].domain.is_required || line.no_tenant.is_some()
        });
        let is_log = purposes::is_log(table);
        let mut labels = self.labels.of(table.index).to_vec();
        let pointers = if line.column.is_none() {
            self.pointers(table)
        } else {
            Vec::new()
        };
        for edge in self
            .ways(table)
            .into_iter()
            .filter(|_| !can_be_private)
            .chain(pointers)
        {
            let is_parent = edge.child == table.index;
            let is_account = self.is_account(edge) && !edge.is_typed();
            let name = if is_parent {
                table.columns[edge.column].name.clone()
            } else {
                self.label(edge)
            };
            let mut wider = line.clone();
            let names = if is_parent {
                &mut wider.via
            } else {
                &mut wider.part_of
            };
            let is_container = is_parent && !is_account && self.is_container(edge);
            // The author of a row without a tenant can be a member of the operator's staff.
            let is_weak = is_parent
                && (edge.is_actor
                    || (line.column.is_some() && !edge.is_required && !is_log && !is_container));
            if names.contains(&name) || line.column.as_ref() == Some(&name) || is_weak {
                continue;
            }
            names.push(name);
            let is_foreseen = if is_parent {
                (is_container && has_optional_column)
                    || (is_optional && !is_account && edge.source <= Source::Map)
            } else {
                !line.part_of.is_empty() && purposes::is_part(table)
            };
            if !is_foreseen && !labels.contains(&NULL) {
                continue;
            }
            let new = self.labels_of(table, &wider);
            let agrees = line.joint
                || (count(&new, SEVERAL) == count(&labels, SEVERAL)
                    && !self.labels.along(edge).any(differ));
            if agrees && (is_foreseen || count(&new, NULL) < count(&labels, NULL)) {
                line = wider;
                labels = new;
            }
        }
        self.own(table, line);
    }

    /// Holds a table back if its name or its other references speak against its way.
    fn doubt(&mut self, table: &Table) {
        let at = table.index;
        let line = &self.lines[&at];
        let is_used = |edge: &&Edge| {
            line.column
                .iter()
                .chain(&line.via)
                .any(|name| *name == table.columns[edge.column].name)
        };
        let (used, others): (Vec<&Edge>, Vec<&Edge>) =
            self.ways(table).into_iter().partition(is_used);
        let is_rival = |other: &&&Edge| {
            let against = self
                .labels
                .along(other)
                .filter(|labels| differ(*labels))
                .count();
            against > 0
                && used.first().is_some_and(|way| {
                    let is_outvoted = way.source == Source::Name
                        && !way.is_typed()
                        && other.source <= Source::Map
                        && !other.is_actor
                        && 2 * against > other.rows.len();
                    let is_peer = way.parent == other.parent
                        && way.is_required == other.is_required
                        && way.is_actor == other.is_actor
                        && !self.has_usual_name(way);
                    is_outvoted
                        || is_peer
                        || (self.is_account(way) && !self.is_account(other) && !way.is_typed())
                })
        };
        let is_private = purposes::is_private(table) || purposes::has_private_views(table);
        let has_person = self.edges.from(at).any(|edge| {
            self.is_private_link(edge)
                && (edge.is_required || (edge.source > Source::Map && is_private))
        });
        let is_loose = line.column.is_none()
            && line.part_of.is_empty()
            && used.iter().all(|way| !way.is_required);
        let rival = others.iter().find(is_rival);
        let is_by_author = used
            .iter()
            .all(|way| self.is_account(way) && !way.is_typed());
        // A comment belongs to the tenant of its subject, and not to that of its author.
        if let Some(subject) = rival.filter(|other| {
            is_by_author
                && !self.is_account(other)
                && (other.is_typed() || other.source <= Source::Map)
        }) && !purposes::is_private(table)
            && !self.has_secrets(table)
            && !purposes::is_log(table)
        {
            self.own(table, self.line_of(table, subject));
            return self.doubt(table);
        }
        let doubt = if let Some(other) = rival {
            let name = table.columns[other.column].name.clone();
            let reason = format!("{name} gives some of its rows to another tenant");
            let via = line
                .column
                .iter()
                .chain(&line.via)
                .cloned()
                .chain([name])
                .collect();
            let is_accepted = used
                .iter()
                .chain([other])
                .any(|edge| edge.source == Source::Map && edge.reference.is_joint);
            self.own(
                table,
                OwnerLine {
                    via,
                    joint: true,
                    ..OwnerLine::default()
                },
            );
            (!is_accepted).then_some((Owner::Operator, reason))
        } else if !line.part_of.is_empty() && line.via.is_empty() && self.pointers(table).is_empty()
        {
            Some((
                Owner::Operator,
                "each row serves only one tenant so far, but may be yours".to_owned(),
            ))
        } else if line.part_of.is_empty()
            && !used.is_empty()
            && used.iter().all(|way| way.is_actor && !way.is_required)
        {
            Some((
                Owner::Operator,
                "only its author or referrer links it to a tenant".to_owned(),
            ))
        } else if purposes::is_operators(table) {
            Some((
                Owner::Operator,
                "its name suggests your notes about tenants".to_owned(),
            ))
        } else {
            (has_person && (is_loose || is_private)).then(|| {
                (
                    Owner::Person,
                    "its rows may be private to a person".to_owned(),
                )
            })
        };
        self.held.extend(
            doubt
                .filter(|_| !self.tenants.are_in(at))
                .map(|doubt| (at, doubt)),
        );
    }
}
