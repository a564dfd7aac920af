# Three nodes on Kubernetes without Helm. The chart in deploy/helm does more, and needs no step before it
# (docs/KUBERNETES.md). Do not scale this StatefulSet, because that changes no voters. Run this once, on any machine:
#
#   phxsql init --hosts phxsql-0.phxsql,phxsql-1.phxsql,phxsql-2.phxsql --out ./prod \
#     --service-name phxsql-rw,phxsql-ro,phxsql-split
#   kubectl create secret generic phxsql-nodes $(for n in 1 2 3; do for f in prod/node-$n/*; do
#     echo --from-file=node-$n.$(basename $f)=$f; done; done)
#   kubectl apply -f deploy/kubernetes/phxsql.yaml
#
# Build the image from deploy/Dockerfile and push it to your own registry. Keep prod/ca outside the cluster. Every pod
# can read the keys of all nodes. To prevent that, give each node its own secret and a StatefulSet with one replica.
apiVersion: v1
kind: Service
metadata:
  name: phxsql
  labels: { app: phxsql }
spec:
  # The nodes find each other through this service. It must list them before they are ready, or none would get ready.
  # So it also leads readers to the pods that are left when there is no majority.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: phxsql }
  ports:
    - { name: rpc, port: 17000 }
    - { name: ro, port: 54322 }
    - { name: dump, port: 6000 }
    - { name: mysqld, port: 11111 }
    - { name: http, port: 18080 }
---
# The read-write port of every node leads to the master.
apiVersion: v1
kind: Service
metadata:
  name: phxsql-rw
  labels: { app: phxsql }
spec:
  selector: { app: phxsql }
  ports:
    - { name: mysql, port: 3306, targetPort: rw }
---
# The read-only port leads to a healthy replica.
apiVersion: v1
kind: Service
metadata:
  name: phxsql-ro
  labels: { app: phxsql }
spec:
  selector: { app: phxsql }
  ports:
    - { name: mysql, port: 3306, targetPort: ro }
---
# The statement-aware port sends reads to a replica that has the session's writes, and everything else to the master.
apiVersion: v1
kind: Service
metadata:
  name: phxsql-split
  labels: { app: phxsql }
spec:
  selector: { app: phxsql }
  ports:
    - { name: mysql, port: 3306, targetPort: split }
---
# Only the nodes may reach the RPC and mysqld ports. The client, dump and HTTP ports are open to everybody. This needs a
# network plugin that enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: phxsql
spec:
  podSelector:
    matchLabels: { app: phxsql }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app: phxsql }
        # Add members outside Kubernetes, such as a witness at a third site:
        # - ipBlock: { cidr: 192.0.2.7/32 }
      ports:
        - { port: rpc }
        - { port: mysqld }
        - { port: mysqld-admin }
    - ports:
        - { port: rw }
        - { port: ro }
        - { port: split }
        - { port: dump }
        - { port: http }
---
# A commit needs two of the three nodes, so only one may be evicted at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: phxsql
spec:
  minAvailable: 2
  selector:
    matchLabels: { app: phxsql }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: phxsql
spec:
  serviceName: phxsql
  replicas: 3
  # All nodes must be running to bootstrap the cluster.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  selector:
    matchLabels: { app: phxsql }
  template:
    metadata:
      labels: { app: phxsql }
    spec:
      # A master switches over, and mysqld shuts down cleanly.
      # mysqld may need minutes to flush a large buffer pool. The node kills one that hangs.
      terminationGracePeriodSeconds: 600
      # Kubernetes would otherwise set variables such as PHXSQL_SPLIT_PORT, which look like misspelt settings.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 3306
        runAsGroup: 3306
        fsGroup: 3306
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: phxsql }
      initContainers:
        # A mounted secret is readable by its group, but phxsql requires files that only their owner can read.
        - name: keys
          image: phxsql:latest
          imagePullPolicy: IfNotPresent
          command: [sh, -c]
          args:
            - |
              set -eu; umask 077
              node="node-$((${HOSTNAME##*-} + 1))"
              for file in /nodes/"$node".*; do cat "$file" > "/etc/phxsql/${file#/nodes/$node.}"; done
          securityContext: &locked
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: nodes, mountPath: /nodes, readOnly: true }
            - { name: keys, mountPath: /etc/phxsql }
      containers:
        - name: node
          image: phxsql:latest
          imagePullPolicy: IfNotPresent
          args: [node]
          ports:
            - { name: rw, containerPort: 54321 }
            - { name: ro, containerPort: 54322 }
            - { name: split, containerPort: 54323 }
            - { name: rpc, containerPort: 17000 }
            - { name: dump, containerPort: 6000 }
            - { name: mysqld, containerPort: 11111 }
            - { name: mysqld-admin, containerPort: 11188 }
            - { name: http, containerPort: 18080 }
          # The pod accepts clients until it has left the Services on every machine.
          lifecycle:
            preStop:
              exec: { command: [sleep, "5"] }
          startupProbe:
            httpGet: { path: /live, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          # The node is ready when it serves as master or replica, and votes.
          readinessProbe:
            httpGet: { path: /ready, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # /live answers while the node runs, with or without a majority. The node restarts its own processes, so this
          # probe is only the last resort.
          livenessProbe:
            httpGet: { path: /live, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: { cpu: "1", memory: 2Gi }
            limits: { memory: 4Gi }
          securityContext: *locked
          volumeMounts:
            - { name: data, mountPath: /var/lib/phxsql }
            - { name: keys, mountPath: /etc/phxsql, readOnly: true }
            - { name: cache, mountPath: /var/cache/phxsql }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: nodes
          secret: { secretName: phxsql-nodes, defaultMode: 0440 }
        - name: keys
          emptyDir: { medium: Memory, sizeLimit: 1Mi }
        - name: cache
          emptyDir: {}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          # Allow for the data, a second copy of it during a clone, an hour of mysqld's binlog, and up to 16 GiB of
          # replicated log (PHXSQL_LOG_CAP_GIB).
          requests: { storage: 64Gi }
