//! The mount on other systems than Linux, which is refused.

use super::{Mounted, Options};
use crate::{Error, Session};

pub(super) fn run(
    _session: &Session,
    _options: &Options,
    _on_mounted: &mut dyn FnMut(&Mounted) -> Result<(), Error>,
) -> Result<(), Error> {
    Err(Error::failed("a mount needs Linux"))
}
