{{/* The pieces that several templates share. */}}

{{/* The name of the cluster, with which the names of all its objects begin. */}}
{{- define "phxsql.name" }}{{ .Values.fullnameOverride | default .Release.Name }}{{ end }}

{{- define "phxsql.valuesHash" }}{{ list .Values .Chart.Version | toJson | sha256sum }}{{ end }}

{{- define "phxsql.labels" -}}
app.kubernetes.io/name: phxsql
app.kubernetes.io/instance: {{ include "phxsql.name" . | quote }}
{{- end }}

{{/* These select the pods of the nodes, but not those of the jobs. */}}
{{- define "phxsql.nodeLabels" -}}
{{ include "phxsql.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* Takes the root context and the ending of the object's name. */}}
{{- define "phxsql.metadata" -}}
{{- $root := index . 0 -}}
name: {{ print (include "phxsql.name" $root) (index . 1) | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "phxsql.labels" $root | nindent 2 }}
{{- end }}

{{- define "phxsql.rootSecret" }}{{ .Values.auth.rootSecret | default (print (include "phxsql.name" .) "-root") }}{{ end }}
{{- define "phxsql.userSecret" }}{{ .Values.auth.userSecret | default (print (include "phxsql.name" .) "-user") }}{{ end }}
{{- define "phxsql.clusterSecret" }}{{ .Values.auth.clusterSecret | default (print (include "phxsql.name" .) "-cluster") }}{{ end }}

{{/* The Secret with the user's own certificate for MySQL clients, or nothing. */}}
{{- define "phxsql.tlsSecret" -}}
{{ if .Values.tls.issuerRef }}{{ include "phxsql.name" . }}-certificate{{ else }}{{ .Values.tls.existingSecret }}{{ end }}
{{- end }}

{{/*
The nodes' [backup] table as JSON, from `backup` and `settings.backup`. If both have a value, the one beside the target
counts, and NOTES.txt names the other. But the longer retention always counts, because the shorter would delete backups.
*/}}
{{- define "phxsql.backup" -}}
{{- $own := include "phxsql.backupValues" . | fromJson }}
{{- $other := .Values.settings.backup | default dict }}
{{- $table := ternary (merge dict $own $other) (merge dict $other $own) (hasKey $own "target") }}
{{- if and $own.retention_days $other.retention_days }}
{{- $days := float64 $other.retention_days }}
{{- if eq $days 0.0 }}{{ fail "Remove settings.backup.retention_days, and give the number of days as backup.retentionDays." }}{{ end }}
{{- $_ := set $table "retention_days" (maxf $own.retention_days $days) }}
{{- end }}
{{- toJson $table }}
{{- end }}

{{/* `backup` with the names of [backup]. Without a target, the values that only repeat a node's defaults are left out. */}}
{{- define "phxsql.backupValues" -}}
{{- $own := dict }}
{{- with .Values.backup }}
{{- if .target }}{{ $_ := set $own "target" .target }}{{ end }}
{{- if or .target (ne .schedule "02:00") }}{{ $_ := set $own "schedule" .schedule }}{{ end }}
{{- if or .target (ne (float64 .retentionDays) 7.0) }}{{ $_ := set $own "retention_days" .retentionDays }}{{ end }}
{{- end }}
{{- toJson $own }}
{{- end }}

{{/* The environment that cli/kubernetes/release.ts reads. It must not depend on the size, or scaling would restart pods. */}}
{{- define "phxsql.releaseEnv" -}}
{{- $settings := omit (deepCopy .Values.settings) "listen" }}
{{- $_ := set $settings "mysqld" .Values.mysqld }}
{{- if .Values.readyWithoutMajority }}{{ $settings = merge $settings (dict "proxy" (dict "reads_without_majority" true)) }}{{ end }}
{{- with include "phxsql.backup" . | fromJson }}{{ $_ := set $settings "backup" . }}{{ end }}
{{- $release := dict "name" (include "phxsql.name" .) "namespace" .Release.Namespace "domain" .Values.clusterDomain "settings" $settings }}
{{- with .Values.settings.listen }}{{ $_ := set $release "listen" . }}{{ end }}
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
  {{- if not .Values.platformAssignsUser }}
  runAsUser: 3306
  runAsGroup: 3306
  fsGroup: 3306
  {{- end }}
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
{{- /* Without toJson, a large number would be printed with an exponent. */ -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion | toJson | trimAll "\"" }}"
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
{{- if eq $task "prepare" }}
{{- $_ := set $request "statefulSet" (include (print .Template.BasePath "/statefulset.yaml") . | fromYaml) }}
{{- $_ := set $request "skipChecks" (.Values.skipChecks | default false) }}
{{- end }}
{{- $_ := set $request "restore" .Values.restore }}
{{- $_ := set $request "extraNames" .Values.tls.extraNames -}}
backoffLimit: 0
ttlSecondsAfterFinished: 600
template:
  metadata:
    labels:
      {{- $own := set (include "phxsql.labels" . | fromYaml) "app.kubernetes.io/component" "job" }}
      {{- merge $own (.Values.podLabels | default dict) | toYaml | nindent 6 }}
  spec:
    {{- include "phxsql.pod" . | nindent 4 }}
    serviceAccountName: {{ include "phxsql.name" . }}-jobs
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
