//! Fetches the snapshots that a recovered home still has only at its holders.

use delivery::state::refill;
use snapshot::catalog::ListedSnapshot;

use super::Session;
use crate::Error;

impl Session {
    /// Fetches all remote snapshots. Fails if one stays remote.
    pub(crate) fn require_snapshots(&self) -> Result<(), Error> {
        let mut outcome = Ok(());
        for one in refill::remote(&self.home()?)? {
            if !self.fetch_remote(&one)? {
                let error = Error::failed(format!(
                    "no holder has an intact copy of {}, which the lost server had",
                    one.root
                ));
                outcome = Err(error.with_hint("put the files of the holder back, or run the plan, which gives that snapshot up"));
            }
        }
        outcome
    }

    /// Fetches the remote snapshots that `choose` leaves in the list, and gives up those that no holder has. A silent holder stops no work.
    pub fn refill(&self, choose: impl FnOnce(&mut Vec<ListedSnapshot>)) -> Result<(), Error> {
        let home = self.home()?;
        let mut wanted = refill::remote(&home)?;
        choose(&mut wanted);
        for one in wanted {
            match self.fetch_remote(&one) {
                Ok(true) => {}
                Ok(false) => {
                    self.caution(
                        "not-recovered",
                        format!(
                            "{} was lost with the server: no holder has an intact copy",
                            one.root
                        ),
                    )?;
                    // Only a new delivery makes up for a lost one.
                    if self.is_in_round() || !tlog::hosted::is_hosted(&home) {
                        refill::give_up(&home, &one.root)?;
                    }
                }
                Err(error) => {
                    return self
                        .stop_if_interrupted()
                        .and_then(|()| self.caution("not-recovered", error));
                }
            }
        }
        Ok(())
    }

    /// Completes the store before the first use by a command in this home. Commands for all tenants decide for themselves.
    pub(crate) fn refill_once(&self) -> Result<(), Error> {
        if self.is_in_round()
            || self.has_refilled.replace(true)
            || !self.home.as_deref().is_some_and(refill::is_needed)
        {
            return Ok(());
        }
        self.refill(|_| {})
    }

    /// Keeps this session from fetching remote snapshots.
    pub fn skip_refill(&self) {
        self.has_refilled.set(true);
    }

    fn fetch_remote(&self, snapshot: &ListedSnapshot) -> Result<bool, Error> {
        let step = self.step("fetching");
        let fetched = refill::fetch(self.caller(&self.open_home()?), &snapshot.root);
        drop(step);
        self.progress.reset();
        fetched.map_err(|error| {
            Error::from(error).within(format!("cannot fetch {} from its holders", snapshot.root))
        })
    }
}
