//! Every region enforces a user's permissions and their revocation, also for forwarded writes.

use serde_json::{Value, json};

use super::super::administrator::require_authentication;
use super::super::http::{Request, key_path};
use super::super::world::{Checked, World};
use super::{expect, expect_all};

const ROOT: &str = "/v1/access/users/root";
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
    supply_token(world).await?;
    manage_issuer(world).await?;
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
        (Request::delete(ROOT), 409, "WrongState"),
        (Request::delete(USER), 200, ""),
        (put("home", "ann:1").bearer(&other_token), 401, ""),
    ];
    expect_all(world, steps).await
}

/// A token that an administrator supplies lets the user read their own record, but not choose other credentials.
async fn supply_token(world: &World) -> Checked {
    let token = "atoll_ann_0123456789abcdefghijklmnopqrstuv";
    let supply = Request::post(
        &format!("{USER}/tokens"),
        &json!({"token": token, "note": "supplied"}),
    );
    let set_password = |body: Value| Request::put(&format!("{USER}/password"), &body).bearer(token);
    let password = "correct horse battery";
    let steps = vec![
        (supply.clone(), 200, token),
        (Request::get(USER).bearer(token), 200, "supplied"),
        (Request::get(ROOT).bearer(token), 403, "Grant"),
        (supply.bearer(token), 403, "Grant"),
        (
            set_password(json!({"password": password})),
            403,
            "oldPassword is required",
        ),
        (
            set_password(json!({"password": password, "oldPassword": token})),
            401,
            "not a token",
        ),
    ];
    expect_all(world, steps).await
}

/// The signing key is inline, so nothing is fetched.
async fn manage_issuer(world: &World) -> Checked {
    let path = "/v1/access/issuers/login";
    let keys = json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]});
    let issuer =
        json!({"url": "https://login.invalid", "audience": "shop", "jwks": keys.to_string()});
    let steps = vec![
        (Request::put(path, &issuer), 200, ""),
        (Request::get(path), 200, r#""keys":1"#),
        (Request::delete(path), 200, ""),
        (Request::get(path), 404, "NotFound"),
    ];
    expect_all(world, steps).await
}
