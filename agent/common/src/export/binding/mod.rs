//! Binds each hosted tenant to its row, so that it never gets the data of a later customer with the same id.
//!
//! A round stops the tenants whose rows have vanished or are other ones. The operator ends such a stop.

mod bound;
mod doubts;
mod own_export;
mod round;
mod successor;

use std::{collections::BTreeMap, path::Path};

use delivery::account::{Binding, State, tenure};
use owners::{
    map::Map,
    subset::Request,
    tenant::{Census, CensusRequest, EachTenant, RowMark, RowState},
};
use persons::TenantName;
use tables::database::Database;

pub use self::{
    bound::{Bound, Predecessors},
    doubts::{Doubts, OTHER_CUSTOMERS, doubtful},
    own_export::{admit_database, warn_if_unbound},
    round::Bindings,
    successor::{SUCCESSOR_SIGNS, SampleMode, Succession, admit_rows, forget_sample},
};
use crate::{Error, Session};

const UNDECIDED_HINT: &str = "the operator decides: after the next deliveries, `souverain status` in the home of the server says how";

/// Fails if a command in a hosted home would select rows by an id that is no longer that of its tenant.
pub(crate) fn admit(
    session: &Session,
    database: &mut dyn Database,
    request: &Request,
) -> Result<(), Error> {
    let Some(name) = tenant_of(request) else {
        return Ok(());
    };
    let id = name.value();
    let Some(home) = session.open_home_if_any()? else {
        return Ok(());
    };
    let binding = Binding::of_home(home.path())?;
    let refusal =
        Error::failed("cannot select the rows of this tenant: its id no longer leads to its row");
    if binding.former_ids.iter().any(|former| former == id) {
        return Err(refusal.with_hint("select them by its new id, which `souverain tenant list` prints in the home of the server"));
    }
    let refusal = refusal.with_hint(UNDECIDED_HINT);
    if binding.loss.is_some() {
        return Err(refusal);
    }
    if !binding.rows.is_empty()
        && State::read(home.path())?.id.as_deref() == Some(id)
        && !replaced(session, database, &request.map, &[(&name, &binding)])?.is_empty()
    {
        return Err(refusal);
    }
    if binding.rows.is_empty()
        && State::read(home.path())?
            .selections
            .iter()
            .any(|one| one.tenant == name)
        && !replaced_unbound(session, database, &request.map, &[(&name, home.path())])?.is_empty()
    {
        return Err(refusal);
    }
    Ok(())
}

pub(crate) fn tenant_of(request: &Request) -> Option<TenantName> {
    let schema = request.tenant_schema.clone().map(TenantName::Schema);
    request.tenant.clone().map(TenantName::from).or(schema)
}

/// Returns the positions of the tenants whose names lead to other rows now, even if no round has seen that yet.
pub fn replaced(
    session: &Session,
    database: &mut dyn Database,
    map: &Map,
    tenants: &[(&TenantName, &Binding)],
) -> Result<Vec<usize>, Error> {
    let own = database_name(&database.description().identity);
    let mut by_column = BTreeMap::<_, Vec<_>>::new();
    for (position, (name, binding)) in tenants.iter().enumerate() {
        if let Some(mark) = binding.mark("", &own).filter(|mark| mark.column.is_some()) {
            by_column
                .entry(column_of(name))
                .or_default()
                .push((position, name.value(), mark));
        }
    }
    let mut positions = Vec::new();
    for (column, mut bound) in by_column {
        let Ok(each) = column.parse::<EachTenant>() else {
            continue;
        };
        let ids = Vec::from_iter(bound.iter().map(|(_, id, _)| (*id).to_owned()));
        let wanted = CensusRequest {
            each: &each,
            map,
            ids: &ids,
            known_column: bound[0].2.column.as_deref(),
        };
        let census = Census::read(database, wanted, &session.progress)?;
        bound.retain(|(position, id, mark)| is_replaced(&census, id, mark, tenants[*position].1));
        positions.extend(bound.iter().map(|(position, ..)| *position));
    }
    Ok(positions)
}

/// Does the same as [`replaced`] for the homes of tenants to which an earlier version has delivered without a binding.
pub fn replaced_unbound(
    session: &Session,
    database: &mut dyn Database,
    map: &Map,
    tenants: &[(&TenantName, &Path)],
) -> Result<Vec<usize>, Error> {
    let mut by_column = BTreeMap::<&str, Vec<usize>>::new();
    for (position, (name, _)) in tenants.iter().enumerate() {
        by_column.entry(column_of(name)).or_default().push(position);
    }
    let mut late = Vec::new();
    for (column, positions) in by_column {
        let Ok(each) = column.parse::<EachTenant>() else {
            continue;
        };
        let ids = Vec::from_iter(positions.iter().map(|&at| tenants[at].0.value().to_owned()));
        let wanted = CensusRequest {
            each: &each,
            map,
            ids: &ids,
            known_column: None,
        };
        let census = Census::read(database, wanted, &session.progress)?;
        for position in positions {
            let (name, home) = tenants[position];
            if let Some(row) = census.find(name.value()).filter(|row| row.mark.has_time())
                && let Ok(Some(first_ms)) = tenure::first_delivery_ms(home, None)
                && census.is_late(&row.mark, first_ms)
            {
                late.push(position);
            }
        }
    }
    Ok(late)
}

/// Returns true if an id now leads to a different row than `mark`, which must belong to `binding`.
pub(crate) fn is_replaced(census: &Census, id: &str, mark: &RowMark, binding: &Binding) -> bool {
    census.compare(id, mark) == RowState::Replaced
        || binding
            .since_ms
            .is_some_and(|since_ms| census.seems_new(id, mark, since_ms))
}

/// Returns the name under which a binding knows a database.
pub fn database_name(identity: &[u8]) -> String {
    blake3::hash(identity).to_hex()[..16].to_owned()
}

fn column_of(name: &TenantName) -> &str {
    match name {
        TenantName::Key { column, .. } => column.as_str(),
        TenantName::Schema(_) => "schema",
    }
}
