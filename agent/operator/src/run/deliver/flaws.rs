//! Keeps the flaws of a delivery in `plans/NAME.flaws` of its home.
//!
//! A run that continues a killed one must not take that delivery for a complete one.

use std::{
    collections::BTreeSet,
    fs, io,
    path::Path,
    sync::{Mutex, PoisonError},
};

use cid::Cid;
use common::{Error, Warning};
use serde::{Deserialize, Serialize};

use super::turn::Turn;
use crate::plan::state;

const EXTENSION: &str = "flaws";

#[derive(Serialize, Deserialize)]
pub(super) struct Flaws {
    pub(super) root: String,
    /// Codes of the unaccepted warnings. Their texts can name other tenants.
    pub(super) codes: BTreeSet<String>,
    pub(super) large_loss: Option<String>,
}

impl Flaws {
    /// Records the flaws of a delivery that is about to be logged, if it has any. Durable on return.
    pub(super) fn keep(&self, home: &Path, plan: &str) -> Result<(), Error> {
        if self.codes.is_empty() && self.large_loss.is_none() {
            return Ok(());
        }
        fs::create_dir_all(home.join("plans"))?;
        state::keep(
            home,
            plan,
            EXTENSION,
            &serde_json::to_vec(self).expect("plain structures serialize"),
        )
    }

    /// Gives a turn the flaws of its earlier delivery, except for the `common` warnings that this round has given too.
    pub(super) fn recall(
        turn: &mut Turn,
        plan: &str,
        root: Cid,
        common: &[String],
    ) -> io::Result<()> {
        let flaws: Self = match fs::read(state::path(&turn.tenant.path, plan, EXTENSION)) {
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(()),
            json => serde_json::from_slice(&json?)?,
        };
        if flaws.root != root.to_string() {
            return Ok(());
        }
        turn.large_loss = flaws.large_loss;
        for code in flaws.codes {
            let text = format!(
                "an interrupted attempt has delivered with the warning {code}; `souverain run {plan} --only {}` shows it, if its cause remains",
                turn.report.tenant
            );
            let is_reported = turn.position.is_some() && common.contains(&code);
            let warning = Warning::new(intern(code), text, true);
            if !is_reported && !turn.warnings.contains(&warning) {
                turn.warnings.push(warning);
            }
        }
        Ok(())
    }
}

/// Returns a lasting copy of the code of a warning. The program has only a fixed number of them.
pub(super) fn intern(code: String) -> &'static str {
    static CODES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut codes = CODES.lock().unwrap_or_else(PoisonError::into_inner);
    let known = codes.get(code.as_str()).copied();
    let code = known.unwrap_or_else(|| &*code.leak());
    codes.insert(code);
    code
}
