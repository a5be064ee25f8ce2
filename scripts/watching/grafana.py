"""Dashboards in few words, and as Grafana's JSON."""

from collections import namedtuple

# `queries` are (expression, legend); `kind` is a Grafana panel type. `links` are titles of dashboards to go on to.
# `words` stand for the values 0, 1 and so on. The kind `matrix` is a table of links, from its rows to its columns.
Panel = namedtuple("Panel", "title text kind unit queries width thresholds links words height", defaults=["timeseries", "short", (), 8, (), (), (), 8])
Row = namedtuple("Row", "title panels repeat", defaults=[""])
Board = namedtuple("Board", "uid title text variables rows")

HEADINGS = {
    "atoll_region": "Region", "link_from": "From", "link_to": "To", "alertname": "Alert", "severity": "Severity", "instance": "Node",
    "service_version": "Version", "collection": "Collection", "kind": "Kind", "outcome": "Outcome", "Value": "Count",
    "link_from\\link_to": "From ↓ to →",
}
SOURCE = {"type": "prometheus", "uid": "${source}"}
TAGS = ["atoll"]
PAINTED = {"matcher": {"id": "byType", "options": "number"}, "properties": [{"id": "custom.cellOptions", "value": {"type": "color-background"}}]}


def variable(name, label, expr, several=True):
    """A choice among the values of a label: `expr` is `label_values(…)` of Grafana."""
    return {"name": name, "label": label, "query": expr, "several": several}


def board_json(board, uids):
    panels, at, number = [], 0, 1
    for row in board.rows:
        panels.append({
            "id": number, "type": "row", "title": row.title, "collapsed": False, "panels": [],
            "gridPos": {"h": 1, "w": 24, "x": 0, "y": at},
            **({"repeat": row.repeat} if row.repeat else {}),
        })
        number, at, left, height = number + 1, at + 1, 0, 0
        for panel in row.panels:
            if left + panel.width > 24:
                at, left, height = at + height, 0, 0
            panels.append(panel_json(panel, number, left, at, uids))
            number, left, height = number + 1, left + panel.width, max(height, panel.height)
        at += height
    return {
        "uid": board.uid,
        "title": board.title,
        "description": board.text,
        "tags": TAGS,
        "schemaVersion": 39,
        "version": 1,
        "editable": True,
        "graphTooltip": 1,
        "refresh": "10s",
        "time": {"from": "now-1h", "to": "now"},
        "timepicker": {},
        "annotations": {"list": []},
        "links": [{
            "type": "dashboards", "title": "Atoll", "tags": TAGS, "asDropdown": True, "includeVars": True, "keepTime": True,
        }],
        "templating": {"list": [source_json(), *(variable_json(v) for v in board.variables)]},
        "panels": panels,
    }


def source_json():
    return {"name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus", "current": {}, "hide": 0}


def variable_json(v):
    return {
        "name": v["name"], "label": v["label"], "type": "query", "datasource": SOURCE, "definition": v["query"],
        "query": {"query": v["query"], "refId": v["name"]}, "refresh": 2, "sort": 1, "multi": v["several"],
        "includeAll": v["several"], "allValue": ".*", "current": {}, "hide": 0,
    }


def panel_json(panel, number, x, y, uids):
    # The first step is also that of no value, so it is never green.
    steps = [{"color": "gray", "value": None}, *({"color": color, "value": value} for value, color in ({0: "green"} | dict(panel.thresholds)).items())]
    is_table = panel.kind in ("table", "matrix")
    targets = [
        {
            "refId": chr(ord("A") + at), "datasource": SOURCE, "expr": expr, "legendFormat": legend,
            **({"format": "table", "instant": True} if is_table else {}),
            **({"instant": True} if panel.kind in ("stat", "gauge") else {}),
        }
        for at, (expr, legend) in enumerate(panel.queries)
    ]
    json = {
        "id": number,
        "type": "table" if is_table else panel.kind,
        "title": panel.title,
        "description": panel.text,
        "datasource": SOURCE,
        "gridPos": {"h": panel.height, "w": panel.width, "x": x, "y": y},
        "targets": targets,
        "fieldConfig": {
            "defaults": {
                "unit": panel.unit,
                "thresholds": {"mode": "absolute", "steps": steps},
                "color": {"mode": "palette-classic" if panel.kind == "timeseries" else "thresholds"},
                "custom": custom(panel),
                **mappings(panel),
                "links": [
                    {"title": f"Open {title}", "url": f"/d/{uids[title]}?${{__url_time_range}}&${{__all_variables}}"} for title in panel.links
                ],
            },
            "overrides": [PAINTED] if panel.kind == "matrix" else [],
        },
        "options": options(panel.kind),
    }
    if is_table:
        matrix = {"id": "groupingToMatrix", "options": {"columnField": "link_to", "rowField": "link_from", "valueField": "Value", "emptyValue": "null"}}
        hidden = {"Time": True, "Value": any("ALERTS" in expr for expr, _ in panel.queries)}
        organize = {"id": "organize", "options": {"excludeByName": hidden, "renameByName": HEADINGS}}
        json["transformations"] = [matrix, organize] if panel.kind == "matrix" else [organize]
    return json


def mappings(panel: Panel) -> dict[str, object]:
    """Words for values, and for none."""
    if panel.kind == "timeseries":
        return {}
    named = [{"type": "value", "options": {str(value): {"text": word} for value, word in enumerate(panel.words)}}] if panel.words else []
    absent = {"text": "no data", "color": "red"} if panel.kind == "stat" else {"text": "–", "color": "transparent"}
    return {"mappings": [*named, {"type": "special", "options": {"match": "null+nan", "result": absent}}], "noValue": "no data" if panel.kind != "table" else "none"}


def custom(panel):
    if panel.kind != "timeseries":
        return {"minWidth": 60} if panel.kind != "stat" else {}
    # An axis of zeroes otherwise goes up to 100, which as a share is 10000 %.
    scale = {"axisSoftMin": 0, "axisSoftMax": 0.1 if panel.unit in ("percentunit", "s") else 1}
    return {"fillOpacity": 10, "lineWidth": 1, "showPoints": "never", **scale}


def options(kind):
    if kind == "timeseries":
        return {"legend": {"displayMode": "list", "placement": "bottom", "showLegend": True, "calcs": []}, "tooltip": {"mode": "multi"}}
    if kind == "stat":
        return {"reduceOptions": {"calcs": ["lastNotNull"]}, "textMode": "value_and_name", "colorMode": "background", "graphMode": "none"}
    return {}
