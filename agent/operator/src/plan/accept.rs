//! Decides on the tables, columns and code that wait in a plan.

use std::{fs, path::Path};

use common::{
    Error, Session,
    export::plan_map::{self, Proposal},
};

use super::edit::{in_form_of, write};

/// Change of a map that is proposed, but not written.
pub struct Acceptance {
    plan: String,
    proposal: Proposal,
    /// Content of the file that the proposal is based on.
    before: Vec<u8>,
}

/// Reads the database of a plan, and proposes a decision on all that is new.
pub fn prepare_accept(session: &Session, name: &str) -> Result<Acceptance, Error> {
    let plan = super::find(session.open_home()?.path(), name)?;
    if !plan.has_tenants() {
        return Err(Error::usage(format!(
            "the plan {name} has no tenants, so nothing waits in it"
        ))
        .with_hint("choose a plan with `each-tenant` or `tenant`"));
    }

    let proposal = plan.export.propose_map(session)?;
    Ok(Acceptance {
        plan: plan.name,
        before: read(&proposal.path)?,
        proposal,
    })
}

impl Acceptance {
    /// Returns the file of the map.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.proposal.path
    }

    /// Returns a line for each decision, such as `withhold the column users.api_key`.
    #[must_use]
    pub fn decisions(&self) -> &[String] {
        &self.proposal.decisions
    }

    /// Writes the map. Fails if someone has changed it since the proposal.
    pub fn apply(&self, session: &Session) -> Result<(), Error> {
        let path = self.path();
        if read(path)? != self.before {
            return Err(
                Error::failed(format!("{} has changed meanwhile", path.display()))
                    .with_hint("run the command again"),
            );
        }
        write(path, &in_form_of(path, &self.proposal.text))?;

        plan_map::forget_dropped(&session.home()?, &self.plan, &self.proposal.map)
    }
}

fn read(path: &Path) -> Result<Vec<u8>, Error> {
    fs::read(path).map_err(|cause| Error::cannot_read(path, &cause))
}
