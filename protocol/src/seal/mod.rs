//! Compresses, pads and encrypts data, and reverses these steps.
//!
//! A sealed object is one age file. Its plaintext is a zstd frame that states its content size and window. With
//! padding, a skippable frame of zeros follows, which `zstd -d` ignores.

mod payload;

use std::io::{Read, Write};

use zstd::zstd_safe::CParameter;

use crate::{
    block::{BLOCK_SIZE_MAX, Block},
    chunker::CHUNK_SIZE_MAX,
};

/// Encrypted bytes. Only [`Sealer`] and capsules create them.
#[derive(Clone, PartialEq, Eq)]
pub struct Sealed(Vec<u8>);

impl std::fmt::Debug for Sealed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Sealed({} bytes)", self.0.len())
    }
}

impl Sealed {
    #[cfg(test)]
    pub(crate) fn new(bytes: Vec<u8>) -> Self {
        Self(bytes)
    }

    /// Converts stored bytes back to sealed ones.
    ///
    /// # Errors
    /// Fails if the bytes are not an age file.
    pub fn from_age(bytes: Vec<u8>) -> Result<Self, OpenError> {
        age::Decryptor::new_buffered(&bytes[..]).map_err(OpenError::Decrypt)?;
        Ok(Self(bytes))
    }

    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    #[must_use]
    pub fn into_bytes(self) -> Vec<u8> {
        self.0
    }

    /// Creates a raw block with these bytes.
    #[must_use]
    pub fn into_block(self) -> Block {
        Block::encrypted(self.0)
    }

    /// Splits the bytes into parts of at most [`BLOCK_SIZE_MAX`] bytes.
    #[must_use]
    pub fn split(self) -> Vec<Sealed> {
        if self.0.len() <= BLOCK_SIZE_MAX {
            return vec![self];
        }
        self.0
            .chunks(BLOCK_SIZE_MAX)
            .map(|chunk| Self(chunk.to_vec()))
            .collect()
    }
}

/// Default compression level. Level 3 takes 40 % longer, and its segments differ in size by less than 5 %.
pub const LEVEL_DEFAULT: i32 = 2;

/// Table of half the size that zstd uses at the default level. For segments, it saves up to a tenth of the time, and costs
/// about 1 % of space.
const SMALL_TABLE: CParameter = CParameter::HashLog(15);
/// Largest window for which zstd checks its candidates without a branch. For tables, it saves about a tenth of the time, and
/// costs less than 1 % of space.
const SMALL_WINDOW: CParameter = CParameter::WindowLog(18);

const SKIPPABLE_MAGIC: [u8; 4] = 0x184D_2A50u32.to_le_bytes();
const SKIPPABLE_HEADER: usize = 8;
/// Bit in the frame descriptor: the window is as large as the content, and the frame has no window descriptor.
const SINGLE_SEGMENT: u8 = 0x20;
const WINDOW_LOG_MAX: u32 = 27;
const WINDOW_SIZE_MAX: u64 = 1 << WINDOW_LOG_MAX;

/// Maximum plaintext size of a sealed object in bytes.
pub const PLAIN_SIZE_MAX: usize = 64 << 20;

/// Errors of sealing data.
#[derive(Debug, thiserror::Error)]
pub enum SealError {
    #[error("cannot compress")]
    Compress(#[source] std::io::Error),
    /// A recipient failed, or the recipients cannot be combined.
    #[error("cannot encrypt to these recipients")]
    Encrypt(#[source] age::EncryptError),
    #[error("cannot encrypt")]
    Write(#[source] std::io::Error),
}

/// Errors of opening a sealed object.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The bytes are not an age file, are damaged, or are encrypted to others.
    #[error("cannot decrypt")]
    Decrypt(#[source] age::DecryptError),
    #[error("no identity matches the recipients")]
    NoMatchingIdentity,
    /// The payload of the age file is truncated or damaged.
    #[error("the encrypted data is damaged")]
    Damaged(#[source] std::io::Error),
    /// The plaintext does not begin with a zstd frame that states its size.
    #[error("the decrypted data is not a zstd frame that states its size")]
    NotAFrame,
    /// The frame needs more memory than the limit.
    #[error("the zstd frame needs a window of more than {} MiB", WINDOW_SIZE_MAX >> 20)]
    Window,
    /// The frame states an unexpected size.
    #[error("expected {expected} bytes, but the zstd frame has {found}")]
    Size { expected: u64, found: u64 },
    #[error("cannot decompress")]
    Decompress(#[source] std::io::Error),
    #[error("there are unexpected bytes after the frame")]
    Trailing,
}

impl OpenError {
    fn of_header(error: age::DecryptError) -> Self {
        match error {
            age::DecryptError::NoMatchingKeys => Self::NoMatchingIdentity,
            error => Self::Decrypt(error),
        }
    }
}

/// Compresses, pads and encrypts chunks to the recipient of one erasure class.
pub struct Sealer {
    recipient: Box<dyn age::Recipient + Send + Sync>,
    compressor: zstd::bulk::Compressor<'static>,
    padded: bool,
}

impl std::fmt::Debug for Sealer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Sealer")
            .field("padded", &self.padded)
            .finish_non_exhaustive()
    }
}

impl Sealer {
    /// Creates a sealer with a zstd `level`. If `padded` is true, it adds Padmé padding.
    ///
    /// # Errors
    /// Fails if zstd does not support the level.
    pub fn new(
        recipient: Box<dyn age::Recipient + Send + Sync>,
        level: i32,
        padded: bool,
    ) -> Result<Self, SealError> {
        let mut compressor = zstd::bulk::Compressor::new(level).map_err(SealError::Compress)?;
        if level == LEVEL_DEFAULT {
            for parameter in [SMALL_TABLE, SMALL_WINDOW] {
                compressor
                    .set_parameter(parameter)
                    .map_err(SealError::Compress)?;
            }
        }
        Ok(Self {
            recipient,
            compressor,
            padded,
        })
    }

    /// Compresses and pads a chunk. The result is the plaintext of the age file.
    pub fn compress(&mut self, chunk: &[u8]) -> Result<Vec<u8>, SealError> {
        let mut framed = self
            .compressor
            .compress(chunk)
            .map_err(SealError::Compress)?;
        if self.padded {
            pad(&mut framed);
        }
        Ok(framed)
    }

    /// Compresses, pads and encrypts a chunk.
    pub fn seal(&mut self, chunk: &[u8]) -> Result<Sealed, SealError> {
        let framed = self.compress(chunk)?;
        payload::encrypt(&*self.recipient, &framed).map(Sealed)
    }
}

/// Encrypts keys or other short secrets to an age file. Unlike `ring`, `age` wipes the key of the payload from memory.
pub(crate) fn encrypt<'a>(
    recipients: impl Iterator<Item = &'a dyn age::Recipient>,
    plain: &[u8],
) -> Result<Sealed, SealError> {
    let encryptor = age::Encryptor::with_recipients(recipients).map_err(SealError::Encrypt)?;
    let tags = plain.len() / (64 << 10) + 1;
    let out = Vec::with_capacity(plain.len() + 16 * tags + 1024);
    let mut writer = encryptor.wrap_output(out).map_err(SealError::Write)?;
    writer.write_all(plain).map_err(SealError::Write)?;
    writer.finish().map(Sealed).map_err(SealError::Write)
}

/// Decrypts an age file.
pub(crate) fn decrypt<'a>(
    identities: impl Iterator<Item = &'a dyn age::Identity>,
    sealed: &[u8],
) -> Result<Vec<u8>, OpenError> {
    let decryptor = age::Decryptor::new_buffered(sealed).map_err(OpenError::Decrypt)?;
    let mut reader = decryptor
        .decrypt(identities)
        .map_err(OpenError::of_header)?;
    // The plaintext is always shorter than the sealed bytes. The vector never grows, which would leave copies of
    // the plaintext in memory.
    let mut plain = Vec::with_capacity(sealed.len());
    reader.read_to_end(&mut plain).map_err(OpenError::Damaged)?;
    Ok(plain)
}

/// Decrypts sealed objects with the class identities of a snapshot.
pub struct Opener<'a> {
    identities: &'a [crate::keys::ClassIdentity],
    decompressor: zstd::bulk::Decompressor<'static>,
}

impl std::fmt::Debug for Opener<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Opener({} identities)", self.identities.len())
    }
}

impl<'a> Opener<'a> {
    pub fn new(identities: &'a [crate::keys::ClassIdentity]) -> Result<Self, OpenError> {
        let mut decompressor = zstd::bulk::Decompressor::new().map_err(OpenError::Decompress)?;
        decompressor
            .set_parameter(zstd::zstd_safe::DParameter::WindowLogMax(WINDOW_LOG_MAX))
            .map_err(OpenError::Decompress)?;
        Ok(Self {
            identities,
            decompressor,
        })
    }

    /// Decrypts and decompresses a chunk of exactly `len` bytes.
    ///
    /// # Errors
    /// Fails if any check fails, and then returns no part of the content.
    pub fn open(&mut self, sealed: &[u8], len: usize) -> Result<Vec<u8>, OpenError> {
        let framed = self.decrypt(sealed)?;
        let found = content_size(&framed)?;
        if found != len as u64 || len > CHUNK_SIZE_MAX {
            return Err(OpenError::Size {
                expected: len as u64,
                found,
            });
        }
        self.unframe(&framed, len)
    }

    /// Decrypts and decompresses an object of at most [`PLAIN_SIZE_MAX`] bytes.
    pub fn open_bounded(&mut self, sealed: &[u8]) -> Result<Vec<u8>, OpenError> {
        let framed = self.decrypt(sealed)?;
        let found = content_size(&framed)?;
        match usize::try_from(found) {
            Ok(len) if len <= PLAIN_SIZE_MAX => self.unframe(&framed, len),
            _ => Err(OpenError::Size {
                expected: PLAIN_SIZE_MAX as u64,
                found,
            }),
        }
    }

    fn decrypt(&self, sealed: &[u8]) -> Result<Vec<u8>, OpenError> {
        payload::decrypt(self.identities, sealed)
    }

    fn unframe(&mut self, framed: &[u8], len: usize) -> Result<Vec<u8>, OpenError> {
        let frame_len = zstd::zstd_safe::find_frame_compressed_size(framed)
            .map_err(|_| OpenError::NotAFrame)?;
        let (frame, padding) = framed.split_at(frame_len);
        check_padding(frame_len, padding)?;
        let plain = self
            .decompressor
            .decompress(frame, len)
            .map_err(OpenError::Decompress)?;
        if plain.len() == len {
            Ok(plain)
        } else {
            Err(OpenError::Size {
                expected: len as u64,
                found: plain.len() as u64,
            })
        }
    }
}

fn content_size(framed: &[u8]) -> Result<u64, OpenError> {
    if framed.get(..4) != Some(&zstd::zstd_safe::MAGICNUMBER.to_le_bytes()) {
        return Err(OpenError::NotAFrame);
    }
    let size = zstd::zstd_safe::get_frame_content_size(framed)
        .ok()
        .flatten()
        .ok_or(OpenError::NotAFrame)?;
    match framed[4..] {
        // Check the window here: libzstd enforces its limit only for streams.
        [descriptor, window, ..] if descriptor & SINGLE_SEGMENT == 0 => {
            let base = 1u64 << (10 + (window >> 3));
            let window = base + base / 8 * u64::from(window & 7);
            (window <= WINDOW_SIZE_MAX)
                .then_some(size)
                .ok_or(OpenError::Window)
        }
        _ => Ok(size),
    }
}

/// Appends a skippable frame, so that `framed` gets its padded length.
fn pad(framed: &mut Vec<u8>) {
    let total = padded_len(framed.len());
    let body = total - framed.len() - SKIPPABLE_HEADER;
    framed.extend_from_slice(&SKIPPABLE_MAGIC);
    framed.extend_from_slice(
        &u32::try_from(body)
            .expect("padding is below 4 GiB")
            .to_le_bytes(),
    );
    framed.resize(total, 0);
}

fn check_padding(frame_len: usize, padding: &[u8]) -> Result<(), OpenError> {
    if padding.is_empty() {
        return Ok(());
    }
    let body = padding.get(SKIPPABLE_HEADER..).ok_or(OpenError::Trailing)?;
    let expected = padded_len(frame_len) - frame_len;
    let stated = u32::try_from(body.len()).map_err(|_| OpenError::Trailing)?;
    if padding[..4] == SKIPPABLE_MAGIC
        && padding[4..8] == stated.to_le_bytes()
        && padding.len() == expected
        && body.iter().all(|&b| b == 0)
    {
        Ok(())
    } else {
        Err(OpenError::Trailing)
    }
}

/// Returns the length of a frame with padding: the Padmé length of the frame and the header of its padding.
#[must_use]
pub fn padded_len(frame_len: usize) -> usize {
    padme(frame_len + SKIPPABLE_HEADER)
}

/// Returns the Padmé length of `len`, which is at most 12 % larger (Nikitin et al., *Reducing Metadata Leakage from
/// Encrypted Files and Communication with PURBs*, PETS 2019).
#[must_use]
pub fn padme(len: usize) -> usize {
    if len < 2 {
        return len;
    }
    let exponent = usize::BITS - 1 - len.leading_zeros();
    let significant = u32::BITS - exponent.leading_zeros();
    let mask = (1usize << (exponent - significant)) - 1;
    (len + mask) & !mask
}
