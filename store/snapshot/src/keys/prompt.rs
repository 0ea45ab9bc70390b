//! Questions to the user, and the callbacks of age plugins that ask them.

use std::{fmt, sync::Arc};

use secrecy::SecretString;

/// Asks the user questions. The methods return `None` if there is no user to answer.
pub trait Prompt: Send + Sync {
    /// Shows a message, such as "touch your security key".
    fn message(&self, text: &str);

    /// Asks for a choice between `yes` (true) and `no` (false).
    fn confirm(&self, text: &str, yes: &str, no: Option<&str>) -> Option<bool>;

    /// Asks for a text, which is shown while the user types.
    fn text(&self, description: &str) -> Option<String>;

    /// Asks for a passphrase or PIN, which is hidden while the user types.
    fn passphrase(&self, description: &str) -> Option<SecretString>;
}

/// Prompt that answers no question.
#[derive(Clone, Copy, Debug)]
pub struct NoPrompt;

impl Prompt for NoPrompt {
    fn message(&self, _text: &str) {}

    fn confirm(&self, _text: &str, _yes: &str, _no: Option<&str>) -> Option<bool> {
        None
    }

    fn text(&self, _description: &str) -> Option<String> {
        None
    }

    fn passphrase(&self, _description: &str) -> Option<SecretString> {
        None
    }
}

/// Adapter from [`Prompt`] to the callbacks of age plugins.
#[derive(Clone)]
pub(super) struct Callbacks(pub(super) Arc<dyn Prompt>);

impl fmt::Debug for Callbacks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Callbacks")
    }
}

impl age::Callbacks for Callbacks {
    fn display_message(&self, message: &str) {
        self.0.message(message);
    }

    fn confirm(&self, message: &str, yes: &str, no: Option<&str>) -> Option<bool> {
        self.0.confirm(message, yes, no)
    }

    fn request_public_string(&self, description: &str) -> Option<String> {
        self.0.text(description)
    }

    fn request_passphrase(&self, description: &str) -> Option<SecretString> {
        self.0.passphrase(description)
    }
}

/// Returns the name of the missing plugin. The message of `age` would give advice for users of rage.
pub(super) fn plugin_name(error: &age::plugin::ResolveError) -> String {
    match error {
        age::plugin::ResolveError::MissingPlugin { binary_name } => binary_name.clone(),
        other => other.to_string(),
    }
}
