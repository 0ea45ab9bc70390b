//! Gives the error of a tenant its cause, and a hint that works in the home of the server.

use std::path::Path;

use common::{Error, error::Shortage, text::shell_quoted};
use delivery::roster::{self, Cause, Tenant};

#[derive(Clone)]
pub(super) struct Failure {
    pub(super) cause: Cause,
    pub(super) error: Error,
    /// True if the roster derives this failure from the tenant's state. A recorded attempt would still show it after its cause has ended.
    pub(super) is_obstacle: bool,
}

impl Failure {
    /// Creates a failure. A lack of file descriptors or of local disk space overrides `cause`.
    pub(super) fn new(cause: Cause, error: Error) -> Self {
        let (cause, error) = match error.shortage() {
            Some(Shortage::Descriptors) => (
                Cause::Descriptors,
                error.with_hint(Shortage::MORE_DESCRIPTORS),
            ),
            Some(Shortage::Space) if cause != Cause::Holder => {
                (Cause::DiskFull, error.with_hint("free some disk space"))
            }
            _ => (cause, error),
        };
        Self {
            cause,
            error,
            is_obstacle: cause == Cause::Row,
        }
    }

    pub(super) fn of_tenant(tenant: &Tenant, cause: Cause, error: Error) -> Self {
        if error.is_over_quota() {
            let _visit = store::backing::visit(&tenant.path);
            let quota = store::quota::read(&tenant.path).ok().flatten().unwrap_or(0);
            let hint = format!(
                "`souverain tenant set {} --max-bytes {}MiB` raises the quota",
                tenant.name,
                2 * quota.div_ceil(1 << 20).max(1)
            );
            return Self::new(Cause::Quota, error.with_hint(hint));
        }
        match error.hint().map(|hint| in_home(hint, &tenant.path)) {
            Some(hint) => Self::new(cause, error.with_hint(hint)),
            None => Self::new(cause, error),
        }
    }

    pub(super) fn of_obstacle(obstacle: roster::Failure) -> Self {
        let error = Error::failed(obstacle.text);
        Self {
            cause: obstacle.cause,
            error: obstacle.hint.into_iter().fold(error, Error::with_hint),
            is_obstacle: true,
        }
    }

    pub(super) fn for_roster(&self) -> roster::Failure {
        roster::Failure {
            cause: self.cause,
            text: self.error.to_string(),
            hint: self.error.hint().map(str::to_owned),
        }
    }
}

/// Adds `--home` to the commands of a hint that work on stored snapshots.
fn in_home(hint: &str, home: &Path) -> String {
    let home = shell_quoted(&home.to_string_lossy());
    let commands = ["verify", "forget", "prune", "pull", "car import"];
    commands.iter().fold(hint.to_owned(), |hint, command| {
        hint.replace(
            &format!("`souverain {command}"),
            &format!("`souverain --home {home} {command}"),
        )
    })
}

#[cfg(test)]
mod tests {
    use rustix::io::Errno;

    use super::*;

    #[test]
    fn shortage_of_the_machine_replaces_cause_and_hint() {
        for (errno, stage, cause, hint) in [
            (Errno::MFILE, Cause::Export, Cause::Descriptors, "ulimit"),
            (Errno::NOSPC, Cause::Export, Cause::DiskFull, "disk space"),
            (Errno::NOSPC, Cause::Holder, Cause::Holder, "its own"),
            (Errno::ACCESS, Cause::Export, Cause::Export, "its own"),
        ] {
            let error = Error::failed("x").with_cause(&std::io::Error::from(errno));
            let failure = Failure::new(stage, error.with_hint("its own")).for_roster();
            assert_eq!(failure.cause, cause);
            assert!(failure.hint.expect("a hint").contains(hint), "{errno}");
        }
    }

    #[test]
    fn commands_for_snapshots_name_the_home_of_the_tenant() {
        assert_eq!(
            in_home(
                "`souverain prune` or `souverain plan set`",
                Path::new("/a b")
            ),
            "`souverain --home '/a b' prune` or `souverain plan set`"
        );
    }
}
