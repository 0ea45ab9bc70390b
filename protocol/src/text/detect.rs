//! Finds the encoding of a text.
//!
//! Only Unicode and Windows-1252 are ever chosen. Every byte sequence is some text in each of the other encodings, so a
//! guess among them could change names without an error.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};

use super::{Encoding, TextError};

/// Number of lines beyond ASCII that the detector gets. It reads only a few megabytes in a second.
const LINES_MAX: usize = 1000;

/// Returns the encoding that the first bytes of a file prove, and the length of its byte order mark.
pub(super) fn by_start(bytes: &[u8]) -> Result<Option<(Encoding, usize)>, TextError> {
    Ok(match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => return Err(TextError::Utf32),
        [1..=255, 0, 1..=255, 0, ..] => Some((Encoding::UTF_16LE, 0)),
        [0, 1..=255, 0, 1..=255, ..] => Some((Encoding::UTF_16BE, 0)),
        _ => encoding_rs::Encoding::for_bom(bytes).map(|(encoding, len)| {
            // A program that does not know the mark keeps it, and the next one adds its own.
            let marks = bytes.chunks(len).take_while(|mark| *mark == &bytes[..len]);
            (encoding.into(), len * marks.count())
        }),
    })
}

/// Chooses between UTF-8 and Windows-1252. `bytes` can end inside a character, unless `is_last`.
pub(super) fn by_content(bytes: &[u8], is_last: bool) -> Result<Encoding, TextError> {
    if begins_as_utf8(bytes) {
        return Ok(Encoding::UTF_8);
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    let lines = bytes.split_inclusive(|&byte| byte == b'\n');
    let mut evidence = lines.filter(|line| !line.is_ascii());
    for line in evidence.by_ref().take(LINES_MAX) {
        detector.feed(line, false);
    }
    detector.feed(&[], is_last && evidence.next().is_none());

    let guess = Encoding::from(detector.guess(None, Utf8Detection::Deny));
    match guess.decode_start(bytes) == Encoding::WINDOWS_1252.decode_start(bytes) {
        true => Ok(Encoding::WINDOWS_1252),
        false => Err(TextError::Unclear(guess)),
    }
}

/// Returns false if the first character beyond ASCII is no UTF-8. Invalid bytes after it are damage.
pub(super) fn begins_as_utf8(bytes: &[u8]) -> bool {
    let first = bytes.utf8_chunks().next();
    first.is_none_or(|chunk| chunk.invalid().is_empty() || !chunk.valid().is_ascii())
}

/// Returns the offset of the first bytes that are no Western text in Windows-1252: an unassigned byte, a usual letter of
/// DOS or of a Macintosh, or a usual character in UTF-8.
pub(super) fn end_of_windows_1252(bytes: &[u8]) -> Option<usize> {
    let mut at = 0;
    loop {
        at += encoding_rs::Encoding::ascii_valid_up_to(&bytes[at..]);
        match bytes[at..] {
            [] => return None,
            [0x81..=0x83 | 0x87 | 0x88 | 0x8d..=0x90 | 0x9d, ..]
            | [0xc3, 0x80..=0xbf, ..]
            | [0xe2, 0x80 | 0x82, 0x80..=0xbf, ..] => return Some(at),
            _ => at += 1,
        }
    }
}
