//! Shows a warning once for all tenants that have it.

use std::collections::{BTreeMap, BTreeSet};

use common::{
    Error, Session, Warning,
    text::{Printable, first_few},
};

/// Codes of the warnings about the home or the bucket of a tenant. The operator needs each name.
const OF_PLACES: [&str; 2] = ["tenant-damage", "tenant-holder"];

#[derive(Default)]
pub(super) struct Alike {
    groups: BTreeMap<Wording, Group>,
}

/// A warning without its count, as in `(rows: 3)`, which differs from tenant to tenant.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Wording {
    code: &'static str,
    before: String,
    after: String,
    is_serious: bool,
}

#[derive(Default)]
struct Group {
    tenants: BTreeSet<String>,
    counts: BTreeSet<u64>,
}

impl Alike {
    pub(super) fn add(&mut self, tenant: &str, warning: &Warning) {
        let (before, count, after) = split_at_count(&warning.text);
        let wording = Wording {
            code: warning.code,
            before: before.to_owned(),
            after: after.to_owned(),
            is_serious: warning.is_serious,
        };
        let group = self.groups.entry(wording).or_default();
        group.tenants.insert(Printable(tenant).to_string());
        group.counts.extend(count);
    }

    pub(super) fn report(self, session: &Session) -> Result<(), Error> {
        for (wording, Group { tenants, counts }) in self.groups {
            let code = wording.code;
            let count = match counts.first().zip(counts.last()) {
                None => String::new(),
                Some((min, max)) if min == max => format!(": {min}"),
                Some((min, max)) => format!(": {min} to {max}"),
            };
            let noun = if tenants.len() == 1 {
                "tenant"
            } else {
                "tenants"
            };
            let names = if OF_PLACES.contains(&code) {
                Vec::from_iter(tenants).join(", ")
            } else {
                first_few(tenants.into_iter())
            };
            let text = format!("{noun} {names}: {}{count}{}", wording.before, wording.after);
            if wording.is_serious {
                session.warn(code, text)?;
            } else {
                session.caution(code, text)?;
            }
        }
        Ok(())
    }
}

fn split_at_count(text: &str) -> (&str, Option<u64>, &str) {
    let found = text.match_indices(')').find_map(|(end, _)| {
        let (before, count) = text[..end].rsplit_once(": ")?;
        Some((before, Some(count.parse().ok()?), &text[end..]))
    });
    found.unwrap_or((text, None, ""))
}
