//! `souverain log`: prints, proves and verifies logs.

mod deliveries;
pub(super) mod fork;
mod keys;
pub(super) mod verify;
mod witnesses;

use operations::{
    Error,
    log::{self, Entry, LogOption},
    text::{Printable, Size},
};

use crate::context::Context;

/// Print, prove and verify log entries; each operation of this node adds one
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Print the entries of a log, oldest first
    ///
    /// For a file of `souverain log prove` or `souverain log bundle`, prints the entries in it with their disclosed details, and
    /// what the file proves.
    Show(log::show::Options),
    /// Verify a log, or a proof, bundle, archive or checkpoint of one
    ///
    /// For a log, this checks every entry: its format, its signature and its link to the previous entry; then the hash tree of
    /// the entries, its tiles, and the signed checkpoint. It needs no home, and a network only for a URL. If something is wrong,
    /// it names the entry, and the exit code is 3. Without the public key of the log, it can only find that the log is
    /// consistent: anyone can make such a log under another name.
    #[command(after_help = "Examples:\n  \
    souverain log verify\n  \
    souverain log verify https://log.example/log --vkey souverain/bafy…+1a2b3c4d+AQ…\n  \
    souverain log verify proof.txt --vkey souverain/bafy…+1a2b3c4d+AQ…")]
    Verify(log::verify::Options),
    /// Write a proof that an entry is in the log
    ///
    /// The proof (c2sp.org/tlog-proof@v1) contains the entry, its hash path to the root of the log, and the signed checkpoint.
    /// `souverain log verify FILE --vkey KEY` verifies it without a home or a network.
    Prove(log::prove::Options),
    /// Publish the log as a public folder, and print its CID
    ///
    /// Everyone can fetch the folder, with `ipfs get` or from a gateway, and verify it with
    /// `souverain log verify FOLDER --vkey KEY` or other software for c2sp.org/tlog-tiles. It does not contain the encrypted
    /// details. This node then stops serving the folder that it published before; most of its blocks are also in the new one.
    Publish {
        /// Publish the log of rounds, which has no leaves and no names
        #[arg(long)]
        all_tenants: bool,
    },
    /// Move old log entries into CAR files
    ///
    /// Moves bundles of 256 entries, in which all entries are old enough, to `log/own/archive` in the home, with their encrypted
    /// details. Archived entries can still be read, proven and served. You can move an archive elsewhere, and put it back when
    /// its entries are needed. The hashes for proofs stay in the log.
    #[command(after_help = "Examples:\n  \
    souverain log archive\n  \
    souverain log archive --older-than 30d --dry-run")]
    Archive(log::archive::Options),
    /// Write log entries and their proofs to a file, for an auditor
    ///
    /// The file is a CAR with the entries, the signed checkpoint, proofs, and all entries that changed the keys of the log.
    /// `souverain log verify FILE --vkey KEY` verifies it without a home or a network.
    #[command(after_help = "Examples:\n  \
    souverain log bundle audit.car\n  \
    souverain log bundle audit.car --from 100 --to 199 --disclose source -i identity.txt\n  \
    souverain log bundle all.car --all-tenants --disclose names")]
    Bundle(log::bundle::Options),
    /// Print for each period whether a tenant got its delivery
    ///
    /// A period is delivered and confirmed, delivered without a receipt, late, or missing. Each line says whether the time is only
    /// the operator's word, or a receipt or witnesses confirm it. This needs no network, and for a bundle no home. Only periods
    /// that were due while the log is known to be complete are judged; the exit code does not depend on them.
    ///
    /// For a file of `souverain log bundle --all-tenants`, this verifies each round, and judges each tenant. Then --origin chooses
    /// one tenant by its name or label, and --policy also accepts rounds that are not yet witnessed.
    #[command(after_help = "Examples:\n  \
    souverain log deliveries\n  \
    souverain log deliveries acme.car --vkey souverain/bafy…+1a2b3c4d+AQ… --html acme.html")]
    Deliveries(log::deliveries::Options),
    Fork(fork::Args),
    /// Delete the copy of a log that this node no longer follows
    ///
    /// Deletes its entries, tree and checkpoint. Fork proofs (see `souverain log fork`) and the last checkpoint that this node
    /// cosigned are kept. If this node follows the log again, it fetches all entries again.
    #[command(after_help = "Example:\n  \
    souverain peer remove PEER && souverain log forget ORIGIN")]
    Forget {
        /// Origin of the log: souverain/CID
        #[arg(value_name = "ORIGIN")]
        origin: String,
        /// Print what would be deleted, and delete nothing
        #[arg(long)]
        dry_run: bool,
    },
    /// Print the latest signed checkpoint
    Checkpoint(LogOption),
    /// Print the public key that verifies the log
    Vkey(LogOption),
    Policy(witnesses::PolicyArgs),
    /// Ask the witnesses in the policy to cosign the latest checkpoint
    ///
    /// The cosignatures are stored with the checkpoint until the log grows. The exit code is 3 if they are not a quorum of the
    /// policy, or if a witness knows a longer or a different log.
    Cosign {
        /// Ask the witnesses of the server's log of rounds, as each round does by itself
        #[arg(long)]
        all_tenants: bool,
    },
    /// Follow an operator's log of rounds, and compare it with the copies of others
    ///
    /// From now on, `souverain sync` and the agent compare the log with its witnesses and the named peers, and the agent answers
    /// others who follow it. If the operator's policy names the printed key, this node cosigns each round. Nobody becomes a member
    /// of the federation. `souverain log forget ORIGIN` ends all this. The exit code is 3 if the log has two histories.
    #[command(after_help = "Examples:\n  \
        souverain log follow souverain/bafy…+1a2b3c4d+AQ… --peer https://data.example.org\n  \
        souverain log follow acme --peer /dns/auditor.example/tcp/4001/p2p/12D3…")]
    Follow(log::follow::Options),
    #[command(subcommand)]
    Key(keys::KeyCommand),
    #[command(subcommand)]
    Auditor(keys::AuditorCommand),
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let ui = &context.ui;
        match self {
            Self::Show(options) => {
                log::show::run(context, &options, &mut |entry| print_entry(context, entry))
            }
            Self::Verify(options) => verify::print(context, &log::verify::run(context, &options)?),
            Self::Prove(options) => {
                let proof = log::prove::run(context, &options)?;
                match &proof.path {
                    _ if ui.is_json() => ui.print_object("proof", &proof),
                    Some(path) => ui.print_result("proof", &proof, path),
                    None => ui.print_raw(proof.proof.as_bytes()),
                }
            }
            Self::Publish { all_tenants } => {
                let folder = if all_tenants {
                    log::publish::run_for_rounds(context)?
                } else {
                    log::publish::run(context)?
                };
                ui.note(format!(
                    "{} entries, {} new blocks",
                    folder.size, folder.new_blocks
                ));
                ui.print_result("published", &folder, &folder.cid)
            }
            Self::Archive(options) => archive(context, &options),
            Self::Bundle(options) => {
                let bundle = log::bundle::run(context, &options)?;
                ui.print_result("bundle", &bundle, &bundle.path)
            }
            Self::Deliveries(options) => deliveries::run(context, &options),
            Self::Fork(args) => args.run(context),
            Self::Forget { origin, dry_run } => forget(context, &origin, dry_run),
            Self::Checkpoint(log) => match log::checkpoint::run(context, &log)? {
                checkpoint if ui.is_json() => ui.print_object("checkpoint", &checkpoint),
                // Print the exact bytes, without another line break: the signature covers them.
                checkpoint => ui.print_raw(&checkpoint.note),
            },
            Self::Vkey(log) => {
                let key = log::key::current(context, &log)?;
                ui.print_result("vkey", &key, &key.vkey)
            }
            Self::Policy(args) => args.run(context),
            Self::Cosign { all_tenants } => witnesses::cosign(context, all_tenants),
            Self::Follow(options) => witnesses::follow(context, &options),
            Self::Key(command) => command.run(context),
            Self::Auditor(command) => command.run(context),
        }
    }
}

fn archive(context: &Context, options: &log::archive::Options) -> Result<(), Error> {
    let planned = log::archive::prepare(context, options)?;
    if options.dry_run {
        let text = format!("{} entries would be archived", planned.entries);
        return context.ui.print_result("planned", &planned, text);
    }
    let done = planned.apply()?;
    for archive in &done.archives {
        let text = format!("{}  {}", archive.cid, archive.path);
        context.ui.print_result("archive", archive, text)?;
    }
    context.note(match done.archives.is_empty() {
        true => "no entries are old enough to archive".to_owned(),
        false => format!("freed {} in the log file", Size(done.freed)),
    });
    if done.left > 0 {
        context.note(format!(
            "{} more entries are old enough; run the same command again",
            done.left
        ));
    }
    Ok(())
}

fn forget(context: &Context, origin: &str, dry_run: bool) -> Result<(), Error> {
    let planned = log::forget::prepare(context, origin)?;
    let (shown, done) = match dry_run {
        true => (planned.report, "would be deleted"),
        false => (planned.apply()?, "deleted"),
    };
    let entries = match shown.entries {
        Some(entries) => format!("{entries} entries"),
        None => "unreadable entries".to_owned(),
    };
    let text = format!("{}  {entries}  {} bytes {done}", shown.origin, shown.bytes);
    context.ui.print_result("forgotten", &shown, text)
}

/// Prints an entry in one line, and its details below.
fn print_entry(context: &Context, shown: &Entry<'_>) -> Result<(), Error> {
    let mut text = format!(
        "{}  {}  {}{}",
        shown.seq,
        shown.time,
        Printable(shown.action),
        match shown.outcome.as_str() {
            "ok" => String::new(),
            other => format!("  {other}"),
        }
    );
    // These CIDs contain the values of a promise or a receipt, which `log deliveries` prints.
    for cid in shown.subject.iter().filter(|cid| !cid.starts_with("bafkq")) {
        text.push_str(&format!("  {cid}"));
    }
    if shown.actor.starts_with("token") {
        text.push_str(&format!("  by {}", shown.actor));
    }
    for (name, value) in shown.details.iter().flatten() {
        for line in value.lines() {
            text.push_str(&format!(
                "\n    {}: {}",
                Printable(name),
                context.label(line)
            ));
        }
    }
    context.ui.print_result("entry", shown, text)
}
