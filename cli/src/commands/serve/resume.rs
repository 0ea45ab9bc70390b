//! `souverain tenant resume`: ends a suspension, or decides about the row of a tenant.

use operations::{Error, binding::Decision};
use serve::{
    Service,
    admin::{Location, tenants},
    deliveries::rows,
    tenants::Tenant,
};

use crate::context::Context;

/// End the suspension of a tenant, or decide about one that has lost its row
///
/// Deliveries stop if the row of a tenant vanishes or becomes another one, because its id may now be that of another customer.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Examples:\n  souverain tenant resume acme\n  souverain tenant resume --all --follow-row --dry-run"
)]
pub(crate) struct ResumeArgs {
    /// Names of the tenants
    #[arg(value_name = "NAME", required_unless_present = "all")]
    names: Vec<String>,
    /// Decide for all stopped tenants that the decision fits
    #[arg(long, requires = "decision", conflicts_with_all = ["names", "id"])]
    all: bool,
    /// Give the tenant the id that its row has now, as after a change of its slug
    #[arg(long, group = "decision")]
    follow_row: bool,
    /// Give the tenant the row that has its id now, with all data of that row
    #[arg(long, group = "decision")]
    accept_row: bool,
    /// Give the tenant this id, with all data that has it
    #[arg(
        long,
        value_name = "VALUE",
        group = "decision",
        allow_negative_numbers = true
    )]
    id: Option<String>,
    /// Print the row that each tenant would get, and change nothing
    #[arg(long, requires = "decision")]
    dry_run: bool,
    #[command(flatten)]
    location: Location,
}

impl ResumeArgs {
    /// `print` shows a tenant that is no longer suspended.
    pub(super) fn run(
        &self,
        context: &Context,
        print: impl Fn(&Service, &Tenant) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let service = self.location.open(context)?;
        let decision = match &self.id {
            Some(id) => Decision::Move(id.clone()),
            None if self.follow_row => Decision::Follow,
            None if self.accept_row => Decision::Accept,
            None => {
                for name in &self.names {
                    print(
                        &service,
                        &*tenants::set_suspended(context, &service, name, false)?,
                    )?;
                }
                return self
                    .names
                    .iter()
                    .try_for_each(|name| rows::require_decided(&service, name));
            }
        };
        let decided = rows::decide(context, &service, &self.names, &decision, self.dry_run)?;
        let (kind, verb) = if self.dry_run {
            ("would_resume", "would resume")
        } else {
            ("resumed", "resumed")
        };
        for one in &decided {
            let label = one.label.as_ref().filter(|label| **label != one.id);
            let label = label
                .map(|label| format!(", named {label:?}"))
                .unwrap_or_default();
            let text = format!("{verb} {} with the id {:?}{label}", one.tenant, one.id);
            context.ui.print_result(kind, one, text)?;
        }
        if decided.is_empty() {
            context.note("no tenant has lost its row");
        } else if !self.dry_run {
            context.note("the next run delivers again");
        }
        Ok(())
    }
}
