//! Keeps a put-back from overwriting the customer who has got the id of its tenant.
//!
//! The row of the tenant in the snapshot is compared with the live one. If that proves nothing, the records of the hosted
//! tenants decide, and at last its name and its other rows.

use std::collections::BTreeMap;

use connectors::database;
use delivery::homes::is_same_id;
use owners::{
    PrivacyError,
    map::Map,
    tenant::{
        Census, CensusRequest, EachTenant, RowMark, RowState,
        put_back::{Plan, Wanted},
    },
};
use persons::TenantName;
use tables::database::{Database, Intent};

use super::{
    Run,
    id_holders::{self, IdHolder},
    snapshot::Provenance,
};
use crate::{Error, Session, export::binding};

/// Hosted tenant that has or had an id of the tenant in the snapshot.
struct Claim<'a> {
    holder: &'a IdHolder,
    id: &'a str,
    database: &'a str,
    mark: &'a RowMark,
}

/// Question that only the comparison of all rows can settle.
pub(super) enum Doubt {
    /// The row of the tenant has another name, and no better sign of its identity.
    Renamed { has_several_new_names: bool },
    /// The live table of tenants cannot be read. If it has changed, the comparison fails with a better message.
    Unread(Error),
}

impl Doubt {
    pub(super) fn settle(&self, session: &Session, plan: &Plan<'_>) -> Result<(), Error> {
        match self {
            Self::Unread(error) => Err(refusal(&format!("cannot be checked: {error}"))),
            Self::Renamed {
                has_several_new_names,
            } if plan.overlap().shows_successor(*has_several_new_names) => {
                Err(refusal(binding::SUCCESSOR_SIGNS))
            }
            Self::Renamed { .. } => session.caution(
                "put-back",
                "the tenant has another name or address than in the snapshot, and gets its former one back; if it is another customer, undo the import",
            ),
        }
    }
}

impl Run<'_> {
    /// Fails if the id of the tenant leads to the row of another customer, or can.
    pub(super) fn refuse_successor(
        &self,
        wanted: &Wanted,
        stored: &mut dyn Database,
        provenance: &Provenance,
    ) -> Result<Option<Doubt>, Error> {
        let request = self.request()?;
        let Some(name) = binding::tenant_of(&request) else {
            return Ok(None);
        };
        let id = name.value();
        let time_ms = provenance.time_ms;
        let column = match &name {
            TenantName::Key { column, .. } => column.as_str(),
            TenantName::Schema(_) => "schema",
        };
        let holders = id_holders::read(&self.session.home()?, self.options.tenants.as_deref(), id)?;
        let mut claims = claims(&holders, wanted, id)?;
        // A snapshot can lack the table of tenants.
        let old_map = wanted.map();
        let then = self
            .census(stored, &old_map, (column, id), None)
            .unwrap_or_default();
        let (mark, label) = then
            .find(id)
            .map(|row| (row.mark, row.label))
            .unwrap_or_default();
        if claims.is_empty() && mark.column.is_none() {
            return Ok(None);
        }
        // Unlike an export, this needs no right that the put-back does not.
        let mut target = database::open_writer(self.url, Intent::DryRun)?;
        let now = self.census(
            &mut *target,
            &request.map,
            (column, id),
            mark.column.as_deref(),
        );
        let now = match now {
            Ok(now) => now,
            Err(error) => return Ok(Some(Doubt::Unread(error.into()))),
        };
        // A later migration can have added the time of creation.
        let is_younger = then.blind_spot().is_some()
            && now
                .find(id)
                .is_some_and(|row| now.is_late(&row.mark, time_ms));
        match now.compare(id, &mark) {
            RowState::Vanished => return Ok(None),
            RowState::Same if !is_younger && !now.seems_new(id, &mark, time_ms) => {}
            _ => return Err(refusal("now belongs to another row")),
        }
        if mark.has_facts()
            && !mark.is_undated()
            && then.blind_spot().or(now.blind_spot()).is_none()
        {
            return Ok(None);
        }
        let has_label = label.is_some() && now.find(id).is_some_and(|row| row.label == label);
        let database = binding::database_name(&target.description().identity);
        claims.retain(|claim| claim.database == database);
        for claim in claims
            .iter()
            .filter(|claim| provenance.can_be_of(&claim.holder.home))
        {
            let known = claim.mark.column.as_deref();
            let key = (
                known.filter(|_| column != "schema").unwrap_or(column),
                claim.id,
            );
            let is_other = |census: Census| {
                binding::is_replaced(&census, claim.id, claim.mark, &claim.holder.binding)
            };
            // A migration can have renamed the column to which the tenant was bound.
            if claim.mark.has_facts() {
                if self
                    .census(stored, &old_map, key, known)
                    .is_ok_and(is_other)
                {
                    continue;
                }
                if self
                    .census(&mut *target, &request.map, key, known)
                    .is_ok_and(is_other)
                {
                    return Err(refusal("now belongs to another row"));
                }
            }
            if claim.has_ended_after(time_ms, &claims, has_label) {
                return Err(refusal(
                    "was given up since, and probably belongs to another row",
                ));
            }
        }
        let renamed = now.find(id).filter(|row| row.mark.is_renamed(&mark));
        Ok(renamed.map(|row| Doubt::Renamed {
            has_several_new_names: row.mark.has_several_new_names(&mark),
        }))
    }

    fn census(
        &self,
        database: &mut dyn Database,
        map: &Map,
        (column, id): (&str, &str),
        known_column: Option<&str>,
    ) -> Result<Census, PrivacyError> {
        let Ok(each) = column.parse::<EachTenant>() else {
            return Ok(Census::default());
        };
        let ids = [id.to_owned()];
        let request = CensusRequest {
            each: &each,
            map,
            ids: &ids,
            known_column,
        };
        Census::read(database, request, &self.session.progress)
    }
}

impl Claim<'_> {
    /// Returns true if the tenant can have had the id at `time_ms`, and has lost it. `has_label` says that the row has kept its name.
    fn has_ended_after(&self, time_ms: u64, all: &[Self], has_label: bool) -> bool {
        let holder = self.holder;
        // A tenant that has changed its id was bound before it got this one.
        let others = all.iter().map(|other| &other.holder.binding);
        let next_ms = others
            .filter(|other| other.former_ids.is_empty() && other.since_ms > holder.binding.since_ms)
            .filter_map(|other| other.since_ms)
            .min();
        let has_ended = if self.id == holder.id {
            holder.binding.loss.is_some() || (holder.is_gone && (next_ms.is_some() || !has_label))
        } else {
            // With facts, it can have followed its row to a new id.
            !self.mark.has_facts()
        };
        has_ended
            && next_ms
                .into_iter()
                .chain(holder.ended_ms)
                .all(|end| time_ms < end)
    }
}

/// Finds each tenant by the column to which it is bound, which need not be that of `--tenant`.
fn claims<'a>(holders: &'a [IdHolder], wanted: &Wanted, id: &str) -> Result<Vec<Claim<'a>>, Error> {
    let rows = holders
        .iter()
        .flat_map(|holder| holder.binding.rows.values());
    let mut ids =
        BTreeMap::from_iter(rows.map(|row| (row.mark.column.as_deref(), Vec::<String>::new())));
    for (column, values) in &mut ids {
        if let Some(column) = column {
            *values = wanted.own_values(column)?;
        }
        if values.is_empty() {
            values.push(id.to_owned());
        }
    }
    let mut claims = Vec::new();
    for holder in holders {
        for row in holder.binding.rows.values() {
            let values = &ids[&row.mark.column.as_deref()];
            let mut own = std::iter::once(&holder.id).chain(&holder.binding.former_ids);
            if let Some(id) = own.find(|own| values.iter().any(|value| is_same_id(own, value))) {
                claims.push(Claim {
                    holder,
                    id,
                    database: &row.database,
                    mark: &row.mark,
                });
            }
        }
    }
    Ok(claims)
}

fn refusal(what: &str) -> Error {
    Error::failed(format!("cannot put the snapshot back: the id of its tenant {what}")).with_hint(
        "the database is unchanged; `--new-ids` adds the tenant beside the other one; if the row is certainly its own, pass `--accept-row`",
    )
}
