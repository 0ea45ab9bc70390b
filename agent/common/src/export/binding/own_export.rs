//! Checks that an export with `--tenant` in a hosted home selects the customer of that home.

use delivery::account::{Binding, State};
use owners::{
    subset::Request,
    tenant::{Census, CensusRequest, EachTenant, Likeness, source_identity},
};
use snapshot::catalog::{self, SourceId};
use tables::database::Database;

use super::{OTHER_CUSTOMERS, column_of, database_name, tenant_of};
use crate::{Error, Session};

/// Fails if the id of the tenant belongs to another customer in a new database, or can.
pub fn admit_database(
    session: &Session,
    database: &mut dyn Database,
    request: &Request,
) -> Result<(), Error> {
    let (Some(name), Some(home)) = (tenant_of(request), session.open_home_if_any()?) else {
        return Ok(());
    };
    let id = name.value();
    let own = database_name(&database.description().identity);
    let mut rows = Binding::of_home(home.path())?.rows;
    let is_known = rows.values().any(|row| row.database == own);
    rows.retain(|_, row| row.mark.column.is_some());
    if rows.is_empty() || session.reporter.would_accept(OTHER_CUSTOMERS, "") {
        return Ok(());
    }
    if State::read(home.path())?.id.as_deref() != Some(id) {
        // The operator can select by another column, or add the rows of a merged customer.
        let text = format!(
            "{id:?} is not the id of this tenant, so its rows can be those of another customer; if it is right, add {OTHER_CUSTOMERS} to `accept-warnings` of the plan"
        );
        return session.caution("other-customers", text);
    }
    if is_known {
        return Ok(());
    }
    let Ok(each) = column_of(&name).parse::<EachTenant>() else {
        return Ok(());
    };
    let wanted = CensusRequest {
        each: &each,
        map: &request.map,
        ids: &[id.to_owned()],
        known_column: None,
    };
    let census = Census::read(database, wanted, &session.progress)?;
    let hint = format!(
        "check the address of the database; if it is right, use a plan that has {OTHER_CUSTOMERS} in `accept-warnings`"
    );
    let doubt = match census.likeness(id, rows.values().map(|row| &row.mark)) {
        Some(Likeness::Stranger) => "belongs to a row with another name than the server knows",
        Some(Likeness::Unknown | Likeness::Unclear) => {
            "can belong to a row with another name, because nothing shows the same customer"
        }
        Some(Likeness::Alike | Likeness::Proven) | None => return Ok(()),
    };
    let text = format!("in this database, the id {id:?} {doubt}");

    // As in a round, new names at an old address can be those of the same customer.
    if has_exported(session, database, request)? {
        return session.caution("other-customers", format!("{text}; {hint}"));
    }
    Err(Error::failed(format!("cannot select the rows of this tenant: {text}")).with_hint(hint))
}

/// Warns if a plan selects the rows of a hosted tenant that is bound to no row.
pub fn warn_if_unbound(session: &Session, plan: &str) -> Result<(), Error> {
    let home = session.home()?;
    if State::read(&home)?.id.is_none() || !Binding::of_home(&home)?.rows.is_empty() {
        return Ok(());
    }
    let text = format!(
        "the plan {plan} cannot see the reuse of an id, or a database of other customers: no plan of the server with `--each-tenant` has bound this tenant to its row"
    );
    session.caution("reuse-unseen", text)
}

/// Returns true if this home has exported the same tenant from the same address before.
fn has_exported(
    session: &Session,
    database: &dyn Database,
    request: &Request,
) -> Result<bool, Error> {
    let source = SourceId::new(&source_identity(database.description(), request));
    let store = session.open_store_to_read("look up a source")?;
    Ok(catalog::source_identity(&store, &source)?.is_some())
}
