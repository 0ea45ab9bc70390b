//! Small files that are read at once, and texts that a shell has copied from them.

use std::{
    collections::BTreeSet,
    io::{self, Read},
};

use zeroize::Zeroizing;

use super::decode;

/// Number of bytes that are reserved for a file. A smaller one is never moved, which would leave a copy of a secret in memory.
const RESERVED_LEN: usize = 64 << 10;
/// Larger files are not converted if they may be binary, because that takes several times their size.
const CONVERTED_LEN_MAX: usize = 64 << 20;
/// Length of a key id with an Ed25519 signature, in base64.
const SIGNATURE_LEN_MIN: usize = 92;
const BLANKS: [char; 3] = [' ', '\t', '\u{a0}'];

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
/// more or fewer newlines at its end. In a signed note, it also undoes empty lines at the start, blanks at the ends of lines
/// and a damaged dash. Returns other bytes as they are.
///
/// A text as this program writes it stays the same, byte for byte. So a signature is valid afterwards if it was before.
#[must_use]
pub fn as_written(bytes: &[u8]) -> Vec<u8> {
    let text = plain_text(bytes).filter(|text| !text.is_empty());
    let note = text.as_ref().and_then(|text| restore_note(text));
    match (note, text) {
        (Some(note), _) => note.into_bytes(),
        (None, Some(text)) => [text.trim_end_matches('\n'), "\n"].concat().into_bytes(),
        (None, None) => bytes.to_vec(),
    }
}

/// Returns a text that ends with signature lines as it was written, and `None` for other texts.
fn restore_note(text: &str) -> Option<String> {
    let text = text.trim_end_matches(|c: char| c == '\n' || BLANKS.contains(&c));
    signature(text.rsplit('\n').next()?)?;
    let lines = text.lines().skip_while(|line| unpadded(line).is_empty());
    let lines = Vec::from_iter(lines);
    let separator = lines.iter().rposition(|line| signature(line).is_none())?;
    // A name in a statement, or an extension line of another log, can end with a blank that is signed.
    let is_padded = lines[separator..].iter().any(|line| line.ends_with(BLANKS));
    let start = match is_padded || has_plain_checkpoints(&lines) {
        true => 0,
        false => separator,
    };
    let mut note = String::with_capacity(text.len() + 1);
    for (index, &line) in lines.iter().enumerate() {
        match signature(line) {
            _ if index < start => note.push_str(line),
            Some((name, value)) => note.extend(["— ", name, " ", value]),
            // A proof with empty extra data has this blank.
            None if line == "extra " => note.push_str(line),
            None => note.push_str(unpadded(line)),
        }
        note.push('\n');
    }
    Some(note)
}

/// Returns true if each signed text in the lines is only the name of a signer, a size and a root.
fn has_plain_checkpoints(lines: &[&str]) -> bool {
    let signers = lines.iter().filter_map(|line| Some(signature(line)?.0));
    let signers = BTreeSet::from_iter(signers);
    let is_origin = |line: &str| signers.contains(unpadded(line));
    let is_first =
        |at: &usize| signature(lines[*at]).is_some() && signature(lines[*at - 1]).is_none();
    let firsts = Vec::from_iter((1..lines.len()).filter(is_first));
    lines.iter().filter(|line| is_origin(line)).count() == firsts.len()
        && firsts.iter().all(|&at| at >= 4 && is_origin(lines[at - 4]))
}

/// Returns the name and the signature in a signature line.
fn signature(line: &str) -> Option<(&str, &str)> {
    let (dash, rest) = unpadded(line).split_once(' ')?;
    let (name, value) = rest.split_once(' ')?;
    // A program that lacks the dash, or reads it in another encoding, puts other signs in its place.
    let is_dash = !dash.is_empty() && dash.chars().all(|c| c == '?' || !c.is_ascii());
    (is_dash && value.len() >= SIGNATURE_LEN_MIN).then_some((name, value))
}

fn unpadded(line: &str) -> &str {
    line.trim_end_matches(BLANKS)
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
    fn restores_blanks_and_dashes_of_a_note() {
        let signature = "A".repeat(SIGNATURE_LEN_MIN);
        let text = format!("log\n7\nroot\n\n— log {signature}\n");
        let mut forms = vec![
            format!("\n{text}").into_bytes(),
            text.replace('\n', " \r\n").into_bytes(),
            text.replacen('\n', "\t\n", 1).into_bytes(),
        ];
        let dashes = ["?", "???", "\u{fffd}", "ΓÇö", "ÔÇö", "â€”", "‚Äî", "Ñ"];
        forms.extend(dashes.map(|dash| text.replace('—', dash).into_bytes()));
        for saved in forms {
            assert_eq!(as_written(&saved), text.as_bytes(), "{saved:?}");
        }
        for kept in [
            text.replace("root\n", "root\nextension \n"),
            text.replace("log\n7", "statement\nomitted name "),
            text.replace('7', " 7"),
            format!("proof\nextra \n\n{text}"),
        ] {
            assert_eq!(as_written(kept.as_bytes()), kept.as_bytes(), "{kept}");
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
