//! Carries frames from the leader to a worker, as encrypted objects in the bucket.
//!
//! Each frame follows its length. Each object is bound to its round, the number of its parcel, and its place in that parcel.

use std::{io, mem};

use owners::tenant::{FrameReader, FrameWriter};
use store::backing::{self, ObjectId};

use super::offer::Offer;

/// Number of the parcel with all that the tenants have in common. Each batch has its own number.
pub(super) const COMMON: i64 = 0;
/// Size in bytes from which the next frame begins a new object.
const OBJECT_LEN: usize = 8 << 20;

/// Name and size of each object of a parcel.
pub(super) type Objects = Vec<([u8; 16], u64)>;

pub(super) struct ParcelWriter<'a> {
    offer: &'a Offer,
    number: i64,
    objects: Objects,
    buffer: Vec<u8>,
}

pub(super) struct Parcel {
    /// Encrypted list of the objects, for the queue.
    pub(super) label: Vec<u8>,
    pub(super) objects: Vec<ObjectId>,
}

pub(super) struct ParcelReader<'a> {
    offer: &'a Offer,
    number: i64,
    objects: Objects,
    fetched: usize,
    buffer: Vec<u8>,
    offset: usize,
}

impl<'a> ParcelWriter<'a> {
    pub(super) fn new(offer: &'a Offer, number: i64) -> Self {
        Self {
            offer,
            number,
            objects: Vec::new(),
            buffer: Vec::new(),
        }
    }

    pub(super) fn finish(mut self) -> io::Result<Parcel> {
        self.flush()?;
        Ok(Parcel {
            label: self.offer.seal(
                &label_purpose(self.number),
                serde_json::to_vec(&self.objects)?,
            )?,
            objects: self
                .objects
                .iter()
                .map(|(name, _)| ObjectId(*name))
                .collect(),
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        let sealed = self.offer.seal(
            &object_purpose(self.number, self.objects.len()),
            mem::take(&mut self.buffer),
        )?;
        let len = sealed.len() as u64;
        self.objects.push((self.offer.upload(sealed)?.0, len));
        backing::commit(&self.offer.server)
    }
}

impl FrameWriter for ParcelWriter<'_> {
    fn write_frame(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.buffer.len() >= OBJECT_LEN {
            self.flush()?;
        }
        self.buffer.extend(
            u32::try_from(bytes.len())
                .map_err(io::Error::other)?
                .to_le_bytes(),
        );
        self.buffer.extend_from_slice(bytes);
        Ok(())
    }
}

impl<'a> ParcelReader<'a> {
    pub(super) fn new(offer: &'a Offer, number: i64, label: Vec<u8>) -> io::Result<Self> {
        let objects = serde_json::from_slice(&offer.open(&label_purpose(number), label)?)?;
        Ok(Self {
            offer,
            number,
            objects,
            fetched: 0,
            buffer: Vec::new(),
            offset: 0,
        })
    }
}

impl FrameReader for ParcelReader<'_> {
    fn read_frame(&mut self) -> io::Result<Vec<u8>> {
        let offer = self.offer;
        if self.offset == self.buffer.len() {
            let &(name, len) = self
                .objects
                .get(self.fetched)
                .ok_or(io::ErrorKind::UnexpectedEof)?;
            let sealed = offer
                .backing
                .read_object(&offer.server, ObjectId(name), 0..len)?;
            self.buffer = offer.open(&object_purpose(self.number, self.fetched), sealed)?;
            self.offset = 0;
            self.fetched += 1;
        }
        let frame = first_frame(&self.buffer[self.offset..]).ok_or(io::ErrorKind::UnexpectedEof)?;
        self.offset += size_of::<u32>() + frame.len();
        Ok(frame.to_vec())
    }
}

/// Returns the frame at the start of decrypted bytes, without its length. Returns `None` if the frame is cut short.
#[must_use]
pub fn first_frame(bytes: &[u8]) -> Option<&[u8]> {
    let (len, rest) = bytes.split_first_chunk()?;
    rest.get(..u32::from_le_bytes(*len) as usize)
}

fn label_purpose(number: i64) -> String {
    format!("parcel {number}")
}

fn object_purpose(number: i64, index: usize) -> String {
    format!("object {index} in parcel {number}")
}
