//! Access to a home that can be in the cache of a shared state.

use std::path::Path;

use store::backing::{self, Visit};

use crate::LogError;

pub(crate) fn visit(home: &Path) -> Result<Visit, LogError> {
    backing::visit(home).map_err(|cause| LogError::io("read", home, cause))
}

/// Makes visible what other servers have signed.
pub(crate) fn refresh(home: &Path) -> Result<(), LogError> {
    backing::refresh().map_err(|cause| LogError::io("read", home, cause))
}
