//! Text in a value: JSON, JSON paths, structured identifiers, and the decoders of the leak check.

use owners::{detect, json::{Json, JsonPath}};
use masking::leak;

pub(crate) fn run(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    if let Some(json) = Json::parse(&text) {
        assert_eq!(Json::parse(&json.to_text()), Some(json));
    }
    if let Ok(path) = text.parse::<JsonPath>() {
        assert_eq!(path.to_string().parse(), Ok(path));
    }
    assert!(detect::find(&text).into_iter().all(|(span, _)| text.get(span).is_some()));
    assert!(leak::finds("ann@mail.test", &format!("{text} ann@mail.test {text}")).expect("a temporary file"));
}
