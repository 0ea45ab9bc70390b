//! Files that an audit reads, and its signed results. The part after the first zero byte is the envelope of the results.

use audit::{Report, output::oscal, settings::Settings, statement::Statement, text::Language};
use snapshot::{federation::Federation, places::Places};

pub(crate) fn run(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let _ = Settings::parse(&text);
    if let Ok(places) = Places::parse(&text, &Federation::default()) {
        for holder in places.iter().flat_map(|place| &place.holders) {
            assert!(places.find(holder).is_some(), "{holder:?}");
        }
    }
    let _ = tlog::clear_details::ClearDetails::parse(input);
    let _ = audit::is_cache(input);
    let _ = Statement::verify(input);
    let (results, envelope) = text.split_once('\0').unwrap_or(("{}", &text));
    let _ = oscal::verify(results.as_bytes(), envelope.as_bytes());
    if let Ok(report) = serde_json::from_slice::<Report>(input) {
        let _ = (report.verdict(Language::French), oscal::results(&report));
    }
}
