"""What helm makes of some values of the charts, each a fact with what must be in it and what must not."""

from collections.abc import Sequence
from typing import NamedTuple


class Fact(NamedTuple):
    """`has` and `lacks` are parts of what helm makes of `template`."""

    says: str
    template: str
    values: Sequence[str]
    has: Sequence[str] = ()
    lacks: Sequence[str] = ()
    chart: str = "atoll"
    flags: Sequence[str] = ()


FACTS = [
    Fact("the operator runs as nobody", "deployment", [], has=["runAsUser: 65532", "runAsGroup: 65532", "runAsNonRoot: true"]),
    Fact("it runs as the platform likes", "deployment", ["podSecurityContext={}"],
         has=["runAsNonRoot: true", "type: RuntimeDefault"], lacks=["65532"]),
    Fact("it runs as it is told to", "deployment", ['podSecurityContext={"runAsUser":1000}'],
         has=["runAsUser: 1000", "runAsNonRoot: true"], lacks=["65532"]),
    Fact("it runs on Linux", "deployment", [], has=["kubernetes.io/os: linux"], lacks=["kubernetes.io/arch", "--architecture"]),
    Fact("it runs where its image does, and so do nodes", "deployment", ['image.architecture="arm64"', 'nodeSelector={"disk":"fast"}'],
         has=["kubernetes.io/arch: arm64", "--architecture=arm64", "disk: fast", "kubernetes.io/os: linux"]),
    Fact("an image for several processors runs on all of them", "deployment", ['image.architecture="any"'],
         has=["--architecture=any"], lacks=["kubernetes.io/arch"]),
    Fact("nodes are pulled with the operator's secrets", "deployment", ['image.pullSecrets=[{"name":"registry"}]'],
         has=["- name: registry", "--pull-secret=registry"]),
    Fact("an alert names its runbook", "prometheusrule", ["prometheusRule.enabled=true"],
         has=["runbook: 'atoll doctor explain AtollLinkDown'"], lacks=["runbook_url"]),
    Fact("an alert opens its runbook", "prometheusrule",
         ["prometheusRule.enabled=true", 'prometheusRule.runbooks="https://git.example.org/atoll/docs/runbooks/"'],
         has=["runbook_url: 'https://git.example.org/atoll/docs/runbooks/AtollLinkDown.md'"]),
    Fact("teams may see and make stores", "team-roles", [], has=["aggregate-to-view", "aggregate-to-edit", "aggregate-to-admin"]),
    Fact("a store without collections gets the sample", "store", [], has=["name: pages", "type: Register"], chart="atoll-store"),
        Fact("pages is rendered beside other collections", "store", ['collections={"votes":{"type":"Counter"}}'],
         has=["type: Counter", "name: pages", "type: Register"], lacks=["spec:\n  name:"], chart="atoll-store"),
    Fact("null disables pages beside other collections", "store", ['collections={"pages":null,"votes":{"type":"Counter"}}'],
         has=["name: votes"], lacks=["pages"], chart="atoll-store"),
    Fact("false disables pages", "store", ['collections={"pages":false}'], lacks=["pages"], chart="atoll-store"),
    Fact("an entry named pages replaces the default", "store", ['collections={"wiki":{"name":"pages","type":"Document"}}'],
         has=["name: wiki"], lacks=["Register"], chart="atoll-store"),
    Fact("a prefix changes object names but not collection names", "store",
         ['objectNamePrefix="a-"', 'collections={"votes":{"name":"likes","type":"Counter","min":0}}'],
         has=["metadata:\n  name: a-pages", "spec:\n  name: pages", "metadata:\n  name: a-votes", "min: 0\n  name: likes"],
         lacks=["a-atoll"], chart="atoll-store"),
    Fact("64-bit integers are not rounded", "store", [], has=["to: 9007199254740993"], chart="atoll-store",
         flags=["--set", "collections.pages.ids.ranges[0].to=9007199254740993",
                "--set", "collections.pages.ids.ranges[0].from=1,collections.pages.ids.ranges[0].region=eu"]),
    Fact("the sample can be refused", "store", ['collections={"pages":null}'], lacks=["pages"], chart="atoll-store"),
]


def arguments(fact: Fact) -> list[str]:
    """Of `helm template`, besides release and chart."""
    values = [word for value in fact.values for word in ("--set-json", value)]
    return ["--show-only", f"templates/{fact.template}.yaml", *values, *fact.flags]


def faults(fact: Fact, made: str) -> list[str]:
    """What is not as the fact says, in words."""
    missing = [f"{fact.says}: {part} is missing" for part in fact.has if part not in made]
    return missing + [f"{fact.says}: {part} is there" for part in fact.lacks if part in made]
