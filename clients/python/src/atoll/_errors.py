"""Why a call has failed."""

from typing import Any


class AtollError(Exception):
    """`reason` is the store's word, such as `PreconditionFailed`, or the client's own: `Unreachable`, `Cancelled`, `Siblings`.

    A write may have happened after `OutcomeUnknown`, has happened after `WriteConcernTimeout`, and has not after any other.
    `delete_prefix` and `settle` make several writes, so any error can leave them partly done.
    """

    def __init__(self, reason: str, detail: str, problem: dict[str, Any] | None = None) -> None:
        super().__init__(reason, detail, problem)
        self.reason = reason
        self.detail = detail
        self.problem = problem or {}
        """All that the store said, such as `status` and a batch's `operation`."""

    def __str__(self) -> str:
        return f"{self.reason}: {self.detail}"
