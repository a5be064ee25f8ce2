"""Every expression of every panel and rule, asked of the real Prometheus."""

import pathlib
import re
import sys

from site_of_three import Site

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "scripts"))

from watching import boards, check, rules  # noqa: E402

VARIABLES = {
    "$store": ["shop", "vault", "sessions"], "$namespace": [""], "$region": [".+"], "$collection": [".+"], "$node": [".+"], "$job": ["atoll"],
}
# Not made here, and why.
EXEMPT = {
    "atoll_tls_refused_total": "has a zero beside it in panels",
    "atoll_requests_relayed_total": "no collection here has a home region; crates/node/tests/it/relay.rs reads it from a node",
    "atoll_index_pending": "no collection here is of type Revisions",
    **dict.fromkeys(
        ["atoll_live_update_duration_seconds", "atoll_ephemeral_messages_total"],
        "no collection here is of type Text; tests/compat/yjs reads them from a node",
    ),
    **dict.fromkeys(
        ["atoll_constraints_broken", "atoll_rules_pending", "atoll_writes_sent_total", "atoll_merge_failures_total"],
        "no collection here has rules; crates/cli/tests/it/rules reads them from a node",
    ),
    **dict.fromkeys(
        ["atoll_agreement_available", "atoll_agreement_term", "atoll_agreement_round_seconds", "atoll_rights_asked_total", "atoll_stock_keys"],
        "no collection here is written by a majority, or has a minimum; tests/features/majority reads them from a node",
    ),
}


def panels():
    for board in boards.BOARDS.values():
        for row in board.rows:
            for panel in row.panels:
                for expr, _ in panel.queries:
                    yield f"{board.title} / {panel.title}", expr


def ask(site):
    """(asked, without data, exempt). Faults in names are errors of the expression; they fail at once."""
    asked, silent, exempt = 0, [], []
    for where, expr in panels():
        assert not check.faults(expr), f"{where}: {check.faults(expr)}"
        asked += 1
        if not any(site.query(asked_as) for asked_as in forms(expr)):
            silent.append((where, expr))
    for where, expr in [*((r.name, r.expr) for r in rules.RECORDS), *((a.name, a.expr) for a in rules.ALERTS)]:
        assert not check.faults(expr), f"{where}: {check.faults(expr)}"
        for selector in selectors(expr):
            reason = next((reason for part, reason in EXEMPT.items() if part in selector), None)
            if reason:
                exempt.append((where, reason))
                continue
            asked += 1
            if not site.query(f"last_over_time({selector}[15m])"):
                silent.append((where, selector))
    return asked, silent, exempt


def is_above_zero(site: Site, title: str) -> bool:
    """Whether each query of a panel has a positive value, which a fallback to zero cannot provide."""
    queries = [expr for where, expr in panels() if where.endswith(f" / {title}")]
    assert queries, f"no panel is named {title}"
    return all(any(value > 0 for form in forms(expr) for _, value in site.query(form)) for expr in queries)


def forms(expr):
    """An expression with its variables said, for each store."""
    expr = expr.replace("$__rate_interval", "5m")
    for store in VARIABLES["$store"]:
        said = expr.replace("$store", store)
        for name in VARIABLES.keys() - {"$store"}:
            said = said.replace(name, VARIABLES[name][0])
        yield said


def selectors(expr):
    """The series that an expression looks at."""
    known = check.known()
    text = re.sub(check.LISTS, " ", expr)
    for match in re.finditer(r"([A-Za-z_:][\w:]*)(\{[^}]*\})?", text):
        if match[1] in known:
            yield match[0]
