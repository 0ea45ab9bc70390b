//! Authenticated client of a request.

use std::sync::Arc;

use axum::{Json, extract::FromRequestParts, http::request::Parts};
use store::backing::{self, Access, Lease, Wait};

use super::limits::Slots;
use crate::{
    ServeError, Service,
    error::{Missing, Result, not_found},
    tenants::{OWN_TENANT, Tenant},
    tokens::{self, Scope, Token},
};

#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) service: Arc<Service>,
    pub(crate) slots: Arc<Slots>,
    pub(crate) token: Token,
    /// UUID for whatever the request creates. Requests with the same `Idempotency-Key` have the same one.
    pub(crate) request_id: String,
    /// True if a server was killed during an earlier request with this id.
    pub(crate) is_repeated: bool,
}

/// Keeps other requests for the same thing out, on all servers. Dropping it can block.
pub(crate) struct Turn {
    _lease: Lease,
    _slot: Arc<()>,
}

impl Caller {
    /// Returns `None` while another request has the turn of this name.
    pub(crate) fn take_turn(&self, name: String) -> Result<Option<Turn>> {
        let path = self
            .service
            .path(&format!("turn-{}.lock", blake3::hash(name.as_bytes())));
        let Some(slot) = self.slots.take(name, 1) else {
            return Ok(None);
        };
        let lease = backing::lease(&path, Access::Exclusive, Wait::Never)?;
        Ok(lease.map(|lease| Turn {
            _lease: lease,
            _slot: slot,
        }))
    }

    /// Runs an operation on a thread that may block.
    pub(crate) async fn run<T: Send + 'static>(
        self,
        operation: impl FnOnce(&Self, &Service) -> Result<T> + Send + 'static,
    ) -> Result<Json<T>> {
        blocking(move || operation(&self, &self.service))
            .await
            .map(Json)
    }

    /// Returns a tenant for an operation. Tenants that the token may not see seem not to exist.
    pub(crate) fn tenant(&self, name: &str, scope: Scope) -> Result<Arc<Tenant>> {
        if !self.token.sees(name) {
            return Err(not_found(Missing::Tenant));
        }
        self.token.require(scope)?;
        self.service.tenants.find(name)
    }

    /// Returns a tenant like [`Caller::tenant`]. The operator also gets the home of the server before it has its first plan.
    pub(crate) fn tenant_to_set_up(&self, name: &str, scope: Scope) -> Result<Arc<Tenant>> {
        if name == OWN_TENANT && self.token.is_operator() {
            self.service.tenants.include_own()?;
        }
        self.tenant(name, scope)
    }

    /// Returns the tenant to which a list is limited, by the request or by the token.
    pub(crate) fn list_of(&self, wanted: Option<String>) -> Result<Option<String>> {
        match wanted {
            Some(name) => self.tenant(&name, Scope::Read).map(|_| Some(name)),
            None => self
                .token
                .require(Scope::Read)
                .map(|()| self.token.tenant.clone()),
        }
    }
}

impl<S: Sync> FromRequestParts<S> for Caller {
    type Rejection = ServeError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self> {
        parts
            .extensions
            .remove()
            .ok_or_else(tokens::unauthenticated)
    }
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    // One type of task for all callers keeps the program small.
    let (sender, result) = tokio::sync::oneshot::channel();
    let work: Box<dyn FnOnce() + Send> = Box::new(move || drop(sender.send(work())));
    tokio::task::spawn_blocking(work);
    result
        .await
        .map_err(|_| std::io::Error::other("the operation ended unexpectedly"))?
}
