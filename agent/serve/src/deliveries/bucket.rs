//! Lets a tenant name its own bucket, at the endpoints that the operator allows.

use delivery::{
    DeliveryError,
    bucket::{self, Bucket},
};
use holders::copies::{Caller, CopyError, Environment};
use snapshot::{home::Home, location, progress::Progress};

use crate::{
    ServeError, Service,
    config::Config,
    error::{Refusal, Result},
    tenants::Tenant,
};

/// Tests a bucket, and makes it the tenant's. Returns warnings.
pub(crate) fn set(
    service: &Service,
    token: Option<&str>,
    tenant: &Tenant,
    new: &Bucket,
) -> Result<Vec<String>> {
    require_allowed(&service.config, &new.endpoint)?;
    tenant.require_active()?;
    tenant.require_id()?;
    refuse_blocks(&new.address)?;
    let set = with_caller(service.session(), token, tenant, |caller| {
        bucket::set(caller, new)
    });
    set.map_err(|error| match &error {
        // The hints of the command line name options and files, which a tenant does not have.
        ServeError::Delivery(DeliveryError::Copy(CopyError::Storage(_))) => Refusal::Invalid.with(
            error.failure().error,
            "check the name and the region of the bucket, and that the key may list, read, write and delete its objects",
        ),
        ServeError::Delivery(DeliveryError::NotAllowed { what, hint }) => {
            Refusal::Invalid.with(what, hint)
        }
        _ => error,
    })
}

/// Fails for an address that overlaps the blocks of a shared state.
pub(crate) fn refuse_blocks(address: &str) -> Result<()> {
    address
        .parse()
        .map_or(Ok(()), |holder| {
            operations::shared_state::refuse_blocks(&holder)
        })
        .map_err(|error| ServeError::Refused(Refusal::Invalid, error.into()))
}

/// Fails unless tenants may name buckets at this endpoint.
pub(crate) fn require_allowed(config: &Config, endpoint: &str) -> Result<()> {
    let allowed = &config.bucket_endpoints;
    if allowed.iter().any(|one| one == endpoint) {
        return Ok(());
    }
    let hint = match allowed.is_empty() {
        true => "the operator can allow it with `bucket-endpoints` in serve.toml".to_owned(),
        false => format!("use one of these, letter by letter: {}", allowed.join(" ")),
    };
    Err(Refusal::Forbidden.with("the operator does not allow this endpoint", hint))
}

/// Forgets the bucket of a tenant, and its secret. Deletes nothing in the bucket.
pub(crate) fn remove(service: &Service, token: Option<&str>, tenant: &Tenant) -> Result<()> {
    let removed = with_caller(service.session(), token, tenant, bucket::remove)?;
    removed.then_some(()).ok_or_else(missing)
}

/// Writes the newest log of a tenant to its bucket, if it has one.
pub(crate) fn send_log(session: [u8; 16], tenant: &Tenant) -> Result<()> {
    with_caller(session, None, tenant, |caller| {
        delivery::mirror::send_to_bucket(caller, &tenant.name)
    })
}

pub(crate) fn missing() -> ServeError {
    Refusal::NotFound.with(
        "the tenant has no bucket",
        "PUT /api/v1/tenants/NAME/bucket names one",
    )
}

pub(super) fn check_endpoints(config: &Config) -> Result<()> {
    let is_url = |text: &String| {
        reqwest::Url::parse(text).is_ok_and(|url| matches!(url.scheme(), "http" | "https"))
            && !location::has_password(text)
    };
    match config.bucket_endpoints.iter().all(is_url) {
        true => Ok(()),
        false => Err(Refusal::Invalid.with(
            "an endpoint for buckets is not a URL, or has a password",
            "write each of `bucket-endpoints` like https://s3.fr-par.scw.cloud",
        )),
    }
}

fn with_caller<T>(
    session: [u8; 16],
    actor: Option<&str>,
    tenant: &Tenant,
    work: impl FnOnce(Caller<'_>) -> Result<T, DeliveryError>,
) -> Result<T> {
    delivery::state::ask_for_hosted(&tenant.home, session);
    Ok(work(Caller {
        home: &Home::open(&tenant.home)?,
        session,
        actor,
        environment: &Environment::new([]),
        progress: &Progress::default(),
    })?)
}
