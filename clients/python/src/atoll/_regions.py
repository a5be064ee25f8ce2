"""Sends the requests of one session: retries, failover and background probes.

Only a server's own failure affects other sessions. One caller's deadline, session token or cross-region write does not.
"""

import asyncio
import math
import random
import threading
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Literal, TypedDict

import httpx

from ._arguments import check_names, header, seconds
from ._call import Call, Limits
from ._credentials import authorization
from ._errors import AtollError
from ._io import AsyncIo, Io
from ._servers import NEVER, Server, Servers, Skipped
from ._session import merged

OnMove = Literal["wait", "continue"]
Token = str | Callable[[], str | Awaitable[str]]

# Nothing was done, and another server may do it.
ELSEWHERE = {
    "Unreachable", "NoLeader", "Overloaded", "Draining", "Joining", "ClockSkew", "SessionNotReached", "RolledBack", "DiskFull",
    "WrongState",
}
# Nothing was done, and no other server would do better.
LATER = {"HomeAway", "NotInForce", "IndexBuilding", "TooManyRequests"}
# It may have been done.
UNKNOWN = {"OutcomeUnknown", "Internal", "StorageFailed"}
TEMPORARY = ELSEWHERE | LATER | UNKNOWN
CONNECT_SECONDS = 2.0
# A node waits so long for a session, and again for a write concern.
WAIT_SECONDS = 5.0
ANSWER_SECONDS = 12.0
# A stream that has nothing to say sends an empty line every 20 s.
SILENCE_SECONDS = 45.0
# A subscription has a heartbeat every 5 s.
SUBSCRIPTION_SILENCE_SECONDS = 20.0
# Hundreds of calls that each retry every second would occupy the process, so pauses grow with the number of paused calls.
# This delays recovery, so it applies only to `AsyncClient` and `with_session`.
PAUSE_PER_CALL_SECONDS = 0.05
PAUSE_MAX_SECONDS = 8.0
PROBE_SECONDS = 3.0
# Unlike /readyz, an empty read also shows whether the region has caught up with the session.
PROBE = Call("POST", "/v1/read", {"consistency": "leader"}, body=b'{"keys":[]}')


class Credentials(TypedDict, total=False):
    token: Token
    user: str | None


@dataclass(frozen=True)
class Pool:
    """What all sessions of a client share."""

    servers: Servers
    io: Io
    on_move: OnMove
    timeout: float
    paused: set[Backoff] = field(default_factory=set)

    def __post_init__(self) -> None:
        seconds("timeout", self.timeout)
        if self.on_move not in ("wait", "continue"):
            raise ValueError(f"on_move must be 'wait' or 'continue', not {self.on_move!r}")


class Backoff:
    """Paces the attempts of a call until its own deadline, or else until the client's timeout."""

    def __init__(self, pool: Pool, limits: Limits, first_pause: float) -> None:
        self._pool, self._limits, self._pause = pool, limits, first_pause
        # An attempt that the deadline interrupts would turn a definite rejection into an unknown outcome, so retries stop earlier.
        has_deadline = limits.deadline != math.inf
        self._end = limits.deadline - min(limits.remaining / 5, 1) if has_deadline else time.monotonic() + pool.timeout

    @property
    def remaining(self) -> float:
        return max(self._end - time.monotonic(), 0)

    async def pause_with_others(self) -> None:
        """For an outage of another region, which can hold up many calls while this region serves the rest."""
        self._pool.paused.add(self)
        try:
            await self.pause(min(PAUSE_PER_CALL_SECONDS * len(self._pool.paused), PAUSE_MAX_SECONDS, self.remaining / 2))
        finally:
            self._pool.paused.discard(self)

    async def pause(self, at_least: float = 0) -> None:
        await self._pool.io.sleep(min(max(self._pause, at_least) * random.uniform(0.5, 1), self.remaining), self._limits)
        self._pause = min(2 * self._pause, 1)


class Regions:
    def __init__(self, pool: Pool, session: str | None, token: Token | None, user: str | None, *, spreads_retries: bool = False) -> None:
        if user is not None and token is None:
            raise ValueError("user is set without a password: pass the password as token")
        if not isinstance(session, str | None):
            raise TypeError("session must be a string")
        self.pool, self.session, self._token, self._user = pool, session, token, user
        self._session_by_region = {0: session} if session else {}
        self._spreads_retries = spreads_retries or isinstance(pool.io, AsyncIo)
        self._skipped: Skipped = {}
        self._lock = threading.Lock()

    def with_session(self, session: str | None, credentials: Credentials) -> Regions:
        check_names(credentials, Credentials)
        if not credentials:
            return Regions(self.pool, session, self._token, self._user, spreads_retries=True)
        if not credentials.get("token"):
            raise TypeError("token is missing: omit token and user to use the client's own credentials")
        return Regions(self.pool, session, credentials["token"], credentials.get("user"), spreads_retries=True)

    async def send(self, call: Call, limits: Limits | None = None) -> httpx.Response:
        return (await self.route(call, limits or Limits.of(call.options)))[0]

    async def route(self, call: Call, limits: Limits) -> tuple[httpx.Response, Server]:
        """Retries until there is a response, a permanent error, or no time left."""
        backoff = Backoff(self.pool, limits, 0.05)
        unknown_at: Server | None = None
        tried: set[Server] = set()
        skipped: Skipped = {}
        server = self.pool.servers.choose(self._skipped)
        while True:
            try:
                response = await self._attempt(call, server, max(backoff.remaining, 0.1), limits)
            except AtollError as rejection:
                error = rejection
            else:
                self._stay_at(server, skipped)
                return response, server
            if call.writes and error.reason in UNKNOWN:
                unknown_at = server
            if error.reason not in TEMPORARY or (unknown_at and call.repeat == "never"):
                break
            if error.reason not in LATER:
                skipped[server] = time.monotonic()
            tried.add(server)
            server = self.pool.servers.choose(self._skipped | skipped, unknown_at.region if unknown_at and call.repeat == "same region" else None)
            if server in tried:
                await (backoff.pause_with_others() if self._spreads_retries and error.reason == "HomeAway" else backoff.pause())
            if not backoff.remaining:
                break
        if error.reason not in TEMPORARY:
            self._stay_at(server, skipped)
        if unknown_at and error.reason not in ("WriteConcernTimeout", "OutcomeUnknown"):
            raise AtollError("OutcomeUnknown", f"{unknown_at.address} may have applied the write. Last error: {error}") from error
        raise error

    def skip(self, server: Server) -> None:
        """Makes this session prefer other servers."""
        self._skipped[server] = time.monotonic()

    def _stay_at(self, server: Server, skipped: Skipped) -> None:
        """The session stays with the server that has its latest write, also after an error such as `WriteConcernTimeout`."""
        self._skipped.update({other: at for other, at in skipped.items() if other is not server and other.failed_at == NEVER})

    async def _attempt(self, call: Call, server: Server, seconds: float, limits: Limits) -> httpx.Response:
        credentials = await self._authorization(limits)
        headers = self._headers(call, server, seconds) | credentials
        limits.check()
        for other in self.pool.servers.due_for_probe(self._skipped, time.monotonic()):
            if other is not server:
                self._start_probe(other, credentials)
        try:
            response = await self._exchange(call, server, headers, seconds, limits)
        except httpx.TransportError as error:
            is_unsent = isinstance(error, httpx.ConnectError | httpx.ConnectTimeout | httpx.PoolTimeout)
            reason = "OutcomeUnknown" if call.writes and not is_unsent else "Unreachable"
            raise AtollError(reason, f"no response from {server.address}: {error!r}") from error
        except (AtollError, asyncio.CancelledError) as interruption:
            # The caller stopped waiting. A probe decides whether the server is at fault.
            self._start_probe(server, credentials)
            if call.writes and isinstance(interruption, AtollError):
                raise AtollError("OutcomeUnknown", f"{server.address} may have applied the write: {interruption.detail}") from interruption
            raise
        refusal = refusal_of(response, call)
        # The session of a region that is behind or failing would only make the others wait.
        if (new := response.headers.get("atoll-session")) and not (refusal and refusal.reason in TEMPORARY):
            with self._lock:
                self.session = merged(self.session, new)
                self._session_by_region[server.region] = merged(self._session_by_region.get(server.region), new)
        if refusal:
            raise refusal
        return response

    async def _authorization(self, limits: Limits) -> dict[str, str]:
        if self._token is None:
            return {}
        secret = await self.pool.io.result(self._token(), limits) if callable(self._token) else self._token
        if not isinstance(secret, str):
            raise TypeError("token must be a string, or a function that returns one")
        return {"authorization": header("token", authorization(self._user, secret), "Unauthorized")}

    def _headers(self, call: Call, server: Server, seconds: float) -> dict[str, str]:
        headers = {"atoll-timeout": f"{int(1000 * min(WAIT_SECONDS, seconds / 2))}ms", **call.headers()}
        session = self.session if self.pool.on_move == "wait" else self._session_by_region.get(server.region)
        if session and call.sends_session:
            headers["atoll-session"] = header("session", session, "InvalidToken")
        return headers

    async def _exchange(self, call: Call, server: Server, headers: dict[str, str], seconds: float, limits: Limits) -> httpx.Response:
        """Makes one request, and records what the result shows about the server."""
        if limits.deadline != math.inf:
            # The deadline must expire before the socket's timeouts, which count against the server.
            seconds = max(limits.remaining, 0) + 1
        silence = SUBSCRIPTION_SILENCE_SECONDS if call.is_subscription else SILENCE_SECONDS
        timeout = httpx.Timeout(silence if call.streams else min(ANSWER_SECONDS, seconds + 1), connect=min(CONNECT_SECONDS, seconds))
        started = time.monotonic()
        try:
            response = await self.pool.io.send(call, server.address, headers, timeout, limits)
        except httpx.TransportError as error:
            if not isinstance(error, httpx.PoolTimeout):
                server.failed_at = server.left_at = time.monotonic()
            raise
        if "atoll-follower" in response.headers:
            server.left_at = time.monotonic()
        refusal = refusal_of(response, call)
        if refusal and (is_server_failure(refusal) or (call is PROBE and refusal.reason == "UnexpectedAnswer")):
            server.failed_at = server.left_at = time.monotonic()
            return response
        if refusal and refusal.reason == "SessionNotReached":
            self.skip(server)
        elif self._skipped.get(server, NEVER) <= started:
            self._skipped.pop(server, None)
        if server.failed_at <= started:
            server.failed_at = NEVER
        return response

    def _start_probe(self, server: Server, credentials: dict[str, str]) -> None:
        headers = self._headers(PROBE, server, PROBE_SECONDS) | credentials
        if self.pool.servers.reserve_probe(server, time.monotonic(), ANSWER_SECONDS):
            self.pool.io.spawn(lambda: self._probe(server, headers))

    async def _probe(self, server: Server, headers: dict[str, str]) -> None:
        try:
            await self._exchange(PROBE, server, headers, PROBE_SECONDS, Limits())
        except (httpx.HTTPError, RuntimeError):
            pass  # The failure is recorded, or the client has been closed.
        finally:
            server.probed_until = NEVER


def is_server_failure(error: AtollError) -> bool:
    """A healthy server reports the two exceptions when it cannot reach another region."""
    return error.reason in ELSEWHERE | UNKNOWN and error.problem.get("reason") not in ("SessionNotReached", "OutcomeUnknown")


def refusal_of(response: httpx.Response, call: Call) -> AtollError | None:
    if response.is_success or (response.status_code == httpx.codes.MULTIPLE_CHOICES and "atoll-context" in response.headers):
        return None
    try:
        problem = response.json()
        return AtollError(problem["reason"], problem["detail"], problem)
    except (ValueError, KeyError, TypeError):
        # Not the store's: a proxy's, which may have passed the request on.
        status = response.status_code
        reason = "UnexpectedAnswer" if status < 500 else "OutcomeUnknown" if call.writes else "Unreachable"
        return AtollError(reason, f"{response.url.host} returned HTTP {status}: {response.text[:200]!r}", {"status": status})
