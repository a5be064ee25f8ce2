//! Routes and schemas of `/v1/access`.

use super::reference as of;
use super::route::{Answer, AnsweredBy, Content, Matter, Method, Route};
use super::schema::{Field, Shape, any, by_name, choice, flag, integer, list, object, text, time};
use crate::http::Reason;

const CHANGED: &[Answer] = &[ok("The write is committed.", "Receipt")];
const CHANGING: &[&str] = &["AtollWriteConcern", "AtollTimeout"];
const DECLARING: &[&str] = &["managedBy", "AtollWriteConcern", "AtollTimeout"];
const REASONS: &[Reason] = &[
    Reason::InvalidValue,
    Reason::NotFound,
    Reason::WrongState,
    Reason::RegionTooOld,
    Reason::Joining,
    Reason::NoLeader,
    Reason::OutcomeUnknown,
    Reason::WriteConcernTimeout,
];
const ACCESS: &str = "/v1/access";
const USER: &str = "/v1/access/users/{user}";
const ISSUER: &str = "/v1/access/issuers/{issuer}";
const SESSION: &str = "/v1/access/session";
const SSO: &str = "/v1/access/session/sso";

impl Route {
    /// The route's name in metrics and traces. Some families of routes share one, which limits the number of series.
    #[must_use]
    pub fn label(&self) -> &'static str {
        [SESSION, "/v1/inspect", "/v1/admin/partitions"]
            .into_iter()
            .find(|family| self.path.starts_with(*family))
            .unwrap_or(self.path)
    }
}

const fn ok(meaning: &'static str, schema: &'static str) -> Answer {
    Answer {
        status: 200,
        meaning,
        content: Content::Json(schema),
    }
}

/// A change that administrators make.
const fn change(
    method: Method,
    path: &'static str,
    id: &'static str,
    summary: &'static str,
) -> Route {
    Route {
        method,
        path,
        id,
        tag: "access",
        summary,
        matter: Matter::Administration,
        answered_by: AnsweredBy::Leader,
        parameters: CHANGING,
        body: Content::Nothing,
        answers: CHANGED,
        reasons: REASONS,
    }
}

const fn get(
    path: &'static str,
    id: &'static str,
    summary: &'static str,
    answers: &'static [Answer],
) -> Route {
    Route {
        parameters: &[],
        answers,
        ..change(Method::Get, path, id, summary)
    }
}

/// What everybody may do for themselves, also from a page.
const fn own(route: Route) -> Route {
    Route {
        matter: Matter::Data,
        ..route
    }
}

/// The same, where the answer depends on the way by which the caller came.
const fn here(route: Route) -> Route {
    Route {
        answered_by: AnsweredBy::Any,
        parameters: &[],
        ..own(route)
    }
}

const fn taking(schema: &'static str, route: Route) -> Route {
    Route {
        body: Content::Json(schema),
        ..route
    }
}

pub(super) const ROUTES: &[Route] = &[
    get(
        ACCESS,
        "getAccess",
        "Shows whether authentication is required.",
        &[ok("The setting in this region.", "AccessState")],
    ),
    taking(
        "AccessChange",
        change(
            Method::Put,
            ACCESS,
            "putAccess",
            "Requires or disables authentication.",
        ),
    ),
    Route {
        parameters: &["start", "limit"],
        ..get(
            "/v1/access/users",
            "listUsers",
            "Lists users.",
            &[ok("A page of users.", "UserList")],
        )
    },
    own(get(
        USER,
        "getUser",
        "Shows a user. Available to administrators and to that user.",
        &[ok("The user.", "User")],
    )),
    Route {
        parameters: DECLARING,
        ..taking(
            "UserSpec",
            change(Method::Put, USER, "putUser", "Creates or replaces a user."),
        )
    },
    change(
        Method::Delete,
        USER,
        "removeUser",
        "Removes a user with its password and tokens.",
    ),
    own(Route {
        answers: &[ok(
            "The token, which cannot be retrieved again.",
            "NewToken",
        )],
        ..taking(
            "TokenRequest",
            change(
                Method::Post,
                "/v1/access/users/{user}/tokens",
                "createToken",
                "Creates a token.",
            ),
        )
    }),
    own(Route {
        parameters: &["AtollWriteConcern", "AtollTimeout", "cascade"],
        ..change(
            Method::Delete,
            "/v1/access/users/{user}/tokens/{id}",
            "revokeToken",
            "Revokes a token or a session.",
        )
    }),
    own(taking(
        "NewPassword",
        change(
            Method::Put,
            "/v1/access/users/{user}/password",
            "putPassword",
            "Sets a password.",
        ),
    )),
    here(get(
        "/v1/access/me",
        "me",
        "Shows the caller's identity and permissions.",
        &[ok("The caller.", "Me")],
    )),
    here(Route {
        answers: &[ok(
            "The caller, and a session cookie that is valid for twelve hours.",
            "Me",
        )],
        ..taking(
            "SignIn",
            change(Method::Post, SESSION, "signIn", "Starts a browser session."),
        )
    }),
    here(Route {
        answers: &[Answer {
            status: 204,
            meaning: "The cookie is removed, and the logout is stored.",
            content: Content::Nothing,
        }],
        ..change(
            Method::Delete,
            SESSION,
            "signOut",
            "Ends a browser session.",
        )
    }),
    here(get(
        SSO,
        "listSsoIssuers",
        "Lists the issuers that offer single sign-on.",
        &[ok("The issuers' names.", "SsoIssuers")],
    )),
    here(Route {
        answers: &[ok("The provider's login page.", "SsoAttempt")],
        ..taking(
            "SsoRequest",
            change(Method::Post, SSO, "startSso", "Starts single sign-on."),
        )
    }),
    here(Route {
        answers: &[ok("The caller, and a session cookie.", "Me")],
        ..taking(
            "SsoCallback",
            change(
                Method::Post,
                "/v1/access/session/sso/callback",
                "completeSso",
                "Exchanges an authorization code for a browser session.",
            ),
        )
    }),
    change(
        Method::Delete,
        "/v1/access/session/keys",
        "replaceCookieKeys",
        "Replaces the keys that sign cookies, which ends all signed sessions.",
    ),
    get(
        "/v1/access/issuers",
        "listIssuers",
        "Lists the trusted JWT (OIDC) issuers.",
        &[ok("All issuers.", "IssuerList")],
    ),
    get(
        ISSUER,
        "getIssuer",
        "Shows an issuer.",
        &[ok("The issuer.", "IssuerStatus")],
    ),
    Route {
        parameters: DECLARING,
        ..taking(
            "Issuer",
            change(
                Method::Put,
                ISSUER,
                "putIssuer",
                "Creates or replaces a trusted JWT issuer.",
            ),
        )
    },
    change(Method::Delete, ISSUER, "removeIssuer", "Removes an issuer."),
    Route {
        parameters: &[],
        answers: &[ok(
            "The result of verifying and matching the JWT.",
            "JwtExplanation",
        )],
        ..taking(
            "ExplainRequest",
            change(
                Method::Post,
                "/v1/access/explain",
                "explainJwt",
                "Explains which users a JWT matches.",
            ),
        )
    },
];

fn administration() -> Field {
    ("administration", choice(&["Operate", "Grant"]))
}

fn user_spec() -> Vec<Field> {
    let identity = vec![
        ("serviceAccount", text()),
        ("issuer", text()),
        ("claims", by_name(&text())),
        ("certificate", text()),
    ];
    vec![
        ("permissions", list(&of("Permission"))),
        ("roles", list(&text())),
        administration(),
        ("identities", list(&object(vec![], identity))),
        (
            "limits",
            object(vec![("requestsPerSecond", integer())], vec![]),
        ),
    ]
}

pub(super) fn all() -> Vec<Shape> {
    let token = object(
        vec![("id", text())],
        vec![("note", text()), ("expiresAt", time()), ("session", flag())],
    );
    let of_user = vec![
        ("versions", list(&any())),
        ("managedBy", text()),
        ("passwordExpiresAt", time()),
        ("warnings", list(&text())),
    ];
    vec![
        ("UserSpec", vec![], user_spec()),
        (
            "User",
            vec![
                ("name", text()),
                ("changedBy", text()),
                ("hasPassword", flag()),
                ("tokens", list(&token)),
            ],
            [user_spec(), of_user].concat(),
        ),
        (
            "UserList",
            vec![("users", list(&of("User")))],
            vec![("next", text())],
        ),
        (
            "TokenRequest",
            vec![],
            vec![
                ("expiresIn", text()),
                ("note", text()),
                ("replaces", list(&text())),
                ("token", text()),
            ],
        ),
    ]
}
