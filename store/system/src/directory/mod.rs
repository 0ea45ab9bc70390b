//! Works with the entries of a directory, and follows no symbolic link at the end of a name.
//!
//! A *name* is given as bytes, as a snapshot has it. It can be a relative path with slashes. On Unix, each call begins at an open
//! descriptor. Windows cannot move a directory while anything in it is open, so there each call begins at a path, and first checks
//! that no part of the name is a link or means something special.

#[cfg(test)]
mod tests;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
pub use unix::Directory;
#[cfg(windows)]
pub use windows::Directory;
