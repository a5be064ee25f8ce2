//! Every region enforces a user's permissions and their revocation, also for forwarded writes.

use serde_json::json;

use super::super::administrator::require_authentication;
use super::super::http::{Request, key_path};
use super::super::world::{Checked, World};
use super::{expect, expect_all};

const USER: &str = "/v1/access/users/ann";

pub(super) async fn run(world: &World) -> Checked {
    require_authentication(world).await?;
    let permission = json!({"collections": ["local", "home", "majority"], "keys": "{subject}:", "verbs": ["Read", "Write"]});
    expect(
        world,
        Request::put(USER, &json!({"permissions": [permission]})),
        200,
        "",
    )
    .await?;
    let create = Request::post(&format!("{USER}/tokens"), &json!({"expiresIn": "1h"}));
    let (first, second) = (
        expect(world, create.clone(), 200, "").await?,
        expect(world, create, 200, "").await?,
    );
    let (token, other_token) = (first.text("token"), second.text("token"));
    let put = |collection, key| {
        Request::put(&key_path(collection, key), &json!({"seat": 7})).bearer(&token)
    };
    let get = |path| Request::get(path).bearer(&token);
    let steps = vec![
        (put("majority", "ann:1"), 200, ""),
        (put("majority", "ann:2"), 409, "NotUnique"),
        (put("home", "ann:1"), 200, ""),
        (put("majority", "bob:1"), 403, ""),
        (put("c0", "ann:1"), 403, ""),
        (get("/v1/collections/home/keys?prefix=ann:"), 200, "ann:1"),
        (get("/v1/collections/home/keys"), 403, ""),
        (
            get("/v1/collections/majority/keys?field=/seat&equals=7"),
            200,
            "ann:1",
        ),
        (get("/v1/changes"), 200, "ann:1"),
        (get("/v1/access/me"), 200, "ann"),
        (get("/v1/access/users"), 403, ""),
        (Request::get("/v1/access/users"), 200, "ann"),
        (Request::get("/v1/access"), 200, "\"closed\":true"),
        (
            Request::post(
                "/v1/access/session",
                &json!({"user": "ann", "password": token}),
            ),
            200,
            "ann",
        ),
        (
            Request::delete(&format!("{USER}/tokens/{}", first.text("id"))),
            200,
            "",
        ),
        (put("home", "ann:1"), 401, ""),
        (put("home", "ann:1").bearer(&other_token), 200, ""),
        (Request::delete(USER), 200, ""),
        (put("home", "ann:1").bearer(&other_token), 401, ""),
    ];
    expect_all(world, steps).await
}
