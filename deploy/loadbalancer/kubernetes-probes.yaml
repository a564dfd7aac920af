# The probes for a pod that runs one node. /live does not depend on the rest of the cluster, because a node must not be
# restarted for having lost its majority.
apiVersion: v1
kind: Pod
metadata:
  name: phxsql-1
  labels:
    app: phxsql
spec:
  # Otherwise Kubernetes describes services named phxsql-* in variables that look like settings.
  enableServiceLinks: false
  containers:
    - name: phxsql
      image: phxsql:latest
      args: ["node", "--config", "/etc/phxsql/node.toml"]
      ports:
        - { name: rw, containerPort: 54321 }
        - { name: ro, containerPort: 54322 }
        - { name: http, containerPort: 18080 }
      startupProbe:
        httpGet: { path: /live, port: 18080 }
        periodSeconds: 2
        failureThreshold: 60
      livenessProbe:
        httpGet: { path: /live, port: 18080 }
        periodSeconds: 5
        timeoutSeconds: 3
        failureThreshold: 6
      readinessProbe:
        httpGet: { path: /ready, port: 18080 }
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 2
