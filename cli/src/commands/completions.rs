//! `souverain completions`: prints shell completions.

use operations::Error;

use crate::context::Context;

/// Print the completion script of a shell
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain completions bash > ~/.local/share/bash-completion/completions/souverain\n  \
    souverain completions zsh > ~/.zfunc/_souverain\n  \
    souverain completions fish > ~/.config/fish/completions/souverain.fish")]
pub(crate) struct Args {
    /// Shell to complete commands in
    #[arg(value_enum, value_name = "SHELL")]
    shell: clap_complete::Shell,
}

impl Args {
    /// Prints the completions of `program`.
    pub(super) fn run(self, context: &Context, mut program: clap::Command) -> Result<(), Error> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut program, "souverain", &mut script);
        context.ui.print_raw(&script)
    }
}
