//! Profiles of AWS: a later section is never lost in a valid file, and errors do not repeat the text.

use holders::copies::Profiles;

pub(crate) fn run(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    match Profiles::parse(&format!("{text}\n[last]\nkey = value")) {
        Ok(profiles) => assert_eq!(profiles.get("last", "key"), Some("value")),
        Err(error) => assert!(error.starts_with("line ") && error.len() < 64),
    }
}
