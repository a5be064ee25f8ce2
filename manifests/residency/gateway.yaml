# One address in Frankfurt for both stores (Gateway API 1.4). A Gateway outside the EU must have no route to `records`.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: { name: frankfurt }
spec:
  gatewayClassName: example # replace with a GatewayClass whose proxies run in the EU
  listeners:
    - name: https
      protocol: HTTPS
      port: 443
      hostname: frankfurt.clinic.example.org
      tls: { certificateRefs: [{ name: clinic-public }] }
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: frankfurt }
spec:
  parentRefs: [{ name: frankfurt }]
  # There is no default route, so a request for an unlisted collection reaches neither store.
  rules:
    - matches: [{ path: { type: PathPrefix, value: /v1/collections/patients.eu } }]
      backendRefs: [{ name: records-frankfurt, port: 7400 }]
    - matches: [{ path: { type: PathPrefix, value: /v1/collections/treatments } }]
      backendRefs: [{ name: clinic-frankfurt, port: 7400 }]
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: { name: clinic-frankfurt }
spec:
  targetRefs: [{ group: "", kind: Service, name: clinic-frankfurt }]
  validation:
    hostname: frankfurt.clinic.example.org
    caCertificateRefs: [{ group: "", kind: ConfigMap, name: clinic-ca.crt }]
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: { name: records-frankfurt }
spec:
  targetRefs: [{ group: "", kind: Service, name: records-frankfurt }]
  validation:
    hostname: frankfurt.clinic.example.org
    caCertificateRefs: [{ group: "", kind: ConfigMap, name: records-ca.crt }]
