{{- /* An object's metadata. Takes a list: the root context, the default name, and the object's `metadata` value. */}}
{{- define "atoll-store.metadata" }}
  {{- $root := index . 0 }}
  {{- $own := default dict (index . 2) }}
  {{- $labels := dict
    "app.kubernetes.io/name" $root.Chart.Name
    "app.kubernetes.io/instance" $root.Release.Name
    "app.kubernetes.io/managed-by" $root.Release.Service
    "helm.sh/chart" (printf "%s-%s" $root.Chart.Name $root.Chart.Version) }}
  name: {{ toYaml (default (index . 1) $own.name) }}
  namespace: {{ toYaml (default $root.Release.Namespace $own.namespace) }}
  labels: {{- mergeOverwrite $labels (default dict $root.Values.labels) (default dict $own.labels) | toYaml | nindent 4 }}
  {{- with mergeOverwrite (dict) (default dict $root.Values.annotations) (default dict $own.annotations) }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
