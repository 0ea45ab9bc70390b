//! Sequences of byte strings, in which a division goes to another process.

use std::io;

use serde::{Serialize, de::DeserializeOwned};

/// Takes frames in clear. It must keep them secret, unchanged and in order.
pub trait FrameWriter {
    fn write_frame(&mut self, bytes: &[u8]) -> io::Result<()>;
}

pub trait FrameReader {
    /// Fails after the last frame.
    fn read_frame(&mut self) -> io::Result<Vec<u8>>;
}

impl dyn FrameWriter + '_ {
    pub fn write_value(&mut self, value: &impl Serialize) -> io::Result<()> {
        self.write_frame(&serde_json::to_vec(value)?)
    }
}

impl dyn FrameReader + '_ {
    pub fn read_value<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        // The error of the parser can quote a secret.
        serde_json::from_slice(&self.read_frame()?)
            .map_err(|_| invalid("a frame has an unknown form"))
    }
}

pub(super) fn invalid(text: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, text)
}
