# `make fix` generates the README's table from the `# --` comments.

image:
  # -- Image repository of the operator. Nodes use the same image, unless their GeoStore overrides the image.
  repository: atoll
  # -- Image tag. Defaults to the chart's appVersion. Stores that set `spec.version` stay on that version.
  # **All other stores are upgraded as soon as the tag changes**, and cannot be downgraded after their rollback window.
  tag: ""
  # -- Image pull policy: Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent
  # -- Image pull secrets, as `[{name: …}]`. Nodes use the same names, so also create the Secrets in each store's namespace.
  pullSecrets: []
  # -- CPU architecture of the image, as a `kubernetes.io/arch` value. Pods are scheduled only on matching machines.
  # Use `any` for a multi-architecture image. If empty, nodes run on the operator's architecture.
  architecture: ""

# -- Number of operator replicas. One is the leader, and a standby takes over within seconds.
replicas: 1

crds:
  # -- Install the custom resource definitions (CRDs) with the chart.
  install: true
  # -- Keep the CRDs when the chart is uninstalled. Deleting the CRDs deletes every store.
  keep: true
  # -- With the CRDs, install a ValidatingAdmissionPolicy that rejects the deletion of a GeoStore until a change to
  # `deletionPolicy: Retain` has reached the volumes.
  deletionGuard: true

# -- Namespaces in which the operator manages stores. The operator gets a Role in each of these namespaces, and no
# cluster-wide permissions. If empty, the operator manages all namespaces with a ClusterRole.
watchNamespaces: []

# -- Name of this cluster, for multi-cluster stores. The operator skips regions with a different `location.cluster`.
# If empty, the operator manages all regions.
clusterName: ""

log:
  # -- Log level: error, warn, info, debug, or a filter such as `info,atoll_operator=debug`.
  level: info
  # -- Log format: text or json.
  format: json

otlp:
  # -- OpenTelemetry collector for the operator's traces, such as `http://host:4318`. Stores use `spec.telemetry.otlp`.
  endpoint: ""

# -- Resource requests and limits of the operator.
resources:
  requests: { cpu: 20m, memory: 64Mi }
  limits: { memory: 256Mi }

serviceAccount:
  # -- Create the operator's ServiceAccount.
  create: true
  # -- Name of the ServiceAccount. Defaults to the release's full name.
  name: ""
  # -- Annotations for the ServiceAccount.
  annotations: {}

rbac:
  # -- Create the operator's RBAC roles and bindings.
  create: true
  # -- Extend the built-in roles, so that `view` can read stores, and `edit` and `admin` can manage them.
  # Ignored with `watchNamespaces`.
  aggregate: true

networkPolicy:
  # -- Create a NetworkPolicy that restricts ingress to the operator.
  enabled: true
  # -- Peers that may scrape `/metrics`, in the format of a NetworkPolicy's `from`. If empty, all pods in the cluster may.
  metricsFrom: []

podDisruptionBudget:
  # -- Create a PodDisruptionBudget that keeps one operator running during node drains. Needs at least two replicas.
  enabled: true

serviceMonitor:
  # -- Create a Prometheus Operator ServiceMonitor for the operator's metrics.
  enabled: false
  # -- Scrape interval.
  interval: 30s
  # -- Labels that match your Prometheus instance's ServiceMonitor selector.
  labels: {}

podMonitor:
  # -- Create a Prometheus Operator PodMonitor for the nodes of all stores.
  enabled: false
  # -- Scrape scheme: https, or http for stores without TLS.
  scheme: https
  # -- The PodMonitor's `tlsConfig`. Verification is off by default, because node certificates contain Service and pod names,
  # but not the IP addresses that Prometheus connects to.
  tlsConfig: { insecureSkipVerify: true }
  # -- Scrape interval.
  interval: 15s
  # -- Labels that match your Prometheus instance's PodMonitor selector.
  labels: {}

dashboards:
  # -- Create a ConfigMap for each dashboard, to be loaded by the Grafana sidecar.
  enabled: false
  # -- Label that the Grafana sidecar selects.
  label: grafana_dashboard
  # -- Annotations for the ConfigMaps, such as `grafana_folder`.
  annotations: {}

prometheusRule:
  # -- Create a PrometheusRule with the recording rules and alerts. Without the Prometheus Operator, load `files/rules.yaml`.
  enabled: false
  # -- Base URL of `docs/runbooks`, such as `https://git.example.org/atoll/blob/main/docs/runbooks`.
  # If set, each alert gets a `runbook_url` annotation.
  runbooks: ""
  # -- Labels that match your Prometheus instance's rule selector.
  labels: {}

# -- Pod `securityContext` of the operator. Defaults to user and group 65532. Set `{}` to let the platform assign the ids,
# as OpenShift requires. Stores use `spec.template.podSecurityContext`.
podSecurityContext: null
# -- Annotations for the operator's pods.
podAnnotations: {}
# -- Labels for the operator's pods.
podLabels: {}
# -- Node selector for the operator's pods, in addition to `kubernetes.io/os: linux`.
nodeSelector: {}
# -- Tolerations for the operator's pods.
tolerations: []
# -- Affinity rules for the operator's pods.
affinity: {}
# -- Topology spread constraints for the operator's pods.
topologySpreadConstraints: []
# -- PriorityClass of the operator's pods.
priorityClassName: ""
# -- Overrides the chart name in object names.
nameOverride: ""
# -- Overrides the release's full name in object names.
fullnameOverride: ""
