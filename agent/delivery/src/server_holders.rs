//! Finds the holders of a server, and asks them outside a run.

use std::{
    env,
    path::Path,
    sync::{atomic::Ordering, mpsc},
    thread,
    time::Duration,
};

use holders::copies::{Caller, Environment, Settings};
use snapshot::{home::Home, name::Name, progress::Progress};
use toml_edit::{Item, Value};

use crate::homes;

/// Returns the holders that a plan with `each-tenant` names, and if there is such a plan, those that get every export.
/// Invalid plans and holders have their own errors.
pub(crate) fn list(server: &Path) -> Vec<Settings> {
    let named = named(server);
    let is_wanted = |one: &Settings| {
        named
            .iter()
            .any(|names| one.options.gets_every_export || names.contains(&one.name))
    };
    let names = Settings::names(server).unwrap_or_default();
    names
        .iter()
        .filter_map(|name| Settings::find(server, name).ok())
        .filter(is_wanted)
        .collect()
}

/// Returns the names of the holders for each plan with `each-tenant`.
pub(crate) fn named(server: &Path) -> Vec<Vec<Name>> {
    let plans = homes::settings(&server.join("plans.toml")).unwrap_or_default();
    plans
        .iter()
        .filter_map(|(_, plan)| holders_of_plan(plan))
        .collect()
}

/// Returns the holders that a table of `plans.toml` names, or `None` if that plan does not deliver.
#[must_use]
pub fn holders_of_plan(plan: &Item) -> Option<Vec<Name>> {
    let export = plan.get("export")?;
    export.get("each-tenant").or(export.get("each_tenant"))?;
    let values = match plan.get("copy").and_then(|copy| copy.get("to")?.as_value()) {
        Some(Value::Array(values)) => values.iter().collect(),
        value => Vec::from_iter(value),
    };
    Some(
        values
            .iter()
            .filter_map(|value| value.as_str()?.parse().ok())
            .collect(),
    )
}

/// Returns the credentials in the variables of this process.
#[must_use]
pub fn environment() -> Environment {
    Environment::new(env::vars_os().filter_map(|(name, value)| {
        Some((name.into_string().ok()?, value.into_string().ok()?.into()))
    }))
}

/// Calls `ask`, and interrupts its requests after a time.
pub(crate) fn within<T>(limit: Duration, home: &Home, ask: impl FnOnce(Caller<'_>) -> T) -> T {
    let progress = &Progress::default();
    thread::scope(|scope| {
        let (_running, ended) = mpsc::sync_channel::<()>(0);
        scope.spawn(move || {
            let _ = ended.recv_timeout(limit);
            progress.stop.store(true, Ordering::Relaxed);
        });
        ask(Caller {
            home,
            // These requests log nothing.
            session: [0; 16],
            actor: None,
            environment: &environment(),
            progress,
        })
    })
}
