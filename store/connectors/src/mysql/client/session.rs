//! Gives each session the same settings, whatever the defaults of its server are.

use std::{thread, time::Duration};

use super::{Client, Stop};
use crate::{
    mysql::{address::Endpoint, failure::Failure},
    wire::{Beat, SILENCE_MAX_S},
};

/// A limit on time would end a long export. Locks wait for 10 minutes.
const SETTINGS: &str = "SET NAMES utf8mb4, sql_mode='', time_zone='+00:00', autocommit=1, completion_type=0, sql_quote_show_create=1, \
    sql_big_selects=1, sql_safe_updates=0, sql_auto_is_null=0, sql_buffer_result=0, sql_notes=1, \
    net_read_timeout=3600, lock_wait_timeout=600";
const PING: Beat = Beat {
    request: &[1, 0, 0, 0, 0x0e],
    answer: 1,
};
/// Settings that not all versions have.
const OF_MYSQL: &[&str] = &[
    "max_execution_time=0",
    "show_gipk_in_create_table_and_information_schema=1",
];
const OF_MARIADB: &[&str] = &[
    // Otherwise a character set without a collation can mean another one than in the source.
    "character_set_collations=''",
    "max_statement_time=0",
    "idle_transaction_timeout=0, idle_readonly_transaction_timeout=0, system_versioning_asof=DEFAULT",
];
/// Bytes of `max_allowed_packet` that a query leaves for its header.
const PACKET_MARGIN: usize = 16;
/// Errors for an account that has no connection left.
const NO_CONNECTION_LEFT: [u16; 2] = [1203, 1226];
/// Time that a server gets to count a closed connection as free.
const RELEASE_DELAY: Duration = Duration::from_millis(300);

impl Client {
    /// Logs in, and selects the database of the endpoint unless its name is empty.
    pub(crate) fn connect(endpoint: &Endpoint, stop: &Stop) -> Result<Self, Failure> {
        let mut client = match Self::log_in(endpoint, stop) {
            Err(failure) if failure.is(&NO_CONNECTION_LEFT) => {
                thread::sleep(RELEASE_DELAY);
                Self::log_in(endpoint, stop)
            }
            other => other,
        }?;
        // Behind the locks of a frozen process, the next migration would wait, and all queries behind that.
        client.transport.start_heartbeat(&PING)?;
        client.execute(format!(
            "{SETTINGS}, wait_timeout={SILENCE_MAX_S}, net_write_timeout={SILENCE_MAX_S}"
        ))?;
        // A limit on rows would cut a table in silence. Only this value means no limit to the optimiser.
        if !client.attempt(&format!("SET sql_select_limit={}", u64::MAX))? {
            client.adapt_to_vitess()?;
        }
        // A proxy greets with a version of its own.
        for [version, size] in client.rows("SELECT VERSION(), @@max_allowed_packet")? {
            let number = version.split('-').next().unwrap_or_default();
            let name = if version.contains("MariaDB") {
                "-MariaDB"
            } else {
                ""
            };
            client.version = [number, name].concat();
            client.query_len_max = size
                .parse()
                .unwrap_or(usize::MAX)
                .saturating_sub(PACKET_MARGIN);
        }
        for setting in if client.is_mariadb() {
            OF_MARIADB
        } else {
            OF_MYSQL
        } {
            client.attempt(&format!("SET {setting}"))?;
        }
        client.is_direct = match client.value::<u64>("SELECT @@pseudo_thread_id") {
            Err(failure) if !client.is_usable() => return Err(failure),
            id => id.is_ok_and(|id| id == client.id),
        };
        Ok(client)
    }

    /// Vitess takes only a signed limit, and refuses large results unless it streams them. It can also be set up to ignore
    /// settings, which would shift each `TIMESTAMP`.
    fn adapt_to_vitess(&mut self) -> Result<(), Failure> {
        self.execute(format!("SET sql_select_limit={}", i64::MAX))?;
        self.attempt("SET workload='olap'")?;
        for [own, of_system] in self.rows("SELECT @@time_zone, @@system_time_zone")? {
            let zone = if own == "SYSTEM" { of_system } else { own };
            if zone != "+00:00" && zone != "UTC" {
                return Err(Failure::new(
                    format!("the server ignores `SET time_zone`, and keeps {zone}"),
                    "start vtgate with --enable-system-settings, or connect to the MySQL server behind it",
                ));
            }
        }
        Ok(())
    }
}
