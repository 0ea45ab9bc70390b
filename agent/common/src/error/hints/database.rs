//! Codes for the errors of databases and buckets that are sources or targets.

use std::{error::Error, io};

use connectors::{environment::VariableError, fault::Fault};
use holders::copies::{RequestFault, StorageError};
use snapshot::objects::{Failure, ObjectError};

use crate::{ErrorCode, error::advice::Explain};

/// Returns the code of the first error in a chain that has one.
pub(super) fn code(cause: &(dyn Error + 'static)) -> ErrorCode {
    std::iter::successors(Some(cause), |&error| error.source())
        .find_map(|error| code_of_request(error).or_else(|| own_code(error)))
        .unwrap_or(ErrorCode::DatabaseFailed)
}

pub(super) fn code_of_request(cause: &(dyn Error + 'static)) -> Option<ErrorCode> {
    Some(match RequestFault::of(cause)? {
        RequestFault::Unanswered => ErrorCode::Unreachable,
        RequestFault::Outage => ErrorCode::Busy,
        RequestFault::NotFound => ErrorCode::NotFound,
    })
}

// Connectors box their causes, because the traits of sources and targets know none of these types.
fn own_code(error: &(dyn Error + 'static)) -> Option<ErrorCode> {
    if let Some(fault) = connectors::fault_of(error) {
        return Some(code_of_fault(fault));
    }
    if error.is::<VariableError>() {
        return Some(ErrorCode::Usage);
    }
    if let Some(error) = error.downcast_ref::<crate::Error>() {
        return Some(error.code());
    }
    if let Some(error) = error.downcast_ref::<StorageError>() {
        return error.code();
    }
    if let Some(error) = error.downcast_ref::<io::Error>() {
        return error.code();
    }
    match error.downcast_ref::<ObjectError>()?.kind {
        Failure::Missing => Some(ErrorCode::NoSuchFile),
        Failure::Changed => Some(ErrorCode::ChangedMeanwhile),
        Failure::Denied => Some(ErrorCode::PermissionDenied),
        Failure::Interrupted => Some(ErrorCode::Interrupted),
        Failure::Unreadable | Failure::Unavailable => None,
    }
}

fn code_of_fault(fault: Fault) -> ErrorCode {
    match fault {
        Fault::Unreachable => ErrorCode::DatabaseUnreachable,
        Fault::LoginRefused => ErrorCode::LoginRefused,
        Fault::PermissionDenied => ErrorCode::PermissionDenied,
        Fault::NoSuchDatabase => ErrorCode::NoSuchDatabase,
        Fault::NoSuchTable => ErrorCode::NoSuchTable,
        Fault::Busy => ErrorCode::Busy,
        Fault::DiskFull => ErrorCode::DiskFull,
        Fault::NoDatabaseFile => ErrorCode::MalformedInput,
        Fault::Damaged => ErrorCode::Damaged,
        Fault::MissingProgram => ErrorCode::MissingProgram,
    }
}
