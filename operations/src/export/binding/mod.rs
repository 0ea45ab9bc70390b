//! Binds each hosted tenant to its row, so that it never gets the data of a later customer with the same id.
//!
//! A round stops the tenants whose rows have vanished or are other ones. The operator ends such a stop.

mod round;

use connectors::database::Database;
use delivery::account::{Binding, State};
use privacy::{
    subset::Request,
    tenant::{Census, CensusRequest, EachTenant, RowState},
};

pub(crate) use self::round::Bindings;
use crate::{Error, Session};

/// Fails if a command in a hosted home would select rows by an id that is no longer that of its tenant.
pub(crate) fn admit(
    session: &Session,
    database: &mut dyn Database,
    request: &Request,
) -> Result<(), Error> {
    let (column, id) = match (&request.tenant, &request.tenant_schema) {
        (Some(tenant), _) => (tenant.column.as_str(), &tenant.value),
        (None, Some(name)) => ("schema", name),
        (None, None) => return Ok(()),
    };
    let Some(home) = session.open_home_if_any()? else {
        return Ok(());
    };
    let binding = Binding::of_home(home.path())?;
    let refusal =
        Error::failed("cannot select the rows of this tenant: its id no longer leads to its row");
    if binding.former_ids.contains(id) {
        return Err(refusal.with_hint("select them by its new id, which `souverain tenant list` prints in the home of the server"));
    }
    let refusal = refusal.with_hint("the operator decides: after the next deliveries, `souverain status` in the home of the server says how");
    if binding.loss.is_some() {
        return Err(refusal);
    }
    if let Some(mark) = binding.mark("", &database_name(&database.description().identity))
        && State::read(home.path())?.id.as_ref() == Some(id)
        && let Ok(each) = column.parse::<EachTenant>()
    {
        let wanted = CensusRequest {
            each: &each,
            map: &request.map,
            ids: std::slice::from_ref(id),
            known_column: mark.column.as_deref(),
        };
        if Census::read(database, wanted, &session.progress)?.compare(id, mark)
            == RowState::Replaced
        {
            return Err(refusal);
        }
    }
    Ok(())
}

/// Returns the name under which a binding knows a database.
pub(crate) fn database_name(identity: &[u8]) -> String {
    blake3::hash(identity).to_hex()[..16].to_owned()
}
