//! Decodes the packets of a server.

use crate::{mysql::failure::Failure, wire::Framing};

/// Maximum size of the body of a packet. A longer message continues in the next one.
pub(super) const BODY_LEN_MAX: usize = 0xff_ffff;

pub(super) const FRAMING: Framing = Framing {
    server: "MySQL",
    header_len: 4,
    parse_header: |header| {
        let [a, b, c, sequence] = *header.first_chunk()?;
        Some((sequence, u32::from_le_bytes([a, b, c, 0]) as usize))
    },
};

pub(crate) fn unexpected() -> Failure {
    FRAMING.unexpected().into()
}

/// Returns true for the packet after the columns or the rows of a result.
#[inline]
pub(super) fn is_end(packet: &[u8]) -> bool {
    packet.len() < 9 && packet.starts_with(&[0xfe])
}

/// Unread part of a packet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    /// Reads the next value of a row, which is `None` for NULL.
    #[inline]
    pub(crate) fn value(&mut self) -> Result<Option<&'a [u8]>, Failure> {
        if let [0xfb, rest @ ..] = self.0 {
            self.0 = rest;
            return Ok(None);
        }
        self.bytes().map(Some).ok_or_else(unexpected)
    }

    /// Reads a length, and that many bytes.
    #[inline]
    pub(super) fn bytes(&mut self) -> Option<&'a [u8]> {
        let len = self.length()?;
        self.take(len.try_into().ok()?)
    }

    #[inline]
    pub(super) fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        self.0.split_off(..len)
    }

    /// Reads an integer of `len` bytes.
    #[inline]
    pub(super) fn integer(&mut self, len: usize) -> Option<u64> {
        let bytes = self.take(len)?.iter().rev();
        Some(bytes.fold(0, |sum, byte| sum << 8 | u64::from(*byte)))
    }

    /// Reads an integer of variable length.
    #[inline]
    pub(super) fn length(&mut self) -> Option<u64> {
        match *self.0.split_off_first()? {
            small @ ..=0xfa => Some(small.into()),
            0xfc => self.integer(2),
            0xfd => self.integer(3),
            0xfe => self.integer(8),
            _ => None,
        }
    }

    /// Reads a text that ends with a zero, or with the packet.
    pub(super) fn text(&mut self) -> String {
        let len = memchr::memchr(0, self.0).unwrap_or(self.0.len());
        let text = String::from_utf8_lossy(&self.0[..len]).into_owned();
        self.0 = self.0.get(len + 1..).unwrap_or_default();
        text
    }
}

/// Result of a statement.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Outcome {
    /// Number of rows that it inserted, deleted, or found to update.
    pub(crate) rows: u64,
    pub(crate) warnings: u64,
    /// The result of another statement follows.
    pub(super) has_more: bool,
}

impl Outcome {
    /// Decodes an OK packet, or the packet after the rows.
    pub(super) fn parse(packet: &[u8]) -> Option<Self> {
        let mut reader = Reader(packet);
        let (rows, status, warnings);
        if reader.integer(1)? == 0 {
            (rows, _, status, warnings) = (
                reader.length()?,
                reader.length()?,
                reader.integer(2)?,
                reader.integer(2)?,
            );
        } else {
            (rows, warnings, status) = (0, reader.integer(2)?, reader.integer(2)?);
        }
        Some(Self {
            rows,
            warnings,
            has_more: status & 8 != 0,
        })
    }
}

/// First packet of a server.
#[derive(Debug)]
pub(super) struct Greeting {
    pub(super) version: String,
    pub(super) connection: u64,
    pub(super) capabilities: u32,
    pub(super) nonce: Vec<u8>,
    pub(super) plugin: String,
}

impl Greeting {
    pub(super) fn parse(packet: &[u8]) -> Option<Self> {
        let mut reader = Reader(packet.strip_prefix(&[10])?);
        let (version, connection) = (reader.text(), reader.integer(4)?);
        let mut nonce = reader.take(9)?[..8].to_vec();
        let (low, _, high) = (reader.integer(2)?, reader.take(3)?, reader.integer(2)?);
        let rest = usize::from(reader.take(11)?[0]).saturating_sub(8).max(13);
        nonce.extend_from_slice(&reader.take(rest)?[..12]);
        Some(Self {
            version,
            connection,
            capabilities: (high << 16 | low).try_into().ok()?,
            nonce,
            plugin: reader.text(),
        })
    }
}

/// Decodes an error packet.
pub(super) fn error(packet: &[u8]) -> Failure {
    let ([_, low, high, b'#', _, _, _, _, _, message @ ..] | [_, low, high, message @ ..]) = packet
    else {
        return unexpected();
    };
    Failure::of_server(
        u16::from_le_bytes([*low, *high]),
        &String::from_utf8_lossy(message),
    )
}

/// Passes bytes to each decoder, for the fuzzer.
pub(crate) fn decode_all(input: &[u8]) {
    drop((
        Greeting::parse(input),
        Outcome::parse(input),
        error(input).without_value(),
    ));
    let mut row = Reader(input);
    while row.value().is_ok() {}
}
