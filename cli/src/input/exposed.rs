//! Refuses secrets in the arguments and the environment, where other users can read them.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use operations::{
    Error,
    input::secrets::{has_key, may_be_source},
};
use snapshot::location;

/// Option of `export` that asks for a passphrase, and takes no value.
const PASSPHRASE_FLAG: &str = "--passphrase";
/// Environment variables whose values are paths or filters, and are printed in errors.
const PUBLIC_VARIABLES: [&str; 2] = ["SOUVERAIN_HOME", "SOUVERAIN_LOG"];

/// Refuses a command line or environment that contains a secret key where none belongs.
///
/// This runs before the arguments are parsed, because the parser repeats what it does not understand.
pub(crate) fn refuse_keys() -> Result<(), Error> {
    if std::env::args_os().any(|argument| has_key(&argument)) {
        return Err(exposed("an argument contains a secret key"));
    }
    for name in PUBLIC_VARIABLES {
        if std::env::var_os(name).is_some_and(|value| has_key(&value)) {
            return Err(exposed(&format!("{name} contains a secret key")));
        }
    }
    Ok(())
}

/// Refuses a passphrase that was passed as the value of `--passphrase`, which has none.
///
/// This runs before the arguments are parsed: the parser takes a word after the flag for a source, which errors and the log
/// of the home name.
pub(crate) fn refuse_passphrase(arguments: impl Iterator<Item = OsString>) -> Result<(), Error> {
    let mut after_flag = false;
    for argument in arguments.take_while(|argument| argument != "--") {
        let text = argument.to_string_lossy();
        let value = text.strip_prefix(PASSPHRASE_FLAG);
        let has_value = value.is_some_and(|value| value.starts_with('='));
        if has_value || (after_flag && !text.starts_with('-') && !may_be_source(&text)) {
            return Err(Error::usage("`--passphrase` takes no value").with_hint(
                "the program asks for the passphrase; or set SOUVERAIN_PASSPHRASE, or pass `--passphrase-file FILE`. If you \
                 typed a passphrase, consider it exposed: other users of this machine could read it, and it may be in the \
                 history of your shell. If you typed a SOURCE, check its name",
            ));
        }
        after_flag = value == Some("");
    }
    Ok(())
}

/// Removes an invalid CID or an unexpected argument from an error of the parser if it may be a passphrase.
pub(super) fn hide_passphrase(error: &mut clap::Error) {
    let text = |kind| match error.get(kind) {
        Some(ContextValue::String(text)) => text.as_str(),
        _ => "",
    };
    let given = match error.kind() {
        ErrorKind::UnknownArgument => ContextKind::InvalidArg,
        ErrorKind::ValueValidation if text(ContextKind::InvalidArg).contains("CID") => {
            ContextKind::InvalidValue
        }
        _ => return,
    };
    if !text(given).starts_with('-') && location::may_be_passphrase(text(given)) {
        error.insert(given, ContextValue::String("…".to_owned()));
    }
}

fn exposed(message: &str) -> Error {
    Error::usage(message).with_hint(
        "put the key into a file with mode 0600 and pass the path of the file. Consider this key exposed: other users \
         of this machine could read it, and it may be in the history of your shell. Replace it if it is in use",
    )
}
