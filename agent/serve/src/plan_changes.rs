//! Checks and saves the changes that tokens make to plans. Each change gets its log entry first.

use operations::plan::{self, Schedule};
use protocol::log::entry::Action;
use snapshot::disk::durable_file;

use crate::{
    ServeError, Service,
    config::{FILE_SIZE_MAX, read_text},
    error::{Missing, Refusal, Result, at, not_found},
    plans::{self, Plan, PlanSettings},
    service::event,
    tenants::{
        OWN_TENANT, Tenant,
        access::Resources,
        check_name,
        databases::{Databases, Export},
        lock_file,
    },
    tokens::{Scope, Token},
};

/// Maximum number of plans of a tenant. This also limits the labels of metrics.
pub(crate) const PLANS_MAX: usize = 100;

/// Adds, replaces or removes a plan.
pub(crate) fn set(
    service: &Service,
    caller: &Token,
    tenant: &Tenant,
    name: &str,
    settings: Option<PlanSettings>,
) -> Result<()> {
    // Before the lock, because some schedules take long to check.
    check_request(caller, tenant, settings.as_ref())?;
    let (path, _lock) = (
        tenant.home.join(plans::FILE),
        lock_file(&tenant.home.join("plans.lock"))?,
    );
    let action = match settings {
        Some(_) => Action::PLAN_SET,
        None => Action::PLAN_REMOVE,
    };
    let detail = (name, settings.clone().map(without_commands));
    let text = changed_file(service, caller, tenant, name, settings)?;
    service.record(
        &tenant.home,
        &[event(action, Some(&caller.id), "plan", &detail)],
    )?;
    // The file can be a link into a repository of settings.
    durable_file::replace(
        path.canonicalize().as_ref().unwrap_or(&path),
        text.as_bytes(),
    )
    .map_err(at(&path))
}

/// Fails as [`set`] would, and changes nothing. Returns the settings that the plan would have, with the kept options of the operator.
pub(crate) fn try_out(
    service: &Service,
    caller: &Token,
    tenant: &Tenant,
    name: &str,
    settings: PlanSettings,
) -> Result<PlanSettings> {
    check_request(caller, tenant, Some(&settings))?;
    let text = changed_file(service, caller, tenant, name, Some(settings))?;
    let plan = plans::parse(&text)?.remove(name);
    Ok(plan.expect("it was just added").settings)
}

fn check_request(caller: &Token, tenant: &Tenant, settings: Option<&PlanSettings>) -> Result<()> {
    tenant.require_active()?;
    (settings.into_iter())
        .try_for_each(|new| check_scopes(caller, new).and_then(|()| check_schedule(caller, new)))
}

/// Returns the text of the plans of a tenant after a change that the caller may make.
fn changed_file(
    service: &Service,
    caller: &Token,
    tenant: &Tenant,
    name: &str,
    settings: Option<PlanSettings>,
) -> Result<String> {
    let before = read_text(&tenant.home.join(plans::FILE))?;
    let all = plans::parse(&before)?;
    match all.get(name) {
        None if settings.is_none() => return Err(not_found(Missing::Plan)),
        None if all.len() >= PLANS_MAX => {
            return Err(Refusal::Conflict.with(
                format!("the tenant has {PLANS_MAX} plans"),
                "a plan can have several sources",
            ));
        }
        None => check_name(name)?,
        Some(old) if old.is_restricted => check_scopes(caller, &old.settings)?,
        // Such a plan can select the tenant's rows from a shared database, so even a small change could disclose others.
        Some(_) => caller.require_operator()?,
    }
    let plan = settings
        .map(|settings| authorize(service, caller, tenant, all.get(name), settings))
        .transpose()?;
    let text = plans::edit(&before, name, plan.as_ref(), tenant.has_identity)?;
    if text.len() > FILE_SIZE_MAX {
        return Err(Refusal::Conflict.with(
            "the plans of the tenant are larger than 1 MiB",
            "use fewer patterns",
        ));
    }
    if plan.is_some() {
        let checked = plan::parse(&text).and_then(|all| {
            let mut changed = all.iter().filter(|plan| plan.name == name);
            changed.try_for_each(|plan| plan.check_change(&before))
        });
        checked.map_err(|error| ServeError::Refused(Refusal::Invalid, error.into()))?;
        // The text also has the options that the request has kept.
        let saved = &plans::parse(&text)?[name].settings;
        if tenant.name != OWN_TENANT {
            refuse_deliveries_of_hosted(saved)?;
        } else if service.tenants_directory().is_none() && needs_own_tenants(saved) {
            return Err(Refusal::Invalid.with(
                "the plan cannot deliver to each tenant: the server has no directory of tenants",
                "start it with `souverain serve --tenants DIR`, or set `tenants` in serve.toml",
            ));
        }
    }
    Ok(text)
}

/// Fails if a plan in the home of a hosted tenant would look for tenants of its own in each run.
pub(crate) fn refuse_deliveries_of_hosted(plan: &PlanSettings) -> Result<()> {
    if needs_own_tenants(plan) {
        return Err(Refusal::Invalid.with(
            "the plan of one tenant cannot deliver to each tenant",
            "add the plan to the home of the server, which is the tenant `default` in the console and the API",
        ));
    }
    Ok(())
}

fn needs_own_tenants(plan: &PlanSettings) -> bool {
    plan.delivers() && !plan.export.is_set("tenants")
}

fn authorize(
    service: &Service,
    caller: &Token,
    tenant: &Tenant,
    old: Option<&Plan>,
    mut settings: PlanSettings,
) -> Result<Plan> {
    if settings.sources.is_empty() {
        return Err(Refusal::Invalid.with(
            "the plan has no sources",
            "name a directory or a database in `sources`",
        ));
    }
    let resources = Resources::of_plan(&settings);
    resources.check_syntax()?;
    let access = service.tenants.check_access(tenant, &resources);
    // A restricted run could neither write the file nor reach the holders and databases of a drill.
    let outgrows = settings.adds_car_or_drill(old.map(|old| &old.settings));
    let is_restricted = access.is_ok() && !outgrows && old.is_none_or(|old| old.is_restricted);
    if !caller.is_operator() {
        access?;
        if (settings.car.take().flatten())
            .or(settings.hook_timeout.take().flatten())
            .is_some()
        {
            return Err(Refusal::Forbidden.with(
                "only the operator may use `car` and `hook_timeout`",
                "leave this out, or ask the operator",
            ));
        }
        for (_, options) in settings.stages() {
            options.require_all_for_tenants()?;
            // An empty value would remove a setting of the operator.
            options.retain_common();
        }
    }
    let (new, old) = (
        Export::of_plan(&settings),
        old.map(|old| Export::of_plan(&old.settings)),
    );
    Databases::of(&service.tenants)?.admit(caller.asker(), tenant, &new, old.as_ref())?;
    Ok(Plan {
        settings,
        is_restricted,
    })
}

/// Fails if a plan does more than the caller may.
fn check_scopes(caller: &Token, plan: &PlanSettings) -> Result<()> {
    let needs = [
        (
            Scope::Run,
            plan.schedule.is_some() || plan.every().is_some(),
        ),
        (Scope::Share, plan.agent),
        (Scope::Pin, plan.pin.has_one_for_tenants()),
        // A tag puts snapshots under the rules of the plan with that name.
        (
            Scope::Forget,
            plan.forget.has_one_for_tenants() || plan.export.is_set("tag"),
        ),
    ];
    needs
        .into_iter()
        .filter(|(_, is_needed)| *is_needed)
        .try_for_each(|(scope, _)| caller.require(scope))
}

fn check_schedule(caller: &Token, plan: &PlanSettings) -> Result<()> {
    match &plan.schedule {
        Some(cron)
            if Schedule::new(cron, plan.time_zone.as_deref())?.has_seconds
                && !caller.is_operator() =>
        {
            Err(Refusal::Forbidden.with(
                "only the operator may schedule by the second",
                "write five fields, such as `15 3 * * *`",
            ))
        }
        _ => Ok(()),
    }
}

/// Replaces the operator's commands by their hashes, because the tenant can read its log.
fn without_commands(mut plan: PlanSettings) -> PlanSettings {
    let hash = |command: String| format!("blake3:{}", blake3::hash(command.as_bytes()));
    plan.drill.map_texts("check", hash);
    PlanSettings {
        before: plan.before.map(hash),
        after: plan.after.map(hash),
        ..plan
    }
}
