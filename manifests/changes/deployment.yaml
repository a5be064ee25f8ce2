# Delivers the changes of `carts` to a webhook. Apply manifests/samples/users.yaml first. See docs/change-delivery.md.
apiVersion: atoll.dev/v1alpha1
kind: StoreUser
metadata:
  name: carts-feed
spec:
  storeRef:
    name: shop
  permissions:
    - collections: [carts]
      verbs: [Read]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: carts-feed
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: carts-feed
spec:
  # Only one sender can use a checkpoint.
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: carts-feed
  template:
    metadata:
      labels:
        app.kubernetes.io/name: carts-feed
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: sender
          image: atoll:0.4.0
          args:
            - changes
            - --collection=carts
            - --follow
            - --to=http://receiver:8080/events
            - --checkpoint=/state/checkpoint
            - --metrics-listen=0.0.0.0:9464
            # In order of preference.
            - --server=https://shop-eu.$(NAMESPACE).svc:7400,https://shop-us.$(NAMESPACE).svc:7400
            - --ca=/binding/ca.crt
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: ATOLL_TOKEN
              valueFrom:
                secretKeyRef: {name: carts-feed-shop, key: password}
            - name: ATOLL_TO_AUTHORIZATION
              valueFrom:
                secretKeyRef: {name: receiver, key: authorization, optional: true}
          ports:
            - {name: metrics, containerPort: 9464}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: state, mountPath: /state}
            - {name: binding, mountPath: /binding, readOnly: true}
      volumes:
        - name: state
          persistentVolumeClaim: {claimName: carts-feed}
        - name: binding
          secret: {secretName: carts-feed-shop}
