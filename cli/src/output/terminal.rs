//! Asks the user questions on the terminal.

use std::{
    io::{BufRead, BufReader, Read, Write},
    sync::Arc,
};

use secrecy::SecretString;
use snapshot::keys::Prompt;
use zeroize::Zeroizing;

use operations::text::Printable;
use system::terminal;

use super::Ui;

/// Maximum length of an answer, in bytes.
const ANSWER_LEN_MAX: u64 = 4096;

/// Returns a prompt on the terminal. Without a terminal, all its answers are `None`.
pub(crate) fn terminal_prompt(ui: &Ui) -> Arc<dyn Prompt> {
    Arc::new(TerminalPrompt { ui: ui.clone() })
}

struct TerminalPrompt {
    ui: Ui,
}

impl Prompt for TerminalPrompt {
    fn message(&self, text: &str) {
        // Nothing else can be done if standard error is closed.
        let _ = self
            .ui
            .write_stderr(format!("{}\n", Printable(text)).as_bytes());
    }

    fn confirm(&self, text: &str, yes: &str, no: Option<&str>) -> Option<bool> {
        let (yes, no) = (Printable(yes), Printable(no.unwrap_or("no")));
        let answer = self.text(&format!("{text} [y] {yes}  [n] {no}"))?;
        match answer.trim() {
            "y" | "Y" | "yes" => Some(true),
            "n" | "N" | "no" => Some(false),
            _ => None,
        }
    }

    fn text(&self, description: &str) -> Option<String> {
        self.ui.bars().suspend(|| {
            let (keyboard, mut screen) = terminal::open().ok()?;
            write!(screen, "{}: ", Printable(description)).ok()?;
            let mut answer = String::new();
            BufReader::new(keyboard.take(ANSWER_LEN_MAX))
                .read_line(&mut answer)
                .ok()?;
            Some(answer.trim_end_matches(['\r', '\n']).to_owned())
        })
    }

    fn passphrase(&self, description: &str) -> Option<SecretString> {
        self.ui
            .bars()
            .suspend(|| rpassword::prompt_password(format!("{}: ", Printable(description))).ok())
            .map(|text| SecretString::from(Zeroizing::new(text).as_str()))
    }
}

/// Asks whether to continue with an effect such as "destroys the key". Returns false without a terminal.
pub(crate) fn is_confirmed(ui: &Ui, effect: &str, verb: &str) -> bool {
    let ask =
        || terminal_prompt(ui).confirm(&format!("This {effect}. Continue?"), verb, Some("cancel"));
    std::io::IsTerminal::is_terminal(&std::io::stdin())
        && crate::output::stderr_is_terminal()
        && ask() == Some(true)
}
