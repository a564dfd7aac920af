{{/* The pieces that several templates share. */}}

{{- define "phxsql.labels" -}}
app.kubernetes.io/name: phxsql
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* These select the pods of the nodes, but not those of the jobs. */}}
{{- define "phxsql.nodeLabels" -}}
{{ include "phxsql.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* Takes the root context and the ending of the object's name. */}}
{{- define "phxsql.metadata" -}}
{{- $root := index . 0 -}}
name: {{ print $root.Release.Name (index . 1) | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "phxsql.labels" $root | nindent 2 }}
{{- end }}

{{- define "phxsql.rootSecret" }}{{ .Values.auth.rootSecret | default (print .Release.Name "-root") }}{{ end }}
{{- define "phxsql.userSecret" }}{{ .Values.auth.userSecret | default (print .Release.Name "-user") }}{{ end }}
{{- define "phxsql.clusterSecret" }}{{ .Values.auth.clusterSecret | default (print .Release.Name "-cluster") }}{{ end }}

{{/* The Secret with the user's own certificate for MySQL clients, or nothing. */}}
{{- define "phxsql.tlsSecret" -}}
{{ if .Values.tls.issuerRef }}{{ .Release.Name }}-certificate{{ else }}{{ .Values.tls.existingSecret }}{{ end }}
{{- end }}

{{/* The environment that cli/kubernetes/release.ts reads. It must not depend on the size, or scaling would restart pods. */}}
{{- define "phxsql.releaseEnv" -}}
{{- $settings := deepCopy .Values.settings }}
{{- $_ := set $settings "mysqld" .Values.mysqld }}
{{- with .Values.backup }}{{ if .target }}
{{- $own := dict "target" .target "schedule" .schedule "retention_days" .retentionDays }}
{{- $_ := set $settings "backup" (merge $own ($settings.backup | default dict)) }}
{{- end }}{{ end }}
{{- $release := dict "name" .Release.Name "namespace" .Release.Namespace "domain" .Values.clusterDomain "settings" $settings }}
{{- $_ := set $release "tlsSecret" (include "phxsql.tlsSecret" .) }}
{{- $_ := set $release "hasBackupKey" (ne .Values.backup.keySecret "") -}}
- name: CHART_RELEASE
  value: {{ toJson $release | quote }}
{{- end }}

{{/* What every pod needs for the restricted Pod Security Standard, and for its placement. */}}
{{- define "phxsql.pod" -}}
# Kubernetes would otherwise set variables such as PHXSQL_RW_PORT, which look like misspelt settings.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 3306
  runAsGroup: 3306
  fsGroup: 3306
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.placement.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.placement.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.placement.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{- define "phxsql.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* The spec of a Job. Takes the root context and the task (cli/kubernetes/jobs.ts). */}}
{{- define "phxsql.job" -}}
{{- $task := index . 1 }}
{{- with index . 0 }}
{{- $auth := .Values.auth }}
{{- $secrets := dict }}
{{- $_ := set $secrets "cluster" (dict "name" (include "phxsql.clusterSecret" .) "generate" (not $auth.clusterSecret)) }}
{{- $_ := set $secrets "root" (dict "name" (include "phxsql.rootSecret" .) "generate" (not $auth.rootSecret)) }}
{{- $_ := set $secrets "user" (dict "name" (include "phxsql.userSecret" .) "generate" (not $auth.userSecret)) }}
{{- $request := dict "size" .Values.size "database" $auth.database "user" $auth.user "secrets" $secrets }}
{{- $_ := set $request "restore" .Values.restore }}
{{- $_ := set $request "extraNames" .Values.tls.extraNames -}}
backoffLimit: 0
ttlSecondsAfterFinished: 600
template:
  metadata:
    labels:
      {{- include "phxsql.labels" . | nindent 6 }}
      app.kubernetes.io/component: job
  spec:
    {{- include "phxsql.pod" . | nindent 4 }}
    serviceAccountName: {{ .Release.Name }}-jobs
    restartPolicy: Never
    containers:
      - name: {{ $task }}
        {{- include "phxsql.container" . | nindent 8 }}
        args: [internal, kubernetes, {{ $task }}]
        env:
          {{- include "phxsql.releaseEnv" . | nindent 10 }}
          - name: CHART_REQUEST
            value: {{ toJson $request | quote }}
        resources:
          requests: { cpu: 50m, memory: 128Mi }
          limits: { memory: 512Mi }
        volumeMounts:
          - { name: tmp, mountPath: /tmp }
          - { name: tmp, mountPath: /var/cache/phxsql, subPath: cache }
    volumes:
      - name: tmp
        emptyDir: { medium: Memory, sizeLimit: 64Mi }
{{- end }}
{{- end }}
