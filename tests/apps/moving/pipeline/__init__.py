"""Apache Airflow with one DAG. It starts no server, and keeps its files in `airflow`, below the working directory."""

import base64
import os
from pathlib import Path

import database


def configure() -> None:
    # Inherited settings could name the servers of the person who runs the tests.
    for name in [name for name in os.environ if name.startswith(("AIRFLOW", "OTEL_"))]:
        del os.environ[name]
    os.environ.update(
        AIRFLOW_HOME=str(Path("airflow").absolute()),
        AIRFLOW__CORE__DAGS_FOLDER=str(Path(__file__).with_name("dags")),
        AIRFLOW__CORE__FERNET_KEY=base64.urlsafe_b64encode(bytes(32)).decode(),
        # The default asks a name server.
        AIRFLOW__CORE__HOSTNAME_CALLABLE="socket.gethostname",
        AIRFLOW__CORE__LOAD_EXAMPLES="False",
        AIRFLOW__DATABASE__SQL_ALCHEMY_CONN=database.for_sqlalchemy("psycopg2"),
        AIRFLOW__LOGGING__LOGGING_LEVEL="WARNING",
        AIRFLOW__METRICS__OTEL_ON="False",
        AIRFLOW__METRICS__STATSD_ON="False",
        AIRFLOW__TRACES__OTEL_ON="False",
        DO_NOT_TRACK="1",
        SCARF_ANALYTICS="false",
    )
