{{- /* What the operator may do where it looks after stores. Every verb has a call that needs it: e2e/stories/rights.py. */}}
{{- define "atoll.rules" }}
rules:
  - apiGroups: [atoll.dev]
    resources: [geostores, collections, storebackups, storerestores, storeusers]
    verbs: [list, watch]
  - apiGroups: [atoll.dev]
    resources: [geostores/status, collections/status, replicationlinks/status, storebackups/status, storerestores/status, storeusers/status]
    verbs: [patch]
  # Objects that stop the deletion of their store until they are gone.
  - apiGroups: [atoll.dev]
    resources: [geostores/finalizers]
    verbs: [update]
  # What is made for a store. `get` tells whether a name is somebody else's; `create` goes with `patch`. Secrets are
  # watched by label, and read when they are a store's or a store's manifest names them.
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
  # Volumes grow, and go with a region that has left.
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
# Which of several operators works: its Lease is beside it.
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
