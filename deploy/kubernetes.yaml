# A cluster of three nodes, with TLS and encrypted files: see docs/operations/containers.md. First, with your namespace:
#   caskade cert init
#   caskade cert issue node caskade caskade.NAMESPACE.svc '*.caskade-peers.NAMESPACE.svc' localhost 127.0.0.1
#   (umask 077; mkdir -p deploy/secrets; caskade key new >deploy/secrets/files.key; openssl rand -hex 32 >deploy/secrets/password)
#   kubectl create secret generic caskade --from-file=deploy/secrets/password --from-file=deploy/secrets/files.key \
#     --from-file=tls/cluster-secret --from-file=tls/ca.crt --from-file=tls/node.crt --from-file=tls/node.key
apiVersion: v1
kind: Service
metadata:
  name: caskade-peers
spec:
  # Gives each pod its name. The nodes must find each other before any of them is ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: caskade
  ports:
    - { name: peers, port: 7381 }
---
apiVersion: v1
kind: Service
metadata:
  name: caskade
spec:
  selector:
    app.kubernetes.io/name: caskade
  ports:
    - { name: redis, port: 9379 }
    - { name: http, port: 9380 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: caskade
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: caskade
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: caskade
spec:
  serviceName: caskade-peers
  replicas: 3
  # The first pod is not ready without the others.
  podManagementPolicy: Parallel
  # The readiness probe holds an update until a node has caught up. In this time it warms up, and takes its share of the
  # leaders back. Raise it if the disk needs longer to read all tables.
  minReadySeconds: 30
  selector:
    matchLabels:
      app.kubernetes.io/name: caskade
  template:
    metadata:
      labels:
        app.kubernetes.io/name: caskade
    spec:
      # Twice drain-ms, and time to flush.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
      # A node takes the name of its pod for that of its machine, so no two may share a machine.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: caskade
      containers:
        - name: caskade
          # Built from deploy/Dockerfile. Name it as your registry does.
          image: caskade
          imagePullPolicy: IfNotPresent
          args: [server]
          resources:
            # The default sizes assume 2 GiB; "caskade size" estimates what your data needs. The node detects a limit set
            # here, but not one on the pod: see docs/reference/configuration.md#memory.
            requests: { memory: 2Gi }
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: CASKADE_PEER_HOST
              value: 0.0.0.0
            - name: CASKADE_ADVERTISE
              value: $(POD_NAME).caskade-peers.$(POD_NAMESPACE).svc
            # These three found the cluster. It stays the same with more pods.
            - name: CASKADE_JOIN
              value: caskade-0.caskade-peers,caskade-1.caskade-peers,caskade-2.caskade-peers
            - name: CASKADE_PASSWORD_FILE
              value: /run/secrets/caskade/password
            - name: CASKADE_TLS_CERT_FILE
              value: /run/secrets/caskade/node.crt
            - name: CASKADE_TLS_KEY_FILE
              value: /run/secrets/caskade/node.key
            - name: CASKADE_TLS_CA_FILE
              value: /run/secrets/caskade/ca.crt
            - name: CASKADE_CLUSTER_SECRET_FILE
              value: /run/secrets/caskade/cluster-secret
            - name: CASKADE_ENCRYPTION_KEY_FILE
              value: /run/secrets/caskade/files.key
            - name: CASKADE_PLAIN_PORTS
              value: "false"
          ports:
            - { name: redis, containerPort: 9379 }
            - { name: http, containerPort: 9380 }
            - { name: peers, containerPort: 7381 }
            - { name: cluster-clients, containerPort: 9879 }
          livenessProbe:
            httpGet: { path: /livez, port: http, scheme: HTTPS }
            timeoutSeconds: 5
            periodSeconds: 10
            failureThreshold: 12
          readinessProbe:
            # Judges only this node. Plain /readyz fails at all pods while any partition has no leader.
            httpGet: { path: "/readyz?scope=node", port: http, scheme: HTTPS }
            timeoutSeconds: 2
            periodSeconds: 2
            # A short delay does not take the pod out of the service.
            failureThreshold: 4
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/caskade }
            - { name: secrets, mountPath: /run/secrets/caskade, readOnly: true }
            - { name: witnesses, mountPath: /dev/shm }
      volumes:
        - name: secrets
          # 288 is 0440.
          secret: { secretName: caskade, defaultMode: 288 }
        # Outlives the container but not the machine, so the node can tell a crash from a power cut. It must be in memory.
        - name: witnesses
          emptyDir: { medium: Memory, sizeLimit: 16Mi }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
