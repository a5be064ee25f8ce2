"""What a client signs in with, and the files of a Service Binding."""

import base64
import os
import ssl
from dataclasses import dataclass
from pathlib import Path

ROOT = "SERVICE_BINDING_ROOT"


def authorization(user: str | None, secret: str) -> str:
    if user is None:
        return f"Bearer {secret.strip()}"
    return "Basic " + base64.b64encode(f"{user}:{secret}".encode()).decode()


@dataclass(frozen=True)
class Binding:
    directory: Path

    @staticmethod
    def find(name: str | None) -> Binding:
        if not (root := os.environ.get(ROOT)):
            raise ValueError(f"{ROOT} is not set: set it to the directory that contains the service bindings")
        typed = (Binding(file.parent) for file in sorted(Path(root).glob("*/type")))
        ours = [one for one in typed if one.text("type") == "atoll"]
        named = [one for one in ours if one.directory.name == name]
        fitting = named or [one for one in ours if name in (None, user := one.text("username"), user.partition(".")[2])]
        if len(fitting) != 1:
            raise ValueError(f"cannot select an atoll service binding in {root}: pass a name from {[one.directory.name for one in ours]}")
        return fitting[0]

    def text(self, name: str) -> str:
        return (self.directory / name).read_text("utf-8-sig").strip()

    def regions(self) -> list[str]:
        return self.text("endpoints" if (self.directory / "endpoints").exists() else "uri").split(",")

    def token(self) -> str:
        """Read each time, since the file changes when the token does."""
        return self.text("password")

    def trust(self) -> ssl.SSLContext | bool:
        return ssl.create_default_context(cadata=self.text("ca.crt")) if (self.directory / "ca.crt").exists() else True
