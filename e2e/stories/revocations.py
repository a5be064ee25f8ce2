"""Revocations reach every reachable region while the store is paused, invalid or partitioned, and the status names the other
regions. A rotated token works everywhere as soon as the Secret contains the token."""

import faults
import shop
from story import Story

PATIENCE = 900
WRITABLE = ("eu", "us")


def tell(story: Story) -> None:
    shop.opens(story, regions=(*WRITABLE, {"name": "ap", "role": "ReadOnly"}), access={"closed": True})
    names = ("paused", "invalid", "partitioned", "rotated", "pending")
    for name in names:
        story.apply(shop.user(name))
    for name in names:
        story.wait("Ready", f"storeuser/{name}")
    with faults.paused(story):
        narrow_and_delete(story, "paused")
    with faults.invalid_spec(story):
        narrow_and_delete(story, "invalid")
    story.wait("Ready", "geostore/shop")
    with faults.partitioned(story, "eu"):
        shop.wait_for_status(story, "geostore/shop", "TopologyConnected", "False")
        revoked = narrow_and_delete(story, "partitioned")
        rotated = rotate(story)
    story.wait("Converged", "geostore/shop", 180)
    story.expect("the deleted user stays deleted", not accepting(story, revoked))
    story.expect("the rotated token stays valid", accepting(story, rotated) == shop.REGIONS)
    report_missing_revocation(story)


def narrow_and_delete(story: Story, name: str) -> str:
    """Returns the revoked token."""
    token = shop.binding(story, name)["password"]

    def write(region: str) -> str:
        return shop.local(story, region, "put", "pages", region, "1", "--token", token)

    for region in WRITABLE:
        write(region)
    shop.patch(story, f"storeuser/{name}", permissions=[{"collections": ["pages"], "verbs": ["Read"]}])
    for region in WRITABLE:
        story.eventually(f"{name} cannot write in {region}", lambda region=region: "may not write" in story.refusal(lambda: write(region)))
    story.expect(f"{name} can still read", accepting(story, token) == shop.REGIONS)
    story.kubectl("delete", f"storeuser/{name}")
    story.eventually(f"every region rejects {name}", lambda: not accepting(story, token))
    shop.wait_for_status(story, "geostore/shop", "RevocationsApplied", "True")
    return token


def rotate(story: Story) -> str:
    """Returns the new token."""
    old = shop.binding(story, "rotated")["password"]
    shop.patch(story, "storeuser/rotated", tokenRevision=1)
    new = story.eventually("the Secret changes", lambda: (token := shop.binding(story, "rotated")["password"]) != old and token)
    story.expect("the new token works at the first attempt", accepting(story, new) == shop.REGIONS)
    story.expect("the old token still works", accepting(story, old) == shop.REGIONS)
    return new


def report_missing_revocation(story: Story) -> None:
    """A read-only region receives revocations only through replication."""
    token = shop.binding(story, "pending")["password"]
    with faults.partitioned(story, "ap"):
        story.kubectl("delete", "storeuser/pending")
        shop.wait_for_status(story, "geostore/shop", "RevocationsApplied", "False", "RevocationPending", "still grant revoked access: ap;")
        story.expect("the status is accurate", accepting(story, token) == ("ap",))
        story.expect("the store is not Ready", shop.condition(story, "Ready")[0] == "False")
    story.wait("RevocationsApplied", "geostore/shop")
    story.expect("every region rejects the user", not accepting(story, token))
    with faults.unreachable(story, "ap"):
        shop.wait_for_status(story, "geostore/shop", "RevocationsApplied", "Unknown", "NotKnown", "may lack recent revocations: ap")


def accepting(story: Story, token: str) -> tuple[str, ...]:
    return tuple(region for region in shop.REGIONS if shop.accepts(story, region, token))
