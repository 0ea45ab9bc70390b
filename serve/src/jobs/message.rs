//! Turns the request for a job into the options of its use case.

use network::fetch::GatewayUrl;
use serde_json::{Value, json};

use super::{JobRequest, work::Message};
use crate::tenants::Tenant;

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
