//! `souverain alert`: tests the channels for alerts.

use operations::Error;
use serde_json::json;
use serve::admin::{self, Location};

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
    pub(in crate::commands) fn run(self, context: &Context) -> Result<(), Error> {
        let Self::Test(TestArgs { channel, location }) = self;
        let service = location.open(context)?;
        admin::test_alerts(context, &service, channel.as_deref(), &mut |name| {
            let text = format!("{name}  delivered");
            context
                .ui
                .print_result("delivered", &json!({ "channel": name }), text)
        })
    }
}
