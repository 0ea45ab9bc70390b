//! A node with the keys of a home, which sends any request and gives any answer.

use std::sync::Arc;

use cid::Cid;
use network::{
    control::hold::{Answer, Registration, Request},
    node::{self, Budgets, Dht, Handle, Multiaddr, NodeOptions, PeerId, peer_of},
    shared_blocks::{Loan, SharedBlocks},
};
use snapshot::home::Home;
use souverain_tests::{federation::wait_until, program::Sandbox};
use store::Store;
use tokio::runtime::Runtime;

use super::Friend;

pub(super) struct RawNode {
    handle: Handle,
    blocks: Arc<SharedBlocks>,
    pub(super) peer: PeerId,
    pub(super) address: Multiaddr,
    runtime: Runtime,
}

impl RawNode {
    pub(super) fn start(of: &Sandbox) -> Self {
        let home = Home::open(&of.home()).expect("opens");
        let store = Store::open_read(home.path(), "test").expect("opens");
        let blocks = Arc::new(SharedBlocks::new(Arc::new(store)));
        let options = NodeOptions {
            dht: Dht::Off,
            ..NodeOptions::default()
        };
        let (runtime, budgets) = (
            Runtime::new().expect("a runtime"),
            Budgets::new(&options.rates),
        );
        let start = node::start(
            home.node_key(),
            &options,
            &budgets,
            blocks.clone(),
            None,
            false,
        );
        let (handle, addresses, _) = runtime.block_on(start).expect("starts");
        Self {
            handle,
            blocks,
            peer: home.peer_id(),
            address: addresses[0].clone(),
            runtime,
        }
    }

    pub(super) fn ask(&self, holder: &Friend, request: &Request) -> Answer {
        let addresses: [Multiaddr; 1] = [holder.agent.tcp().parse().expect("an address")];
        let (peer, request) = (peer_of(&addresses[0]).expect("a peer"), request.encode());
        let answer = self
            .runtime
            .block_on(self.handle.ask_holder(peer, &addresses, &request));
        Answer::decode(&answer.expect("answers")).expect("an answer")
    }

    /// Asks a holder to fetch a snapshot, claims that it has one byte, and returns the last answer.
    pub(super) fn hold(&self, holder: &Friend, root: Cid, registration: Registration) -> Answer {
        let to = peer_of(&holder.agent.tcp().parse().expect("an address")).expect("a peer");
        let loan = Loan {
            root,
            to,
            sponsor: to,
        };
        self.blocks.lend(loan, None).expect("lends");
        self.ask(
            holder,
            &Request::Hold {
                root,
                bytes: 1,
                registration,
            },
        );
        wait_until("the copy ends", || {
            let answer = self.ask(holder, &Request::Progress(root));
            (!matches!(answer, Answer::Fetching { .. })).then_some(answer)
        })
    }

    pub(super) fn answer(&self, answer: impl Fn(Request) -> Answer + Send + Sync + 'static) {
        let _entered = self.runtime.enter();
        self.handle
            .answer_as_holder(Arc::new(move |_, request: &[u8]| {
                answer(Request::decode(request).expect("a request")).encode()
            }));
    }
}

impl Drop for RawNode {
    fn drop(&mut self) {
        // Disconnect, so that the holder sends nothing to this node in the place of the next one with its key.
        self.runtime.block_on(async {
            self.handle.stop().await;
        });
    }
}
