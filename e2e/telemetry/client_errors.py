"""Authentication failures and Redis errors on a real node reach the panels, the alerts and the spans."""

import socket
from functools import partial

import questions
from parts import Client, free_port, until
from site_of_three import Site


class ClientErrors:
    """A store of one node that requires authentication, serves Redis and samples every trace."""

    def __init__(self, site: Site) -> None:
        self.site, self.http, self.redis_port, self.token = site, Client(free_port()), free_port(), ""

    def start(self) -> None:
        site, address = self.site, f"127.0.0.1:{self.http.port}"
        site.run_node("sessions", {
            "store": {"name": "sessions", "id": "00000000000c701f"},
            "region": "solo",
            "listen": address,
            "data": str(site.directory / "sessions"),
            "collections": [{"name": "cache", "type": "Mixed"}, {"name": "tickets", "type": "Register"}],
            "redis": {"listen": f"127.0.0.1:{self.redis_port}", "databases": ["cache"]},
            "telemetry": {"otlp": {"endpoint": f"http://127.0.0.1:{site.collector_port}"}, "traceRatio": 1},
        })
        until("the Redis node is ready", 60, self.http.is_ready)
        server = f"--server=http://{address}"
        # The archive and the expiring key provide data for the backup and expiry panels.
        site.program_output("settings", f"backup.to={(site.directory / 'archive').as_uri()}", "backup.region=solo", server)
        self.http.put("tickets", "zqkey", "zqvalue", atoll_expires_after="1s")
        site.program_output("user", "put", "root", "--administration", "Grant", "--read", "*", "--write", "*", server)
        self.token = site.program_output("user", "token", "root", server).strip()
        site.program_output("access", "close", server, f"--token={self.token}")
        site.add_target(address)

    def send_failures(self) -> None:
        for path in ("/v1/collections/cache/keys/zqkey?zqkey=1", "/couch/cache/userdb-zqclient/zqkey"):
            assert self.http.ask("GET", path, headers={"authorization": "Bearer zqclient"})[0] == 401, path
        with socket.create_connection(("127.0.0.1", self.redis_port), 20) as connection, connection.makefile("rb") as replies:
            for command, expected in (
                ("GET zqkey", b"-NOAUTH"), (f"AUTH root {self.token}", b"+OK"), ("SET zqkey zqvalue", b"+OK"), ("LLEN zqkey", b"-WRONGTYPE"),
            ):
                connection.sendall(f"{command}\r\n".encode())
                reply = replies.readline()
                assert reply.startswith(expected), reply

    def check_websocket(self) -> None:
        """The handshake succeeds, so this failure has no HTTP status. Runs before the other failures are sent."""
        upgrade = {"connection": "Upgrade", "upgrade": "websocket", "sec-websocket-version": "13", "sec-websocket-key": "A" * 22 + "=="}
        editor = Client(self.http.port)
        assert editor.ask("GET", "/live/cache/zqkey?token=zqclient", headers=upgrade)[0] == 101
        failures = 'atoll_access_requests_total{atoll_store="sessions",by="token",outcome="unauthorized"}'
        until("the failed sign-in is counted", 60, lambda: self.site.value(failures) == 1)

    def check_alerts(self) -> None:
        def are_active() -> bool:
            self.send_failures()
            active = {(labels["alertname"], labels.get("protocol")) for labels, _ in self.site.query('ALERTS{atoll_store="sessions"}')}
            return active >= {("AtollAuthenticationFailing", "http"), ("AtollAuthenticationFailing", "redis"), ("AtollRedisErrors", None)}

        until("the authentication and Redis alerts are pending", 90, are_active)
        for title in ("Authentication failures", "Rejected requests", "Redis error rate", "Redis errors", "Failing Redis commands", "Feature level"):
            until(f"the panel {title} is above zero", 30, partial(questions.is_above_zero, self.site, title))
        assert self.site.value("max(atoll_level_supported - atoll_level + atoll_level_blockers)") == 0
        assert not self.site.query('ALERTS{alertname="AtollFeatureLevelBlocked"}')

    def check_backup_and_expiry(self) -> None:
        for metric in ("atoll_backup_age_seconds", "atoll_keys_expired_total"):
            until(f"{metric} has data", 120, partial(self.site.query, metric))

    def check_spans(self) -> None:
        route = "/v1/collections/{collection}/keys/{key}"
        for attributes in (
            {"url.path": route, "http.route": route, "url.scheme": "http", "http.response.status_code": "401"},
            {"db.operation.name": "GET", "error.type": "NOAUTH"},
            {"db.operation.name": "LLEN", "error.type": "WRONGTYPE", "db.response.status_code": "WRONGTYPE"},
        ):
            until(f"a span has {attributes}", 30, partial(find_span, self.site, attributes))
        write = {"db.system.name": "redis", "db.namespace": "0", "db.operation.name": "SET"}
        trace, parent = until("SET has a span", 30, partial(find_span, self.site, write))
        children = {span["name"] for _, span in self.site.spans(trace) if span.get("parentSpanId") == parent}
        assert children == {"propose", "sync", "apply"}, children
        assert self.token not in self.site.collected.read_text(), "the collector received a token"


def find_span(site: Site, wanted: dict[str, str]) -> tuple[str, str] | None:
    """The trace ID and span ID of the first collected span that has these attributes."""
    scopes = (scope for line in site.lines() for resource in line.get("resourceSpans", []) for scope in resource["scopeSpans"])
    for span in (span for scope in scopes for span in scope.get("spans", [])):
        attributes = {pair["key"]: str(value) for pair in span.get("attributes", []) for value in pair["value"].values()}
        if wanted.items() <= attributes.items():
            return span["traceId"], span["spanId"]
    return None
