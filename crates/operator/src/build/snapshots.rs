//! All objects of a store, as they are sent.

use crate::build::{Kind, build, secret};
use crate::observe::Observed;
use crate::plan::plan;
use crate::plan::scenarios::{declared, declared_in, settings};
use crate::settings::{PodDefaults, Settings};

fn text(store: &str, kinds: &[&str]) -> String {
    let declared = declared(store);
    let plan = plan(&declared, &Observed::default());
    let built = build(&declared, &plan);
    let chosen = built
        .iter()
        .filter(|built| kinds.contains(&built.kind.name()));
    let texts: Vec<String> = chosen
        .map(|built| serde_yaml_ng::to_string(&built.body).unwrap())
        .collect();
    texts.join("---\n")
}

const ONE: &str = "
apiVersion: atoll.dev/v1alpha1
kind: GeoStore
metadata: { name: shop, namespace: team, uid: 7c9e }
spec:
  topology: { type: AllToAll }
  regions:
    - name: eu
      replicas: 3
      template:
        storage: { size: 20Gi, storageClassName: fast }
        nodeSelector: { topology.kubernetes.io/region: eu }
        podLabels: { team: a }
        resources: { requests: { cpu: 500m } }
        imagePullPolicy: Never
  deletionPolicy: Delete
";

const THREE: &str = "
apiVersion: atoll.dev/v1alpha1
kind: GeoStore
metadata: { name: shop, namespace: team, uid: 7c9e }
spec:
  topology: { type: Ring, order: [ap, us, eu], failoverAfter: 7s }
  regions: [{ name: eu }, { name: us }, { name: ap }]
";

#[test]
fn nodes() {
    insta::assert_snapshot!(text(ONE, &["StatefulSet"]));
}

/// Older nodes reject unknown fields, and a changed StatefulSet restarts pods.
#[test]
fn requiring_authentication_only_adds_a_separate_file() {
    let kinds = ["ConfigMap", "StatefulSet"];
    let with = |closed: bool| {
        text(
            &format!("{THREE}  access: {{ closed: {closed} }}\n"),
            &kinds,
        )
    };
    let file = "  atoll-access.yaml: |\n    closed: true\n";
    assert_eq!(with(true).matches(file).count(), 3);
    assert_eq!(with(true).replace(file, ""), text(THREE, &kinds));
    assert_eq!(with(false), text(THREE, &kinds));
}

#[test]
fn configurations() {
    insta::assert_snapshot!(text(THREE, &["ConfigMap"]));
}

#[test]
fn the_port_of_redis_is_open_only_where_it_is_declared() {
    let declares = format!("{THREE}  redis: {{ databases: [cache] }}\n");
    for kind in ["ConfigMap", "StatefulSet", "Service", "NetworkPolicy"] {
        let has_port = [THREE, &declares].map(|store| text(store, &[kind]).contains("6379"));
        assert_eq!(has_port, [false, true], "{kind}");
    }
}

/// Caught: a region that takes writes until the topology is declared.
#[test]
fn nodes_of_a_read_only_region_are_told_so() {
    let two = THREE.replace("Ring, order: [ap, us, eu], failoverAfter: 7s", "AllToAll");
    let follows = two.replace("{ name: ap }", "{ name: ap, role: ReadOnly }");
    let is_told = |store: &str| text(store, &["ConfigMap"]).contains("ReadOnly");
    assert_eq!((is_told(&two), is_told(&follows)), (false, true));
}

#[test]
fn ways_to_nodes_and_what_guards_them() {
    let kinds = [
        "Service",
        "NetworkPolicy",
        "PodDisruptionBudget",
        "ServiceAccount",
    ];
    insta::assert_snapshot!(text(ONE, &kinds));
}

#[test]
fn single_node_regions_share_a_budget_and_have_no_other() {
    let declared = declared(&THREE.replace("{ name: eu }", "{ name: eu, replicas: 3 }"));
    let mut built = build(&declared, &plan(&declared, &Observed::default()));
    built.retain(|one| one.kind == Kind::PodDisruptionBudget);
    let names: Vec<&str> = built.iter().map(|one| one.name.as_str()).collect();
    assert_eq!(names, ["shop-eu", "shop.single-node"]);
    assert_eq!(
        built[1].body["spec"],
        serde_json::json!({
            "minAvailable": 1,
            "selector": {
                "matchLabels": { "app.kubernetes.io/name": "atoll", "atoll.dev/store": "shop" },
                "matchExpressions": [{ "key": "atoll.dev/region", "operator": "In", "values": ["ap", "us"] }],
            },
            "unhealthyPodEvictionPolicy": "AlwaysAllow",
        })
    );
}

/// What differs in a store that talks plainly.
#[test]
fn without_certificates() {
    let plain = ONE.replace(
        "  deletionPolicy",
        "  tls: { mode: Plain }\n  deletionPolicy",
    );
    let kinds = ["ConfigMap", "NetworkPolicy", "StatefulSet"];
    insta::assert_snapshot!(text(&plain, &kinds));
}

#[test]
fn certificates() {
    let declared = declared(ONE);
    let files = [
        ("ca.crt", "the CA"),
        ("shop-eu-0.crt", "of eu-0"),
        ("shop-eu-0.key", "its key"),
    ];
    let files = files
        .map(|(name, text)| (name.to_owned(), text.to_owned()))
        .into();
    let region = "eu".parse().unwrap();
    let built = [
        secret::of_store(&declared, "shop-ca".to_owned(), &files),
        secret::of_region(&declared, &region, &files),
        secret::bundle(&declared, "the CA", None),
    ];
    let texts = built.map(|built| serde_yaml_ng::to_string(&built.body).unwrap());
    insta::assert_snapshot!(texts.join("---\n"));
}

/// Regions of other clusters come from addresses that nobody knows here. Caught: the door closed as soon as the last of them
/// was not declared any more, so that its operator never heard that it had left.
#[test]
fn other_clusters_may_come_where_nodes_are_answered() {
    let here = THREE.replace("{ name: eu }", "{ name: eu, location: { cluster: east } }");
    let west = "{ name: ap, location: { cluster: west, endpoint: 'https://ap.example:7401' } }";
    let settings = Settings {
        cluster: Some("east".to_owned()),
        ..settings()
    };
    for text in [here.replace("{ name: ap }", west), here] {
        let elsewhere = declared_in(&text, &settings);
        let plan = plan(&elsewhere, &Observed::default());
        let policy = build(&elsewhere, &plan)
            .into_iter()
            .find(|built| built.kind == Kind::NetworkPolicy);
        let rules = &policy.unwrap().body["spec"]["ingress"];
        assert!(rules[1]["ports"][0]["port"] == 7401 && rules[1].get("from").is_none());
    }
}

/// The pod of the first region.
fn pod(store: &str, pods: PodDefaults) -> serde_json::Value {
    let declared = crate::validate::Declared {
        pods,
        ..declared(store)
    };
    let built = build(&declared, &plan(&declared, &Observed::default()));
    let set = built.iter().find(|built| built.kind == Kind::StatefulSet);
    set.unwrap().body["spec"]["template"]["spec"].clone()
}

/// A store whose template says this, too.
fn with(template: &str) -> String {
    format!("{THREE}  template: {{ {template} }}\n")
}

/// Caught: OpenShift, which gives out ids itself, made no pod.
#[test]
fn pods_run_as_nobody_or_as_declared_or_as_the_platform_likes() {
    let ids = |store: &str| {
        let context = pod(store, PodDefaults::default())["securityContext"].clone();
        assert_eq!(context["runAsNonRoot"], true);
        ["runAsUser", "runAsGroup", "fsGroup"].map(|field| context[field].as_u64())
    };
    assert_eq!(ids(THREE), [Some(65_532); 3]);
    assert_eq!(ids(&with("podSecurityContext: {}")), [None; 3]);
    let own = with("podSecurityContext: { runAsUser: 1000, fsGroup: 2000 }");
    assert_eq!(ids(&own), [Some(1000), None, Some(2000)]);
}

#[test]
fn pods_go_where_their_image_runs() {
    let machines = |store: &str| {
        let pods = PodDefaults {
            architecture: Some("arm64".to_owned()),
            ..PodDefaults::default()
        };
        let labels = pod(store, pods)["nodeSelector"].clone();
        ["os", "arch"].map(|label| {
            let value = labels[format!("kubernetes.io/{label}")].as_str();
            value.unwrap_or("any").to_owned()
        })
    };
    assert_eq!(machines(THREE), ["linux", "arm64"]);
    assert_eq!(machines(&with("image: mine:1")), ["linux", "any"]);
    let own = with("nodeSelector: { kubernetes.io/arch: amd64 }");
    assert_eq!(machines(&own), ["linux", "amd64"]);
}

#[test]
fn what_pulls_the_operators_image_pulls_that_of_nodes() {
    let secrets = |store: &str| {
        let pods = PodDefaults {
            pull_secrets: vec!["registry".to_owned()],
            ..PodDefaults::default()
        };
        pod(store, pods)["imagePullSecrets"].to_string()
    };
    assert_eq!(secrets(THREE), r#"[{"name":"registry"}]"#);
    let own = with("imagePullSecrets: [{ name: mine }]");
    assert_eq!(secrets(&own), r#"[{"name":"mine"}]"#);
}

/// Caught: all regions on one machine, while others were empty.
#[test]
fn regions_keep_away_from_each_other_unless_somebody_says_how_pods_spread() {
    let kept_from = |store: &str| {
        let away = pod(store, PodDefaults::default())["affinity"]["podAntiAffinity"].clone();
        let terms = away["preferredDuringSchedulingIgnoredDuringExecution"].clone();
        terms[1]["podAffinityTerm"]["labelSelector"]["matchLabels"].to_string()
    };
    let store = r#"{"atoll.dev/store":"shop"}"#;
    assert_eq!(kept_from(THREE), store);
    assert_eq!(kept_from(&with("affinity: { nodeAffinity: {} }")), store);
    assert_eq!(
        kept_from(&with("affinity: { podAntiAffinity: {} }")),
        "null"
    );
    assert_eq!(kept_from(&with("topologySpread: []")), "null");
}

/// Caught: a mesh that takes `http` for HTTP/1.1 breaks the links between regions.
#[test]
fn ports_without_certificates_are_said_to_speak_http_2() {
    let protocols = |tls: &str| {
        let store = THREE.replace("  regions", &format!("  tls: {{ {tls} }}\n  regions"));
        let text = text(&store, &["Service"]);
        let lines = text
            .lines()
            .filter_map(|line| line.split_once("appProtocol: "));
        let all: std::collections::BTreeSet<_> = lines.map(|(_, name)| name.to_owned()).collect();
        all.into_iter().collect::<Vec<_>>()
    };
    assert_eq!(protocols("mode: Mutual"), ["https"]);
    assert_eq!(protocols("mode: Plain"), ["kubernetes.io/h2c"]);
    assert_eq!(protocols("clients: Plain"), ["kubernetes.io/h2c"]);
}

#[test]
fn links() {
    insta::assert_snapshot!(text(THREE, &["ReplicationLink"]));
}

/// A restart is due when settings change, and not when regions come and go: nodes are told of those.
#[test]
fn a_restart_is_due_only_for_settings() {
    let print = |store: &str| {
        let text = text(store, &["StatefulSet"]);
        let line = text
            .lines()
            .find(|line| line.contains("atoll.dev/configuration"));
        line.unwrap().to_owned()
    };
    let four = THREE
        .replace("[ap, us, eu]", "[ap, us, eu, sa]")
        .replace("{ name: ap }]", "{ name: ap }, { name: sa }]");
    assert_eq!(print(THREE), print(&four));
    assert_ne!(print(THREE), print(&THREE.replace("7s", "8s")));
    // Certificates change while nodes run; how clients come does not.
    let tls = |tls: &str| THREE.replace("  regions", &format!("  tls: {{ {tls} }}\n  regions"));
    assert_eq!(
        print(THREE),
        print(&tls("caRevision: 3, trustedCaSecretRefs: [{ name: west }]"))
    );
    assert_ne!(print(THREE), print(&tls("clients: Plain")));
    assert_ne!(
        print(THREE),
        print(&tls("clientCaSecretRef: { name: people }"))
    );
}

/// The CA is mounted, headers come by a variable, and nothing of either Secret is in what everybody may read.
#[test]
fn a_collector_is_named_trusted_and_shown_what_its_secrets_say() {
    let with = |telemetry: &str| {
        THREE.replace(
            "  regions",
            &format!("  telemetry: {{ {telemetry} }}\n  regions"),
        )
    };
    let full = with(
        "otlp: { endpoint: 'https://collector:4318', caSecretRef: { name: trusted }, headersSecretRef: { name: token }, \
         logs: true }, traceRatio: 0.5",
    );
    let declared = declared(&full);
    let built = build(&declared, &plan(&declared, &Observed::default()));
    let body = |kind: Kind| &built.iter().find(|built| built.kind == kind).unwrap().body;
    let files = body(Kind::ConfigMap)["data"].as_object().unwrap();
    let file = files.values().next().unwrap().as_str().unwrap();
    let node: serde_json::Value = serde_yaml_ng::from_str(file).unwrap();
    assert_eq!(
        node["telemetry"],
        serde_json::json!({
            "otlp": { "endpoint": "https://collector:4318", "ca": "/etc/atoll-collector/ca.crt", "logs": true },
            "traceRatio": 0.5,
        })
    );
    let pod = &body(Kind::StatefulSet)["spec"]["template"]["spec"];
    let named = |list: &serde_json::Value, name: &str| {
        let all = list.as_array().unwrap();
        all.iter().find(|one| one["name"] == name).unwrap().clone()
    };
    assert_eq!(
        named(&pod["volumes"], "collector")["secret"]["secretName"],
        "trusted"
    );
    let container = &pod["containers"][0];
    let mount = named(&container["volumeMounts"], "collector");
    assert_eq!(mount["mountPath"], "/etc/atoll-collector");
    let headers = named(&container["env"], "OTEL_EXPORTER_OTLP_HEADERS");
    assert_eq!(
        headers["valueFrom"]["secretKeyRef"],
        serde_json::json!({ "name": "token", "key": "headers" })
    );
    let print = |store: &str| {
        let text = text(store, &["StatefulSet"]);
        let line = text
            .lines()
            .find(|line| line.contains("atoll.dev/configuration"));
        line.unwrap().to_owned()
    };
    assert_ne!(
        print(&full),
        print(&full.replace("name: token", "name: other"))
    );
    assert_ne!(print(&full), print(&full.replace("0.5", "0.1")));
}

#[test]
fn what_others_need_comes_first() {
    let declared = declared(THREE);
    let built = build(&declared, &plan(&declared, &Observed::default()));
    let kinds: Vec<_> = built.iter().map(|built| built.kind).collect();
    assert!(kinds.is_sorted());
}

#[test]
fn a_template_adds_variables_volumes_and_a_service() {
    let store = with(
        "log: { level: debug, format: Json }, env: [{ name: ATOLL_LOG, value: warn }], volumes: [{ name: more, emptyDir: {} }], \
         volumeMounts: [{ name: more, mountPath: /more }], labels: { team: a }, service: { type: NodePort, annotations: { a: b } }",
    );
    let pod = pod(&store, PodDefaults::default());
    let last = |list: &serde_json::Value, count: usize| {
        serde_json::json!(list.as_array().unwrap().rchunks(count).next()).to_string()
    };
    let container = &pod["containers"][0];
    assert_eq!(
        last(&container["env"], 2),
        r#"[{"name":"ATOLL_LOG_FORMAT","value":"json"},{"name":"ATOLL_LOG","value":"warn"}]"#
    );
    assert!(
        last(&pod["volumes"], 1).contains("emptyDir")
            && last(&container["volumeMounts"], 1).contains("/more")
    );
    let declared = declared(&store);
    let built = build(&declared, &plan(&declared, &Observed::default()));
    let service = &built
        .iter()
        .find(|one| one.kind == Kind::Service && one.name == "shop-eu")
        .unwrap()
        .body;
    let told = [
        &service["spec"]["type"],
        &service["metadata"]["annotations"]["a"],
        &service["metadata"]["labels"]["team"],
    ];
    assert_eq!(told, ["NodePort", "b", "a"]);
}

#[test]
fn a_node_is_told_its_request_and_restarts_for_another_cache() {
    let requesting = pod(
        &with("resources: { requests: { memory: 4Gi } }"),
        PodDefaults::default(),
    );
    let variables = requesting["containers"][0]["env"].to_string();
    assert!(variables.contains("ATOLL_MEMORY") && variables.contains("requests.memory"));
    let [small, large] = ["1Mi", "1Gi"].map(|size| {
        with(&format!(
            "rocksdb: {{ cacheSize: {size}, backgroundJobs: 3 }}"
        ))
    });
    let files = text(&small, &["ConfigMap"]);
    assert!(
        files.contains("cacheBytes: 1048576") && files.contains("backgroundJobs: 3"),
        "{files}"
    );
    assert_ne!(
        text(&small, &["StatefulSet"]),
        text(&large, &["StatefulSet"])
    );
}

#[test]
fn only_new_regions_get_default_requests() {
    let declared = declared(THREE);
    let mut plan = plan(&declared, &Observed::default());
    plan.regions[0].has_defaults = false;
    let sets = build(&declared, &plan)
        .into_iter()
        .filter(|one| one.kind == Kind::StatefulSet);
    let has = |set: super::Built| {
        ["100m", "FallbackToLogsOnError", "atoll.dev/defaults"]
            .map(|word| set.body.to_string().contains(word))
    };
    assert_eq!(
        Vec::from_iter(sets.map(has)),
        [[false; 3], [true; 3], [true; 3]]
    );
}
