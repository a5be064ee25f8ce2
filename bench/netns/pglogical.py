"""PostgreSQL with pglogical on two hosts, each subscribed to the other. Statements go through psql."""

import json
import os
import shutil
import signal
import subprocess
from collections.abc import Mapping
from pathlib import Path

from .measure import BenchmarkError, wait
from .network import LOOPBACK, SUBNET, Network

SERVER = Path("/usr/lib/postgresql/15/bin/postgres")
LIBRARY = Path("/usr/lib/postgresql/15/lib/pglogical.so")
USER = "nobody"
SETTINGS = [
    "--listen_addresses=0.0.0.0",
    "--unix_socket_directories=",
    "--shared_buffers=256MB",
    "--wal_level=logical",
    "--shared_preload_libraries=pglogical",
    "--track_commit_timestamp=on",
    "--pglogical.conflict_resolution=last_update_wins",
]


class PglogicalPair:
    """Implements `comparison.Pair`."""

    def __init__(self, network: Network) -> None:
        shutil.chown(network.directory, USER)
        self._source, self._target = Server(network, "eu"), Server(network, "ap")

    def write(self, key: str, value: object) -> None:
        self.write_batch({key: json.dumps(value).encode()})

    def write_batch(self, values: Mapping[str, bytes]) -> None:
        rows = ", ".join(f"('{key}', '\\x{value.hex()}')" for key, value in values.items())
        self._source.query(f"INSERT INTO pages VALUES {rows}")

    def has_replicated(self, key: str) -> bool:
        return self._target.query(f"SELECT count(*) FROM pages WHERE k = '{key}'") == "1"

    def prepare_join(self) -> None:
        self._source.query("CHECKPOINT")

    def join(self) -> None:
        self._target.subscribe(self._source, copy=True)

    def finish_join(self) -> None:
        self._source.subscribe(self._target, copy=False)

    def pause(self) -> None:
        self._target.query("SELECT pglogical.alter_subscription_disable('peer', true)")

    def resume(self) -> None:
        self._target.query("SELECT pglogical.alter_subscription_enable('peer', true)")


class Server:
    def __init__(self, network: Network, name: str) -> None:
        host, data, resources = network.hosts[name], network.directory / name, network.resources
        log = data.with_suffix(".log")
        self.dsn = f"host={host.address} user=bench dbname=postgres"
        host.run([SERVER.with_name("initdb"), "-D", data, "-U", "bench", "--auth=trust", "--no-locale", "--no-sync"], log, USER)
        with (data / "pg_hba.conf").open("a") as rules:
            rules.write(f"host all,replication bench {SUBNET}.0/24 trust\n")
        # Newer releases require this setting, and older ones reject it.
        lists_plugins = "output_plugin_libraries" in (data / "postgresql.conf").read_text()
        plugins = ["--output_plugin_libraries=pglogical_output"] if lists_plugins else []
        server = host.spawn([SERVER, "-D", data, *SETTINGS, *plugins], log, USER)
        # SIGQUIT lets the server remove its shared memory.
        resources.callback(server.wait, 30)
        resources.callback(server.send_signal, signal.SIGQUIT)
        wait("PostgreSQL to start", lambda: "ready to accept connections" in log.read_text())
        command = [str(SERVER.with_name("psql")), "-qAtX", "-v", "ON_ERROR_STOP=1", "-h", LOOPBACK, "postgres", "bench"]
        environment = {"PATH": os.environ["PATH"], "PGOPTIONS": "--statement_timeout=120s"}
        with host.entered():
            self._psql = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment)
        resources.enter_context(self._psql)
        self.query("CREATE EXTENSION pglogical; CREATE TABLE pages (k text PRIMARY KEY, v bytea NOT NULL)")
        self.query(f"SELECT pglogical.create_node('{name}', '{self.dsn}')")
        self.query("SELECT pglogical.replication_set_add_table('default', 'pages')")

    def subscribe(self, source: Server, copy: bool) -> None:
        self.query(f"SELECT pglogical.create_subscription('peer', '{source.dsn}', synchronize_data := {copy}, forward_origins := '{{}}')")
        wait("the subscription", lambda: self.query("SELECT status FROM pglogical.show_subscription_status()") == "replicating", 900)

    def query(self, statement: str) -> str:
        """Returns the last row."""
        print(f"{statement};\n\\echo END", file=self._psql.stdin, flush=True)
        row = ""
        for line in self._psql.stdout or ():
            if line == "END\n":
                return row
            row = line.strip()
        raise BenchmarkError(f"PostgreSQL rejected: {statement[:100]}")
