//! Writes the bytes around the last member of a ZIP file, as in APPNOTE 6.3. Nothing is compressed, so the size is known in advance.

use std::io::{self, Write};

use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};

use crate::Time;

/// Value of a field whose real value is in a record of ZIP64.
const LARGE: u32 = u32::MAX;
/// Versions of the format that a reader needs, without and with ZIP64.
const VERSION: u16 = 20;
const VERSION_64: u16 = 45;
/// Flag of a member whose checksum follows its data.
const HAS_DESCRIPTOR: u16 = 1 << 3;

/// Members of a file whose start is written.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Zip {
    small: Vec<Member>,
    last: Member,
}

#[derive(Clone, Serialize, Deserialize)]
struct Member {
    name: String,
    size: u64,
    /// Position of its header.
    offset: u32,
    flags: u16,
    time: Time,
    crc: u32,
}

impl Zip {
    /// Writes the small members, and the header of the last one, which has `name` and `size`.
    pub(super) fn begin(
        out: &mut impl Write,
        files: &[(&'static str, &[u8])],
        name: &'static str,
        size: u64,
        time: Time,
    ) -> io::Result<Self> {
        let mut small = Vec::new();
        let mut last = Member {
            name: name.to_owned(),
            size,
            offset: 0,
            flags: HAS_DESCRIPTOR,
            time,
            crc: 0,
        };
        for &(name, bytes) in files {
            let member = Member {
                name: name.to_owned(),
                size: bytes.len() as u64,
                flags: 0,
                crc: crc32fast::hash(bytes),
                ..last
            };
            out.write_all(&member.header())?;
            out.write_all(bytes)?;
            last.offset = u32::try_from(member.data().end).map_err(io::Error::other)?;
            small.push(member);
        }
        out.write_all(&last.header())?;
        Ok(Self { small, last })
    }

    /// Returns the position of the data of the last member.
    pub(super) fn last_data(&self) -> std::ops::Range<u64> {
        self.last.data()
    }

    pub(super) fn size(&self) -> u64 {
        self.last_data().end + self.end(0).len() as u64
    }

    /// Returns the bytes after the last member, whose checksum is `crc`. The last byte is always 0.
    pub(super) fn end(&self, crc: u32) -> Vec<u8> {
        let last = Member {
            crc,
            ..self.last.clone()
        };
        let mut bytes = last.descriptor();
        let start = last.data().end + bytes.len() as u64;
        let directory: Vec<u8> = self
            .small
            .iter()
            .chain([&last])
            .flat_map(Member::entry)
            .collect();
        let len = directory.len() as u64;
        let count = short(self.small.len() + 1);
        bytes.extend(directory);
        if narrow(start) == LARGE {
            bytes.extend(b"PK\x06\x06");
            bytes.extend(44_u64.to_le_bytes()); // Size of the rest of this record.
            bytes.extend(VERSION_64.to_le_bytes().repeat(2));
            bytes.extend([0; 8]); // Numbers of disks.
            bytes.extend(
                [count.into(), count.into(), len, start]
                    .map(u64::to_le_bytes)
                    .concat(),
            );
            bytes.extend(b"PK\x06\x07\0\0\0\0");
            bytes.extend((start + len).to_le_bytes());
            bytes.extend(1_u32.to_le_bytes()); // Count of disks.
        }
        bytes.extend(b"PK\x05\x06\0\0\0\0");
        bytes.extend(count.to_le_bytes().repeat(2));
        bytes.extend(narrow(len).to_le_bytes());
        bytes.extend(narrow(start).to_le_bytes());
        bytes.extend([0; 2]); // Length of the comment.
        bytes
    }
}

impl Member {
    fn is_large(&self) -> bool {
        narrow(self.size) == LARGE
    }

    fn data(&self) -> std::ops::Range<u64> {
        let start = u64::from(self.offset) + self.header().len() as u64;
        start..start + self.size
    }

    /// Returns the local header. It has the size even with a descriptor, for programs that read the file from its start.
    fn header(&self) -> Vec<u8> {
        [
            b"PK\x03\x04".as_slice(),
            &self.fields(),
            self.name.as_bytes(),
            &self.extra(),
        ]
        .concat()
    }

    fn descriptor(&self) -> Vec<u8> {
        let size = self.size.to_le_bytes();
        let size = if self.is_large() {
            &size[..]
        } else {
            &size[..4]
        };
        [
            b"PK\x07\x08".as_slice(),
            &self.crc.to_le_bytes(),
            size,
            size,
        ]
        .concat()
    }

    /// Returns the entry of the central directory.
    fn entry(&self) -> Vec<u8> {
        let mut bytes = b"PK\x01\x02".to_vec();
        bytes.extend(VERSION_64.to_le_bytes());
        bytes.extend(self.fields());
        bytes.extend([0; 10]); // Comment, disk and attributes.
        bytes.extend(self.offset.to_le_bytes());
        bytes.extend(self.name.as_bytes());
        bytes.extend(self.extra());
        bytes
    }

    /// Returns the fields that the header and the entry share.
    fn fields(&self) -> Vec<u8> {
        let version = if self.is_large() { VERSION_64 } else { VERSION };
        let [time, date] = dos_time(self.time);
        let method_stored = 0;
        let mut bytes = [version, self.flags, method_stored, time, date]
            .map(u16::to_le_bytes)
            .concat();
        bytes.extend(self.crc.to_le_bytes());
        bytes.extend(narrow(self.size).to_le_bytes().repeat(2));
        bytes.extend(short(self.name.len()).to_le_bytes());
        bytes.extend(short(self.extra().len()).to_le_bytes());
        bytes
    }

    /// Returns the extra field of ZIP64: its tag, its length, and both sizes.
    fn extra(&self) -> Vec<u8> {
        if !self.is_large() {
            return Vec::new();
        }
        [vec![1, 0, 16, 0], self.size.to_le_bytes().repeat(2)].concat()
    }
}

fn narrow(value: u64) -> u32 {
    value.try_into().unwrap_or(LARGE)
}

fn short(len: usize) -> u16 {
    len.try_into()
        .expect("the members are few, and have fixed names")
}

fn dos_time(time: Time) -> [u16; 2] {
    let time = TimeZone::UTC.to_datetime(time.timestamp());
    let wide = |value: i8| u16::from(value.unsigned_abs());
    let year = (time.year() - 1980).clamp(0, 127).unsigned_abs();
    [
        (wide(time.hour()) << 11) | (wide(time.minute()) << 5) | (wide(time.second()) / 2),
        (year << 9) | (wide(time.month()) << 5) | wide(time.day()),
    ]
}

#[cfg(test)]
mod tests {
    use std::{os::unix::fs::FileExt, process::Command};

    use super::*;

    #[test]
    fn python_finds_the_members_on_both_sides_of_4_gib() {
        let script = "import sys, zipfile; z = zipfile.ZipFile(sys.argv[1]); \
            print(z.read('small'), z.getinfo('last').file_size, z.open('last').read(5))";
        for size in [1 << 20, u64::from(LARGE) - 1, LARGE.into(), 5 << 30] {
            let mut file = tempfile::NamedTempFile::new().expect("creates");
            let zip = Zip::begin(&mut file, &[("small", b"text")], "last", size, Time(0))
                .expect("writes");
            file.write_all(b"start").expect("writes");
            // The gap takes no space.
            file.as_file()
                .write_all_at(&zip.end(0), zip.last_data().end)
                .expect("writes");
            let output = Command::new("python3")
                .args(["-c", script])
                .arg(file.path())
                .output()
                .expect("runs");
            assert_eq!(
                output.stdout,
                format!("b'text' {size} b'start'\n").as_bytes(),
                "{output:?}"
            );
        }
    }
}
