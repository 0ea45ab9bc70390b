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
    engine: Engine,
    pub(super) private: Box<dyn ScratchServer>,
}

impl Server {
    pub(super) fn suits(&self, source: &SourceMeta) -> bool {
        self.engine == source.engine && self.private.suits(source.version.as_deref())
    }
}

/// Starts each kind of server that the sources need, if possible in the version of its first source. Only with `is_trusted` does a
/// superuser restore.
pub(super) fn start_all(
    scratch: &Scratch,
    sources: &[SourceMeta],
    is_trusted: bool,
    progress: &Progress,
) -> Result<Vec<Server>, DrillError> {
    let mut servers: Vec<Server> = Vec::new();
    for source in sources {
        let is_running = servers.iter().any(|server| server.suits(source));
        let Some(server) = connectors::server_of(&source.engine).filter(|_| !is_running) else {
            continue;
        };
        let private = server.prepare_scratch(&ScratchOptions {
            parent: scratch.outer(),
            search_path: &scratch.search_path,
            version: source.version.as_deref(),
            is_trusted,
        })?;
        Tool::of(scratch, private.initialise()).run(progress)?;
        let mut running = Tool::of(scratch, private.serve()).start()?;
        running.wait_until(progress, || private.is_ready())?;
        Tool::of(scratch, private.configure()).run(progress)?;
        servers.push(Server {
            _running: running,
            engine: source.engine.clone(),
            private,
        });
    }
    Ok(servers)
}
