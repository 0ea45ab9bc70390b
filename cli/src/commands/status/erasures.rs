//! Lists the members that have not confirmed an erasure.

use operations::{Error, erased_keys};
use snapshot::home::Home;

use crate::{commands::erased_keys::print_unconfirmed, context::Context};

pub(super) fn print(context: &Context, home: &Home) -> Result<(), Error> {
    let members = erased_keys::unconfirmed(home)?;
    (members.iter()).try_for_each(|member| print_unconfirmed(context, member))
}
