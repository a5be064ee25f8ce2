"""Leaders that are killed while their region has nodes of two versions."""

from pathlib import Path

from nodes import Node, until

ROUNDS_MAX = 12


def leader_of(nodes: list[Node]) -> Node:
    def leaders() -> list[Node]:
        return [node for node in nodes if node.status().get("leader") == node.url]

    return until("a node leads", leaders)[0]


def replace_leader(region: list[Node]) -> Path | None:
    """Kills the leader, and starts it again when it is replaced. Returns the winner's program if the other voter ran another."""
    killed = leader_of(region)
    killed.kill()
    left = [node for node in region if node is not killed]
    winner = leader_of(left)
    killed.start(killed.program)
    killed.ready()
    return winner.program if len({node.program for node in left}) > 1 else None


def elect_across_versions(regions: list[list[Node]]) -> int:
    """Kills leaders of regions of three until each version has won by a vote of the other. Returns how many it killed."""
    versions = {node.program for region in regions for node in region}
    for rounds in range(1, ROUNDS_MAX + 1):
        versions -= {replace_leader(region) for region in regions}
        if not versions:
            return rounds * len(regions)
    raise AssertionError(f"in {ROUNDS_MAX} rounds no node of {versions} was elected by one of the other version")
