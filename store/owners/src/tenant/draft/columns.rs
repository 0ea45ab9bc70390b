//! Proposes the columns that a tenant gets of a person, and those to withhold from its own rows.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use tables::{schema::Table, values::TypeKind};

use super::{Drafter, text::Topic};
use crate::{
    PrivacyError,
    input::Input,
    map::{Missing, Owner, OwnerLine},
    model::{TableKind, constants::has_secret_default, names::short_name, purposes},
    subset::withheld::fixed_columns,
};

/// Columns that show a colleague who a person is, or that an application needs to show her. They have no separators.
const PUBLIC: &[&str] = &[
    "name",
    "fullname",
    "firstname",
    "lastname",
    "givenname",
    "familyname",
    "displayname",
    "username",
    "nickname",
    "email",
    "emailaddress",
    "primaryemail",
    "locale",
    "language",
    "timezone",
    "isactive",
    "active",
    "createdat",
    "datejoined",
    "deletedat",
];

/// Words in the names of columns that say when, or that, a membership has ended.
const ENDED: &[&str] = &[
    "deleted",
    "removed",
    "revoked",
    "left",
    "ended",
    "discarded",
    "archived",
    "deactivated",
    "disabled",
    "suspended",
];

/// Last words in the names of columns with copies of other rows.
const COPIES: &[&str] = &[
    "object", "changes", "values", "before", "after", "snapshot", "diff",
];

/// Words in the names of columns with the content of a call, which can quote a secret or the profile of a person.
const CALLS: &[&str] = &["payload", "request", "response", "header"];

impl Drafter<'_> {
    pub(super) fn choose_columns(&mut self, input: &mut Input<'_>) -> Result<(), PrivacyError> {
        let fixed = fixed_columns(
            self.schema,
            &self.base,
            &vec![None; self.schema.tables.len()],
        );
        let mut delivered = Vec::new();
        for table in self.tables.clone() {
            let at = table.index;
            if self.settled.contains(&at) {
                continue;
            }
            let has_persons = self.model.is(table, TableKind::Persons);
            let is_lent = self.tenants.are_mixed_in(at)
                || (self.owner(at) == Some(Owner::Person)
                    && has_persons
                    && self.edges.to(at).any(|edge| self.is_owned(edge.child)));
            // A tenant has no claim to the names of the operator's staff.
            if is_lent
                && !purposes::has_any(
                    short_name(table),
                    &["admin", "operator", "staff", "backoffice"],
                )
            {
                self.list_columns(table);
                self.offer_members(table);
            }
            let is_central = self.tenants.are_in(at) || self.accounts.contains(&at);
            for column in (0..table.columns.len())
                .filter(|_| is_lent || self.lines[&at].owner == Owner::Tenant)
            {
                let label = table.label(column);
                let is_secret = self.model.secret(table, column).is_some();
                let is_live = is_central
                    || has_persons
                    || purposes::may_open_service(table, column)
                    || self
                        .edges
                        .from(at)
                        .any(|edge| self.is_account(edge) && purposes::is_private(table))
                    || self.given.secret.contains(&label);
                let is_judgement = purposes::is_note_on_tenant(table, column, is_central);
                let is_key = fixed.contains(&(at, column))
                    || !self.edges.is_free((at, column))
                    || self
                        .edges
                        .to(at)
                        .any(|edge| edge.reference.parents[0].columns.contains(&column));
                let is_doubtful = has_secret_default(table, column)
                    || (is_secret && is_live)
                    || ((is_secret || self.is_endpoint(table, column))
                        && self.may_be_copied(input, table, column)?);
                if !is_key && (is_judgement || is_doubtful) {
                    self.proposal.withhold.insert(label);
                } else if is_secret && !is_lent {
                    delivered.push(label);
                }
            }
        }
        self.withhold_histories();
        self.proposal
            .withhold
            .retain(|label| !self.given.withhold.contains(label));
        if !delivered.is_empty() {
            let text = format!(
                "{}: a tenant gets these secrets in its own rows. Add those that are yours to `withhold`.",
                delivered.join(", ")
            );
            self.proposal.questions.push((Topic::Leaves, text, None));
        }
        if !self.proposal.withhold.is_empty() {
            let text = "`withhold` has the credentials that may open your service, and your notes. Remove those that tenants may have.";
            self.proposal
                .questions
                .push((Topic::Stays, text.to_owned(), None));
        }
        Ok(())
    }

    /// Returns true for the URL that goes with a secret, in a table that also has rows of the operator.
    fn is_endpoint(&self, table: &Table, column: usize) -> bool {
        purposes::ends_with(&table.columns[column].name, &["url", "uri", "endpoint"])
            && self.lines[&table.index].missing == Some(Missing::Operator)
            && self.has_secrets(table)
    }

    /// Returns true if a secret in a tenant's row can come from a template of the operator, such as a default webhook.
    fn may_be_copied(
        &self,
        input: &mut Input<'_>,
        table: &Table,
        column: usize,
    ) -> Result<bool, PrivacyError> {
        let mut is_copied = self.lines[&table.index].missing == Some(Missing::Operator);
        let mut values = HashSet::new();
        for (part, column) in self.schema.find_column(&table.label(column))? {
            input.rows(part, &[column], |row| {
                if let Some(value) = row.value(column)?.filter(|one| !one.text.is_empty()) {
                    is_copied |= !values.insert(blake3::hash(value.text.as_bytes()));
                }
                Ok(())
            })?;
        }
        Ok(is_copied)
    }

    /// Withholds the copies that a history keeps of rows with withheld columns, and the calls of webhooks with withheld secrets.
    fn withhold_histories(&mut self) {
        let labels = self.proposal.withhold.iter().chain(&self.given.withhold);
        let delicate = BTreeSet::from_iter(
            labels
                .flat_map(|label| self.schema.columns_named(label))
                .map(|(table, _)| table.index),
        );
        for table in self.open_tables() {
            let edges = self.edges.from(table.index);
            let parents: Vec<_> = edges
                .filter(|edge| !edge.is_actor && delicate.contains(&edge.parent))
                .collect();
            let is_history = purposes::is_log(table) && parents.iter().any(|edge| edge.is_typed());
            let has_calls = parents.iter().any(|edge| {
                purposes::ends_with(
                    short_name(&self.schema.tables[edge.parent]),
                    &["webhook", "hook"],
                )
            });

            for (column, own) in table.columns.iter().enumerate() {
                let is_copy = (is_history && purposes::ends_with(&own.name, COPIES))
                    || (has_calls
                        && purposes::has_any(&own.name, CALLS)
                        && !own.domain.is_number());
                if is_copy
                    && self.is_owned(table.index)
                    && self.edges.is_free((table.index, column))
                {
                    self.proposal.withhold.insert(table.label(column));
                }
            }
        }
    }

    pub(super) fn list_columns(&mut self, table: &Table) {
        let is_public = |column: &usize| {
            let name = table.columns[*column].name.to_lowercase().replace('_', "");
            let is_kind = self.tenants.are_in(table.index)
                && self.tenants.when.contains_key(&table.columns[*column].name);
            // An application finds a person by such a copy of her name.
            let name = ["lower", "upper", "normalized", "canonical"]
                .iter()
                .fold(name.as_str(), |name, form| {
                    name.trim_start_matches(form).trim_end_matches(form)
                });
            is_kind || (PUBLIC.contains(&name) && self.model.secret(table, *column).is_none())
        };
        let names = Vec::from_iter(
            (0..table.columns.len())
                .filter(is_public)
                .map(|column| table.columns[column].name.clone()),
        );
        let shown = if names.is_empty() {
            "only the keys".to_owned()
        } else {
            names.join(", ")
        };
        self.ask(Topic::Leaves, table, &format!("of each person whom its rows name, a tenant gets {shown}. Change `columns` for more or less."), None);
        self.lines.entry(table.index).or_default().columns = Some(names);
    }

    fn offer_members(&mut self, table: &Table) {
        let owned = self
            .memberships(table.index)
            .filter(|edge| self.is_owned(edge.child));
        let best = owned.min_by_key(|edge| {
            (
                self.tenant_column(&self.schema.tables[edge.child])
                    .is_none(),
                std::cmp::Reverse(edge.rows.len()),
            )
        });
        if let Some(edge) = best {
            let line = OwnerLine {
                members: vec![self.label(edge)],
                members_when: while_current(&self.schema.tables[edge.child]),
                ..self.lines[&table.index].clone()
            };
            self.ask(
                Topic::Stays,
                table,
                "the other columns. If a member of only one tenant is that tenant's own:",
                Some(line),
            );
        }
    }
}

/// Returns the values that the row of a membership has until it ends.
fn while_current(table: &Table) -> BTreeMap<String, Vec<String>> {
    let mut values = BTreeMap::new();
    for column in &table.columns {
        let is_flag = column.domain.kind == TypeKind::Boolean;
        let accepted: &[&str] = if purposes::has_any(&column.name, ENDED) {
            if is_flag {
                &[OwnerLine::NULL, "false"]
            } else if column.domain.is_number() {
                &[OwnerLine::NULL, "0"]
            } else {
                &[OwnerLine::NULL]
            }
        } else if is_flag && purposes::ends_with(&column.name, &["active"]) {
            &["true"]
        } else {
            continue;
        };
        let accepted = accepted.iter().map(|&text| text.to_owned());
        values.insert(column.name.clone(), accepted.collect());
    }
    values
}
