#!/usr/bin/env python3
"""Installs and upgrades the atoll-store chart against a real API server, because `helm template` cannot test `lookup`.

Runs etcd and kube-apiserver on loopback, without nodes, an operator or root. Needs the Git history for the released charts.
Run it with `make e2e-chart`.
"""

import json
import os
import secrets
import socket
import subprocess
import tempfile
import time
import unittest
from contextlib import ExitStack
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
TOOLS = Path(os.environ.get("ATOLL_E2E_TOOLS", Path.home() / ".cache/atoll/kubernetes"))
RELEASES = {"0.1.0": "33ac2a2", "0.2.0": "4954846", "0.3.0": "cccf6d2b"}
CHARTS = {"current": ROOT / "charts/atoll-store"}
# HELM_KUBE* variables would override the test's kubeconfig.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("HELM_")}
ENVIRONMENT["PATH"] = f"{TOOLS / 'bin'}:{os.environ['PATH']}"
CARTS = {"carts": {"type": "Set"}}
VOTES = {"votes": {"type": "Counter"}}


class StoreChart(unittest.TestCase):
    def test_two_0_3_0_releases_upgrade(self) -> None:
        self.deploy("a", "0.3.0", collections=CARTS)
        self.deploy("b", "0.3.0", collections=VOTES)
        for _ in range(2):
            self.deploy("a", collections=CARTS)
            self.deploy("b", collections=VOTES)
            self.expect({"carts": "a/carts", "pages": "a/pages", "votes": "b/votes"})

    def test_pages_stays_with_its_owner(self) -> None:
        self.deploy("a", "0.3.0")
        self.deploy("b", collections=VOTES)
        self.deploy("a")
        self.expect({"pages": "a/pages", "votes": "b/votes"})

    def test_a_0_2_0_release_keeps_pages(self) -> None:
        self.deploy("a", "0.2.0", collections=CARTS)
        self.deploy("a", collections=CARTS)
        self.expect({"carts": "a/carts", "pages": "a/pages"})

    def test_releases_that_request_pages_get_it_under_a_stable_name(self) -> None:
        documents = {"pages": {"type": "Document"}}
        self.deploy("a", collections=CARTS)
        self.assertIn("pages (object collection/b-pages)", self.deploy("b"))
        self.deploy("c", collections=documents)
        self.expect({"carts": "a/carts", "pages": "a/pages", "b-pages": "b/pages", "c-pages": "c/pages"})
        run("helm", "uninstall", "a", "-n", self.namespace)
        self.deploy("b", collections=VOTES)
        self.deploy("c", collections=documents)
        self.expect({"b-pages": "b/pages", "votes": "b/votes", "c-pages": "c/pages"})

    def test_prefixed_releases_have_the_same_collection_names(self) -> None:
        for _ in range(2):
            self.deploy("a", objectNamePrefix="x-", collections=CARTS)
            self.deploy("b", objectNamePrefix="y-", collections=CARTS)
            self.expect({"x-pages": "a/pages", "x-carts": "a/carts", "y-pages": "b/pages", "y-carts": "b/carts"})

    def test_null_removes_pages(self) -> None:
        self.deploy("a", collections=CARTS)
        self.deploy("a", collections={**CARTS, "pages": None})
        self.expect({"carts": "a/carts"})
        run("helm", "upgrade", "a", CHARTS["current"], "-n", self.namespace)
        self.expect({"carts": "a/carts"})

    def test_false_disables_pages_and_survives_reused_values(self) -> None:
        self.deploy("a", collections={**CARTS, "pages": False})
        for flags in ([], ["--reset-then-reuse-values"], ["--reuse-values"]):
            with self.subTest(flags):
                run("helm", "upgrade", "a", CHARTS["current"], "-n", self.namespace, *flags)
                self.expect({"carts": "a/carts"})

    def test_an_object_created_without_helm_is_left_alone(self) -> None:
        self.create_pages("pages", store="other")
        self.deploy("a", collections=CARTS)
        with self.assertRaisesRegex(RuntimeError, "invalid ownership"):
            self.deploy("b")
        self.expect({"carts": "a/carts", "pages": "other/pages"})

    def test_a_store_does_not_get_pages_twice(self) -> None:
        self.create_pages("wiki", store="a")
        self.deploy("a", collections=CARTS)
        self.expect({"carts": "a/carts", "wiki": "a/pages"})

    def test_pages_of_another_type_can_be_removed(self) -> None:
        self.deploy("a", "0.3.0", collections={**CARTS, "pages": {"type": "Document"}})
        self.deploy("a", collections=CARTS)
        self.expect({"carts": "a/carts"})

    def test_released_examples_upgrade_without_changing_a_spec(self) -> None:
        for version, commit in RELEASES.items():
            for path in run("git", "-C", ROOT, "ls-tree", "--name-only", commit, "charts/atoll-store/examples/").split():
                with self.subTest(version=version, path=path):
                    self.setUp()
                    values = run("git", "-C", ROOT, "show", f"{commit}:{path}")
                    run("helm", "install", "a", CHARTS[version], "-n", self.namespace, "-f", "-", stdin=values)
                    before = self.objects("spec")
                    run("helm", "upgrade", "a", CHARTS["current"], "-n", self.namespace, "-f", "-", stdin=values)
                    after = self.objects("spec")
                    self.assertEqual({name: after.get(name) for name in before}, before)

    def test_every_sample_can_be_written_as_values(self) -> None:
        for sample in sorted((ROOT / "manifests/samples").glob("*.yaml")):
            with self.subTest(sample.name):
                self.setUp()
                template = r'jsonpath=["{.kind}", "{.metadata.name}", {.spec}]{"\n"}'
                lines = run("kubectl", "create", "--dry-run=server", "-f", sample, "-o", template).splitlines()
                values: dict[str, Any] = {"collections": {"pages": False}, "users": {}}
                wanted = {}
                for kind, name, spec in map(json.loads, lines):
                    if kind == "Service":
                        continue
                    wanted[f"{kind}/{name}"] = dict(spec)
                    if kind == "GeoStore":
                        values.update(name=name, spec=spec)
                    else:
                        del spec["storeRef"]
                        values[{"Collection": "collections", "StoreUser": "users"}[kind]][name] = spec
                self.deploy("a", **values)
                self.assertEqual(self.objects("spec"), wanted)

    def test_every_kind_has_its_own_metadata(self) -> None:
        def entry(kind: str, **spec: object) -> dict[str, object]:
            return {"metadata": {"labels": {"of": kind}, "annotations": {"of": kind}}, **spec}

        common = {"of": "release", "team": "web"}
        self.deploy(
            "a", labels=common, annotations=common, metadata=entry("GeoStore")["metadata"], collections={"pages": entry("Collection")},
            users={"web": entry("StoreUser"), "off": False}, backups={"2026": entry("StoreBackup"), "plain": {}},
            restores={"undo": entry("StoreRestore", backup="2026", collections=["pages"])},
        )
        names = ("GeoStore/a", "Collection/pages", "StoreUser/web", "StoreBackup/2026", "StoreRestore/undo")
        wanted = {name: (name.split("/")[0], "web") for name in names} | {"StoreBackup/plain": ("release", "web")}
        for field in ("labels", "annotations"):
            self.assertEqual({name: (found[field]["of"], found[field]["team"]) for name, found in self.objects("metadata").items()}, wanted)

    def test_a_user_in_another_namespace_refers_to_the_store(self) -> None:
        team = f"{self.namespace}-team"
        run("kubectl", "create", "namespace", team)
        self.deploy("a", users={"web": {}, "guest": {"metadata": {"name": "web", "namespace": team}}})
        self.assertEqual(self.objects("spec")["StoreUser/web"], {"storeRef": {"name": "a"}})
        self.assertEqual(self.objects("spec", team), {"StoreUser/web": {"storeRef": {"name": "a", "namespace": self.namespace}}})
        run("helm", "uninstall", "a", "-n", self.namespace)
        self.assertEqual(self.objects("spec", team), {})

    def test_the_schema_names_the_wrong_field(self) -> None:
        mistakes: dict[str, dict[str, Any]] = {
            "replicas": {"spec": {"regions": [{"name": "eu", "replicas": 2}]}},
            "type": {"collections": {"carts": {}}},
            "pages": {"collections": {"pages": True}},
            "prefix": {"users": {"web": {"permissions": [{"collections": ["a"], "verbs": ["Read"], "prefix": "a/"}]}}},
        }
        for field, values in mistakes.items():
            with self.subTest(field), self.assertRaisesRegex(RuntimeError, f"(?s)specifications of the schema.*{field}"):
                self.deploy("a", **values)

    def test_the_schema_accepts_the_nulls_and_extra_fields_that_0_3_0_accepts(self) -> None:
        carts = {"type": "Set", "storeRef": {"name": "ignored"}, "conflicts": None, "note": "x"}
        values = {"spec": {"regions": [{"name": "eu", "template": None}], "note": "x"}, "collections": {"carts": carts, "pages": {}}}
        old, new = (
            run("kubectl", "create", "--dry-run=server", "--validate=false", "-f", "-", "-o", "jsonpath={.spec}",
                stdin=run("helm", "template", "a", CHARTS[version], "-f", "-", stdin=json.dumps(values)))
            for version in ("0.3.0", "current")
        )
        self.assertEqual(new, old)

    def objects(self, field: str, namespace: str = "") -> dict[str, Any]:
        """One field of every Atoll object, by `Kind/name`."""
        items = json.loads(run("kubectl", "get", "atoll", "-n", namespace or self.namespace, "-o", "json"))["items"]
        return {f"{item['kind']}/{item['metadata']['name']}": item[field] for item in items}

    def setUp(self) -> None:
        self.namespace = f"test-{secrets.token_hex(4)}"
        run("kubectl", "create", "namespace", self.namespace)

    def deploy(self, release: str, version: str = "current", **values: object) -> str:
        return run("helm", "upgrade", "--install", release, CHARTS[version], "-n", self.namespace, "-f", "-", stdin=json.dumps(values))

    def create_pages(self, name: str, store: str) -> None:
        spec = {"storeRef": {"name": store}, "name": "pages", "type": "Register"}
        manifest = {"apiVersion": "atoll.dev/v1alpha1", "kind": "Collection", "metadata": {"name": name}, "spec": spec}
        run("kubectl", "create", "-n", self.namespace, "-f", "-", stdin=json.dumps(manifest))

    def expect(self, wanted: dict[str, str]) -> None:
        """`wanted` maps the name of every Collection object to `store/collection`."""
        items = json.loads(run("kubectl", "get", "collections", "-n", self.namespace, "-o", "json"))["items"]
        specs = {item["metadata"]["name"]: item["spec"] for item in items}
        self.assertEqual({name: f"{spec['storeRef']['name']}/{spec.get('name', name)}" for name, spec in specs.items()}, wanted)


def setUpModule() -> None:
    directory = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    ENVIRONMENT.update(KUBECONFIG=str(directory / "kubeconfig"), KUBECACHEDIR=str(directory / "cache"))
    for version, commit in RELEASES.items():
        CHARTS[version] = directory / f"{version}.tgz"
        run("git", "-C", ROOT, "archive", "--prefix=atoll-store/", "-o", CHARTS[version], f"{commit}:charts/atoll-store")
    start_api_server(directory)
    run("kubectl", "create", "-f", ROOT / "crds")
    run("kubectl", "wait", "--for=condition=Established", "crd", "--all", "--timeout=100s")


def start_api_server(directory: Path) -> None:
    with ExitStack() as stack:
        client, peer, port = (stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(3))
    etcd, token = f"http://127.0.0.1:{client}", secrets.token_hex(16)
    (directory / "tokens.csv").write_text(f"{token},admin,admin,system:masters\n", encoding="utf-8")
    run("openssl", "genrsa", "-out", directory / "accounts.key", "2048")
    start(directory, "etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}", f"--listen-peer-urls=http://127.0.0.1:{peer}")
    server = start(
        directory, "kube-apiserver", f"--etcd-servers={etcd}", f"--secure-port={port}", "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--cert-dir=.", "--token-auth-file=tokens.csv",
        "--authorization-mode=RBAC", "--service-account-issuer=test", "--service-account-key-file=accounts.key",
        "--service-account-signing-key-file=accounts.key",
    )
    run("kubectl", "config", "set-cluster", "test", f"--server=https://127.0.0.1:{port}", f"--certificate-authority={directory}/apiserver.crt")
    run("kubectl", "config", "set-credentials", "admin", f"--token={token}")
    run("kubectl", "config", "set-context", "test", "--cluster=test", "--user=admin")
    run("kubectl", "config", "use-context", "test")
    deadline = time.monotonic() + 180
    while time.monotonic() < deadline and server.poll() is None:
        try:
            run("kubectl", "get", "--raw=/readyz")
            return
        except RuntimeError:
            time.sleep(1)
    logs = "\n".join(log.read_text(encoding="utf-8")[-2000:] for log in directory.glob("*.log"))
    raise RuntimeError(f"the API server did not become ready:\n{logs}")


def start(directory: Path, *command: str) -> subprocess.Popen[bytes]:
    with (directory / f"{command[0]}.log").open("wb") as log:
        process = subprocess.Popen(command, cwd=directory, env=ENVIRONMENT, stdout=log, stderr=log)
    unittest.addModuleCleanup(process.wait)
    unittest.addModuleCleanup(process.kill)
    return process


def run(*command: str | Path, stdin: str = "") -> str:
    done = subprocess.run(command, input=stdin, env=ENVIRONMENT, capture_output=True, text=True, timeout=120, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, command))} failed:\n{done.stderr}")
    return done.stdout


if __name__ == "__main__":
    unittest.main(verbosity=2)
