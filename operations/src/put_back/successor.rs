//! Keeps a put-back from overwriting the customer who has got the id of a hosted tenant.

use connectors::database::Database;
use delivery::{account::Binding, homes::is_same_id, roster::Roster};
use privacy::{
    subject::TenantName,
    subset::Request,
    tenant::{Census, CensusRequest, EachTenant, RowState},
};

use crate::{Error, Session, export::binding};

/// Tenant that has an id, or had it.
struct Holder {
    binding: Binding,
    /// True if it has lost its row, and still has the id.
    is_stopped: bool,
}

/// Returns true if the id of a hosted tenant leads to another row at `url`, and `stored` is not a state of that row.
pub(super) fn would_be_overwritten(
    session: &Session,
    request: &Request,
    stored: &mut dyn Database,
    url: &str,
) -> Result<bool, Error> {
    let Some(name) = binding::tenant_of(request) else {
        return Ok(false);
    };
    let id = name.value();
    let column = match &name {
        TenantName::Key { column, .. } => column.as_str(),
        TenantName::Schema(_) => "schema",
    };
    let Ok(each) = column.parse::<EachTenant>() else {
        return Ok(false);
    };
    let ids = [id.to_owned()];
    for holder in holders(session, id)? {
        let mut target = connectors::open_database(url.as_ref())?;
        let database = binding::database_name(&target.description().identity);
        let Some(mark) = holder.binding.mark("", &database) else {
            continue;
        };
        let wanted = CensusRequest {
            each: &each,
            map: &request.map,
            ids: &ids,
            known_column: mark.column.as_deref(),
        };
        let is_other = |census: &Census| binding::is_replaced(census, id, mark, &holder.binding);
        let now = Census::read(&mut *target, wanted, &session.progress)?;
        let has_row = now
            .find(id)
            .is_some_and(|row| row.mark.column == mark.column);
        // Without facts, any row that follows a vanished one can be that of a new customer.
        if has_row && (is_other(&now) || (holder.is_stopped && !mark.has_facts())) {
            let then = Census::read(&mut *stored, wanted, &session.progress)?;
            if let Some(row) = then.find(id)
                && (!is_other(&then) || now.compare(id, &row.mark) != RowState::Same)
            {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

fn holders(session: &Session, id: &str) -> Result<Vec<Holder>, Error> {
    let Some(roster) = Roster::current(&session.home()?)? else {
        return Ok(Vec::new());
    };
    let mut found = Vec::new();
    for tenant in roster.tenants()? {
        let has_it = tenant.id.as_deref().is_some_and(|own| is_same_id(own, id));
        let binding = match Binding::of(&tenant) {
            // The damaged home of another tenant must not stop the put-back.
            Err(_) if !has_it => continue,
            read => read?,
        };
        let had_it = binding
            .former_ids
            .iter()
            .map(String::as_str)
            .chain(tenant.released_id())
            .any(|former| is_same_id(former, id));
        if has_it || had_it {
            let is_stopped = has_it && binding.loss.is_some();
            found.push(Holder {
                binding,
                is_stopped,
            });
        }
    }
    Ok(found)
}
