//! Writes a lost account again, from the spare copy in the roster.

use std::path::Path;

use super::{Result, Roster, sealing::Slot};
use crate::{DeliveryError, account_state::State, files, homes};

impl Roster {
    /// Writes the account of a hosted home again, if it is gone or damaged. The caller has the lock of the account.
    ///
    /// # Errors
    /// Fails if the tenant had another id.
    pub(crate) fn restore_account(home: &Path, id: &str) -> Result<()> {
        if State::read(home).is_ok_and(|state| !state.is_blank()) {
            return Ok(());
        }
        let Some((roster, name)) = Self::of_hosted(home)? else {
            return Ok(());
        };
        let Some(state) = roster.account(&name)? else {
            return Ok(());
        };
        if let Some(own) = state.id.as_ref().filter(|own| !homes::is_same_id(own, id)) {
            let tenant = roster.tenant(&name)?.unwrap_or_default();
            let own = tenant.released_id().unwrap_or(own);
            return Err(DeliveryError::not_allowed(
                format!("the account of the tenant is lost, and it had the id {own}"),
                "pass that id to write the account again",
            ));
        }
        let path = State::path(home);
        if path.exists() {
            let aside = path.with_extension("damaged");
            system::files::rename(&path, aside).map_err(DeliveryError::io("rename", &path))?;
        }
        files::write_state(&path, &state)?;
        roster.catch_up(home)
    }

    /// Returns the account of a hosted home as the roster has last seen it.
    pub fn spare_account(home: &Path) -> Result<Option<State>> {
        Self::of_hosted(home)?.map_or(Ok(None), |(roster, name)| roster.account(&name))
    }

    fn account(&self, name: &str) -> Result<Option<State>> {
        let query = "SELECT state FROM accounts WHERE tenant = ?1";
        let text = self.look(|sql| {
            let stored = sql.value(query, [name])?;
            Ok(stored.and_then(|stored| sql.keys().open(Slot::Account(name), stored)))
        })?;
        Ok(text.and_then(|text| serde_json::from_str(&text).ok()))
    }
}
