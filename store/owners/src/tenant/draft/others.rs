//! Decides on the tables without a way to a tenant, and on the rows without one.

use std::collections::BTreeSet;

use tables::{schema::Table, values::TypeKind};

use super::{
    Drafter,
    edges::{Edge, Source},
    labels::differ,
    text::Topic,
};
use crate::{
    PrivacyError,
    map::{Missing, Owner, OwnerLine, Role},
    model::{
        TableKind,
        names::{self, short_name},
        purposes,
        values::NULL,
    },
    subset::{paths, scope::shareable},
};

/// Words in the names of columns that no public list has.
const NOT_PUBLIC: &[&str] = &[
    "email", "iban", "account", "customer", "user", "owner", "tenant", "config", "note", "remark",
];

impl Drafter<'_> {
    pub(super) fn decide_others(&mut self) {
        let shareable = shareable(self.schema, self.model, &self.base);
        let mut lists = Vec::new();
        let mut referred = Vec::new();
        let mut unlinked = Vec::new();
        let mut guessed = Vec::new();
        for table in self.open_tables() {
            let at = table.index;
            if self.lines.contains_key(&at) {
                continue;
            }
            let is_referred = self.edges.to(at).any(|edge| self.is_owned(edge.child));
            let has_person = self.edges.from(at).any(|edge| {
                (self.owner(edge.parent) == Some(Owner::Person) || self.is_account(edge))
                    && !edge.is_actor
                    && (edge.is_required
                        || !edge.rows.is_empty()
                        || (edge.source > Source::Map && self.edges.values.len(at) == 0))
            });
            let owner = if shareable[at] {
                Owner::Everybody
            } else if self.model.is(table, TableKind::Persons) || has_person {
                Owner::Person
            } else if self.is_public(table) {
                lists.push(table);
                Owner::Everybody
            } else {
                Owner::Operator
            };
            self.lines.insert(at, owner.into());
            if let Some(name) = self
                .list_of_tenants(table)
                .filter(|_| owner == Owner::Operator)
            {
                let text =
                    format!("{name} seems to list tenants. If each of them may have the row:");
                let line = OwnerLine {
                    column: Some(name),
                    ..OwnerLine::default()
                };
                self.ask(Topic::Stays, table, &text, Some(line));
            } else if let Some((&(_, column), parents)) =
                self.edges.unclear.range((at, 0)..(at + 1, 0)).next()
            {
                let name = &table.columns[column].name;
                let parents = Vec::from_iter(
                    parents
                        .iter()
                        .take(4)
                        .map(|&parent| self.schema.tables[parent].name()),
                )
                .join(" or ");
                let text = format!(
                    "{name} can refer to {parents}. If it leads to the tenant, add its line under [links], and write:"
                );
                self.ask(
                    Topic::Stays,
                    table,
                    &text,
                    Some(OwnerLine {
                        via: vec![name.clone()],
                        ..OwnerLine::default()
                    }),
                );
            } else if has_person
                && self.edges.from(at).all(|edge| edge.source == Source::Name)
                && !self.tenants.is_transient[at]
            {
                guessed.push(table);
            } else if owner == Owner::Operator
                && !self.tenants.is_transient[at]
                && !purposes::is_operators(table)
            {
                if is_referred {
                    &mut referred
                } else {
                    &mut unlinked
                }
                .push(table);
            }
        }
        self.ask_all(Topic::Leaves, &lists, "each tenant gets all rows, because they look like public lists. Otherwise write \"operator\".");
        self.ask_all(Topic::Stays, &referred, "rows of tenants refer to these, and get at most their keys. Write \"everybody\" for a list, or { part-of = \"TABLE.COLUMN\" } if each row belongs to the one that refers to it.");
        self.ask_all(
            Topic::Stays,
            &guessed,
            "only the name of a column says that these belong to persons. Check its link.",
        );
        self.ask_all(Topic::Stays, &unlinked, "nothing links these to a tenant. Write \"everybody\" only where each tenant may have all rows.");
    }

    /// Returns the name of an array such as `tenant_ids`.
    fn list_of_tenants(&self, table: &Table) -> Option<String> {
        let home = purposes::stems(short_name(&self.schema.tables[self.tenants.key?.0]));
        let column = table.columns.iter().find(|column| {
            matches!(column.domain.kind, TypeKind::Array(_) | TypeKind::Json)
                && matches!(&purposes::stems(&column.name)[..], [word, id] if id == "id" && names::abbreviates(word, &home))
        })?;
        Some(column.name.clone())
    }

    /// Returns true for a list such as that of the countries, in which nothing hints at a tenant, a person or a secret.
    fn is_public(&self, table: &Table) -> bool {
        let at = table.index;
        let is_list = |table: &Table| {
            purposes::is_public_list(table)
                || (purposes::is_code_list(table) && self.edges.to(table.index).next().is_some())
        };
        let plain = self.given.plain_columns(self.schema);
        let is_delicate = |column: usize| {
            let is_unexplained = self.edges.is_free((at, column)) && !plain.contains(&(at, column));
            names::names_person(table, column)
                || (is_unexplained && self.model.may_name_owner(table, column))
                || purposes::has_any(&table.columns[column].name, NOT_PUBLIC)
                || purposes::limits_audience(&table.columns[column].name)
        };
        let is_plain = |parent: usize| {
            !self.is_owned(parent)
                && (is_list(&self.schema.tables[parent])
                    || self.owner(parent) == Some(Owner::Everybody))
        };
        // A copy does not start without the version of its schema.
        let is_version = purposes::ends_with(short_name(table), &["version"])
            && self.edges.values.len(at) == 1
            && table.columns.iter().all(|own| own.domain.is_number());
        (is_list(table) || is_version)
            && self.list_of_tenants(table).is_none()
            && !self.has_secrets(table)
            && !purposes::is_operators(table)
            && !purposes::has_any(short_name(table), NOT_PUBLIC)
            && !(0..table.columns.len()).any(is_delicate)
            && self
                .edges
                .unclear
                .range((at, 0)..(at + 1, 0))
                .next()
                .is_none()
            && self
                .edges
                .types
                .range((at, 0)..(at + 1, 0))
                .next()
                .is_none()
            && self.edges.from(at).all(|edge| is_plain(edge.parent))
    }

    /// Says what the parts are that nothing points to. If rows of tenants use them in another way, they are no orphans.
    fn explain_loose_parts(&mut self, table: &Table, line: &OwnerLine) -> Missing {
        let uses_loose_part = |edge: &&Edge| {
            let mut labels = self.labels.along(edge);
            edge.child != table.index
                && labels.any(|(child, parent)| child != NULL && parent == NULL)
        };
        let users = self.edges.to(table.index).filter(uses_loose_part);
        let users: Vec<String> = users.map(|edge| self.label(edge)).collect();
        if users.is_empty() {
            return Missing::Orphaned;
        }

        let text = format!(
            "{} uses rows of no tenant. If each tenant may have those that it uses:",
            users.join(", ")
        );
        let wider = OwnerLine {
            part_of: [line.part_of.clone(), users].concat(),
            joint: true,
            missing: Some(Missing::Operator),
            ..line.clone()
        };
        self.ask(Topic::Stays, table, &text, Some(wider));
        Missing::Operator
    }

    /// Says what the rows without a tenant mean. The children of such rows need no entry.
    pub(super) fn explain_missing(&mut self) {
        let mut may_be_built_in = BTreeSet::new();
        for table in self.open_tables() {
            let at = table.index;
            if !self.is_owned(at) || self.tenants.are_in(at) {
                continue;
            }
            let mut line = self.lines[&at].clone();
            let columns = Vec::from_iter(
                line.column
                    .iter()
                    .chain(&line.via)
                    .filter_map(|name| table.column(name).ok()),
            );
            let ways = self.via_edges(table, &line);
            let mut is_lost = Vec::from_iter(self.labels.of(at).iter().map(|label| *label == NULL));
            columns
                .iter()
                .flat_map(|&column| self.edges.at((at, column)))
                .flat_map(|edge| &edge.rows)
                .for_each(|rows| is_lost[rows.0 as usize] = false);
            let is_null = |row: usize| {
                is_lost[row]
                    && columns
                        .iter()
                        .all(|&column| self.edges.values.of((at, column)).get(row) == Some(&NULL))
            };
            let nulls = (0..is_lost.len()).filter(|&row| is_null(row)).count();
            let is_optional = line.no_tenant.is_some()
                || columns
                    .iter()
                    .all(|&column| !table.columns[column].domain.is_required);
            let persons = self.edges.from(at).filter(|edge| {
                self.is_account(edge) && !edge.is_actor && !columns.contains(&edge.column)
            });
            let has_person = Vec::from_iter(persons).iter().any(|edge| {
                if nulls == 0 {
                    self.is_private_link(edge)
                } else {
                    edge.rows.iter().any(|rows| is_null(rows.0 as usize))
                }
            });
            let is_plain = !purposes::is_log(table) && !self.has_secrets(table);
            // A tenant can add its own details to a built-in row.
            let is_extra = |edge: &&Edge| {
                !edge.is_required
                    && self.is_owned(edge.parent)
                    && !may_be_built_in.contains(&edge.parent)
                    && !self.labels.along(edge).any(differ)
            };
            let extras = BTreeSet::from_iter(
                self.edges
                    .from(at)
                    .filter(is_extra)
                    .map(|edge| table.columns[edge.column].name.clone()),
            );
            let is_detail = is_plain
                && ways.iter().any(|way| may_be_built_in.contains(&way.parent))
                && self.edges.from(at).all(|edge| {
                    is_extra(&edge)
                        || may_be_built_in.contains(&edge.parent)
                        || self.owner(edge.parent) == Some(Owner::Everybody)
                });
            line.missing = if !line.part_of.is_empty() {
                Some(self.explain_loose_parts(table, &line))
            } else if is_optional && (has_person || self.accounts.contains(&at)) {
                Some(Missing::Personal)
            } else if nulls > 0 || (is_optional && purposes::is_log(table)) {
                Some(Missing::Operator)
            } else if is_detail && !is_optional {
                Some(Missing::BuiltIn)
            } else {
                is_lost.contains(&true).then_some(Missing::Orphaned)
            };
            if line.missing == Some(Missing::BuiltIn) {
                line.via = Vec::from_iter(&extras | &BTreeSet::from_iter(line.via));
                may_be_built_in.insert(at);
                self.proposal
                    .remarks
                    .insert(at, "built in only where its parent is".to_owned());
            } else if line.missing == Some(Missing::Operator)
                && line.part_of.is_empty()
                && !purposes::is_log(table)
                && !self.held.contains_key(&at)
            {
                may_be_built_in.insert(at);
                let leads_to_tenant = |edge: &&Edge| {
                    edge.parent != at
                        && self
                            .labels
                            .along(edge)
                            .any(|(child, parent)| child == NULL && parent != NULL)
                };
                if let Some(way) = self.ways(table).into_iter().find(leads_to_tenant) {
                    let name = table.columns[way.column].name.clone();
                    let text = format!(
                        "rows with no tenant: {nulls}. If they belong to the tenant of their {name}:"
                    );
                    self.ask(
                        Topic::Stays,
                        table,
                        &text,
                        Some(OwnerLine {
                            via: [&line.via[..], &[name]].concat(),
                            ..line.clone()
                        }),
                    );
                    self.lines.insert(at, line);
                    continue;
                }
                let text = format!(
                    "rows with no tenant: {nulls}. If they are built in, and each tenant may have them:"
                );
                self.ask(
                    Topic::Stays,
                    table,
                    &text,
                    Some(OwnerLine {
                        missing: Some(Missing::BuiltIn),
                        ..line.clone()
                    }),
                );
            }
            self.lines.insert(at, line);
        }
    }

    /// Takes the doubtful tables from the tenants. The lines of their children stay, and follow the answer.
    pub(super) fn hold_back(&mut self) {
        let gone = self.given.drift(self.schema).hidden_tables;
        for table in self.open_tables() {
            let at = table.index;
            if !self.is_owned(at) || self.tenants.are_in(at) {
                continue;
            }
            let is_leaf = self.edges.to(at).next().is_none();
            let only_links = (0..table.columns.len()).all(|column| {
                table.columns[column].is_rowid
                    || table.columns[column].domain.is_date()
                    || table.primary == [column]
                    || !self.edges.is_free((at, column))
            });
            let is_private = |parent: usize| {
                self.owner(parent) == Some(Owner::Person)
                    && !self
                        .model
                        .is(&self.schema.tables[parent], TableKind::Persons)
            };
            let private = self
                .edges
                .from(at)
                .find(|edge| edge.is_required && !edge.is_typed() && is_private(edge.parent));
            let has_token_as_key = table
                .primary
                .iter()
                .any(|&column| self.model.secret(table, column).is_some());
            let doubt = match private
                .filter(|_| is_leaf && (only_links || self.tenant_column(table).is_none()))
            {
                Some(edge) => Some((
                    Owner::Person,
                    format!(
                        "its rows need the private ones of {}",
                        self.schema.tables[edge.parent].name()
                    ),
                )),
                None => has_token_as_key
                    .then(|| (Owner::Operator, "its key is a credential".to_owned())),
            };
            let renamed = gone.iter().find(|old| self.would_disclose(table, old));
            let renamed = renamed.map(|old| {
                let reason =
                    format!("it may be {old} under a new name, of which the map withholds data");
                (Owner::Operator, reason)
            });
            if let Some((owner, reason)) = self.held.remove(&at).or(doubt).or(renamed) {
                self.hold(table, owner, &reason);
            }
        }
    }

    /// Returns true if tenants would get more of a table than of the `old` one, which is gone.
    fn would_disclose(&self, table: &Table, old: &str) -> bool {
        let given = self.given;
        let hidden = given.withhold.iter().chain(&given.secret);
        let mut columns = hidden.filter_map(|name| name.strip_prefix(old)?.strip_prefix('.'));
        let is_withheld = |column| {
            given
                .withhold
                .contains(&format!("{}.{column}", table.name()))
        };
        let is_alike = given.line(old).is_some_and(OwnerLine::gives_whole_rows)
            && !given.exclude.iter().any(|name| name == old)
            && columns.all(is_withheld);
        given.has_owners() && !is_alike
    }

    /// Takes the tables from the tenants in which only an excluded table can show whose a row is.
    pub(super) fn hold_behind_exclusions(&mut self) -> Result<(), PrivacyError> {
        let is_doubtful = paths::behind_exclusions(
            self.schema,
            self.given,
            &self.tenants.scope,
            |at| self.base.roles[at] == Role::Excluded,
            |at| self.is_owned(at) && self.lines[&at].part_of.is_empty(),
        )?;
        for table in self.open_tables() {
            if is_doubtful[table.index] && self.owner(table.index) != Some(Owner::Operator) {
                let reason = "its way to a tenant leads through an excluded table";
                self.hold(table, Owner::Operator, reason);
            }
        }
        Ok(())
    }

    /// Names the tables that leave on little evidence.
    pub(super) fn ask_of_guesses(&mut self) {
        let mut owned = self.open_tables();
        owned.retain(|table| self.is_owned(table.index) && !self.tenants.are_in(table.index));
        let is_guessed = |table: &&Table| {
            let ways = self.ways(table);
            matches!(ways[..], [way] if way.source == Source::Name && !way.is_typed() && table.columns[way.column].domain.is_number())
        };
        let guessed = Vec::from_iter(owned.iter().copied().filter(is_guessed));
        self.ask_all(
            Topic::Leaves,
            &guessed,
            "only the name of a column with numbers gives these to a tenant. Check their lines.",
        );
        owned.retain(|table| purposes::ends_with(short_name(table), &["report", "assessment"]));
        self.ask_all(
            Topic::Leaves,
            &owned,
            "these look like a tenant's own work. If they are about it, write \"operator\".",
        );
    }

    pub(super) fn hold(&mut self, table: &Table, owner: Owner, reason: &str) {
        let line = self.lines.insert(table.index, owner.into());
        self.ask(
            Topic::Stays,
            table,
            &format!("{reason}. If tenants may have its rows:"),
            line,
        );
    }
}
