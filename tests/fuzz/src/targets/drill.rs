//! Statements of drills: a parsed statement is encoded to the same text, and its numbers cause no overflow.

use tlog::statement::drill::Drill;

pub(crate) fn run(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    if let Ok(drill) = Drill::parse(text) {
        assert_eq!(drill.encode(), text);
        let _ = (drill.data_age(), drill.fits_30_days());
    }
}
