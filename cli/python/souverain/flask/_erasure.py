"""The results of an erasure or its dry run, in the words of the pages."""

from collections import Counter
from dataclasses import dataclass

from ..schemas import Job

# The pages call all other actions `keep`, so that they never promise too much.
ACTIONS = {
    "delete": "delete",
    "erase": "erase",
    "overwrite": "overwrite",
    "overwrite_needed": "overwrite",
    "keep_overwritten": "overwrite",
    "unlink": "unlink",
    "leave": "leave",
    "keep_for_tenants": "tenants",
    "leave_outside": "outside",
}
ERASING = {"delete", "erase", "overwrite"}


@dataclass(frozen=True)
class Step:
    """Rows of a table, or files if `table` is None."""

    table: str | None
    count: int
    action: str
    until: str | None = None
    ground: str | None = None


class Erasure:
    def __init__(self, job: Job) -> None:
        results = job.get("results") or []
        summary = next((result for result in results if result["type"] in ("subject_erased", "subject_would_erase")), {})
        counts: Counter[tuple[str, str, str | None, str | None]] = Counter()
        for step in (result for result in results if result["type"] == "erasure_step"):
            action = "keep.until" if step.get("until") and step.get("ground") else ACTIONS.get(step["action"], "keep")
            counts[step["table"], action, step.get("until"), step.get("ground")] += step["rows"]
        self.steps = [Step(table, count, action, until, ground) for (table, action, until, ground), count in counts.items()]
        if summary.get("files"):
            self.steps.append(Step(None, summary["files"], "delete"))
        self.changes_data = any(summary.get(name) for name in ("erased", "unlinked", "files"))
        self.is_complete = summary.get("closed") is True
        self.is_found = summary.get("found") is True
        self.is_shortened = job["results_omitted"] > 0

    def verdict(self, user_table: str) -> str:
        """Returns the message after an erasure."""
        if self.is_found and not self.is_complete:
            return "erasure.open"
        if not self.changes_data:
            return "erasure.nothing"
        name = user_table.rpartition(".")[2]
        account = {step.action for step in self.steps if step.table and step.table.rpartition(".")[2] == name}
        if account & {"tenants", "outside"}:
            return "erasure.shared"
        return "erasure.kept" if account and not account & ERASING else "erasure.done"
