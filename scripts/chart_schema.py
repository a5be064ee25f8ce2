"""Generates the values schema of the atoll-store chart from the CRDs. `charts.py` writes and checks the result.

CEL rules have no equivalent in JSON Schema, and are left to the API server.
"""

import json
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

Schema = dict[str, Any]

STRINGS = {"type": "object", "additionalProperties": {"type": "string"}}
OMITTED_KEYWORDS = ("description", "default", "format", "nullable", "x-kubernetes-")


def generate(helm: str) -> str:
    specs = read_specs(helm)
    del specs["ReplicationLink"]  # Only the operator creates links.
    # Released charts accept unknown fields in these two kinds, and leave them to the API server.
    store = convert(specs.pop("GeoStore"), strict=False)
    collection = entry(specs.pop("Collection"), metadata(), strict=False)
    # Only `pages` has a default type.
    collection["required"].remove("type")
    reference = {"$ref": "#/definitions/collection"}
    properties = {
        "global": {"type": "object"},
        "name": {"type": "string", "pattern": "^([a-z0-9]([-a-z0-9]*[a-z0-9])?)?$", "maxLength": 40},
        "objectNamePrefix": {"type": "string", "pattern": "^([a-z0-9][-a-z0-9]*)?$", "maxLength": 63},
        "annotations": STRINGS,
        "labels": STRINGS,
        "metadata": metadata(),
        "spec": store,
        "collections": map_of({"allOf": [reference], "required": ["type"]}) | {"properties": {"pages": reference}},
        "users": map_of(entry(specs.pop("StoreUser"), metadata("name", "namespace"))),
        "backups": map_of(entry(specs.pop("StoreBackup"), metadata())),
        "restores": map_of(entry(specs.pop("StoreRestore"), metadata())),
    }
    if specs:
        raise SystemExit(f"charts: atoll-store cannot declare {', '.join(specs)}: extend its template and scripts/chart_schema.py")
    schema = {
        "$schema": "https://json-schema.org/draft-07/schema#",
        "$comment": "Generated from crds/ by `make fix`.",
        "title": "Values of the chart atoll-store",
        "type": "object",
        "additionalProperties": False,
        "required": ["spec"],
        "properties": properties,
        "definitions": {"collection": collection},
    }
    return json.dumps(schema, indent=1) + "\n"


def read_specs(helm: str) -> dict[str, Schema]:
    """The schema of each kind's `spec`. Helm parses the files, because Python's standard library cannot read YAML."""
    with tempfile.TemporaryDirectory() as directory:
        chart = Path(directory)
        shutil.copytree("crds", chart / "files")
        (chart / "Chart.yaml").write_text("{apiVersion: v2, name: crds, version: 0.0.0}", encoding="utf-8")
        (chart / "templates").mkdir()
        template = '{{ range .Files.Glob "files/*.yaml" }}\n---\n{{ toString . | fromYaml | toJson }}\n{{ end }}'
        (chart / "templates/crds.yaml").write_text(template, encoding="utf-8")
        output = subprocess.check_output([helm, "template", directory], encoding="utf-8")
    crds = [json.loads(line)["spec"] for line in output.splitlines() if line.startswith("{")]
    return {crd["names"]["kind"]: crd["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"] for crd in crds}


def convert(source: Schema, *, strict: bool, optional: bool = False) -> Schema:
    """Translates OpenAPI to JSON Schema. `strict` rejects unknown fields. Optional fields accept null, as in the API server."""
    schema = {keyword: value for keyword, value in source.items() if not keyword.startswith(OMITTED_KEYWORDS)}
    types = [source["type"]] if "type" in source else []
    if source.get("x-kubernetes-int-or-string"):
        types = ["integer", "string"]
    if types and (optional or source.get("nullable") or "default" in source):
        types.append("null")
        if "enum" in source and None not in source["enum"]:
            schema["enum"] = [*source["enum"], None]
    if types:
        schema["type"] = types if len(types) > 1 else types[0]
    if "items" in source:
        schema["items"] = convert(source["items"], strict=strict)
    if isinstance(source.get("additionalProperties"), dict):
        schema["additionalProperties"] = convert(source["additionalProperties"], strict=strict, optional=True)
    if fields := source.get("properties"):
        required = [name for name in schema.pop("required", []) if "default" not in fields[name]]
        schema["properties"] = {name: convert(field, strict=strict, optional=name not in required) for name, field in fields.items()}
        if required:
            schema["required"] = required
        if strict and not source.get("x-kubernetes-preserve-unknown-fields"):
            schema["additionalProperties"] = False
    return schema


def entry(spec: Schema, metadata_schema: Schema, *, strict: bool = True) -> Schema:
    """One object in the values: its spec with `metadata` instead of `storeRef`, or null or false to omit the object."""
    schema = convert(spec, strict=strict)
    schema["required"].remove("storeRef")
    del schema["properties"]["storeRef"]
    schema["properties"]["metadata"] = metadata_schema
    return schema | {"type": ["object", "null", "boolean"], "if": {"type": "boolean"}, "then": {"const": False}}


def metadata(*string_fields: str) -> Schema:
    properties = {"labels": STRINGS, "annotations": STRINGS, **{name: {"type": "string"} for name in string_fields}}
    return {"type": "object", "additionalProperties": False, "properties": properties}


def map_of(value: Schema) -> Schema:
    return {"type": "object", "additionalProperties": value}
