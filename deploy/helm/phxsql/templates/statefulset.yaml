{{- /* The nodes. Pod NAME-0 is node 1. */ -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" (include "phxsql.name" .)) }}
{{- fail "The name of the release, or fullnameOverride, must begin with a letter, and have at most 40 letters, digits and hyphens." }}
{{- end }}
{{- if .Release.IsUpgrade }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- $ofRelease := eq (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $.Release.Name }}
{{- $chart := dig "annotations" "phxsql/chart" (dig "labels" "app.kubernetes.io/name" "" .metadata) .metadata }}
{{- if and $ofRelease (eq $chart $.Chart.Name) (ne .metadata.name (include "phxsql.name" $)) }}
{{- fail (print "The cluster is called " .metadata.name ". Another fullnameOverride would replace it with an empty one.") }}
{{- end }}
{{- end }}
{{- end }}
{{- if and .Values.tls.existingSecret .Values.tls.issuerRef }}
{{- fail "Set only one of tls.existingSecret and tls.issuerRef." }}
{{- end }}
{{- with .Values.restore }}
{{- if and (not .from) (or .toTime .toGtid .beforeGtid) }}
{{- fail "A point to restore to needs restore.from." }}
{{- end }}
{{- if and .from (eq .from $.Values.backup.target) }}
{{- fail "A restored cluster needs a backup.target of its own, with another prefix than restore.from." }}
{{- end }}
{{- end }}
{{- $placement := .Values.placement }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "phxsql.metadata" (list . "") | nindent 2 }}
  annotations:
    phxsql/chart: {{ quote .Chart.Name }}
    phxsql/values: {{ include "phxsql.valuesHash" . | quote }}
spec:
  serviceName: {{ include "phxsql.name" . }}-nodes
  replicas: {{ .Values.size }}
  # No node gets ready without a majority, so the pods cannot start one after another.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "phxsql.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "phxsql.nodeLabels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations: {{ toJson (merge (dict "kubectl.kubernetes.io/default-container" "node") .Values.podAnnotations) }}
    spec:
      {{- include "phxsql.pod" . | nindent 6 }}
      serviceAccountName: {{ include "phxsql.name" . }}-node
      # mysqld may need minutes to flush a large buffer pool. The node kills one that hangs.
      terminationGracePeriodSeconds: 600
      {{- if ne $placement.hosts "none" }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "phxsql.nodeLabels" . | fromYaml)) }}
      affinity:
        podAntiAffinity:
          {{- if eq $placement.hosts "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm: {{ toJson $term }} }]
          {{- end }}
      {{- end }}
      {{- if ne $placement.zones "none" }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq $placement.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels:
              {{- include "phxsql.nodeLabels" . | nindent 14 }}
      {{- end }}
      initContainers:
        - name: keys
          {{- include "phxsql.container" . | nindent 10 }}
          restartPolicy: Always
          command:
            - bash
            - -c
            - |
              {{- .Files.Get "files/copy-keys.sh" | trim | nindent 14 }}
          startupProbe:
            exec: { command: [test, -e, /etc/phxsql/secret] }
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 120
          resources:
            requests: { cpu: 5m, memory: 16Mi }
            limits: { memory: 32Mi }
          volumeMounts:
            - { name: secrets, mountPath: /secrets, readOnly: true }
            - { name: config, mountPath: /etc/phxsql }
      containers:
        - name: node
          {{- include "phxsql.container" . | nindent 10 }}
          args: [internal, kubernetes, node]
          env:
            {{- include "phxsql.releaseEnv" . | nindent 12 }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- with .Values.backup.credentialsSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          ports:
            - { name: rw, containerPort: 54321 }
            - { name: ro, containerPort: 54322 }
            - { name: split, containerPort: 54323 }
            - { name: rpc, containerPort: 17000 }
            - { name: dump, containerPort: 6000 }
            - { name: mysqld, containerPort: 11111 }
            - { name: mysqld-admin, containerPort: 11188 }
            - { name: http, containerPort: 18080 }
          lifecycle:
            # The pod leaves the Services as its deletion begins, and accepts clients until every machine knows that.
            # On the SIGTERM that follows, a master switches over.
            preStop:
              exec: { command: [sleep, "5"] }
          # The HTTP port opens within seconds, but only after a restore, which may take a day.
          startupProbe:
            httpGet: { path: /live, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 43200
          readinessProbe:
            httpGet: { path: "/ready{{ if .Values.readyWithoutMajority }}?majority=optional{{ end }}", port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # The node restarts its own processes, so this probe is only the last resort.
          livenessProbe:
            httpGet: { path: /live, port: http }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 12
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/phxsql }
            - { name: config, mountPath: /etc/phxsql }
            - { name: state, mountPath: /state, readOnly: true }
            - { name: cache, mountPath: /var/cache/phxsql }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: secrets
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret: { name: {{ include "phxsql.name" . }}-tls }
              - secret:
                  name: {{ include "phxsql.clusterSecret" . | quote }}
                  items: [{ key: secret, path: secret }]
              - secret:
                  name: {{ include "phxsql.rootSecret" . | quote }}
                  items: [{ key: password, path: root.password }]
              {{- with include "phxsql.tlsSecret" . }}
              - secret:
                  name: {{ quote . }}
                  items:
                    - { key: tls.key, path: own.key }
                    - { key: tls.crt, path: own.crt }
                    - { key: ca.crt, path: own-ca.crt }
              {{- end }}
              {{- with .Values.backup.keySecret }}
              - secret:
                  name: {{ quote . }}
                  items: [{ key: key, path: backup.key }]
              {{- end }}
        - name: state
          configMap: { name: {{ include "phxsql.name" . }}-state }
        - name: config
          emptyDir: { medium: Memory, sizeLimit: 4Mi }
        - name: cache
          emptyDir: {}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
