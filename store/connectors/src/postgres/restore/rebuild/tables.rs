//! Chooses the way in which the rows of each new table are loaded.

use protocol::manifest::StreamMeta;
use snapshot::target::{Content, StreamReport, TargetError};

use super::Rebuild;
use crate::{
    connector::without_jobs,
    postgres::{
        failure::code,
        name::TableName,
        restore::{
            existing, fill,
            rows::{LoadError, Rows},
            staging::Staging,
            transactions::Transactions,
        },
    },
};

impl Rebuild {
    pub(super) fn table(
        &mut self,
        transactions: &mut Transactions,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let is_building = self.staging.as_ref().is_some_and(Staging::is_building);
        let is_old = TableName::parse(&meta.name)
            .is_some_and(|name| self.setup.extension_tables.contains_key(&name));
        let rows = meta.rows.unwrap_or_default();
        if is_old && is_building && rows > 0 {
            self.held.add_table(meta, content)?;
            return Ok(StreamReport {
                rows,
                ..StreamReport::default()
            });
        }
        let rows = Rows::open(
            meta,
            content,
            &self.runner.encodings,
            transactions.client.charset(),
        )?;
        let report = self
            .load(transactions, rows, is_old)
            .map_err(|error| match error {
                LoadError::Server(failure)
                    if failure.refusal().is_some()
                        && transactions.client.is_usable()
                        && !failure.is(&[code::ADMIN_SHUTDOWN]) =>
                {
                    LoadError::Server(self.runner.offer_to_keep_going(failure)).of(meta)
                }
                error => error.of(meta),
            })?;
        self.runner.is_lenient |= !report.skipped.is_empty();
        Ok(report)
    }

    fn load(
        &mut self,
        transactions: &mut Transactions,
        rows: Rows<'_>,
        is_old: bool,
    ) -> Result<StreamReport, LoadError> {
        // The role may have no rights on the table of an extension.
        if rows.meta.rows == Some(0) {
            return rows.skip();
        }
        if let Some(staging) = self
            .staging
            .as_mut()
            .filter(|staging| staging.is_building())
        {
            if let Some(parallel) = &mut self.parallel {
                let reason = parallel.reason_not_to_divide(&rows);
                self.runner
                    .warnings
                    .extend(reason.and_then(|reason| without_jobs(self.setup.options, &reason)));
                if parallel.takes(&rows.head) {
                    staging.share(transactions)?;
                    let loaded = parallel.load(rows, &self.runner.encodings);
                    // If the leader has lost its session, the watchdog has dropped the table.
                    transactions.client.execute("")?;
                    return loaded;
                }
                parallel.hand_back(transactions)?;
            }
            if !staging.opens_all && staging.looks_up_names(&rows.head.table) {
                let keeps_going = self.setup.options.keeps_going;
                return staging.load_in_portions(
                    transactions,
                    rows,
                    &self.runner.encodings,
                    keeps_going,
                );
            }
            staging.open_table(transactions, &rows.head.table)?;
        }
        let (client, encodings) = (&mut transactions.client, &self.runner.encodings);
        if self.setup.options.keeps_going {
            return fill::load_or_report(client, rows, encodings);
        }
        let is_new = self.staging.is_none() && !is_old;
        let freezes = is_new && !existing::is_partitioned(client, &rows.head.table)?;
        rows.load(client, encodings, freezes)
    }
}
