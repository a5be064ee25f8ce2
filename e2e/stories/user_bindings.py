"""A StoreUser's Secret names the preferred region and the Redis address, is adopted when orphaned, and can carry a supplied token."""

import json
import secrets

import shop
from story import Story

PATIENCE = 600
REGIONS = ("eu", "us")


def tell(story: Story) -> None:
    story.apply(shop.collection("cache", kind="Mixed"))
    shop.opens(story, regions=REGIONS, access={"closed": True}, redis={"databases": ["cache"]})
    prefer_region(story)
    adopt_orphan(story)
    supply_token(story)


def prefer_region(story: Story) -> None:
    story.apply(shop.user("cart", preferredRegion="us"))
    story.wait("Ready", "storeuser/cart")
    binding = shop.binding(story, "cart")
    eu, us = (f"shop-{region}.{story.namespace}.svc" for region in REGIONS)
    expected = {
        "host": us,
        "endpoints": f"https://{us}:7400,https://{eu}:7400",
        "redis-host": us,
        "redis-port": "6379",
        "redis-uri": f"rediss://cart:{binding['password']}@{us}:6379",
    }
    for key, value in expected.items():
        story.expect(f"{key} is {value}", binding.get(key) == value)
    shop.patch(story, "storeuser/cart", preferredRegion="mars")
    shop.wait_for_status(story, "storeuser/cart", "Stalled", "True", "InvalidSpec", "has no region mars")
    story.expect("an unknown region gives the default order", shop.binding(story, "cart")["host"] == eu)
    story.expect("an unknown region revokes nothing", shop.accepts(story, "eu", binding["password"]))


def adopt_orphan(story: Story) -> None:
    old, uid = shop.binding(story, "cart")["password"], story.get("secret/cart-shop")["metadata"]["uid"]
    story.kubectl("delete", "storeuser/cart", "--cascade=orphan")
    story.apply(shop.user("cart"))
    story.wait("Ready", "storeuser/cart")
    metadata, owner = story.get("secret/cart-shop")["metadata"], story.get("storeuser/cart")["metadata"]["uid"]
    story.expect("the new object owns the same Secret", metadata["uid"] == uid and [one["uid"] for one in metadata["ownerReferences"]] == [owner])
    story.expect("the new token works", shop.accepts(story, "us", shop.binding(story, "cart")["password"]))
    story.expect("the deleted object's token is revoked", not shop.accepts(story, "us", old))

    put_secret(story, "other-shop", "unrelated")
    story.apply(shop.user("other"))
    shop.wait_for_status(story, "storeuser/other", "Stalled", "True", "NameTaken")
    story.expect("an unrelated Secret is unchanged", shop.binding(story, "other") == {"token": "unrelated"})


def supply_token(story: Story) -> None:
    story.apply(shop.user("web", tokenSecretRef={"name": "supplied"}))
    shop.wait_for_status(story, "storeuser/web", "Ready", "False", "TryingAgain", "Secret supplied does not exist")
    for prefix in ("", "atoll_web_"):
        secret = secrets.token_hex(32)
        token = f"atoll_web_{secret}"
        put_secret(story, "supplied", f"{prefix}{secret}\n")
        story.eventually("the binding has the supplied token", lambda token=token: shop.binding(story, "web")["password"] == token)
        story.wait("Ready", "storeuser/web")
        story.expect("every region accepts the token", all(shop.accepts(story, region, token) for region in REGIONS))
    put_secret(story, "supplied", "short")
    shop.wait_for_status(story, "storeuser/web", "Stalled", "True", "InvalidSpec", "32 to 256")
    story.expect("an invalid token replaces nothing", shop.binding(story, "web")["password"] == token and shop.accepts(story, "eu", token))
    story.kubectl("delete", "storeuser/web")
    story.eventually("the supplied token is revoked", lambda: not shop.accepts(story, "eu", token))
    story.expect("the source Secret has no owner", "ownerReferences" not in story.get("secret/supplied")["metadata"])


def put_secret(story: Story, name: str, token: str) -> None:
    story.apply(json.dumps({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": {"token": token}}))
