//! Tries the drafted map on one tenant, as an export and a put-back would use it. Writes nothing.

use std::{collections::BTreeSet, path::Path};

use super::{Drafter, labels::SEVERAL, tenants::ANY_ID};
use crate::{
    PrivacyError, Problem, Reason,
    input::Input,
    map::{Map, Owner, OwnerLine, has_values},
    model::values::NULL,
    subset::{
        Request, Subset,
        schemas::Schemas,
        settled::{Extent, Settled},
    },
    tenant::secrets::Blanks,
};

/// Maximum number of columns without a placeholder for which the draft changes its lines.
const REPAIRS_MAX: usize = 20;

impl Drafter<'_> {
    /// Returns the reasons why an export would stop or warn.
    pub(super) fn rehearse(
        &mut self,
        input: &mut Input<'_>,
        request: &Request,
        given: &str,
    ) -> Result<Vec<String>, PrivacyError> {
        let mut request = request.clone();
        let mut cautions = Vec::from_iter(self.given.drift(self.schema).note());
        if self.given.uploads.is_empty()
            && !self.proposal.uploads.is_empty()
            && self.proposal.uploads.iter().all(|one| !one.is_verified)
        {
            cautions.push("the application seems to have uploads, which the map does not deliver: draft again with their folder after the database, or pass `--files`".to_owned());
        }
        if let Some(tenant) = request
            .tenant
            .as_mut()
            .filter(|tenant| tenant.value == ANY_ID)
        {
            let Some(value) = self.any_id(input, &tenant.column)? else {
                return Ok(cautions);
            };
            tenant.value = value;
        }
        for repairs in 0..=REPAIRS_MAX {
            request.map = Map::parse(&self.to_toml(given), Path::new("the draft"))?;
            match self.select(input, &request) {
                Ok(subset) => {
                    cautions.extend(subset.warnings.iter().map(ToString::to_string));
                    cautions.extend(self.own_schema(input, &subset)?);
                    self.proposal.rehearsal = self.describe_put_back(&subset);
                }
                Err(PrivacyError::Rules(problems))
                    if problems[0].reason() == Some(Reason::NoTenant) =>
                {
                    return Err(PrivacyError::Rules(problems));
                }
                Err(PrivacyError::Rules(problems))
                    if repairs < REPAIRS_MAX && self.repair(&problems[0]) =>
                {
                    continue;
                }
                Err(PrivacyError::Rules(problems)) => cautions.extend(
                    problems
                        .iter()
                        .map(|one| format!("an export would stop: {}; {}", one.what, one.hint)),
                ),
                Err(error @ PrivacyError::ForeignRows { .. }) => {
                    cautions.push(format!("an export would stop: {error}"))
                }
                Err(error) => return Err(error),
            }
            break;
        }
        Ok(cautions)
    }

    fn any_id(&self, input: &mut Input<'_>, column: &str) -> Result<Option<String>, PrivacyError> {
        let mut named = self.schema.columns_named(column);
        named.extend(
            self.tables
                .iter()
                .filter_map(|&table| Some((table, self.tenant_column(table)?)))
                .filter(|_| !column.contains('.')),
        );
        let mut id = None;
        for (table, column) in named {
            if id.is_none() {
                let mut wanted = Vec::new();
                if self.tenants.are_in(table.index) {
                    wanted = OwnerLine::condition(&self.tenants.when, table)?;
                }
                let columns: Vec<usize> = wanted.iter().map(|one| one.0).chain([column]).collect();
                input.rows(table, &columns, |row| {
                    if id.is_none() && has_values(row, &wanted)? {
                        id = row.value(column)?.map(|value| value.text.into_owned());
                    }
                    Ok(())
                })?;
            }
        }
        Ok(id)
    }

    fn select(&self, input: &mut Input<'_>, request: &Request) -> Result<Subset, PrivacyError> {
        let mut subset = Settled::new(input, self.schema, request)?.select(
            input,
            self.schema,
            request,
            Extent::Whole,
        )?;
        Blanks::new(input, self.schema, self.model, request, &mut subset)?;
        Ok(subset)
    }

    /// Avoids a column without a placeholder: lists it if it is a mere flag, or else withholds its table. Returns true if it can.
    fn repair(&mut self, problem: &Problem) -> bool {
        let (Some(at), &[column]) = (problem.origin.table, &problem.origin.columns[..]) else {
            return false;
        };
        let own = &self.schema.tables[at].columns[column];
        let table = self.model.first(&self.schema.tables[at]);
        if self.settled.contains(&table.index) || self.tenants.are_in(table.index) {
            return false;
        }
        let is_flag =
            !own.domain.labels().is_empty() || own.domain.kind == tables::values::TypeKind::Boolean;
        if let Some(listed) = self
            .lines
            .get_mut(&table.index)
            .and_then(|line| line.columns.as_mut())
        {
            let is_new = is_flag && !listed.contains(&own.name);
            listed.extend(is_new.then(|| own.name.clone()));
            return is_new;
        }
        let can_hold = self.is_owned(table.index)
            && self
                .proposal
                .withhold
                .remove(&format!("{}.{}", table.name(), own.name));
        if can_hold {
            self.hold(
                table,
                Owner::Operator,
                &format!("its CHECK allows no placeholder for {}", own.name),
            );
        }
        can_hold
    }

    /// Points to `--tenant-schema` if the row of the tenant names a schema.
    fn own_schema(
        &self,
        input: &mut Input<'_>,
        subset: &Subset,
    ) -> Result<Option<String>, PrivacyError> {
        let schemas = Schemas::new(self.schema, self.model);
        let Some((at, _)) = self
            .tenants
            .key
            .filter(|_| subset.scope.own_schema.is_none() && !schemas.is_empty())
        else {
            return Ok(None);
        };
        let table = &self.schema.tables[at];
        Ok(schemas.columns_with_names(input, table)?.iter().find_map(|found| {
            let (name, _) = found.rows.iter().find(|(_, row)| subset.owns_alone(table, **row))?;
            Some(format!("{} gives the tenant the schema {name}: pass `--tenant-schema {name}` for its tables", table.label(found.column.1)))
        }))
    }

    /// Says what would return if the tenant were deleted and put back, and what would not.
    fn describe_put_back(&self, subset: &Subset) -> Vec<String> {
        let sizes = Vec::from_iter(
            self.schema
                .user_tables()
                .map(|table| subset.count_own(table))
                .filter(|rows| *rows > 0),
        );
        let tenant = crate::tenant::scope(
            subset.scope.tenant.as_ref(),
            subset.scope.own_schema.as_deref(),
        );
        let mut lines = vec![format!(
            "A put-back of the deleted {tenant} would insert {} rows into {} tables.",
            sizes.iter().sum::<u64>(),
            sizes.len()
        )];
        let name = |at: usize| self.schema.tables[at].name();
        let returns = |at: usize, label: u64| {
            self.is_owned(at) && subset.has_owners(at) && label != NULL && label != SEVERAL
        };
        let mut dependent = BTreeSet::new();
        let mut needed = BTreeSet::new();
        for edge in &self.edges.all {
            let ends =
                BTreeSet::from_iter(self.labels.along(edge).map(|(child, parent)| {
                    (returns(edge.child, child), returns(edge.parent, parent))
                }));
            dependent.extend(ends.contains(&(false, true)).then(|| self.label(edge)));
            needed.extend(
                (ends.contains(&(true, false)) && !subset.is_shared(edge.parent))
                    .then(|| name(edge.parent).to_owned()),
            );
        }
        let unclear = self
            .proposal
            .unclear
            .iter()
            .map(|(label, _)| label.clone())
            .collect();
        for (what, names) in [
            (
                "It needs rows that are not the tenant's, and does not bring them back",
                needed,
            ),
            (
                "It does not restore the rows of others that refer to the tenant",
                dependent,
            ),
            ("`--new-ids` stops until [links] decides on", unclear),
        ] {
            lines.extend(
                (!names.is_empty())
                    .then(|| format!("{what}: {}.", Vec::from_iter(names).join(", "))),
            );
        }
        lines
    }
}
