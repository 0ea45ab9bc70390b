//! Issues tickets.

use std::time::Duration;

use delivery::{Address, Ticket, format::ticket::ADDRESSES_MAX};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{duration, node, rows, set_id, with_account};
use crate::{
    Service,
    error::{Refusal, Result},
    tenants::Tenant,
};

const DEFAULT_LIFETIME: &str = "7d";

/// Request for a ticket.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema, clap::Args)]
#[serde(deny_unknown_fields)]
pub struct NewTicket {
    /// Value that names the tenant in the database, unless the tenant has one
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    pub id: Option<String>,
    /// Time for which the ticket works, such as 12h [default: 7d]
    #[arg(long, value_name = "TIME")]
    pub expires_in: Option<String>,
    /// Address at which the tenant reaches the server; can be repeated [default: `announce`, or those of the last server]
    #[arg(long = "address", value_name = "MULTIADDR|URL")]
    #[serde(default)]
    pub addresses: Vec<String>,
}

/// Valid request, which has changed nothing yet.
pub(crate) struct Invitation<'a> {
    id: Option<&'a str>,
    addresses: Vec<Address>,
    lifetime: Duration,
}

impl NewTicket {
    pub(crate) fn check(&self, service: &Service) -> Result<Invitation<'_>> {
        let lifetime = self.expires_in.as_deref().unwrap_or(DEFAULT_LIFETIME);
        let (lifetime, last) = (duration(lifetime, "lifetime")?, service.last_start()?);
        let lists = [&self.addresses, &service.config.announce, &last.addresses];
        let texts = lists.into_iter().find(|list| !list.is_empty());
        let texts = texts.ok_or_else(|| {
            Refusal::Conflict.with(
                "the ticket needs an address of the server, and no server has run yet",
                "start `souverain serve --tenants DIR --p2p MULTIADDR` first, or pass `--address`",
            )
        })?;
        if texts.len() > ADDRESSES_MAX {
            return Err(Refusal::Invalid.with(
                format!("a ticket can have at most {ADDRESSES_MAX} addresses"),
                "use a name instead of many IP addresses",
            ));
        }
        let addresses = texts.iter().map(|text| node::address(service, text));
        Ok(Invitation {
            id: self.id.as_deref(),
            addresses: addresses.collect::<Result<_>>()?,
            lifetime,
        })
    }
}

impl Invitation<'_> {
    /// Issues a ticket for the tenant of a session of the portal.
    pub(crate) fn issue_in_portal(
        self,
        service: &Service,
        session: &str,
        tenant: &Tenant,
    ) -> Result<Ticket> {
        let name = tenant.name.parse().expect("only names are tenants");
        with_account(service, Some(session), tenant, |account| {
            account.issue_ticket_in_portal(name, self.addresses, self.lifetime)
        })
    }

    pub(crate) fn issue(
        self,
        service: &Service,
        token: Option<&str>,
        tenant: &Tenant,
    ) -> Result<Ticket> {
        match (self.id, &tenant.account.id) {
            (None, _) => tenant.require_id()?,
            (Some(id), None) => {
                set_id(service, token, tenant, id)?;
                rows::bind(service, Some(&tenant.name));
            }
            (Some(id), Some(own)) if delivery::homes::is_same_id(id, own) => {}
            // A typing error must not give the tenant the rows of another one.
            (Some(_), Some(own)) => {
                return Err(Refusal::Conflict.with(
                    format!("the tenant has another id: {own}"),
                    format!(
                        "leave the id out; before the first delivery, `souverain tenant set {} --id VALUE` changes it",
                        tenant.name
                    ),
                ));
            }
        }
        let name = tenant.name.parse().expect("only names are tenants");
        with_account(service, token, tenant, |account| {
            account.issue_ticket(name, self.addresses, self.lifetime)
        })
    }
}
