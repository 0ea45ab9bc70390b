//! Finds the requests that a command answers, and closes them when it is complete.

use snapshot::{clock, home::Home};
use zeroize::Zeroizing;

use super::{Register, Request, RequestKind, Requester, requests_unchecked, tag};
use crate::{PersonalData, Scope, TenantName, TenantScope, Who, finding::tenants::Coverage};
use owners::{PrivacyError, spelling::letters::equivalents};

/// Progress of an erasure.
pub(crate) struct ErasureState {
    /// Ids of its entries in the list of erasures.
    pub(crate) entries: Vec<String>,
    pub(crate) unfinished: Zeroizing<String>,
    /// `unfinished` includes the work that earlier runs left.
    pub(crate) includes_earlier: bool,
    pub(crate) is_complete: bool,
}

fn kind_of(data: &PersonalData) -> RequestKind {
    match data.scope {
        Scope::All => RequestKind::Access,
        Scope::Provided => RequestKind::Portability,
    }
}

impl Register<'_> {
    /// Returns the id of the first request that [`Register::answer`] would return now.
    pub fn id_to_answer(&self, who: &Who, data: &PersonalData) -> Result<u64, PrivacyError> {
        let open = open_requests(self.home, kind_of(data), who, &data.coverage)?;
        Ok(open.first().map_or(self.next_id(), |request| request.id))
    }

    /// Returns the ids of the open requests that an export answers, or else records one. Closes them if the export is complete.
    pub fn answer(&mut self, who: &Who, data: &PersonalData) -> Result<Vec<u64>, PrivacyError> {
        let ids = self.open_or_new(kind_of(data), who, &data.coverage)?;
        if data.gaps.is_empty() {
            self.with_ids(&ids).for_each(Request::close);
        }
        self.save().map(|()| ids)
    }

    /// Records the beginning of an erasure in the open requests that it answers, or else in a new one. Returns their ids.
    pub(crate) fn begin_erasure(
        &mut self,
        who: &Who,
        coverage: &Coverage,
        state: &ErasureState,
    ) -> Result<Vec<u64>, PrivacyError> {
        let ids = self.open_or_new(RequestKind::Erasure, who, coverage)?;
        let record = self.encrypt(&state.unfinished)?;
        for request in self.with_ids(&ids) {
            request.erasures.extend_from_slice(&state.entries);
            request.unfinished.retain(|_| !state.includes_earlier);
            request.unfinished.push(record.clone());
        }
        self.save().map(|()| ids)
    }

    /// Closes the requests of an erasure if it is complete, and otherwise replaces the record of its unfinished work.
    pub(crate) fn update_erasure(
        &mut self,
        ids: &[u64],
        state: &ErasureState,
    ) -> Result<(), PrivacyError> {
        let record = self.encrypt(&state.unfinished)?;
        for request in self
            .with_ids(ids)
            .filter(|request| request.closed.is_none())
        {
            request.unfinished.pop();
            request.unfinished.push(record.clone());
            if state.is_complete {
                request.close();
            }
        }
        self.save()
    }

    fn open_or_new(
        &mut self,
        kind: RequestKind,
        who: &Who,
        coverage: &Coverage,
    ) -> Result<Vec<u64>, PrivacyError> {
        let mut open = open_requests(self.home, kind, who, coverage)?;
        if open.is_empty() {
            open.push(self.add(kind, who, coverage.scope.limit().cloned(), clock::now())?);
        }
        Ok(open.iter().map(|request| request.id).collect())
    }

    fn with_ids(&mut self, ids: &[u64]) -> impl Iterator<Item = &mut Request> {
        self.requests
            .iter_mut()
            .filter(|request| ids.contains(&request.id))
    }
}

/// Returns the id of an open request of a person that is for exactly this tenant, or for none.
pub fn open_request(
    home: &Home,
    kind: RequestKind,
    who: &Who,
    tenant: Option<&TenantName>,
) -> Result<Option<u64>, PrivacyError> {
    let coverage = Coverage {
        scope: tenant.cloned().map(TenantScope::One).unwrap_or_default(),
        ..Coverage::default()
    };
    let open = open_requests(home, kind, who, &coverage)?;
    Ok(open.first().map(|request| request.id))
}

/// Returns the open requests of a person that a command for some tenants answers.
pub(crate) fn open_requests(
    home: &Home,
    kind: RequestKind,
    who: &Who,
    coverage: &Coverage,
) -> Result<Vec<Request>, PrivacyError> {
    let text = who.text();
    let forms = equivalents(&text);
    let tags: Vec<String> = forms.iter().map(|form| tag(home, form)).collect();
    let mut requests = requests_unchecked(home)?;
    requests.retain(|request| {
        let is_own = |person: &Requester| tags.contains(&person.tag);
        request.kind == kind
            && request.person.as_ref().is_some_and(is_own)
            && request.is_covered(coverage)
    });
    Ok(requests)
}

impl Request {
    /// Returns true if a command for some tenants answers this request.
    fn is_covered(&self, coverage: &Coverage) -> bool {
        match (&self.tenant, &coverage.scope) {
            (None, scope) => scope.limit().is_none(),
            (Some(own), TenantScope::One(tenant)) => coverage.is_same(own, tenant),
            // No tenant may get the export for all of them.
            (Some(_), TenantScope::All) => self.kind == RequestKind::Erasure,
            (Some(own), TenantScope::Unspecified) => {
                self.unfinished.is_empty()
                    && coverage
                        .found
                        .iter()
                        .any(|tenant| coverage.is_same(own, tenant))
            }
        }
    }
}
