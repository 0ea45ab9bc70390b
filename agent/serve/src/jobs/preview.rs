//! The job `preview`, which describes what a plan would export before it is saved.

use operations::preview::Preview;
use serde_json::{Value, json};

use crate::{
    Service,
    error::Result,
    plan_changes,
    plans::PlanSettings,
    tenants::{Tenant, access::Resources},
    tokens::{Scope, Token},
};

/// Maximum size of the result in bytes. It leaves room for warnings among the results of the job.
const SIZE_MAX: usize = 96 << 10;

/// Fails unless the caller could save and run the plan. Returns the part of the saved plan that decides what it exports.
pub(super) fn admit(
    service: &Service,
    caller: &Token,
    tenant: &Tenant,
    name: &str,
    settings: PlanSettings,
) -> Result<PlanSettings> {
    caller.require(Scope::Run)?;
    let saved = plan_changes::try_out(service, caller, tenant, name, settings)?;
    Ok(PlanSettings {
        sources: saved.sources,
        whole_database: saved.whole_database,
        export: saved.export,
        ..PlanSettings::default()
    })
}

/// Returns true if the plan would have only the rights of its tenant, also if the operator saves it.
pub(super) fn is_restricted(
    service: &Service,
    tenant: &Tenant,
    name: &str,
    resources: &Resources<'_>,
) -> bool {
    tenant.plans.get(name).is_none_or(|old| old.is_restricted)
        && service.tenants.check_access(tenant, resources).is_ok()
}

/// Returns the result of the job. `omitted` counts the items that were cut from the ends of long lists.
#[must_use]
pub fn preview_result(preview: &Preview) -> Value {
    let (mut result, mut omitted) = (json!(preview), 0);
    while result.to_string().len() > SIZE_MAX {
        let members = result.as_object_mut().into_iter().flatten();
        let lists = members.filter_map(|(_, member)| member.as_array_mut());
        let Some(longest) = lists.max_by_key(|list| json!(list).to_string().len()) else {
            break;
        };
        let kept = longest.len() * 3 / 4;
        omitted += longest.drain(kept..).count();
    }
    result["omitted"] = json!(omitted);
    result
}
