//! Sees the reuse of an id in a table of tenants that has neither a UUID nor a time of creation, by the signs of a put-back.
//!
//! The home of the tenant has its names and a sample of its rows, in `plans/DATABASE.sample`. Without the file, a round sees nothing.

use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
};

use delivery::{
    account::{Binding, RowChange, RowLoss},
    roster::{LostRow, Roster},
};
use owners::tenant::{RowMark, TenantSource, put_back::RowSample};
use serde::{Deserialize, Serialize};
use snapshot::home::Home;

use crate::{Error, Session, export::gaps};

pub const SUCCESSOR_SIGNS: &str =
    "seems to belong to another row, which has another name or address, and other data";

/// Share of one tenant, before its export into its hosted home.
pub struct Succession<'a> {
    pub(crate) session: &'a Session,
    pub(crate) home: &'a Home,
    pub(crate) plan: &'a str,
    /// Name of the database in bindings.
    pub(crate) database: &'a str,
    /// Option by which a command in a hint finds the tenant.
    pub(crate) location: &'a str,
    pub(crate) mode: SampleMode,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SampleMode {
    /// Writes nothing, and so stops nobody.
    Read,
    /// Takes a new sample only after a change of the names.
    Keep,
    Renew,
}

#[derive(Default, Serialize, Deserialize)]
struct Known {
    tenant: String,
    mark: RowMark,
    rows: RowSample,
}

impl Succession<'_> {
    /// Fails and stops the tenant if its row has a new name, and its other rows seem to be those of another customer.
    pub(crate) fn check(&self, source: &mut TenantSource<'_>) -> Result<(), Error> {
        let Some(mark) = source.mark_by_names()? else {
            return Ok(());
        };
        let tenant = source.name().value().to_owned();
        let path = sample_path(self.home.path(), self.database);
        let known: Known = gaps::read(&path);

        let is_known = known.tenant == tenant;
        let is_renamed = is_known && mark.is_renamed(&known.mark);
        let keeps_sample = match self.mode {
            SampleMode::Read => true,
            SampleMode::Keep => is_known,
            SampleMode::Renew => false,
        };
        if keeps_sample && !is_renamed {
            return Ok(());
        }

        let earlier = if is_renamed {
            known.rows
        } else {
            RowSample::default()
        };
        let (rows, overlap) = source.sample_rows(&earlier)?;
        let has_several_new_names = mark.has_several_new_names(&known.mark);
        // A young tenant often changes its name, and doubles its rows on the same day.
        let is_same = overlap.has_only_grown() && !has_several_new_names;
        if is_renamed && !is_same && overlap.shows_successor(has_several_new_names) {
            return Err(self.stop(&tenant)?);
        }
        if self.mode != SampleMode::Read {
            gaps::write_record(&path, &Known { tenant, mark, rows })?;
        }
        Ok(())
    }

    /// Returns the error of the stopped tenant. Durable on return.
    fn stop(&self, id: &str) -> Result<Error, Error> {
        let reason = format!("the id {id:?} {SUCCESSOR_SIGNS}");
        let hosted = match self.mode {
            SampleMode::Read => None,
            SampleMode::Keep | SampleMode::Renew => Roster::of_hosted(self.home.path())?,
        };
        let Some((roster, name)) = hosted else {
            return Ok(Error::failed(reason).with_hint(super::UNDECIDED_HINT));
        };

        let loss = RowLoss {
            plan: self.plan.to_owned(),
            database: self.database.to_owned(),
            change: RowChange::Replaced,
        };
        let lost = LostRow {
            name: &name,
            location: self.location,
            has_deliveries: true,
            change: loss.change,
        };
        let stop = lost.stop(&reason);
        if let Some(tenant) = roster.tenant(&name)? {
            let mut binding = Binding::of(&tenant)?;
            binding.loss = Some(loss.clone());
            Binding::store(&roster, &[(&tenant, binding)])?;
            roster.stop(&name, &stop)?;
            self.session.account(self.home).log_loss(&loss)?;
        }
        Ok(Error::failed(stop.text).with_hint(stop.hint))
    }
}

/// Fails if a single export in a hosted home has selected the rows of another customer than the last round did.
pub fn admit_rows(
    session: &Session,
    database: &str,
    source: &mut TenantSource<'_>,
) -> Result<(), Error> {
    let Some(home) = &session.open_home_if_any()? else {
        return Ok(());
    };
    Succession {
        session,
        home,
        plan: "",
        database,
        location: "",
        mode: SampleMode::Read,
    }
    .check(source)
}

/// Deletes the sample of a tenant, after the operator has decided about its row in a database.
pub fn forget_sample(home: &Home, database: &str) -> Result<(), Error> {
    let path = sample_path(home.path(), database);
    match fs::remove_file(&path) {
        Err(cause) if cause.kind() != ErrorKind::NotFound => {
            Err(Error::failed(format!("cannot delete {}", path.display())).with_cause(&cause))
        }
        _ => Ok(()),
    }
}

fn sample_path(home: &Path, database: &str) -> PathBuf {
    home.join(format!("plans/{database}.sample"))
}
