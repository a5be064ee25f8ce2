{{- $store := default .Release.Name .Values.name }}
apiVersion: atoll.dev/v1alpha1
kind: GeoStore
metadata: {{- include "atoll-store.metadata" (list . $store .Values.metadata) }}
spec: {{- toYaml .Values.spec | nindent 2 }}
{{- range $key, $name := include "atoll-store.objectNames" . | fromJson }}
{{- $entry := dig $key dict (default dict $.Values.collections) }}
{{- /* spec.name is immutable, so it must stay unset on objects that are named after their collection. */}}
{{- $named := ternary dict (dict "name" $key) (eq $name $key) }}
---
apiVersion: atoll.dev/v1alpha1
kind: Collection
metadata: {{- include "atoll-store.metadata" (list $ $name $entry.metadata) }}
spec: {{- toYaml (merge (dict "storeRef" (dict "name" $store)) (omit $entry "metadata") $named (dict "type" "Register")) | nindent 2 }}
{{- end }}
{{- range $kind, $entries := dict "StoreUser" .Values.users "StoreBackup" .Values.backups "StoreRestore" .Values.restores }}
{{- range $name, $entry := $entries }}
{{- if kindIs "map" $entry }}
{{- $storeRef := dict "name" $store }}
{{- if not (has (dig "metadata" "namespace" "" $entry) (list "" $.Release.Namespace)) }}
{{- $_ := set $storeRef "namespace" $.Release.Namespace }}
{{- end }}
---
apiVersion: atoll.dev/v1alpha1
kind: {{ $kind }}
metadata: {{- include "atoll-store.metadata" (list $ $name $entry.metadata) }}
spec: {{- toYaml (set (omit $entry "metadata") "storeRef" $storeRef) | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
