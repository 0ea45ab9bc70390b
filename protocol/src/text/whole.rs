//! Small files that are read at once, and texts that a shell has copied from them.

use std::io::{self, Read};

use zeroize::Zeroizing;

use super::decode;

/// Number of bytes that are reserved for a file. A smaller one is never moved, which would leave a copy of a secret in memory.
const RESERVED_LEN: usize = 64 << 10;
/// Larger files are not converted if they may be binary, because that takes several times their size.
const CONVERTED_LEN_MAX: usize = 64 << 20;

/// Reads a whole file, and [decodes](decode) it.
///
/// # Errors
/// Fails with [`io::ErrorKind::FileTooLarge`] above `size_max` bytes, and with [`io::ErrorKind::InvalidData`] if it is no text.
pub fn read(input: impl Read, size_max: usize) -> io::Result<Zeroizing<String>> {
    let mut bytes = Zeroizing::new(Vec::with_capacity(size_max.min(RESERVED_LEN) + 1));
    input.take(size_max as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() <= size_max {
        return Ok(decode(&bytes)?);
    }
    let message = match size_max % (1 << 20) {
        0 => format!("it is larger than {} MiB", size_max >> 20),
        _ => format!("it is larger than {size_max} bytes"),
    };
    Err(io::Error::new(io::ErrorKind::FileTooLarge, message))
}

/// Returns a text as [`decode`] does, and other bytes as they are. For keys, which can be text or binary.
#[must_use]
pub fn decode_unless_binary(bytes: &[u8]) -> Zeroizing<Vec<u8>> {
    let text = plain_text(bytes);
    Zeroizing::new(text.as_ref().map_or(bytes, |text| text.as_bytes()).to_vec())
}

/// Undoes what an editor or a mail program does to a text that this program wrote: another encoding, other line ends, and
/// more or fewer newlines at its end. Returns other bytes as they are.
///
/// A text as this program writes it stays the same, byte for byte. So a signature is valid afterwards if it was before.
#[must_use]
pub fn as_written(bytes: &[u8]) -> Vec<u8> {
    match plain_text(bytes) {
        Some(text) if !text.is_empty() => [text.trim_end_matches('\n'), "\n"].concat().into_bytes(),
        _ => bytes.to_vec(),
    }
}

/// Removes white space and byte order marks at both ends. `"$(cat FILE)"` keeps the mark and the CR of a file.
#[must_use]
pub fn trim(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || c == '\u{feff}')
}

fn plain_text(bytes: &[u8]) -> Option<Zeroizing<String>> {
    let is_binary = |byte: u8| byte < b' ' && !byte.is_ascii_whitespace();
    // A binary age file begins with lines of text.
    (bytes.len() <= CONVERTED_LEN_MAX && !bytes.starts_with(b"age-encryption.org/"))
        .then(|| decode(bytes).ok())?
        .filter(|text| !text.bytes().any(is_binary))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restores_a_text_that_has_travelled() {
        let text = "origin\n7\n\n\u{2014} name c2ln\n";
        let crlf = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        for saved in [
            text.as_bytes().to_vec(),
            text.trim_end().into(),
            format!("{text}\n\n").into(),
            text.replace('\n', "\r").into(),
            crlf.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            crlf.into(),
        ] {
            assert_eq!(as_written(&saved), text.as_bytes(), "{saved:?}");
        }
    }

    #[test]
    fn leaves_binary_files_as_they_are() {
        for bytes in [
            &b""[..],
            b"\x30\x82\x01\r\n\xe9",
            b"age-encryption.org/v1\n--- mac\n\xe9\r",
        ] {
            assert_eq!(as_written(bytes), bytes);
            assert_eq!(*decode_unless_binary(bytes), bytes);
        }
    }

    #[test]
    fn refuses_a_file_above_its_limit() {
        assert_eq!(*read(&b"ab\r\n"[..], 4).expect("fits"), "ab\n");
        let error = read(&b"ab\r\n"[..], 3).expect_err("too large");
        assert_eq!(error.to_string(), "it is larger than 3 bytes");
    }
}
