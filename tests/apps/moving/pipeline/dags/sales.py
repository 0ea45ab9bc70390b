from datetime import UTC, datetime

from airflow.sdk import Asset, Connection, Variable, dag, task


@dag(schedule="@daily", start_date=datetime(2024, 1, 1, tzinfo=UTC), tags=["café"])
def sales() -> None:
    @task(pool="reports")
    def extract() -> list[int]:
        return Variable.get("amounts", deserialize_json=True)

    @task
    def double(amount: int) -> int:
        return 2 * amount

    @task(outlets=[Asset("totals")], multiple_outputs=False)
    def report(amounts: list[int]) -> dict[str, object]:
        return {"total": sum(amounts), "by": Connection.get("warehouse").login}

    report(double.expand(amount=extract()))


sales()
