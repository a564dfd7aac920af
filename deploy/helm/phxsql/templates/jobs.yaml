{{- /* The jobs of cli/kubernetes/jobs.ts, and their permissions. All of those end at the release's namespace. */ -}}
{{- $name := include "phxsql.name" . }}
{{- define "phxsql.earlyHook" -}}
annotations:
  helm.sh/hook: pre-install,pre-upgrade,pre-rollback
  helm.sh/hook-weight: "-1"
  helm.sh/hook-delete-policy: before-hook-creation
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "phxsql.metadata" (list . "-jobs") | nindent 2 }}
  {{- include "phxsql.earlyHook" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "phxsql.metadata" (list . "-jobs") | nindent 2 }}
  {{- include "phxsql.earlyHook" . | nindent 2 }}
rules:
  # Kubernetes cannot limit the verb create to certain names.
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames: {{ list (include "phxsql.clusterSecret" .) (include "phxsql.rootSecret" .) (include "phxsql.userSecret" .) (include "phxsql.tlsSecret" .) | compact | toJson }}
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get, patch]
    resourceNames: [{{ $name }}-tls, {{ $name }}-state, {{ $name }}-ca, {{ $name }}-cluster, {{ $name }}-root, {{ $name }}-user]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, patch]
    resourceNames:
      {{- range until 5 }}
      - data-{{ $name }}-{{ . }}
      {{- end }}
  # The job only makes a dry run of the patch, for which Kubernetes has no separate permission.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, patch]
    resourceNames: [{{ quote $name }}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "phxsql.metadata" (list . "-jobs") | nindent 2 }}
  {{- include "phxsql.earlyHook" . | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-jobs }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-jobs, namespace: {{ quote .Release.Namespace }} }
{{- /* `kubectl apply` cannot change a Job, so other values get another name. */}}
{{- $hash := include "phxsql.valuesHash" . | trunc 6 }}
{{- range $task, $when := dict "prepare" "pre" "finish" "post" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "phxsql.metadata" (list $ (printf "-%s-%s" $task $hash)) | nindent 2 }}
  annotations:
    helm.sh/hook: {{ $when }}-install,{{ $when }}-upgrade,{{ $when }}-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  {{- include "phxsql.job" (list $ $task) | nindent 2 }}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "phxsql.metadata" (list . "-renew") | nindent 2 }}
spec:
  schedule: "17 3 * * 1"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      {{- include "phxsql.job" (list . "renew") | nindent 6 }}
