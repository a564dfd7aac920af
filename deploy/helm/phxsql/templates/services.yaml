{{- /* The Services, and who may reach which port. */ -}}
# The nodes find each other through this Service. It must list them before they are ready, or none would get ready.
# So it also leads readers to the pods that are left when there is no majority.
apiVersion: v1
kind: Service
metadata:
  {{- include "phxsql.metadata" (list . "-nodes") | nindent 2 }}
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "phxsql.nodeLabels" . | nindent 4 }}
  ports:
    - { name: rpc, port: 17000 }
    - { name: ro, port: 54322 }
    - { name: dump, port: 6000 }
    - { name: mysqld, port: 11111 }
    - { name: http, port: 18080 }
{{- range list "rw" "ro" "split" }}
---
# Every pod routes its clients to the right node, so this Service need not know which one is the master.
apiVersion: v1
kind: Service
metadata:
  {{- include "phxsql.metadata" (list $ (print "-" .)) | nindent 2 }}
  annotations: {{ toJson $.Values.service.annotations }}
spec:
  type: {{ $.Values.service.type }}
  selector:
    {{- include "phxsql.nodeLabels" $ | nindent 4 }}
  ports:
    - { name: mysql, port: 3306, targetPort: {{ . }} }
{{- end }}
{{- if .Values.networkPolicy }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "phxsql.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "phxsql.nodeLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "phxsql.labels" . | nindent 14 }}
      ports: [{ port: rpc }, { port: mysqld }, { port: mysqld-admin }]
    - ports: [{ port: rw }, { port: ro }, { port: split }, { port: dump }, { port: http }]
{{- end }}
