{{- $store := default .Release.Name .Values.name }}
{{- define "atoll-store.metadata" }}
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: {{ .Chart.Name }}
    app.kubernetes.io/instance: {{ .Release.Name }}
    app.kubernetes.io/managed-by: {{ .Release.Service }}
    helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
    {{- with .Values.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
apiVersion: atoll.dev/v1alpha1
kind: GeoStore
metadata:
  name: {{ $store }}
  {{- include "atoll-store.metadata" . }}
spec: {{- toYaml .Values.spec | nindent 2 }}
{{- $collections := deepCopy (default dict .Values.collections) }}
{{- $there := ternary (lookup "atoll.dev/v1alpha1" "Collection" .Release.Namespace "pages") dict .Release.IsUpgrade }}
{{- $isOwn := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $there) .Release.Name }}
{{- if and (not (hasKey $collections "pages")) (or (not $collections) (and $isOwn (eq (dig "spec" "type" "" $there) "Register"))) }}
{{- $_ := set $collections "pages" dict }}
{{- end }}
{{- range $name, $spec := $collections }}
{{- if not (kindIs "invalid" $spec) }}
---
apiVersion: atoll.dev/v1alpha1
kind: Collection
metadata:
  name: {{ $name }}
  {{- include "atoll-store.metadata" $ }}
spec: {{- toYaml (merge (dict "storeRef" (dict "name" $store)) $spec (dict "type" "Register")) | nindent 2 }}
{{- end }}
{{- end }}
