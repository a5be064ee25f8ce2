# Region eu of store.yaml behind an Ingress, which ends the browsers' TLS and passes WebSockets on. The annotations are
# ingress-nginx's; it checks no certificate of the nodes unless it is given their CA.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: notes-eu
  annotations:
    nginx.ingress.kubernetes.io/backend-protocol: HTTPS
    # Feeds and sockets stay open, and attachments are long.
    nginx.ingress.kubernetes.io/proxy-read-timeout: "3600"
    nginx.ingress.kubernetes.io/proxy-body-size: 256m
    nginx.ingress.kubernetes.io/proxy-request-buffering: "off"
spec:
  ingressClassName: nginx
  tls: [{ hosts: [eu.notes.example.org], secretName: notes-public }]
  rules:
    - host: eu.notes.example.org
      http:
        paths:
          - { path: /couch, pathType: Prefix, backend: { service: { name: notes-eu, port: { name: http } } } }
          - { path: /live, pathType: Prefix, backend: { service: { name: notes-eu, port: { name: http } } } }
