//! Detects a home whose log was deleted. A new log in its place would hide the loss, and have another key.

use snapshot::home::Home;

use crate::{LogError, paths::own_dir};

/// Checks that the log of a home exists, or was never begun.
///
/// # Errors
/// Returns [`LogError::Missing`] if the home has a key of the log, but not its entries.
pub fn check_not_lost(home: &Home) -> Result<(), LogError> {
    // Look for the key first: a new log gets its files before its key.
    let has_key = home.has_log_key().map_err(LogError::Key)?;
    let entries = own_dir(home.path()).join("entries");
    if has_key && matches!(entries.try_exists(), Ok(false)) {
        return Err(LogError::Missing);
    }
    Ok(())
}
