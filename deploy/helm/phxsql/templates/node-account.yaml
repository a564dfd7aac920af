apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "phxsql.metadata" (list . "-node") | nindent 2 }}
  annotations: {{ toJson .Values.serviceAccountAnnotations }}
automountServiceAccountToken: false
