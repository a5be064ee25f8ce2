{{- /* `helm upgrade --reuse-values` from an earlier chart has no value for deletionGuard. */}}
{{- if and .Values.crds.install (ne (toString .Values.crds.deletionGuard) "false") }}
{{- $name := printf "%s-retain-volumes" (include "atoll.fullname" .) }}
# Rejects the deletion of a GeoStore whose change to `deletionPolicy: Retain` has not reached the volumes yet.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - { apiGroups: [atoll.dev], apiVersions: [v1alpha1], resources: [geostores], operations: [DELETE], scope: Namespaced }
  validations:
    - expression: >-
        !oldObject.?status.?deletesVolumes.orValue(false)
        || oldObject.spec.?deletionPolicy.orValue('Retain') == 'Delete'
        || has(oldObject.metadata.deletionTimestamp)
        || has(namespaceObject.metadata.deletionTimestamp)
      message: >-
        deletionPolicy Retain has not reached the volumes yet, so this request would delete them.
        Make sure that the Atoll operator is running, and retry in a few seconds
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
