//! Several plain files that become the tables of one database, all at once.

use std::{cell::RefCell, ffi::OsStr, path::PathBuf, rc::Rc};

use protocol::manifest::{SourceMeta, Stream, StreamMeta};
use snapshot::{
    import::PlannedSource,
    target::{Conclusion, Content, Deletion, ImportOptions, StreamReport, Target, TargetError},
};
use tables::convert::Blueprint;

use super::{Conversion, database_at};
use crate::registry;

/// Returns true if these sources can go into the database `target` together. They have no SQL, so their tables cannot conflict.
#[must_use]
pub fn can_share<'a, 'b: 'a>(
    parts: impl IntoIterator<Item = &'a PlannedSource<'b>>,
    target: &OsStr,
) -> bool {
    let is_plain = |part: &PlannedSource<'_>| {
        registry::of(&part.source.engine)
            .is_ok_and(|connector| connector.converter().is_some() && connector.dbms().is_none())
    };
    database_at(target).is_some() && parts.into_iter().all(is_plain)
}

/// Writes one schema for the conversions of sources that [`can_share`] a database. The first one gets the SQL of all.
pub fn join(group: &mut [&mut Conversion]) {
    let tables = group.iter().flat_map(|member| &member.schema.tables);
    let schema = Blueprint {
        tables: tables.cloned().collect(),
        ..Blueprint::default()
    };
    let Some(first) = group.first() else { return };
    let mut written = first.writer.schema().write_schema(&schema);
    let mut tables = std::mem::take(&mut written.tables).into_iter();
    for member in group {
        member.written = std::mem::take(&mut written);
        member.written.tables = tables.by_ref().take(member.schema.tables.len()).collect();
    }
}

/// Returns a target for each of `len` sources, which all write to `target`.
pub(crate) fn share(target: Box<dyn Target>, len: usize) -> Vec<Box<dyn Target>> {
    let shared = Rc::new(RefCell::new(Some(target)));
    let member = |position: usize| -> Box<dyn Target> {
        Box::new(Member {
            shared: shared.clone(),
            is_first: position == 0,
        })
    };
    (0..len).map(member).collect()
}

/// Target of one source of a group. An import takes each step for all sources before the next, so the first member takes it for all.
struct Member {
    /// `None` after the commit.
    shared: Rc<RefCell<Option<Box<dyn Target>>>>,
    is_first: bool,
}

impl Member {
    fn once<T: Default>(
        &self,
        step: impl FnOnce(&mut dyn Target) -> Result<T, TargetError>,
    ) -> Result<T, TargetError> {
        match &mut *self.shared.borrow_mut() {
            Some(target) if self.is_first => step(&mut **target),
            _ => Ok(T::default()),
        }
    }
}

impl Target for Member {
    fn protect_files(&mut self, files: &[PathBuf]) {
        if let Some(target) = &mut *self.shared.borrow_mut() {
            target.protect_files(files);
        }
    }

    fn check(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        self.once(|target| target.check(source, options))
    }

    fn deletion(
        &mut self,
        streams: &[&Stream],
        options: ImportOptions,
    ) -> Result<Option<Deletion>, TargetError> {
        self.once(|target| target.deletion(streams, options))
    }

    fn begin(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        self.once(|target| target.begin(source, options))
    }

    fn arrange(&mut self, streams: &mut [&Stream]) -> Result<(), TargetError> {
        self.once(|target| target.arrange(streams))
    }

    fn stream(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        match &mut *self.shared.borrow_mut() {
            Some(target) => target.stream(meta, content),
            None => Err(TargetError::Unsuitable("the import has ended".into())),
        }
    }

    fn finish(&mut self) -> Result<Conclusion, TargetError> {
        self.once(|target| target.finish())
    }

    fn commit(self: Box<Self>) -> Result<(), TargetError> {
        self.shared.take().map_or(Ok(()), Target::commit)
    }
}
