//! Keeps the database of `--state` away from exports, and its secrets away from other programs.

use std::{env, process::Command, sync::OnceLock};

/// Start of the variables with the address and the secret of a state.
const VARIABLE_PREFIX: &str = "SOUVERAIN_STATE";
pub const REFUSAL: &str =
    "the source is the state database of the servers, and not that of the application";

static KNOWN: OnceLock<Known> = OnceLock::new();

struct Known {
    identity: Option<Vec<u8>>,
    variable: Option<String>,
}

/// Records the identity of the state database, and the variable with its address. Only the first call counts.
pub fn remember(identity: Option<Vec<u8>>, variable: Option<&str>) {
    let variable = variable.map(str::to_owned);
    KNOWN.get_or_init(|| Known { identity, variable });
}

/// Returns true if this is the identity of the state database. Only a connection can recognise it by another address.
#[must_use]
pub fn has_identity(identity: &[u8]) -> bool {
    KNOWN
        .get()
        .is_some_and(|known| known.identity.as_deref() == Some(identity))
}

/// Removes all variables that give access to the state from the environment of a program.
pub fn withhold(command: &mut Command) -> &mut Command {
    let named = KNOWN.get().and_then(|known| known.variable.as_deref());
    for (name, _) in env::vars_os() {
        if name
            .as_encoded_bytes()
            .starts_with(VARIABLE_PREFIX.as_bytes())
            || named.is_some_and(|named| name == named)
        {
            command.env_remove(name);
        }
    }
    command
}
