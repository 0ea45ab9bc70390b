//! Encodings of text, and their decoders.

use std::{fmt, str::FromStr};

use encoding_rs::DecoderResult;
use zeroize::Zeroizing;

/// Characters of the bytes from 128 on in code page 850, in which Excel saves "CSV (MS-DOS)". `encoding_rs` lacks it.
const CP850: &str = "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜø£Ø×ƒáíóúñÑªº¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐└┴┬├─┼ãÃ╚╔╩╦╠═╬¤ðÐÊËÈıÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµþÞÚÛÙýÝ¯´\u{ad}±‗¾¶§÷¸°¨·¹³²■\u{a0}";

/// Encoding of a text file: one of the WHATWG Encoding Standard, or code page 850.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encoding(Option<&'static encoding_rs::Encoding>);

/// Error for a name that stands for no encoding.
#[derive(Debug, thiserror::Error)]
#[error(
    "unknown encoding; usual ones are utf-8, utf-16, windows-1252, iso-8859-15, macintosh and cp850"
)]
pub struct UnknownEncoding;

impl Encoding {
    pub const UTF_8: Self = Self(Some(encoding_rs::UTF_8));
    pub const UTF_16LE: Self = Self(Some(encoding_rs::UTF_16LE));
    pub const UTF_16BE: Self = Self(Some(encoding_rs::UTF_16BE));
    pub const WINDOWS_1252: Self = Self(Some(encoding_rs::WINDOWS_1252));
    pub(super) const CP850: Self = Self(None);

    /// Returns true for UTF-16 in either byte order.
    #[must_use]
    pub fn is_utf16(self) -> bool {
        self == Self::UTF_16LE || self == Self::UTF_16BE
    }

    /// Decodes bytes without a byte order mark, up to the first invalid one.
    #[must_use]
    pub fn decode_start(self, bytes: &[u8]) -> Zeroizing<String> {
        let mut text = Zeroizing::new(String::with_capacity(bytes.len() * 3 + 16));
        self.decoder().append(bytes, true, &mut text);
        text
    }

    pub(super) fn decoder(self) -> Decoder {
        match self.0 {
            Some(encoding) => Decoder::Standard(encoding.new_decoder_without_bom_handling()),
            None => Decoder::Cp850(CP850.chars().collect()),
        }
    }
}

impl From<&'static encoding_rs::Encoding> for Encoding {
    fn from(encoding: &'static encoding_rs::Encoding) -> Self {
        Self(Some(encoding))
    }
}

impl FromStr for Encoding {
    type Err = UnknownEncoding;

    fn from_str(name: &str) -> Result<Self, UnknownEncoding> {
        let short = name.to_ascii_lowercase().replace(['-', '_', ' '], "");
        Ok(match short.as_str() {
            "utf8" | "utf8sig" | "utf8bom" => Self::UTF_8,
            "utf16" | "utf16le" => Self::UTF_16LE,
            "utf16be" => Self::UTF_16BE,
            "1252" | "windows1252" | "win1252" | "latin1" => Self::WINDOWS_1252,
            "latin9" => encoding_rs::ISO_8859_15.into(),
            "macroman" => encoding_rs::MACINTOSH.into(),
            "850" | "cp850" | "ibm850" => Self::CP850,
            _ => encoding_rs::Encoding::for_label_no_replacement(name.as_bytes())
                .ok_or(UnknownEncoding)?
                .into(),
        })
    }
}

impl fmt::Display for Encoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.0.map_or("cp850", encoding_rs::Encoding::name);
        f.write_str(&name.to_ascii_lowercase())
    }
}

/// Decoder that takes its input in parts, which can end inside a character.
pub(super) enum Decoder {
    Standard(encoding_rs::Decoder),
    Cp850(Vec<char>),
}

impl Decoder {
    /// Appends the text of `bytes`, up to the first invalid byte. Returns false if there is one.
    pub(super) fn append(&mut self, bytes: &[u8], is_last: bool, text: &mut String) -> bool {
        match self {
            Self::Standard(decoder) => {
                let len = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
                text.reserve(len.expect("the bytes are in memory"));
                let (result, _) =
                    decoder.decode_to_string_without_replacement(bytes, text, is_last);
                result == DecoderResult::InputEmpty
            }
            Self::Cp850(upper) => {
                text.extend(bytes.iter().map(|&byte| match byte.checked_sub(0x80) {
                    Some(index) => upper[usize::from(index)],
                    None => char::from(byte),
                }));
                true
            }
        }
    }
}
