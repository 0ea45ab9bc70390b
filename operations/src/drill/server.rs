//! Private database servers of a drill.

use connectors::connector::{ScratchOptions, ScratchServer};
use protocol::manifest::{Engine, SourceMeta};
use snapshot::progress::Progress;

use super::{
    DrillError,
    scratch::Scratch,
    tool::{Running, Tool},
};

/// Server that stops when it is dropped.
#[derive(Debug)]
pub(super) struct Server {
    _running: Running,
    pub(super) engine: Engine,
    pub(super) private: Box<dyn ScratchServer>,
}

/// Starts a server for each engine that needs one, if possible in the version of its first source. Only with `is_trusted` does a
/// superuser restore.
pub(super) fn start_all(
    scratch: &Scratch,
    sources: &[SourceMeta],
    is_trusted: bool,
    progress: &Progress,
) -> Result<Vec<Server>, DrillError> {
    let mut servers: Vec<Server> = Vec::new();
    for SourceMeta {
        engine, version, ..
    } in sources
    {
        let is_running = servers.iter().any(|server| server.engine == *engine);
        let Some(server) = connectors::server_of(engine).filter(|_| !is_running) else {
            continue;
        };
        let private = server.prepare_scratch(&ScratchOptions {
            parent: scratch.outer(),
            search_path: &scratch.search_path,
            version: version.as_deref(),
            is_trusted,
        })?;
        Tool::of(scratch, private.initialise()).run(progress)?;
        let mut running = Tool::of(scratch, private.serve()).start()?;
        running.wait_until(progress, || private.is_ready())?;
        Tool::of(scratch, private.configure()).run(progress)?;
        servers.push(Server {
            _running: running,
            engine: engine.clone(),
            private,
        });
    }
    Ok(servers)
}
