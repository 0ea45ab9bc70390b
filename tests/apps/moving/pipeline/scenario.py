import unittest
from datetime import UTC, datetime

from airflow.cli.cli_parser import get_parser
from airflow.models import Connection, DagRun, Pool, import_all_models
from airflow.models.base import Base
from airflow.models.xcom import XComModel
from airflow.utils.session import create_session
from sqlalchemy import select

FIRST_DAY = datetime(2024, 6, 1, tzinfo=UTC)
SECOND_DAY = datetime(2024, 6, 2, tzinfo=UTC)


def airflow(*words: str) -> None:
    """Runs a command of Airflow in this process, because each start takes many seconds."""
    arguments = get_parser().parse_args(words)
    arguments.func(arguments)


def run_dag(day: datetime) -> None:
    airflow("dags", "test", "sales", day.isoformat(), "--conf", '{"région": "Nord"}')


def migrate() -> None:
    airflow("db", "migrate")


def fill() -> None:
    airflow("pools", "set", "default_pool", "7", "Seeded, and then changed")
    airflow("pools", "set", "reports", "2", "For reports")
    airflow("variables", "set", "amounts", "[1, 20]")
    airflow("connections", "add", "warehouse", "--conn-type", "generic", "--conn-login", "Zoë", "--conn-password", "open sesame")
    airflow("dags", "reserialize")
    run_dag(FIRST_DAY)


class Checks(unittest.TestCase):
    def assert_succeeded(self, day: datetime) -> int:
        """Returns the id of the run."""
        with create_session() as session:
            run = session.scalars(select(DagRun).where(DagRun.logical_date == day)).one()
            self.assertEqual((run.state, run.conf), ("success", {"région": "Nord"}))
            self.assertEqual([task.state for task in run.get_task_instances(session=session)], ["success"] * 4)
            report = session.scalars(select(XComModel).filter_by(dag_run_id=run.id, task_id="report")).one()
            self.assertEqual(XComModel.deserialize_value(report), {"total": 42, "by": "Zoë"})
            return run.id

    def test_all_rows_load(self) -> None:
        import_all_models()
        with create_session() as session:
            for table in Base.metadata.tables.values():
                session.execute(select(table)).all()
            self.assertEqual({pool.pool: pool.slots for pool in session.scalars(select(Pool))}, {"default_pool": 7, "reports": 2})
            self.assertEqual(session.scalars(select(Connection)).one().password, "open sesame")

    def test_dag_keeps_its_history_and_runs_again(self) -> None:
        first = self.assert_succeeded(FIRST_DAY)
        run_dag(SECOND_DAY)
        self.assertGreater(self.assert_succeeded(SECOND_DAY), first)

    def test_no_migration_is_pending(self) -> None:
        airflow("db", "check-migrations", "--migration-wait-timeout", "1")
