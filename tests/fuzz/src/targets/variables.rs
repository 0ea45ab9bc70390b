//! Files with credentials: any value is read again from single quotes, and errors do not repeat the text.

use holders::copies::Assignments;
use network::web::{NoProxy, proxy_url};
use secrecy::ExposeSecret;

pub(crate) fn run(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    if let Err(error) = Assignments::parse(&text) {
        assert!(error.starts_with("line ") && error.len() < 128);
    }
    if let Some(url) = proxy_url(text.lines().next().unwrap_or_default()) {
        assert!(NoProxy::new(&format!("{text},*")).contains(&url));
    }
    let quoted = format!("AWS_X='{}' # note", text.replace('\'', r"'\''"));
    let found = Assignments::parse(&quoted).expect("is quoted").environment();
    assert_eq!(found.get("AWS_X").map(ExposeSecret::expose_secret), Some(&*text));
}
