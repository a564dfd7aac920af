# Three nodes on Kubernetes. First, anywhere, once:
#
#   phxsql init --hosts phxsql-0.phxsql,phxsql-1.phxsql,phxsql-2.phxsql --out ./prod --service-name phxsql-rw,phxsql-ro,phxsql-split
#   kubectl create secret generic phxsql-nodes $(for n in 1 2 3; do for f in prod/node-$n/*; do
#     echo --from-file=node-$n.$(basename $f)=$f; done; done)
#   kubectl apply -f deploy/kubernetes/phxsql.yaml
#
# The image is deploy/Dockerfile's, in a registry of yours. prod/ca stays with you. Every pod can read the secret of all nodes: where that
# is too much, give each node a StatefulSet of one replica, and a secret of its own.
apiVersion: v1
kind: Service
metadata:
  name: phxsql
  labels: { app: phxsql }
spec:
  # How nodes find each other: also before they are ready, or none ever would be.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: phxsql }
  ports:
    - { name: rpc, port: 17000 }
    - { name: dump, port: 6000 }
    - { name: mysqld, port: 11111 }
    - { name: http, port: 18080 }
---
# To the master, whichever node is asked.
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
# To a healthy slave.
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
# To both: reads at a slave that has the session's writes, everything else at the master.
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
# Nobody but the nodes reaches their log and their mysqlds; to everybody the ports of clients, followers and health checks. (Only where the network plugin enforces policies.)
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
        # Members elsewhere, a witness at a third site say:
        # - ipBlock: { cidr: 192.0.2.7/32 }
      ports:
        - { port: rpc }
        - { port: mysqld }
    - ports:
        - { port: rw }
        - { port: ro }
        - { port: split }
        - { port: dump }
        - { port: http }
---
# Two of three have to be there for a commit: never more than one is moved at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: phxsql
spec:
  maxUnavailable: 1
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
  # A cluster is founded with all of its nodes there.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  selector:
    matchLabels: { app: phxsql }
  template:
    metadata:
      labels: { app: phxsql }
    spec:
      # A master closes its sessions and gives its epoch back, so that another node is elected; mysqld ends in order.
      terminationGracePeriodSeconds: 60
      # Otherwise Kubernetes describes the services above in variables such as PHXSQL_SPLIT_PORT, which look like settings.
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
        # A mounted secret can be read by its group; phxsql insists on files for their owner alone.
        - name: keys
          image: phxsql:latest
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
          args: [node]
          ports:
            - { name: rw, containerPort: 54321 }
            - { name: ro, containerPort: 54322 }
            - { name: split, containerPort: 54323 }
            - { name: rpc, containerPort: 17000 }
            - { name: dump, containerPort: 6000 }
            - { name: mysqld, containerPort: 11111 }
            - { name: http, containerPort: 18080 }
          # Serving its role: as master or as a slave that follows, with a vote.
          readinessProbe:
            httpGet: { path: /ready, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # Its processes watch each other; this is for the one that watches them all.
          livenessProbe:
            httpGet: { path: /live, port: http }
            initialDelaySeconds: 60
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
          # Beside the data: up to 16 GiB of log (PHXSQL_LOG_CAP_GIB), an hour of mysqld's binlog, and once more the data while a copy replaces it.
          requests: { storage: 64Gi }
