//! Finds the encoding of a text.
//!
//! Only Unicode and Windows-1252 are ever chosen. Every byte sequence is some text in each of the other encodings, so a
//! guess among them could change names without an error.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};

use super::{Encoding, TextError};

/// Number of bytes in which UTF-16 without a byte order mark is recognised.
const UTF16_SAMPLE_LEN: usize = 4096;
/// Letters of French, German and Spanish, and those of units. Text that has no others needs no statistics.
const WESTERN_LETTERS: &str = "àâçéèêëîïôœùûüÿäößáíóúñµªº";
/// A text is not in an encoding if more than one in this many characters beyond ASCII is out of place.
const ODD_SHARE: usize = 10;

/// Returns the encoding that the first bytes of a file prove, and the length of its byte order mark.
pub(super) fn by_start(bytes: &[u8]) -> Result<Option<(Encoding, usize)>, TextError> {
    if bytes.starts_with(b"\xff\xfe\0\0") || bytes.starts_with(b"\0\0\xfe\xff") {
        return Err(TextError::Utf32);
    }
    if let Some((encoding, len)) = encoding_rs::Encoding::for_bom(bytes) {
        // A program that does not know the mark keeps it, and the next one adds its own.
        let marks = bytes.chunks(len).take_while(|mark| *mark == &bytes[..len]);
        return Ok(Some((encoding.into(), len * marks.count())));
    }
    let pairs = bytes[..bytes.len().min(UTF16_SAMPLE_LEN)].chunks_exact(2);
    let zeros = |at: usize| pairs.clone().filter(|pair| pair[at] == 0).count();
    let is_high = |high: usize, low: usize| high > 1 && high * 2 > pairs.len() && low * 10 < high;
    Ok(match (zeros(0), zeros(1)) {
        (even, odd) if is_high(odd, even) => Some((Encoding::UTF_16LE, 0)),
        (even, odd) if is_high(even, odd) => Some((Encoding::UTF_16BE, 0)),
        _ => None,
    })
}

/// Chooses between UTF-8 and Windows-1252. `bytes` can end inside a character, unless `is_last`.
pub(super) fn by_content(bytes: &[u8], is_last: bool) -> Result<Encoding, TextError> {
    // The decoder then names the place of the damage.
    if is_utf8(bytes, is_last) || is_mostly_utf8(bytes) {
        return Ok(Encoding::UTF_8);
    }
    let text = decoded(bytes, Encoding::WINDOWS_1252);
    let reads_well = reads_well(&text);
    if reads_well && is_western(&text) {
        return Ok(Encoding::WINDOWS_1252);
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(bytes, is_last);
    let guess = Encoding::from(detector.guess(None, Utf8Detection::Deny));
    let is_other = decoded(bytes, guess) != text;
    if reads_well && !is_other {
        return Ok(Encoding::WINDOWS_1252);
    }
    // The detector does not know these.
    let likely = [Encoding::ISO_8859_15, Encoding::CP850, Encoding::MACINTOSH]
        .into_iter()
        .find(|encoding| {
            let other = decoded(bytes, *encoding);
            other != text && self::reads_well(&other) && is_western(&other)
        });
    Err(TextError::Unclear {
        likely: likely.or(is_other.then_some(guess)),
    })
}

pub(super) fn is_utf8(bytes: &[u8], is_last: bool) -> bool {
    match std::str::from_utf8(bytes) {
        Ok(_) => true,
        Err(error) => !is_last && error.error_len().is_none(),
    }
}

/// Returns the offset of the first bytes that are no text in Windows-1252: an unassigned byte, or a usual character in UTF-8.
pub(super) fn end_of_windows_1252(bytes: &[u8]) -> Option<usize> {
    let mut at = 0;
    loop {
        at += encoding_rs::Encoding::ascii_valid_up_to(&bytes[at..]);
        match bytes[at..] {
            [] => return None,
            [0x81 | 0x8d | 0x8f | 0x90 | 0x9d, ..]
            | [0xc3, 0x80..=0xbf, ..]
            | [0xe2, 0x80 | 0x82, 0x80..=0xbf, ..] => return Some(at),
            _ => at += 1,
        }
    }
}

/// Returns true if valid characters beyond ASCII are at least as many as invalid bytes. Some are valid by chance: `é »`.
pub(super) fn is_mostly_utf8(bytes: &[u8]) -> bool {
    let (mut valid, mut invalid) = (0, 0);
    for chunk in bytes.utf8_chunks() {
        valid += chunk.valid().bytes().filter(|byte| *byte >= 0xc0).count();
        invalid += usize::from(!chunk.invalid().is_empty());
    }
    valid > invalid || (valid == invalid && end_of_windows_1252(bytes).is_some())
}

fn decoded(bytes: &[u8], encoding: Encoding) -> zeroize::Zeroizing<String> {
    let mut text = zeroize::Zeroizing::new(String::with_capacity(bytes.len() * 3));
    encoding.decoder().append(bytes, false, &mut text);
    text
}

fn is_western(text: &str) -> bool {
    let letters = text.chars().filter(|c| !c.is_ascii() && c.is_alphabetic());
    (letters.flat_map(char::to_lowercase)).all(|letter| WESTERN_LETTERS.contains(letter))
}

/// Returns true if few characters beyond ASCII are out of place.
fn reads_well(text: &str) -> bool {
    let (mut all, mut odd, mut run) = (0, 0, 0);
    let mut before = ' ';
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        // Other scripts than Latin become long runs of letters with accents.
        run = match !c.is_ascii() && c.is_alphabetic() {
            true => run + 1,
            false => 0,
        };
        if !c.is_ascii() {
            all += 1;
            odd += usize::from(run > 3 || is_odd(before, c, *chars.peek().unwrap_or(&' ')));
        }
        before = c;
    }
    odd * ODD_SHARE <= all
}

/// Returns true if a character beyond ASCII hardly occurs between its neighbours.
fn is_odd(before: char, c: char, after: char) -> bool {
    match c {
        '‚' | 'ƒ' | '‡' | 'ˆ' | '¤' | '\u{80}'..='\u{9f}' | '─'..='■' => true,
        '’' | '´' | '·' | '°' | '\u{a0}' | '\u{ad}' => false,
        // These are `straße` in code page 850, and an apostrophe on a Macintosh.
        'á' => before == 'a',
        'Õ' => !after.eq_ignore_ascii_case(&'e'),
        _ if c.is_uppercase() => {
            before.is_lowercase() || (before.is_uppercase() && after.is_lowercase())
        }
        _ => !c.is_alphabetic() && before.is_alphabetic() && after.is_lowercase(),
    }
}
