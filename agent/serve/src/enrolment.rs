//! Adds all tenants of the database of a plan.

use std::collections::HashSet;

use delivery::{DeliveryError, homes::is_same_id, roster::StopKind};
use operations::{Error, Session, plan};
use serde::Serialize;
use snapshot::name::Name;
use unicode_normalization::{UnicodeNormalization, char::is_combining_mark};
use utoipa::ToSchema;

use crate::{
    Failure, ServeError, Service,
    deliveries::watch,
    error::{Refusal, Result},
    hosting::{self, Keys},
    tenants::{OWN_TENANT, TenantSettings},
};

/// Maximum length of the part of a name that comes from the database. It leaves room for a prefix or a number.
const STEM_LEN_MAX: usize = 48;

/// Tenant of the database that the server did not have.
#[derive(Debug, Serialize, ToSchema)]
pub struct FoundTenant {
    pub name: String,
    /// Value that names the tenant in the database.
    pub id: String,
    /// Reason for which the tenant was not added.
    pub failure: Option<Failure>,
    #[serde(skip)]
    row: plan::DatabaseTenant,
}

/// Comparison of a database with the tenants of the server.
pub(crate) struct Found {
    pub(crate) new: Vec<FoundTenant>,
    /// Number of tenants that both have.
    pub(crate) known: usize,
}

/// Reads the tenants from the database of a plan, and chooses a free name for each new one.
pub(crate) fn find(
    session: &Session,
    service: &Service,
    plan: &str,
    name_by_id: bool,
) -> Result<Found, Error> {
    let plan = plan::find(&service.tenants.own_home, plan)?;
    if !watch::promises(service)?.contains_key(&plan.name) {
        let error = format!(
            "the plan {} does not deliver to the tenants of this server",
            plan.name
        );
        return Err(Error::failed(error).with_hint(
            "the plan needs `--each-tenant COLUMN`, and the server needs `--tenants DIR`",
        ));
    }
    let mut rows = plan.database_tenants(session)?;
    let roster = service.roster()?;
    roster.refresh()?;
    let tenants = roster.tenants()?;
    // The id of a tenant that lost its row, and then left, now belongs to another customer.
    let owners = (tenants.iter()).filter(|one| !one.has_left || one.stop(StopKind::Row).is_none());
    let mut ids: HashSet<_> = owners.filter_map(|one| one.id.as_deref()).collect();
    let count = rows.len();
    // Equal texts first, which leaves few pairs to compare.
    rows.retain(|row| !ids.remove(row.id.as_str()));
    rows.retain(|row| !ids.iter().any(|id| is_same_id(id, &row.id)));

    let mut taken: HashSet<_> = tenants.into_iter().map(|one| one.name).collect();
    let has_file = |name: &str| {
        (service.tenants_directory()).is_some_and(|all| all.join(name).symlink_metadata().is_ok())
    };
    let new = Vec::from_iter(rows.into_iter().map(|row| {
        let label = row.label.as_deref().filter(|_| !name_by_id);
        let name = names(&row.id, label).find(|name| !has_file(name) && taken.insert(name.clone()));
        FoundTenant {
            name: name.expect("the names are endless"),
            id: row.id.clone(),
            failure: None,
            row,
        }
    }));
    let known = count - new.len();
    Ok(Found { new, known })
}

impl FoundTenant {
    /// Creates a home without a key, and binds it to its row. A refusal that concerns only this tenant becomes its `failure`.
    pub(crate) fn add(
        &mut self,
        service: &Service,
        token: Option<&str>,
        settings: &TenantSettings,
    ) -> Result<()> {
        let id = Some(self.id.as_str());
        match hosting::add_tenant(
            service,
            token,
            &self.name,
            id,
            Keys::Later,
            settings.clone(),
        ) {
            Err(
                error @ (ServeError::Refused(Refusal::Conflict, _)
                | ServeError::Delivery(DeliveryError::NotAllowed { .. })),
            ) => {
                self.failure = Some(error.failure());
                Ok(())
            }
            Err(error) => Err(error),
            Ok(()) => self
                .row
                .bind(&service.tenants.own_home, &self.name)
                .map_err(|error| ServeError::Refused(Refusal::Conflict, error.into())),
        }
    }
}

/// Returns valid names for a tenant, the best first.
fn names(id: &str, label: Option<&str>) -> impl Iterator<Item = String> + use<> {
    let by_id = stem(&format!("tenant-{id}"));
    let first = (label.map(stem).filter(|stem| !stem.is_empty())).unwrap_or(by_id);
    let preferred = [first.clone(), format!("{first}-{}", stem(id))];
    let numbered = (2_u64..).map(move |number| format!("{first}.{number}"));
    (preferred.into_iter().chain(numbered))
        .filter(|name| name != OWN_TENANT && !name.ends_with('-') && name.parse::<Name>().is_ok())
}

/// Joins the Latin words and the numbers of a text by `-`, in lower case and without accents.
fn stem(text: &str) -> String {
    let letters: String = text.nfkd().filter(|c| !is_combining_mark(*c)).collect();
    let words = letters.split(|c: char| !c.is_ascii_alphanumeric());
    let mut stem = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
    stem.truncate(STEM_LEN_MAX);
    stem.trim_end_matches('-').to_ascii_lowercase()
}
