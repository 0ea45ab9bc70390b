//! `souverain alert`: tests the channels for alerts.

use operations::Error;
use serde_json::json;
use serve::{Program, alerts};

use super::options::Location;
use crate::context::Context;

/// Test the alerts of `souverain serve`
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Test(TestArgs),
}

/// Send a test alert, with or without a running server
#[derive(Debug, clap::Args)]
pub(crate) struct TestArgs {
    /// Name of a channel in serve.toml [default: all]
    #[arg(value_name = "CHANNEL")]
    channel: Option<String>,
    #[command(flatten)]
    location: Location,
}

impl Command {
    pub(in crate::commands) fn run(self, context: &Context, program: Program) -> Result<(), Error> {
        let Self::Test(TestArgs { channel, location }) = self;
        let service = location.open(context, program)?;
        let names: Vec<_> = service
            .config
            .alerts
            .keys()
            .filter(|name| channel.as_ref().is_none_or(|wanted| wanted == *name))
            .collect();
        let mut last_error = names.is_empty().then(|| {
            Error::failed("there is no channel to test")
                .with_hint("a channel is a table [alerts.NAME] in serve.toml: see docs/serve.md")
        });
        for name in names {
            match alerts::send_test(&service, name) {
                Ok(()) => context.ui.print_result(
                    "delivered",
                    &json!({ "channel": name }),
                    format!("{name}  delivered"),
                )?,
                Err(error) => last_error
                    .replace(error.into())
                    .map_or(Ok(()), |earlier| context.ui.warn(earlier))?,
            }
        }
        last_error.map_or(Ok(()), Err)
    }
}
