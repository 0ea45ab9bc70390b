//! `souverain show`: prints the content of a snapshot.

use operations::{
    Error,
    export::{describe, describe_dialect},
    omissions,
    show::{self, Report},
    text::{Printable, Size},
};
use protocol::manifest::{Column, Omission, SourceInSentences, SourceMeta, Stream, StreamKind};
use serde::Serialize;

use crate::context::Context;

/// Print the sources and streams of a snapshot
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    options: show::Options,
}

#[derive(Serialize)]
struct JsonSnapshot<'a> {
    cid: String,
    created: &'a str,
    mode: String,
    node: &'a str,
    program: &'a str,
    session: &'a str,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    tags: &'a [String],
    sources: Vec<JsonSource<'a>>,
}

#[derive(Serialize)]
struct JsonSource<'a> {
    #[serde(flatten)]
    source: SourceInSentences,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    omissions: &'a [Omission],
}

impl<'a> JsonSource<'a> {
    fn of(source: &'a SourceMeta) -> Self {
        Self {
            source: source.clone().into(),
            omissions: &source.omissions,
        }
    }
}

#[derive(Serialize)]
struct JsonStream<'a> {
    source: u32,
    name: &'a str,
    kind: StreamKind,
    bytes: u64,
    rows: Option<u64>,
    extents: u64,
    /// Name of `extents` in snapshot format 1, where each extent is a whole segment.
    segments: u64,
    columns: &'a [Column],
    content: &'a str,
    file: &'a str,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        print(context, &show::run(context, &self.options)?)
    }
}

fn print(context: &Context, snapshot: &Report) -> Result<(), Error> {
    let manifest = &snapshot.manifest;
    let meta = &manifest.snapshot;
    let shown = JsonSnapshot {
        cid: snapshot.root.to_string(),
        created: &meta.created,
        mode: meta.mode.to_string(),
        node: &meta.node,
        program: &meta.program,
        session: &meta.session,
        tags: &meta.tags,
        sources: manifest.sources.iter().map(JsonSource::of).collect(),
    };
    let mut head = format!(
        "cid: {}\ncreated: {}\nmode: {}\nnode: {}\nprogram: {}\nsession: {}",
        snapshot.root,
        Printable(&meta.created),
        meta.mode,
        context.label(&meta.node),
        Printable(&meta.program),
        Printable(&meta.session)
    );
    if !meta.tags.is_empty() {
        head.push_str(&format!("\ntags: {}", Printable(&meta.tags.join(", "))));
    }
    context.ui.print_result("snapshot", &shown, head)?;
    for (index, source) in (0..).zip(&manifest.sources) {
        if !context.ui.is_json() {
            let name = snapshot.labels.get(index as usize).unwrap_or(&source.name);
            context
                .ui
                .print_raw(format_source(source, name).as_bytes())?;
        }
        for stream in manifest.streams.iter().filter(|s| s.meta.source == index) {
            show_stream(context, stream)?;
        }
    }
    Ok(())
}

/// Formats a source and its warnings.
fn format_source(source: &SourceMeta, name: &str) -> String {
    let engine = show::engine_title(&source.engine);
    let version = source.version.as_deref().unwrap_or_default();
    let line = format!(
        "source {}: {engine} {}",
        Printable(name),
        Printable(version)
    );
    let mut out = format!("{}\n", line.trim_end());
    if let Some(rules) = describe(&source.selection) {
        out.push_str(&format!("  part: {}\n", Printable(&rules)));
    }
    if let Some(dialect) = &source.dialect {
        out.push_str(&format!("  dialect: {}\n", describe_dialect(dialect)));
        for line in &dialect.skipped {
            out.push_str(&format!("  skipped: {}\n", Printable(line)));
        }
    }
    for warning in &source.warnings {
        out.push_str(&format!("  warning: {}\n", Printable(warning)));
    }
    for omission in &source.omissions {
        let label = if omissions::is_loss(omission) {
            "warning"
        } else {
            "note"
        };
        out.push_str(&format!("  {label}: {}\n", omissions::describe(omission)));
    }
    out
}

fn show_stream(context: &Context, stream: &Stream) -> Result<(), Error> {
    let meta = &stream.meta;
    let extents = stream
        .lists
        .iter()
        .map(|list| u64::from(list.extents))
        .sum();
    let shown = JsonStream {
        source: meta.source,
        name: &meta.name,
        kind: meta.kind,
        bytes: meta.bytes,
        rows: meta.rows,
        extents,
        segments: extents,
        columns: &meta.columns,
        content: &meta.content,
        file: &stream.file,
    };
    let what = match meta.kind {
        StreamKind::Tree => "tree".to_owned(),
        StreamKind::Before => "schema".to_owned(),
        StreamKind::After => "indexes and constraints".to_owned(),
        StreamKind::Table => format!("table, {} rows", meta.rows.unwrap_or_default()),
    };
    let line = format!("  {}: {what}, {}", Printable(&meta.name), Size(meta.bytes));
    context.ui.print_result("stream", &shown, line)
}
