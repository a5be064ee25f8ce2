{{- /* The operator's permissions in managed namespaces. e2e/stories/rights.py checks that every verb is needed. */}}
{{- define "atoll.rules" }}
rules:
  - apiGroups: [atoll.dev]
    resources: [geostores, collections, storebackups, storerestores, storeusers]
    verbs: [list, watch]
  - apiGroups: [atoll.dev]
    resources: [geostores/status, collections/status, replicationlinks/status, storebackups/status, storerestores/status, storeusers/status]
    verbs: [patch]
  # For `deletionPolicy: Delete`: the finalizer of a Collection, and the check whether its namespace is being deleted.
  - apiGroups: [atoll.dev]
    resources: [collections]
    verbs: [patch]
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  # Needed for owner references that block the deletion of a store.
  - apiGroups: [atoll.dev]
    resources: [geostores/finalizers]
    verbs: [update]
  # A store's objects. `get` detects name collisions, and server-side apply needs `create` and `patch`. Secrets are
  # watched by label, and read only if a store owns or references them.
  - apiGroups: [atoll.dev]
    resources: [replicationlinks]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [services, configmaps, secrets, serviceaccounts]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  # The operator expands volumes, and deletes the volumes of a removed region.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [list, watch, patch, delete]
  # A node is restarted by deleting its pod.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
{{- end }}
{{- define "atoll.subjects" }}
subjects:
  - kind: ServiceAccount
    name: {{ include "atoll.serviceAccount" . }}
    namespace: {{ .Release.Namespace }}
{{- end }}
{{- if .Values.rbac.create }}
{{- $name := include "atoll.fullname" . }}
{{- if .Values.watchNamespaces }}
{{- range .Values.watchNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ . }}
  labels: {{- include "atoll.labels" $ | nindent 4 }}
{{- include "atoll.rules" $ }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ . }}
  labels: {{- include "atoll.labels" $ | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
{{- include "atoll.subjects" $ }}
{{- end }}
{{- else }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
{{- include "atoll.rules" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }} }
{{- include "atoll.subjects" . }}
{{- end }}
---
# Leader election uses a Lease in the operator's namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-leader
  namespace: {{ .Release.Namespace }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-leader
  namespace: {{ .Release.Namespace }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-leader }
{{- include "atoll.subjects" . }}
{{- end }}
