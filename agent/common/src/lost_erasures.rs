//! Reports the tenants whose erasures a restored server lacks.

use delivery::{lost_erasures::lacks_erasures, roster::Tenant};

pub const HINT: &str = "let the tenant run `souverain subject erasures FILE`, add that file in its hosted home with `souverain subject erasures --add FILE`, and run the plan. Or repeat each erasure since the backup with `souverain subject erase` and `--tenant`. If this alarm stays although all are back, end it with `souverain tenant confirm-restore NAME --erasures-repeated`";
const NAMES_MAX: usize = 10;

/// Returns `None` if no tenant is affected. An error ends no alarm.
pub fn describe<'a>(tenants: impl IntoIterator<Item = &'a Tenant>) -> Option<String> {
    let lacking = tenants
        .into_iter()
        .filter(|one| !one.has_left && lacks_erasures(&one.path).unwrap_or(true));
    let mut names: Vec<&str> = lacking
        .map(|one| one.name.as_str())
        .take(NAMES_MAX + 1)
        .collect();
    if let Some(last) = names.get_mut(NAMES_MAX) {
        *last = "and others";
    }
    (!names.is_empty()).then(|| format!("the restored server lacks erasures of {}, so it passes on no later ones, and nodes that lack them get no delivery", names.join(", ")))
}
