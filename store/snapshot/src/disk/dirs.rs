//! Opens directories below a root, one component at a time, so that no symlink is followed.

use std::{io, path::Path, rc::Rc};

use system::{Directory, Status};

/// A root directory, with a cache of the directory that was opened last.
#[derive(Debug)]
pub struct Root {
    fd: Rc<Directory>,
    last: Option<(Vec<u8>, Rc<Directory>)>,
}

impl Root {
    /// Opens a directory; `path` itself may be, or go through, a symlink.
    pub fn open(path: &Path) -> io::Result<Self> {
        let fd = Rc::new(Directory::open(path)?);
        Ok(Self { fd, last: None })
    }

    /// Opens the directory at `path` below the root. It serves only as the base of other calls.
    pub fn dir(&mut self, path: &[u8]) -> io::Result<Rc<Directory>> {
        if path.is_empty() {
            return Ok(self.fd.clone());
        }
        let (mut fd, below) = self.nearest(path);
        if below.is_empty() {
            return Ok(fd);
        }

        for name in below.split(|&b| b == b'/') {
            fd = Rc::new(fd.enter(name)?);
        }
        self.last = Some((path.to_vec(), fd.clone()));
        Ok(fd)
    }

    /// Returns the cached directory if it contains `path`, or else the root, with the rest of the path.
    fn nearest<'p>(&self, path: &'p [u8]) -> (Rc<Directory>, &'p [u8]) {
        if let Some((last, fd)) = &self.last
            && let Some(below) = path.strip_prefix(last.as_slice())
        {
            match below.split_first() {
                None => return (fd.clone(), below),
                Some((b'/', below)) => return (fd.clone(), below),
                Some(_) => {}
            }
        }
        (self.fd.clone(), path)
    }

    /// Opens the directory that contains `path`, and returns it with the last component of `path`.
    pub fn parent<'p>(&mut self, path: &'p [u8]) -> io::Result<(Rc<Directory>, &'p [u8])> {
        let (parent, name) = split(path);
        let name = if name.is_empty() { b"." } else { name };
        Ok((self.dir(parent)?, name))
    }

    /// Returns the metadata of `path`. Symlinks are not followed.
    pub fn stat(&mut self, path: &[u8]) -> io::Result<Status> {
        let (dir, name) = self.parent(path)?;
        Ok(dir.status(name)?)
    }

    /// Lists the names in the directory at `path`, sorted by their bytes.
    pub fn names(&mut self, path: &[u8]) -> io::Result<Vec<Box<[u8]>>> {
        let (dir, name) = self.parent(path)?;
        Ok(dir.enter_to_list(name)?.names()?)
    }
}

/// Splits a path below a root into its directory and its last component.
pub fn split(path: &[u8]) -> (&[u8], &[u8]) {
    match memchr::memrchr(b'/', path) {
        Some(slash) => (&path[..slash], &path[slash + 1..]),
        None => (b"", path),
    }
}

/// Joins `dir` and `name`. An empty `dir` is the root.
pub fn join(dir: &[u8], name: &[u8]) -> Vec<u8> {
    let mut path = Vec::with_capacity(dir.len() + 1 + name.len());
    if !dir.is_empty() {
        path.extend_from_slice(dir);
        path.push(b'/');
    }
    path.extend_from_slice(name);
    path
}
