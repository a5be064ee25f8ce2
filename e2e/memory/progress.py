"""The results of finished steps, which are saved so that an interrupted run can resume."""

import json
from collections.abc import Callable
from pathlib import Path


class Progress:
    def __init__(self, file: Path) -> None:
        self.file = file
        self.results: dict[str, str] = json.loads(file.read_text()) if file.exists() else {}

    def once(self, name: str, step: Callable[[], str]) -> str:
        """Returns the saved result, or runs the step. A step that raises an exception runs again next time."""
        if name not in self.results:
            self.results[name] = step()
            draft = self.file.with_suffix(".new")
            draft.write_text(json.dumps(self.results, indent=0))
            draft.replace(self.file)
        return self.results[name]
