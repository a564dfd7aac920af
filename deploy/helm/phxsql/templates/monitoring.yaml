{{- /* Tells the Prometheus operator to scrape the nodes, and gives it our alert rules. */ -}}
{{- with .Values.monitoring }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "phxsql.metadata" (list $ "") | nindent 2 }}
    {{- with .labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "phxsql.nodeLabels" $ | nindent 6 }}
  endpoints:
    - port: http
      interval: {{ .interval }}
      # The alert rules and the dashboard need these three labels.
      relabelings:
        - { targetLabel: job, replacement: phxsql }
        - { targetLabel: cluster, replacement: "{{ $.Release.Namespace }}/{{ include "phxsql.name" $ }}" }
        - { targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- if .rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "phxsql.metadata" (list $ "") | nindent 2 }}
    {{- with .labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- $.Files.Get "files/alerts.yml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
