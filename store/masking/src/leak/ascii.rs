//! Classes of ASCII characters as bits. A table needs no branches, which random text would make slow.

pub(super) const DIGIT: u8 = 1;
pub(super) const LOWER: u8 = 2;
pub(super) const UPPER: u8 = 4;
pub(super) const ALPHANUMERIC: u8 = DIGIT | LOWER | UPPER;
pub(super) const HEX: u8 = 8;
/// Digits of Base64 other than letters and decimal digits.
pub(super) const SIGN: u8 = 16;
/// Bytes that can begin an escape.
pub(super) const ESCAPE: u8 = 32;
/// Spaces and the usual punctuation of text files, and the padding of UTF-16 and of the headers of files.
pub(super) const GAP: u8 = 64;

static CLASSES: [u8; 256] = {
    let (mut classes, mut byte) = ([0; 256], 0);
    while byte < 128 {
        classes[byte as usize] = match byte {
            b'0'..=b'9' => DIGIT | HEX,
            b'a'..=b'f' => LOWER | HEX,
            b'A'..=b'F' => UPPER | HEX,
            b'g'..=b'z' => LOWER,
            b'G'..=b'Z' => UPPER,
            b'+' | b'-' | b'/' | b'_' => SIGN,
            b'\\' | b'%' | b'&' => ESCAPE,
            0 => ESCAPE | GAP,
            1 | b'\t' | b'\n' | b'\r' | b' ' | b'"' | b',' | b'.' | b':' | b';' => GAP,
            _ => 0,
        };
        byte += 1;
    }
    classes
};

pub(super) fn is(byte: u8, classes: u8) -> bool {
    CLASSES[usize::from(byte)] & classes != 0
}

/// Returns the number of bytes at the start that are in one of the classes.
pub(super) fn run(bytes: &[u8], classes: u8) -> usize {
    bytes
        .iter()
        .position(|byte| !is(*byte, classes))
        .unwrap_or(bytes.len())
}
