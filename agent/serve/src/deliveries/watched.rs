//! Incidents about the logs of rounds that the home follows as an auditor or a witness.

use std::path::Path;

use delivery::rounds::audit::watch::{self, Health};

use crate::{
    Failure, ServeError,
    alerts::{Finding, Key, Kind},
};

pub(crate) fn findings(home: &Path) -> Vec<Finding> {
    let finding = |failure| Finding::new(Kind::DeliveryMissed, None, failure);
    let check = |health: Health| {
        Some(Finding {
            key: Some(Key::Subscription(health.origin)),
            ..finding(Failure::new(health.problem?, health.hint))
        })
    };
    match watch::health(home) {
        // A fork has its own incident.
        Ok(all) => all
            .into_iter()
            .filter(|one| !one.is_forked)
            .filter_map(check)
            .collect(),
        Err(error) => vec![finding(ServeError::from(error).failure())],
    }
}
