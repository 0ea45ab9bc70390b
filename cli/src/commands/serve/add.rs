//! `souverain tenant add`: adds one tenant, or all tenants of a database.

use operations::{Error, text::Printable};
use serde_json::json;
use serve::{
    admin::{
        Location, enrolment,
        tenants::{self, Changes},
    },
    hosting::Keys,
};

use super::tenant::print;
use crate::context::Context;

/// Create a home for a tenant
///
/// The home is write-only: it encrypts to the keys of the tenant, and cannot decrypt. With --id alone or --from-plan, it has no key
/// until the tenant subscribes.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Examples:\n  souverain tenant add acme --id 42 --to age1…\n  souverain tenant add acme --to age1… --root /srv/acme --tenants /srv/tenants\n  souverain tenant add --from-plan nightly --dry-run"
)]
pub(crate) struct AddArgs {
    /// Name of the tenant
    #[arg(value_name = "NAME", required_unless_present = "from_plan")]
    name: Option<String>,
    #[command(flatten)]
    location: Location,
    /// Encrypt to this recipient: age1…, an SSH public key, the output of `init`, or a file with these; can be repeated
    #[arg(
        long,
        value_name = "RECIPIENT",
        required_unless_present_any = ["with_identity", "id", "from_plan"]
    )]
    to: Vec<String>,
    /// Create an identity in the home instead, with which the operator can decrypt everything
    #[arg(long, conflicts_with = "to")]
    with_identity: bool,
    /// Add all tenants in the database of this plan that the server does not have yet
    #[arg(
        long,
        value_name = "PLAN",
        conflicts_with_all = ["name", "to", "with_identity", "id", "root", "url"]
    )]
    from_plan: Option<String>,
    /// Name the tenants of --from-plan `tenant-ID`, and not as in the database
    #[arg(long, requires = "from_plan", conflicts_with = "name")]
    name_by_id: bool,
    /// Print the tenants that --from-plan would add, and add none
    #[arg(long, requires = "from_plan", conflicts_with = "name")]
    dry_run: bool,
    #[command(flatten)]
    changes: Changes,
}

impl AddArgs {
    pub(super) fn run(&self, context: &Context) -> Result<(), Error> {
        if let Some(plan) = &self.from_plan {
            return self.add_all(context, plan);
        }
        let name = self.name.as_deref().unwrap_or_default();
        let keys = match (self.with_identity, self.to.is_empty()) {
            (true, _) => Keys::Identity,
            (false, true) => Keys::Later,
            (false, false) => Keys::Recipients(self.to.clone()),
        };
        let tenant = tenants::add(context, &self.location, name, keys, &self.changes)?;
        print(context, &tenant)?;
        context.note(if tenant.has_key {
            let key = tenants::log_key(context, &tenant)?;
            format!("Give the tenant the key of its log: {key}")
        } else {
            format!("`souverain tenant invite {name}` prints the ticket with which the tenant sends its key")
        });
        Ok(())
    }

    fn add_all(&self, context: &Context, plan: &str) -> Result<(), Error> {
        let options = enrolment::Options {
            location: &self.location,
            plan,
            name_by_id: self.name_by_id,
            dry_run: self.dry_run,
            changes: &self.changes,
        };
        let (kind, verb) = if self.dry_run {
            ("would_add_tenant", "would add")
        } else {
            ("tenant_added", "added")
        };
        enrolment::run(context, &options, &mut |tenant| {
            let line = format!("{}  {verb}  id: {}", tenant.name, tenant.id);
            let object = json!({ "name": tenant.name, "id": tenant.id });
            context.ui.print_result(kind, &object, Printable(&line))
        })
    }
}
