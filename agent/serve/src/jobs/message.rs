//! Turns the request for a job into the options of its use case.

use network::fetch::GatewayUrl;
use operations::verify::TenantChoice;
use serde_json::{Value, json};

use super::{Job, JobRequest, work::Message};
use crate::{
    Service,
    error::Result,
    tenants::{OWN_TENANT, Tenant},
};

impl Job {
    /// Returns the message that starts the job. `sees_all` is false if its token is limited to one tenant.
    pub(crate) fn message(
        &self,
        service: &Service,
        tenant: &Tenant,
        is_operator: bool,
        sees_all: bool,
    ) -> Result<Message> {
        let mut message = self.request.message(tenant, is_operator);
        if sees_all
            && tenant.name == OWN_TENANT
            && matches!(self.request, JobRequest::Verify { .. })
        {
            message.hosted = Some(match self.token {
                Some(_) => TenantChoice::All,
                // The schedule of the server leaves out the tenants that have their own.
                None => {
                    let mut all = service.tenants.all()?;
                    all.retain(|one| {
                        one.settings.maintenance.verify.is_some() && !one.settings.suspended
                    });
                    TenantChoice::Except(all.iter().map(|one| one.name.clone()).collect())
                }
            });
        }
        Ok(message)
    }
}

impl JobRequest {
    /// Returns the options that the use case gets: those of the request, and those that the server chooses.
    pub(crate) fn message(&self, tenant: &Tenant, is_operator: bool) -> Message {
        let mut message: Message = serde_json::from_value(json!(self)).expect("it has a command");
        let settings = &mut message.settings;
        // Only the server uses this.
        settings.remove("whole_database");
        for group in ["options", "rules"] {
            if let Some(Value::Object(members)) = settings.remove(group) {
                settings.extend(members);
            }
        }
        let mut operand = |name| settings.remove(name).unwrap_or_default();
        let chosen = match self {
            Self::Verify { snapshot, .. } => {
                json!({ "input": operand("snapshot"), "all": snapshot.is_none(), "keyless": !tenant.has_identity })
            }
            Self::Run { .. } => json!({ "name": operand("plan") }),
            Self::Forget { .. } => json!({ "snapshots": operand("snapshot") }),
            Self::Anonymize { rules, .. } => {
                let rules = format!("{}/rules/{rules}.toml", tenant.home.display());
                json!({ "input": operand("source"), "rules": rules })
            }
            Self::Preview { settings: plan, .. } => {
                settings.clear();
                let mut options = json!(plan.export);
                (options["sources"], options["dry_run"]) = (json!(plan.sources), json!(true));
                options
            }
            Self::Pull { .. } => pull_limits(tenant, is_operator),
            _ => return message,
        };
        settings.extend(chosen.as_object().cloned().into_iter().flatten());
        message
    }
}

fn pull_limits(tenant: &Tenant, is_operator: bool) -> Value {
    // The gateways of a tenant's job are among these, so the list is empty only if it has none.
    let urls = tenant.settings.urls.iter().filter(|_| !is_operator);
    let gateways: Vec<_> = urls
        .filter(|url| url.parse::<GatewayUrl>().is_ok())
        .collect();
    // An agent has its own limit.
    let rate = tenant.settings.quota.bandwidth;
    let rate = rate.filter(|_| network::control::Client::connect(&tenant.home).is_none());
    json!({ "redirect_within": gateways, "limit_download": rate })
}
