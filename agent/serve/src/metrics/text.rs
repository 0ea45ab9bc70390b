//! Writes samples as text at once. A registry would allocate and hash the labels of each of 200,000 samples.

use std::{collections::BTreeMap, fmt::Write};

use super::catalogue::{Kind, Metric, PREFIX};
use crate::tenants::Tenant;

#[derive(Clone, Copy)]
pub(crate) enum Format {
    OpenMetrics,
    /// The older text format, in which the name of a counter includes its suffix.
    Prometheus,
}

#[derive(Default)]
pub(super) struct Metrics {
    /// Description and samples of each metric, by its name.
    families: BTreeMap<&'static str, (String, String)>,
    /// Samples of the agents, by the lines that describe their metric.
    libp2p: BTreeMap<String, String>,
}

impl Metrics {
    /// Adds a sample, unless its value is unknown. `labels` are the values of the labels of the metric, in their order. No two
    /// samples of a metric may have the same ones.
    pub(super) fn add(
        &mut self,
        metric: &Metric,
        labels: &[&str],
        value: Option<impl TryInto<u64>>,
    ) {
        debug_assert_eq!(metric.labels.len(), labels.len(), "{}", metric.name);
        let Some(Ok(value)) = value.map(TryInto::<u64>::try_into) else {
            return;
        };
        let Metric { name, help, .. } = *metric;
        let (kind, suffix) = match metric.kind {
            Kind::Counter => ("counter", "_total"),
            Kind::Gauge => ("gauge", ""),
        };
        let head = || format!("# HELP {PREFIX}_{name} {help}.\n# TYPE {PREFIX}_{name} {kind}\n");
        let family = self.families.entry(name);
        let (_, text) = family.or_insert_with(|| (head(), String::new()));
        text.extend([PREFIX, "_", name, suffix, "{"]);
        for (position, (label, value)) in metric.labels.iter().zip(labels).enumerate() {
            text.extend([if position == 0 { "" } else { "," }, label, "=\""]);
            // The format would have to escape these characters.
            text.extend(value.chars().map(|c| {
                if matches!(c, '"' | '\\' | '\n') {
                    '_'
                } else {
                    c
                }
            }));
            text.push('"');
        }
        writeln!(text, "}} {value}").expect("a string accepts all writes");
    }

    /// Adds the metrics of an agent, with the label `tenant`. All samples of a metric must stay together.
    pub(super) fn add_libp2p(&mut self, tenant: &Tenant, text: &str) {
        for metric in text.split("# HELP ").skip(1) {
            let metric = format!("# HELP {metric}");
            let (head, samples): (Vec<&str>, Vec<&str>) = metric
                .split_inclusive('\n')
                .partition(|line| line.starts_with('#'));
            let labelled = samples.iter().map(|line| {
                if line.contains('{') {
                    line.replacen('{', &format!("{{tenant=\"{}\",", tenant.name), 1)
                } else {
                    line.replacen(' ', &format!("{{tenant=\"{}\"}} ", tenant.name), 1)
                }
            });
            self.libp2p
                .entry(head.concat())
                .or_default()
                .extend(labelled);
        }
    }

    /// Returns the text. It can have tens of megabytes, so the samples are copied only once.
    pub(super) fn finish(self, format: Format) -> String {
        let mut parts = Vec::new();
        for (head, samples) in self.libp2p.into_iter().chain(self.families.into_values()) {
            parts.extend([format.describe(head), samples]);
        }
        parts.push("# EOF\n".to_owned());
        parts.concat()
    }
}

impl Format {
    pub(crate) fn media_type(self) -> &'static str {
        match self {
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Self::Prometheus => "text/plain; version=0.0.4; charset=utf-8",
        }
    }

    /// Converts the lines that describe one metric in OpenMetrics.
    fn describe(self, head: String) -> String {
        let counter = head
            .lines()
            .find_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" counter"));
        let (Self::Prometheus, Some(name)) = (self, counter) else {
            return head;
        };
        head.split_inclusive('\n')
            .map(|line| line.replacen(name, &format!("{name}_total"), 1))
            .collect()
    }
}
