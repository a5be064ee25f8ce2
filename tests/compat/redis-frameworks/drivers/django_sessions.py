"""Moves a Django session between the three Redis URLs in the arguments."""

import sys
import time

import django
from django.conf import settings
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import caches

URLS = sys.argv[1:]


def session_at(node: int, key: str | None = None) -> SessionStore:
    settings.SESSION_CACHE_ALIAS = URLS[node]
    return SessionStore(key)


settings.configure(SECRET_KEY="test", CACHES={url: {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": url} for url in URLS})
django.setup()

key = None
for visit in range(100):
    session = session_at(visit % 3, key)
    assert session.get("visits", 0) == visit
    session["visits"] = visit + 1
    session.save()
    key = session.session_key

# Logging in replaces the key, and logging out deletes the session.
session.cycle_key()
assert "visits" not in session_at(1, key)
assert session_at(1, session.session_key)["visits"] == 100
session_at(2, session.session_key).flush()
assert not session_at(0).exists(session.session_key)

session = session_at(0)
session.set_expiry(1)
session.create()
deadline = time.monotonic() + 60
while session_at(1).exists(session.session_key):
    assert time.monotonic() < deadline, "the session did not expire"
    time.sleep(0.1)

first, second, third = (caches[url] for url in URLS)
first.set_many({"hits": 1, "page": b"\xff"})
assert second.incr("hits") == 2
assert not second.add("page", b"other")
assert third.get_many(["hits", "page"]) == {"hits": 2, "page": b"\xff"}
third.clear()
assert first.get("hits") is None
