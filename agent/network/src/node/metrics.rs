//! Collects the metrics of libp2p.

use libp2p::swarm::SwarmEvent;
use libp2p_metrics::{Metrics, Recorder, Registry};

use super::behaviour::BehaviourEvent;

pub(super) struct NodeMetrics {
    metrics: Metrics,
    registry: Registry,
}

impl NodeMetrics {
    pub(super) fn new() -> Self {
        let mut registry = Registry::default();
        Self {
            metrics: Metrics::new(&mut registry),
            registry,
        }
    }

    pub(super) fn record(&self, event: &SwarmEvent<BehaviourEvent>) {
        match event {
            SwarmEvent::Behaviour(BehaviourEvent::Dht(event)) => self.metrics.record(event),
            SwarmEvent::Behaviour(BehaviourEvent::HolePunching(event)) => {
                self.metrics.record(event)
            }
            SwarmEvent::Behaviour(BehaviourEvent::Ping(event)) => self.metrics.record(event),
            SwarmEvent::Behaviour(BehaviourEvent::Relay(event)) => self.metrics.record(event),
            // Peers choose these addresses, whose protocols would become labels.
            SwarmEvent::NewExternalAddrCandidate { .. } => {}
            event => self.metrics.record(event),
        }
    }

    /// Returns the metrics in the text format of OpenMetrics, without its last line.
    pub(super) fn text(&self) -> String {
        let mut text = String::new();
        prometheus_client::encoding::text::encode_registry(&mut text, &self.registry)
            .expect("a string accepts all writes");
        text
    }
}
