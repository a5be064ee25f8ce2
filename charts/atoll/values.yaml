# Lines that begin with `# --` are the README's table: `make fix` writes it.

image:
  # -- Where the image is. The same one runs the operator and, unless a store says otherwise, the nodes.
  repository: atoll
  # -- Its tag. Default: the chart's appVersion. Nodes of stores that name a `version` have that one.
  # **All other stores follow a new tag at once**, and cannot go back after their roll-back window.
  tag: ""
  # -- When it is pulled: Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent
  # -- Secrets that pull it, as `[{name: …}]`. Nodes get them, too, by name: make them in the namespaces of stores as well.
  pullSecrets: []
  # -- The processor that it is built for, as `kubernetes.io/arch` names it: pods go to no other machines. `any`: it is built
  # for several. Empty: nodes go where the processor is the operator's.
  architecture: ""

# -- How many operators run. One works at a time; a second one takes over within seconds.
replicas: 1

crds:
  # -- Install the custom resource definitions with the chart.
  install: true
  # -- Keep them, and so every store, when the chart is uninstalled.
  keep: true

# -- Namespaces whose stores are looked after. Empty: all, by a ClusterRole. Otherwise the operator gets a Role in each
# of them and nothing elsewhere.
watchNamespaces: []

# -- This cluster's name: regions whose `location.cluster` is another one are left to the operator there. Empty: all are
# looked after here.
clusterName: ""

log:
  # -- What is logged: error, warn, info, debug, or as `info,atoll_operator=debug`.
  level: info
  # -- How: text or json.
  format: json

otlp:
  # -- The operator's traces go to this collector, `http://host:4318`. Stores name theirs in `spec.telemetry.otlp`.
  endpoint: ""

# -- Requests and limits of the operator.
resources:
  requests: { cpu: 20m, memory: 64Mi }
  limits: { memory: 256Mi }

serviceAccount:
  # -- Make the operator's ServiceAccount.
  create: true
  # -- Its name. Default: the release's full name.
  name: ""
  # -- Annotations of it.
  annotations: {}

rbac:
  # -- Make the roles that the operator needs, and bind them.
  create: true
  # -- Let those who may view a namespace see its stores, and those who may edit it make them. Not with `watchNamespaces`.
  aggregate: true

networkPolicy:
  # -- Let only what is needed reach the operator.
  enabled: true
  # -- Who may read `/metrics`, as `from` of a NetworkPolicy. Empty: every pod of the cluster.
  metricsFrom: []

podDisruptionBudget:
  # -- Keep one operator running while machines are emptied; made with two replicas or more.
  enabled: true

serviceMonitor:
  # -- Make a ServiceMonitor for the Prometheus operator.
  enabled: false
  # -- How often it reads.
  interval: 30s
  # -- Labels that your Prometheus selects by.
  labels: {}

podMonitor:
  # -- Make a PodMonitor by which the Prometheus operator finds the nodes of all stores.
  enabled: false
  # -- https, or http where stores have no TLS.
  scheme: https
  # -- How Prometheus takes the nodes' certificates, as `tlsConfig` of a PodMonitor. They name Services and pods, not the
  # addresses that Prometheus goes to.
  tlsConfig: { insecureSkipVerify: true }
  # -- How often it reads.
  interval: 15s
  # -- Labels that your Prometheus selects by.
  labels: {}

dashboards:
  # -- Make a ConfigMap of each dashboard, for Grafana's sidecar.
  enabled: false
  # -- The label that the sidecar looks for.
  label: grafana_dashboard
  # -- Annotations, such as `grafana_folder`.
  annotations: {}

prometheusRule:
  # -- Make a PrometheusRule of the recording rules and alerts. Plain Prometheus reads `files/rules.yaml`.
  enabled: false
  # -- Where people read `docs/runbooks`, such as `https://git.example.org/atoll/blob/main/docs/runbooks`: each alert gets the
  # `runbook_url` of its page there.
  runbooks: ""
  # -- Labels that your Prometheus selects by.
  labels: {}

# -- Whom the operator runs as, as in a pod's `securityContext`. Default: user and group 65532. `{}` leaves it to the
# platform, as OpenShift demands. Stores say it in `spec.template.podSecurityContext`.
podSecurityContext: null
# -- Annotations of the operator's pods.
podAnnotations: {}
# -- Labels of the operator's pods.
podLabels: {}
# -- Labels of the machines that the operator may run on, besides `kubernetes.io/os: linux`.
nodeSelector: {}
# -- Taints that it tolerates.
tolerations: []
# -- Where it runs.
affinity: {}
# -- How it is spread.
topologySpreadConstraints: []
# -- Which pods go before others when machines are full.
priorityClassName: ""
# -- In place of the chart's name in names.
nameOverride: ""
# -- In place of the release's full name.
fullnameOverride: ""
