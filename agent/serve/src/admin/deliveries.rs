//! Invites tenants, and ends their deliveries.

use std::{
    thread,
    time::{Duration, Instant},
};

use delivery::{Ticket, account::Departure};
use operations::{Error, ErrorCode, Session, input::TimeLimit, run};

use super::Location;
pub use crate::deliveries::{leaving::Terms, tickets::NewTicket};
use crate::{
    Service, Time,
    deliveries::{LeavingStatus, bucket, leaving, node, rows},
    hosting::{self, Keys},
    tenants::{Tenant, TenantSettings},
};

/// Default time to wait for the receipt of a last delivery.
const RECEIPT_TIMEOUT: TimeLimit = TimeLimit(Duration::from_secs(600));
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Returns a ticket for a tenant, and adds the tenant if it is new.
pub fn invite(
    session: &Session,
    location: &Location,
    name: &str,
    request: &NewTicket,
) -> Result<Ticket, Error> {
    location.create_home_for_tenants(session)?;
    let service = location.open(session)?;
    let invitation = request.check(&service)?;
    if service.tenants.peek(name)?.is_none() {
        let id = request.id.as_deref().ok_or_else(|| {
            Error::usage(format!(
                "there is no tenant {name:?}, and a new one needs an id"
            ))
            .with_code(ErrorCode::NoSuchTenant)
            .with_hint("pass the value that names the tenant in the database, as in `--id 42`")
        })?;
        let settings = TenantSettings::default();
        hosting::add_tenant(&service, None, name, Some(id), Keys::Later, settings)?;
        session.note(format!("added the tenant {name}"));
    }
    let ticket = invitation.issue(&service, None, &*service.tenants.find(name)?)?;
    rows::bind_or_warn(session, &service, name)?;
    let addresses = Vec::from_iter(ticket.addresses.iter().map(ToString::to_string));
    session.note(format!(
        "The ticket works once, until {}. Send it over a private channel; the tenant runs `souverain subscribe - < TICKET`.",
        Time::from_ms(ticket.expires_ms)
    ));
    if addresses.iter().all(|address| node::is_loopback(address)) {
        session.note("It works only on this machine. For others, pass `--address`, or start the server with `--announce`.");
    }
    Ok(ticket)
}

/// Returns the plans that [`leave`] would run.
pub fn last_plans(service: &Service, name: &str, terms: &Terms) -> Result<Vec<String>, Error> {
    Ok(leaving::last_plans(
        service,
        &*service.tenants.find(name)?,
        terms,
    )?)
}

/// Makes the last deliveries to a tenant, waits for their receipts, and signs the statement. Continues an earlier call.
pub fn leave(
    session: &Session,
    service: &Service,
    name: &str,
    terms: &Terms,
    wait: Option<TimeLimit>,
) -> Result<LeavingStatus, Error> {
    let tenant = service.tenants.find(name)?;
    for plan in leaving::begin(service, None, &tenant, terms)? {
        session.note(format!("making the last delivery of the plan {plan}"));
        let mut options = run::Options::default();
        (options.name, options.only) = (plan, vec![tenant.name.clone()]);
        options.tenants = service.tenants_directory().map(ToOwned::to_owned);
        let ran = run::run(session, &options, &mut |_| Ok(()));
        if leaving::is_gone(&tenant)? && !tenant.account.selections.is_empty() {
            break;
        }
        ran?;
    }
    if tenant.row_change()?.is_some() {
        session.note(format!(
            "{name} has lost its row, and leaves with the newest delivery that exists"
        ));
    }
    let limit = wait.unwrap_or(RECEIPT_TIMEOUT);
    wait_for_statement(session, service, &tenant, terms, limit)?;
    bucket::send_log(service.session(), &tenant)?;
    let left = service.tenants.find(name)?.leaving();
    left.ok_or_else(|| {
        Error::failed("cannot read the statement").with_hint("run this command again")
    })
}

fn wait_for_statement(
    session: &Session,
    service: &Service,
    tenant: &Tenant,
    terms: &Terms,
    limit: TimeLimit,
) -> Result<(), Error> {
    let (began, mut is_announced) = (Instant::now(), false);
    let unconfirmed = |what: String, first: &str| {
        Error::failed(what).with_hint(format!(
            "{first}; then run this command again. `--without-receipt` signs that the delivery is unconfirmed"
        ))
    };
    loop {
        match leaving::finish(service, None, tenant, terms.without_receipt)? {
            Departure::Left(_) => return Ok(()),
            Departure::NeedsDelivery(_) => {
                return Err(Error::failed("a plan has not made its last delivery")
                    .with_hint("`souverain status` shows the plans; then run this command again"));
            }
            Departure::NeedsReceipt(_) if !tenant.account.has_node() => {
                return Err(unconfirmed(
                    "the last delivery is made, but the tenant has no node that could confirm it"
                        .to_owned(),
                    &format!(
                        "let it save and confirm the delivery in the portal, or subscribe with a ticket from `souverain tenant invite {}`",
                        tenant.name
                    ),
                ));
            }
            Departure::NeedsReceipt(_) if began.elapsed() >= limit.0 => {
                return Err(unconfirmed(
                    format!("the last delivery is made, but no receipt came within {limit}"),
                    "keep `souverain serve` running, and let the tenant run `souverain sync`",
                ));
            }
            Departure::NeedsReceipt(_) => {}
        }
        if !std::mem::replace(&mut is_announced, true) {
            session.note(format!(
                "waiting up to {limit} for the receipt of {}",
                tenant.name
            ));
        }
        session.stop_if_interrupted()?;
        thread::sleep(POLL_INTERVAL);
    }
}
